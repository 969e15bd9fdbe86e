//! Resumes a deployment.

use super::{Run, all, restore, succeeded};
use crate::app::deploy::{Deployed, Programs, RunOptions, known, results};
use crate::app::session::{self, Session};
use crate::app::{Context, Ending};
use hcddl_core::node::Reason;
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::agent::{AgentStatus, Ended};
use hcddl_deploy::deploy::controller::{self, Hold, HostState, Record};
use hcddl_plan::release;
use hcddl_runtime::record::RunDir;
use hcddl_runtime::record::rundir::file;
use std::path::Path;

/// Whether every supervisor has ended by itself, and the nodes that count have done well.
fn is_over(record: &Record, told: &[Option<Option<AgentStatus>>]) -> bool {
    let states =
        told.iter().map(|status| HostState { status: status.clone().flatten(), ..HostState::default() });
    let states: Vec<HostState> = states.collect();
    let finished =
        |state: &HostState| state.status.as_ref().is_some_and(|s| s.ended == Some(Ended::Finished));
    states.iter().all(finished) && succeeded(record, &states)
}

/// Whether the results of a run have been fetched.
fn dir_has_results(dir: &Path) -> bool {
    dir.join(file::SUMMARY).is_file()
}

/// Refuses a run whose peers cannot be started again.
fn check_peers(session: &Session<'_>, cx: &Context<'_>) -> anyhow::Result<()> {
    let Some(peers) = &session.plan.peers else { return Ok(()) };
    let (row, choice) = cx.registry.peers.resolve(&peers.algorithm)?;
    anyhow::ensure!(
        (row.build)(&choice, cx.registry)?.takes_back(),
        "the peers of `{}` cannot resume after one of them has stopped; start a new run, or get the results so far with `hcddl deploy fetch`",
        peers.algorithm.name
    );
    Ok(())
}

/// Refuses changed data, and records that this release continues the run.
fn check_inputs(session: &Session<'_>, dir: &Path) -> anyhow::Result<()> {
    // Hosts that still have their samples need none here, and each node checks its own.
    let has_data = session.plan.deploy.settings.data_on_device.is_none();
    let learner = has_data.then(|| session.learner().ok()).flatten();
    session.check_inputs(learner.as_deref())?;
    session.record(&RunDir::open(dir)?, learner.as_deref())?;
    Ok(())
}

/// Continues a run of which the hosts have nothing, if it was interrupted; else shows its results.
async fn from_fetched(
    mut run: Run<'_>,
    session: &Session<'_>,
    deployment: Deployment,
    cx: &Context<'_>,
) -> anyhow::Result<Deployed> {
    let gathered = results::gather(&run.dir, cx)?;
    let is_current = run.record.cleaned && !run.dir.join(known::DISCARDED).exists();
    if gathered.summary.reason == Reason::Interrupted && is_current {
        check_peers(session, cx)?;
        check_inputs(session, &run.dir)?;
        run.relaunch(session, deployment).await?;
        return run.follow().await;
    }
    cx.step("run", "its files on the hosts are gone; this is what was fetched before");
    let ending = if gathered.summary.reason.is_complete() { Ending::Done } else { Ending::Failed };
    Ok(Deployed { results: Some(gathered), ..run.result(ending) })
}

/// Starts what is not running of a run that was started before.
pub async fn resume(options: &RunOptions, programs: &Programs, cx: &Context<'_>) -> anyhow::Result<Deployed> {
    let dir = known::find(&options.run)?;
    let hold = Hold::take(&dir, options.take_over)?;
    let mut record = known::read(&dir)?;
    let deployment = Deployment::read(&dir)?;
    let session = session::of_run(&dir, &Default::default(), cx)?;
    restore::relocate(&mut record, &dir, programs)?;
    let fleet = options.connection.connect(record.pool()).await?;
    let mut run =
        Run { cx, programs, is_joined: false, dir, record, fleet, interrupt: cx.interrupt(), _hold: hold };
    let told = run.fleet.each(|index, remote| {
        let (host, name) = (run.record.hosts[index].clone(), run.record.run.clone());
        async move { controller::status(&remote, &host, &name).await }
    });
    let told: Vec<Option<Option<AgentStatus>>> = told.await.into_iter().map(Result::ok).collect();
    if is_over(&run.record, &told) {
        cx.step("run", "it has finished; fetching its results");
        return run.follow().await;
    }
    if told.iter().all(|status| *status == Some(None)) && dir_has_results(&run.dir) {
        return from_fetched(run, &session, deployment, cx).await;
    }
    // A host that says nothing now may well be at work.
    let has_lost_one = |status: &Option<AgentStatus>| match status {
        None => true,
        Some(status) => status.nodes.iter().any(|node| node.pid.is_none() && !node.succeeded()),
    };
    if told.iter().flatten().any(has_lost_one) {
        check_peers(&session, cx)?;
    }
    let is_at_work = |status: &Option<AgentStatus>| {
        let ended = status.as_ref().and_then(|status| status.ended);
        !has_lost_one(status) && ended.is_none_or(|ended| ended == Ended::Finished)
    };
    let is_of_other_release = deployment.version != release::VERSION;
    check_inputs(&session, &run.dir)?;
    if is_of_other_release && !told.iter().all(|status| status.as_ref().is_some_and(is_at_work)) {
        check_peers(&session, cx)?;
        run.upgrade(&session, deployment).await?;
    }
    run.record.write(&run.dir)?;
    let told = &told;
    let started = run.fleet.each(|index, remote| {
        let (host, name) = (run.record.hosts[index].clone(), run.record.run.clone());
        let says_nothing = told[index].is_none();
        async move {
            if says_nothing {
                // Killed, it has left nodes that nobody watches.
                controller::sweep(&remote, &host, &name).await?;
            }
            controller::start(&remote, &host, &name).await
        }
    });
    for (host, started) in run.record.hosts.iter().zip(all(started.await)?) {
        if let Err(other) = started {
            anyhow::bail!("`{}` is in use by the run `{other}`", host.host.name);
        }
    }
    run.follow().await
}

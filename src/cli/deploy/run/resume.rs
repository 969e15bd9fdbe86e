//! `hcddl deploy run --resume RUN`

use super::{Run, RunArgs, all, restore, succeeded};
use crate::cli::deploy::{known, results};
use crate::cli::session::{self, Session};
use crate::cli::{Ending, interrupt};
use hcddl_core::node::Reason;
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::agent::{AgentStatus, Ended};
use hcddl_deploy::deploy::controller::{self, Fleet, Hold, HostState, Record};
use hcddl_plan::registry::Registry;
use hcddl_plan::release;
use hcddl_sim::record::rundir::file;
use hcddl_sim::record::{RunDir, provenance};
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
fn check_peers(session: &Session<'_>, registry: &Registry) -> anyhow::Result<()> {
    let Some(peers) = &session.plan.peers else { return Ok(()) };
    let (row, choice) = registry.peers.resolve(&peers.algorithm)?;
    anyhow::ensure!(
        (row.build)(&choice, registry)?.takes_back(),
        "the peers of `{}` cannot go on once one of them has stopped: start the run anew; `hcddl deploy fetch` brings what \
         there is",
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
    registry: &Registry,
) -> anyhow::Result<Ending> {
    let gathered = results::gather(&run.dir, registry)?;
    let is_current = run.record.cleaned && !run.dir.join(known::DISCARDED).exists();
    if gathered.summary.reason == Reason::Interrupted && is_current {
        check_peers(session, registry)?;
        check_inputs(session, &run.dir)?;
        run.relaunch(session, deployment).await?;
        return run.follow(registry).await;
    }
    run.note("run", "its files on the hosts are gone; this is what was fetched before");
    results::show(&gathered)?;
    Ok(if gathered.summary.reason.is_complete() { Ending::Done } else { Ending::Failed })
}

/// Starts what is not running of a run that was started before.
pub(super) async fn resume(args: &RunArgs, dir: &Path, registry: &Registry) -> anyhow::Result<Ending> {
    let dir = known::find(dir)?;
    let hold = Hold::take(&dir, args.take_over)?;
    let mut record = known::read(&dir)?;
    let deployment = Deployment::read(&dir)?;
    let session = session::of_run(&dir, &Default::default(), registry)?;
    restore::relocate(&mut record, &dir)?;
    let reach = &args.target.reach;
    let fleet = Fleet::connect(record.pool(), reach.timeout(), reach.forks.into()).await?;
    let mut run = Run { args, dir, record, fleet, interrupt: interrupt::flag(), _hold: hold };
    let told = run.fleet.each(|index, remote| {
        let (host, name) = (run.record.hosts[index].clone(), run.record.run.clone());
        async move { controller::status(&remote, &host, &name).await }
    });
    let told: Vec<Option<Option<AgentStatus>>> = told.await.into_iter().map(Result::ok).collect();
    if is_over(&run.record, &told) {
        run.note("run", "it is over: fetching its results");
        return run.follow(registry).await;
    }
    if told.iter().all(|status| *status == Some(None)) && dir_has_results(&run.dir) {
        return from_fetched(run, &session, deployment, registry).await;
    }
    // A host that says nothing now may well be at work.
    let has_lost_one = |status: &Option<AgentStatus>| match status {
        None => true,
        Some(status) => status.nodes.iter().any(|node| node.pid.is_none() && !node.succeeded()),
    };
    if told.iter().flatten().any(has_lost_one) {
        check_peers(&session, registry)?;
    }
    let is_at_work = |status: &Option<AgentStatus>| {
        let ended = status.as_ref().and_then(|status| status.ended);
        !has_lost_one(status) && ended.is_none_or(|ended| ended == Ended::Finished)
    };
    let is_of_other_release =
        deployment.version != release::VERSION || !run.dir.join(provenance::FILE).exists();
    check_inputs(&session, &run.dir)?;
    if is_of_other_release && !told.iter().all(|status| status.as_ref().is_some_and(is_at_work)) {
        check_peers(&session, registry)?;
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
            anyhow::bail!("`{}` is taken by the run `{other}`", host.host.name);
        }
    }
    run.follow(registry).await
}

//! Resumes a deployment.

use super::{Run, absent, restore, succeeded};
use crate::app::Context;
use crate::app::deploy::programs::Installer;
use crate::app::deploy::reach::{RECONNECT, Reach};
use crate::app::deploy::{Deployed, Programs, RunOptions, delivery, known, results};
use crate::app::session::{self, Session};
use hcddl_deploy::deploy::agent::{AgentStatus, Ended};
use hcddl_deploy::deploy::controller::roster::Roster;
use hcddl_deploy::deploy::controller::{self, Hold, HostState, Record};
use hcddl_deploy::deploy::gather::Results;
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::live::Mirror;
use hcddl_deploy::deploy::{Deployment, node};
use hcddl_plan::release;
use hcddl_runtime::record::RunDir;
use hcddl_runtime::record::rundir::file;
use std::path::Path;
use std::time::Duration;

/// What a host answered: nothing, that it has no files of the run, or the state of its supervisor.
type Answer = Option<Option<AgentStatus>>;

/// Whether the nodes that count have done well, and their supervisors have ended by themselves.
fn is_over(record: &Record, told: &[Answer]) -> bool {
    let finished = told.iter().flatten().flatten().filter(|status| status.ended == Some(Ended::Finished));
    let states: Vec<HostState> =
        finished.map(|status| HostState { status: Some(status.clone()), ..HostState::default() }).collect();
    succeeded(record, &states)
}

fn has_lost_a_node(status: &Option<AgentStatus>) -> bool {
    status
        .as_ref()
        .is_none_or(|status| status.nodes.iter().any(|node| node.pid.is_none() && !node.succeeded()))
}

fn is_at_work(status: &Option<AgentStatus>) -> bool {
    let ended = status.as_ref().and_then(|status| status.ended);
    !has_lost_a_node(status) && ended.is_none_or(|ended| ended == Ended::Finished)
}

/// Refuses a run whose peers cannot be started again.
fn check_peers(session: &Session<'_>, cx: &Context<'_>) -> anyhow::Result<()> {
    let Some(peers) = &session.plan.peers else { return Ok(()) };
    anyhow::ensure!(
        absent::can_rejoin(cx, &session.plan)?,
        "the peers of `{}` cannot resume after one of them has stopped; start a new run, or get the results so far with `hcddl deploy fetch`",
        peers.algorithm.name
    );
    Ok(())
}

/// Refuses changed data, and records that this release continues the run.
fn check_inputs(session: &Session<'_>, dir: &Path) -> anyhow::Result<()> {
    // Hosts that still have their samples need none here, and each node checks its own.
    let has_data = !session.plan.deploy.settings.has_data_on_hosts();
    let learner = has_data.then(|| session.learner().ok()).flatten();
    session.check_inputs(learner.as_deref())?;
    session.record(&RunDir::open(dir)?, learner.as_deref())?;
    Ok(())
}

/// Starts what is not running of a run that was started before.
pub async fn resume(options: &RunOptions, programs: &Programs, cx: &Context<'_>) -> anyhow::Result<Deployed> {
    let dir = known::find(&options.run)?;
    let hold = Hold::take(&dir, options.take_over)?;
    let mut record = known::read(&dir)?;
    let deployment = Deployment::read(&dir)?;
    let session = session::of_run(&dir, &Default::default(), cx)?;
    let mut roster = Roster::read(&dir)?;
    roster.python = programs.python.clone().or(roster.python);
    let programs = Programs { python: roster.python.clone(), ..programs.clone() };
    let installer = Installer::new(cx, &programs, Some(&session), restore::is_local(&record))?;
    restore::relocate(&mut record, &dir, &installer)?;
    super::detached::dismiss(&dir);
    let mut reach = reopen(options, &mut roster, (&record, &deployment), cx).await?;
    reach.share(&dir)?;
    let devices = reach.devices().await;
    let current =
        |host: Host| devices.iter().find(|device| device.name == host.name).cloned().unwrap_or(host);
    let fleet = reach.connect(record.pool().into_iter().map(current).collect()).await?;
    let (plan, interrupt) = (&session.plan, cx.interrupt());
    let mut run = Run {
        cx,
        installer,
        plan,
        reach,
        roster,
        parcel: None,
        mirror: Mirror::new(&dir, plan),
        dir,
        record,
        fleet,
        interrupt,
        hold: Some(hold),
    };
    let _tensorboard = crate::app::tensorboard::follow(cx, &run.dir, options.tensorboard);
    let told = run.ask_hosts().await;
    if let Some(deployed) = run.conclude().await? {
        return Ok(deployed);
    } else if is_over(&run.record, &told) {
        cx.step("run", "it has finished; fetching its results");
    } else if let Some(ended) = run.final_results(&told).await? {
        return Ok(ended);
    } else {
        run.restart(&session, deployment, &told).await?;
    }
    run.follow().await
}

/// Opens the registration endpoint again, if the run has one, and waits for its devices.
async fn reopen(
    options: &RunOptions,
    roster: &mut Roster,
    (record, deployment): (&Record, &Deployment),
    cx: &Context<'_>,
) -> anyhow::Result<Reach> {
    let mut patience = RECONNECT.max(Duration::from_nanos(deployment.settings.start_timeout.0));
    if let Some(join) = &options.join {
        roster.endpoint = Some((join.address, std::path::absolute(&join.token)?));
        patience = patience.min(join.patience);
    }
    let reach = Reach::open(&options.connection, roster.endpoint.as_ref()).await?;
    if let Some((join, root)) = options.join.as_ref().zip(record.root.as_ref()) {
        // Only the root is worth the whole patience: the others can come later.
        let hosts = record.hosts.iter().filter(|host| host.nodes.contains(root)).cloned().collect();
        reach.wait_for_devices(cx, &Record { hosts, ..record.clone() }, join.patience).await?;
    }
    reach.wait_for_devices(cx, record, patience).await?;
    Ok(reach)
}

impl Run<'_> {
    async fn ask_hosts(&self) -> Vec<Answer> {
        let told =
            self.fleet.each(|index, remote| {
                let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
                async move {
                    if host.is_vacant() { Ok(None) } else { controller::status(&remote, &host, &run).await }
                }
            });
        told.await.into_iter().map(Result::ok).collect()
    }

    /// Does what is left to do after a finished root was fetched: hosts were away, or the controller lost power.
    async fn conclude(&self) -> anyhow::Result<Option<Deployed>> {
        let root = self.record.root.as_ref();
        let host =
            self.record.hosts.iter().position(|host| root.is_some_and(|root| host.nodes.contains(root)));
        let has_finished = root.is_some_and(|root| node::is_over(&self.dir.join("nodes").join(root)));
        if !has_finished || !host.is_some_and(|host| self.is_fetched(host)) {
            return Ok(None);
        }
        if !self.record.cleaned {
            self.end().await;
        }
        self.report_fetched(results::gather(&self.dir, self.cx)?).await.map(Some)
    }

    async fn report_fetched(&self, gathered: Results) -> anyhow::Result<Deployed> {
        self.cx.step("run", "its files on the hosts are gone; this is what was fetched before");
        self.mirror.finish(Some(&gathered.record));
        delivery::to_sites(self.cx, &self.fleet, &self.record, &self.dir, &gathered.record).await;
        let ending = known::ending(gathered.record.end.is_complete());
        Ok(Deployed { results: Some(gathered.into()), ..self.result(ending) })
    }

    /// The results of a run that was removed from its hosts and cannot continue.
    async fn final_results(&self, told: &[Answer]) -> anyhow::Result<Option<Deployed>> {
        let is_discarded = self.dir.join(known::DISCARDED).exists();
        if !self.record.cleaned && !told.contains(&Some(None)) {
            return Ok(None);
        }
        if !self.dir.join(file::SUMMARY).is_file() {
            anyhow::ensure!(
                !is_discarded,
                "`hcddl deploy clean` has removed this run from its hosts; start a new run"
            );
            return Ok(None);
        }
        let gathered = results::gather(&self.dir, self.cx)?;
        let has_crashed = matches!(gathered.nodes.first(), Some(None));
        if !is_discarded && (has_crashed || gathered.record.end.is_resumable()) {
            return Ok(None);
        }
        self.report_fetched(gathered).await.map(Some)
    }

    async fn restart(
        &mut self,
        session: &Session<'_>,
        deployment: Deployment,
        told: &[Answer],
    ) -> anyhow::Result<()> {
        // A host that says nothing now may well be at work.
        if told.iter().flatten().any(has_lost_a_node) {
            check_peers(session, self.cx)?;
        }
        check_inputs(session, &self.dir)?;
        self.replace_absent_hosts().await?;
        self.defer_late_sites();
        for index in (0..told.len()).filter(|index| told[*index] == Some(None)) {
            self.check_replaceable(index)?;
        }
        let needs_upgrade = deployment.version != release::VERSION
            && !told.iter().all(|status| status.as_ref().is_some_and(is_at_work));
        // The run's authority is not stored, so a host can get keys only if all get new ones.
        let needs_keys = told.contains(&Some(None))
            || !self.awaited().is_empty()
 || self.fleet.hosts.iter().any(|host| self.roster.is_revoked(host))
 // A device with its own program takes only whole runs.
 || needs_upgrade && self.reach.is_joined()
            || self.fleet.hosts != self.record.pool()
            || absent::of(&self.fleet).into_iter().any(|index| needs_upgrade || self.is_fetched(index));
        if needs_keys || needs_upgrade {
            check_peers(session, self.cx)?;
        }
        if needs_keys {
            return self.relaunch(session, deployment).await;
        }
        if needs_upgrade {
            self.upgrade(session, deployment).await?;
        }
        self.start_supervisors(told).await
    }

    async fn replace_absent_hosts(&mut self) -> anyhow::Result<()> {
        let spares = [self.roster.spares.clone(), self.reach.devices().await].concat();
        let spares = absent::unused(spares, &self.fleet.hosts);
        for index in absent::of(&self.fleet).into_iter().filter(|_| !spares.is_empty()) {
            match self.check_replaceable(index) {
                Ok(()) => {
                    _ = absent::replace(self.cx, (&self.reach, &mut self.fleet), self.plan, index, &spares)
                        .await
                }
                Err(why) => self.cx.warn(&format!("no spare host is used: {why:#}")),
            }
        }
        absent::check(self.cx, &self.fleet, self.plan, |host| self.record.hosts[host].nodes.clone())
    }

    async fn start_supervisors(&mut self, told: &[Answer]) -> anyhow::Result<()> {
        self.roster.fetched.clear();
        self.roster.write(&self.dir)?;
        self.record.write(&self.dir)?;
        let started = self.fleet.each(|index, remote| {
            let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
            let says_nothing = told[index].is_none();
            async move {
                if says_nothing {
                    // Killed, it has left nodes that nobody watches.
                    controller::sweep(&remote, &host, &run).await?;
                }
                controller::start(&remote, &host, &run).await
            }
        });
        for (host, started) in self.record.hosts.iter().zip(self.of_present(started.await)?) {
            if let Some(Err(other)) = started {
                anyhow::bail!("`{}` is in use by the run `{other}`", host.host.name);
            }
        }
        Ok(())
    }
}

//! A simulation whose algorithm is a program outside of it, such as a Flower app. This driver decides what is sent and
//! computed. The simulator's usual network, device and fault models decide when that ends.
//!
//! Virtual time stands still while the driver runs. Payloads stay with the driver; only their sizes come here.

mod mailbox;
mod protocol;

pub use protocol::{Command, Computation, Notice, Report, Step};

use super::Parts;
use super::conductor::Conductor;
use super::heap::Pending;
use super::jobs::{Job, Promise};
use hcddl_cluster::device::{JobCost, Profile};
use hcddl_domain::operation::Operations;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Coded, Data, Head, JobId, Message, NodeId, Params, Time, Version};
use hcddl_plan::measure::outcome::{CommitRow, EvaluationRow, Summary};
use hcddl_protocol::node::{Commit, Contribution, Event, Outcome, Reason, Train, Trained, Work};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::Carrier;
use hcddl_runtime::run::rules::Beginning;
use mailbox::{Mailboxes, PAUSE, SEND, WAKE};
use std::collections::BTreeMap;
use std::time::Instant;

/// Runs a plan with one server, until the driver ends it. The plan's learner and policy are not used.
///
/// # Errors
/// [`RunError`].
pub fn run(parts: Parts<'_>, driver: &mut dyn FnMut(Report) -> Step) -> Result<Summary, RunError> {
    let (started, plan) = (Instant::now(), parts.plan);
    let init = Params::absent(parts.learner.params_len());
    let conductor = Conductor::assemble(parts, Mailboxes::new(plan), &init)?;
    let server = plan.nodes.iter().find_map(|node| node.parent).expect("the plan has a server");
    let (version, jobs_started) = (version_row(&conductor), vec![0; plan.nodes.len()]);
    let mut driven = Driven { conductor, server, version, jobs_started, alarm: None };
    let runtime = tokio::runtime::Builder::new_current_thread().build().map_err(RunError::Runtime)?;
    runtime.block_on(async {
        driven.conductor.begin_run(&init).await?;
        let reason = driven.follow(driver).await?;
        let probe = &mut driven.conductor.probe.state;
        probe.evaluated = Some(driven.version.version);
        probe.target_reached = (reason == Reason::Target).then_some(driven.version.at);
        driven.conductor.finished = Some(reason);
        Ok(driven.conductor.end(&init, started).await?.summary)
    })
}

struct Driven<'a> {
    conductor: Conductor<'a, Mailboxes<'a>>,
    server: NodeId,
    /// What the latest version had cost when it was committed. Its metrics are known only later.
    version: EvaluationRow,
    /// By node; names the random draws of the next job.
    jobs_started: Vec<u64>,
    alarm: Option<Time>,
}

impl Driven<'_> {
    async fn follow(&mut self, driver: &mut dyn FnMut(Report) -> Step) -> Result<Reason, RunError> {
        let mut ended = None;
        loop {
            let notices = std::mem::take(&mut self.conductor.core.runner.mail.open().notices);
            self.alarm.take_if(|_| notices.contains(&Notice::Woken));
            let report = Report { now: self.conductor.now, notices, ended: ended.clone() };
            let step = self.conductor.blocked_by(|_| driver(report));
            for command in step.commands {
                self.execute(command).await?;
            }
            if let Some(reason) = step.end.or(ended) {
                return Ok(reason);
            }
            self.wake_at(step.until);
            // A driver need not commit anything, so only the events of one wait can be in vain.
            self.conductor.core.account.wait_anew();
            self.conductor.conduct().await?;
            ended = self.conductor.finished.take().filter(|reason| *reason != PAUSE);
        }
    }

    fn wake_at(&mut self, until: Option<Time>) {
        if std::mem::replace(&mut self.alarm, until) == until {
            return;
        }
        let now = self.conductor.now;
        match until {
            Some(time) => self.conductor.set_timer(now, self.server, time.max(now).since(now), WAKE),
            None => self.conductor.clear_timer(self.server, WAKE),
        }
    }

    async fn execute(&mut self, command: Command) -> Result<(), RunError> {
        match command {
            Command::Send { id, from, to, label, bytes } => {
                let head = Head { version: Version(id), ..Head::default() };
                let data = Data::Coded(Coded { codec: "opaque".into(), len: 0, bytes, payload: None });
                let message = Message::with(label.into(), head, "payload", data);
                self.conductor.core.runner.mail.open().outgoing = Some((to, message));
                self.conductor.dispatch(from, Event::Timer(SEND), [id, bytes]).await?;
            }
            Command::Compute(computation) => self.compute(computation),
            Command::Commit(contributors) => self.commit(contributors),
            Command::Metrics(values) => {
                self.version.values.clone_from(&values);
                self.conductor.observer.evaluation(&self.version);
                self.conductor.probe.state.last = values;
            }
            Command::Dropped(why) => *self.conductor.core.account.dropped.entry(why).or_default() += 1,
        }
        Ok(())
    }

    fn compute(&mut self, computation: Computation) {
        let conductor = &mut self.conductor;
        let (plan, now, node, job) = (conductor.plan, conductor.now, computation.node, JobId(computation.id));
        let cost = &cost(&computation, &plan.hosts[plan.nodes[node.index()].host.index()].device);
        self.jobs_started[node.index()] += 1;
        let number = self.jobs_started[node.index()];
        let work = &Work::Train(Train::new(Params::absent(0), cost.steps, UpdateKind::Model));
        let took = conductor.rules.job(&Beginning { now, node, job, number, work, cost, factor: 1.0 });
        conductor.core.account.job_started(now, node);
        conductor.core.account.set_clock(now, node, took.clock);
        let result = Promise::Ready(match computation.trains {
            true => Outcome::Trained(Trained::new(Params::absent(0), cost.steps, cost.samples)),
            false => Outcome::Decoded(Params::absent(0)),
        });
        let (duration, label) = (took.duration.unwrap_or_default(), computation.label.into());
        let (key, shared) = (conductor.jobs.next_key(), conductor.compute.is_crowded(node));
        conductor.jobs.insert(Job { node, job, started: now, duration, label, result, shared, open: None });
        if shared {
            conductor.compute.start_shared(now, node, duration, key, false);
        } else {
            conductor.heap.push_after(now, duration, Pending::JobDone { node, job, key });
        }
    }

    fn commit(&mut self, contributors: Vec<Contribution>) {
        let (node, at, version) = (self.server, self.conductor.now, Version(self.version.version.0 + 1));
        let commit = Commit { version, contributors, model: Params::absent(0) };
        let bytes_in = self.conductor.core.account.committed(node, &commit, true, true);
        let contributors = commit.contributors;
        self.conductor.observer.commit(&CommitRow { node, version, at, contributors, bytes_in });
        self.version = version_row(&self.conductor);
    }
}

fn version_row(conductor: &Conductor<'_, Mailboxes<'_>>) -> EvaluationRow {
    let account = &conductor.core.account;
    EvaluationRow {
        version: Version(account.commits),
        at: conductor.now,
        updates: Some(account.client_fits),
        bytes: Some(account.bytes_sent()),
        energy_j: Some(account.joules(conductor.now)),
        values: BTreeMap::new(),
    }
}

fn cost(computation: &Computation, device: &Profile) -> JobCost {
    let Computation { trains, samples, repeats, working_set, .. } = *computation;
    let operations = Operations { step: computation.operations.clone(), job: Vec::new(), working_set };
    JobCost {
        flops: repeats * operations.flops(),
        bytes: repeats * working_set,
        steps: u64::from(trains),
        samples,
        share: 1.0,
        predicted: device.predicted(&operations).map(|seconds| repeats * seconds.step),
    }
}

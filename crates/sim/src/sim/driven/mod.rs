//! A simulation whose algorithm is a program outside of it, such as a Flower app. This driver decides what is sent and
//! computed. The simulator's usual network, device and fault models decide when that ends.
//!
//! Virtual time stands still while the driver runs. Payloads stay with the driver; only their sizes come here.

mod mailbox;
mod protocol;

pub use protocol::cluster;

use super::conductor::Conductor;
use super::jobs::{Job, Promise};
use super::{Parts, Simulated};
use hcddl_cluster::device::JobCost;
use hcddl_domain::digest::of_values;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Coded, Data, Head, JobId, Message, NodeId, OptionError, Params, Span, Time, Version};
use hcddl_learn::capability::{App, AppRun};
use hcddl_plan::measure::outcome::{Clock, CommitRow, EvaluationRow, SimOptions};
use hcddl_plan::plan::Target;
use hcddl_protocol::node::{Commit, Contribution, Event, Outcome, Reason, Train, Trained, Work};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::Carrier;
use hcddl_runtime::run::compute::counted_cost;
use hcddl_runtime::run::rules::{Beginning, Took};
use mailbox::{Mailboxes, PAUSE, SEND, SLEEP, WAKE};
use protocol::{Command, Computation, Notice, Report, Step};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Instant;

/// Runs a plan with one server, until the app ends it. The plan's policy is not used.
pub(super) fn run(parts: Parts<'_>, app: &dyn App) -> Result<Simulated, RunError> {
    let Parts { plan, registry, learner, options, observer, director, interrupt } = parts;
    if director.is_some() || options.clock == Clock::Real {
        let message = "exploration, schedules and the real clock do not apply to a Flower app";
        return Err(RunError::Build(OptionError::new("flower", message, "")));
    }
    let (started, target, mut cluster) = (Instant::now(), plan.target(), cluster(plan));
    cluster["threads"] = options.threads.into();
    // A run without a directory is one of many.
    cluster["is_quiet"] = options.checkpoint_dir.is_none().into();
    let mut running = app.start(&cluster.to_string());
    // Only the app can evaluate its model, and no checkpoint can hold its state.
    let (plan, options) = (&mut plan.clone(), &SimOptions { threads: 1, ..SimOptions::default() });
    (plan.evaluation.at_start, plan.stop.target_accuracy) = (false, None);
    let (written_target, plan) = (plan.evaluation.extension.target.take(), &*plan);
    let init = Params::absent(learner.params_len());
    let parts = Parts { plan, registry, learner, options, observer, director: None, interrupt };
    let conductor = Conductor::assemble(parts, Mailboxes::new(plan), &init)?;
    let server = plan.nodes.iter().find_map(|node| node.parent).expect("the plan has a server");
    let (version, jobs_started) = (version_row(&conductor), vec![0; plan.nodes.len()]);
    let mut driven = Driven { conductor, server, version, jobs_started, alarm: None, target, streak: None };
    let runtime = tokio::runtime::Builder::new_current_thread().build().map_err(RunError::Runtime)?;
    let mut record = runtime.block_on(async {
        driven.conductor.begin_run(&init).await?;
        driven.conductor.finished = Some(driven.follow(running.as_mut()).await?);
        driven.conductor.probe.state.evaluated = Some(driven.version.version);
        Ok::<_, RunError>(driven.conductor.end(&init, started).await?.record)
    })?;
    let (values, warnings) = running.finish();
    record.totals.weight_digest = of_values(&values).to_string();
    warnings
        .into_iter()
        .for_each(|text| record.warn(hcddl_plan::measure::review::FindingKind::UserCode, text));
    if written_target.is_some() {
        record.evaluation.get_or_insert_default().target = written_target;
    }
    record.evaluation.iter_mut().for_each(|evaluation| evaluation.version = Version(record.totals.commits));
    let model = if values.is_empty() { Params::absent(0) } else { Params::new(values) };
    Ok(Simulated { record, model, models: BTreeMap::new(), best: None })
}

struct Driven<'a> {
    conductor: Conductor<'a, Mailboxes<'a>>,
    server: NodeId,
    /// What the latest version had cost when it was committed. Its metrics are known only later.
    version: EvaluationRow,
    /// By node; names the random draws of the next job.
    jobs_started: Vec<u64>,
    alarm: Option<Time>,
    target: Option<Target>,
    streak: Option<(Time, u32)>,
}

impl Driven<'_> {
    async fn follow(&mut self, app: &mut dyn AppRun) -> Result<Reason, RunError> {
        let (mut ended, mut duration) = (None, None);
        loop {
            let notices = std::mem::take(&mut self.conductor.core.runner.mail.open().notices);
            self.alarm.take_if(|_| notices.contains(&Notice::Woken));
            let report = json!(Report { now: self.conductor.now, notices, ended: ended.clone(), duration });
            let Some(step) = self.conductor.blocked_by(|_| app.step(&report.to_string())) else {
                return Ok(Reason::Failed(self.conductor.core.tools.problem().unwrap_or_default()));
            };
            let step: Step = serde_json::from_str(&step).expect("the Python package speaks this protocol");
            for command in step.commands {
                self.execute(command).await?;
            }
            if let Some(reason) = step.end.or(ended.take()) {
                return Ok(reason);
            }
            duration = step.quote.map(|computation| self.quote(&computation));
            if duration.is_some() {
                continue;
            }
            if self.conductor.interrupt.load(Ordering::Relaxed) {
                ended = Some(Reason::Interrupted);
                continue;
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
            Command::Sleep { node, duration } => {
                self.conductor.set_timer(self.conductor.now, node, duration, SLEEP)
            }
            Command::Commit(contributors) => self.commit(contributors),
            Command::Metrics(values) => {
                self.version.values.clone_from(&values);
                self.conductor.observer.evaluation(&self.version);
                let probe = &mut self.conductor.probe.state;
                probe.course.add(self.version.version.0, &values);
                if let Some(target) = &self.target
                    && !values.contains_key(hcddl_plan::measure::review::MISSING_SITES)
                    && let Some(value) = values.get(&target.metric)
                {
                    probe.target_reached =
                        probe.target_reached.or(target.follow(&mut self.streak, self.version.at, *value));
                }
                probe.last = values;
            }
            Command::Dropped(why) => *self.conductor.core.account.dropped.entry(why).or_default() += 1,
        }
        Ok(())
    }

    /// What the chain of rules makes of a node's next job.
    fn took(&mut self, computation: &Computation) -> Took {
        let (plan, now, node, job) =
            (self.conductor.plan, self.conductor.now, computation.node, JobId(computation.id));
        let counted =
            counted_cost(&computation.work, &plan.hosts[plan.nodes[node.index()].host.index()].device);
        let cost = &JobCost { steps: computation.trains.into(), samples: computation.samples, ..counted };
        let work = &Work::Train(Train::new(Params::absent(0), cost.steps, UpdateKind::Model));
        let number = self.jobs_started[node.index()] + 1;
        self.conductor.rules.job(&Beginning { now, node, job, number, work, cost, factor: 1.0 })
    }

    fn quote(&mut self, computation: &Computation) -> Span {
        let before = self.conductor.rules.save();
        let duration = self.took(computation).duration.unwrap_or_default();
        self.conductor.rules.load(before);
        duration
    }

    fn compute(&mut self, computation: Computation) {
        let (took, conductor) = (self.took(&computation), &mut self.conductor);
        let (now, node, job) = (conductor.now, computation.node, JobId(computation.id));
        self.jobs_started[node.index()] += 1;
        conductor.core.account.job_started(now, node);
        conductor.core.account.set_clock(now, node, took.clock);
        let result = Promise::Ready(match computation.trains {
            true => Outcome::Trained(Trained::new(Params::absent(0), 1, computation.samples)),
            false => Outcome::Decoded(Params::absent(0)),
        });
        let (duration, label) = (took.duration.unwrap_or_default(), computation.label.into());
        let key = conductor.jobs.insert(Job {
            node,
            job,
            started: now,
            duration,
            steps: 0,
            label,
            result,
            shared: false,
            open: None,
        });
        conductor.schedule_end(key, duration);
    }

    fn commit(&mut self, contributors: Vec<Contribution>) {
        let (node, at, version) = (self.server, self.conductor.now, Version(self.version.version.0 + 1));
        let commit = Commit { version, contributors, model: Params::absent(0) };
        self.conductor.core.account.activity.commit(self.conductor.plan, node, &commit);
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

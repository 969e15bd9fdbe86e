//! What a deployed node writes down: its commits and evaluations in the files of a run directory, with measured instead
//! of modelled times; its jobs and messages (`super::super::trace`), and where it stands.

mod evaluation;
mod interim;
mod sites;

use super::checkpoint::Saved;
use super::ending::End;
use super::jobs::Running;
use super::{Place, write_progress};
use crate::deploy::deployment::{NodeProgress, NodeState};
use crate::deploy::live::feed::Usage;
use crate::deploy::result::NodeResult;
use crate::deploy::trace::{Row, Writer};
use crate::transport::links::Traffic;
use hcddl_domain::{Message, NodeId, Params, Span, Time, Version};
use hcddl_files::volatile::VolatileFile;
use hcddl_learn::safetensors;
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::outcome::{CommitRow, Observer, Progress};
use hcddl_plan::measure::privacy;
use hcddl_plan::plan::{Plan, Role};
use hcddl_plan::registry::Registry;
use hcddl_protocol::node::work::Trained;
use hcddl_protocol::node::{Commit, Reason};
use hcddl_runtime::record::pace::Pace;
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::{Recorder, RecorderOptions, RunDir};
use hcddl_runtime::run::execute::Tools;
use hcddl_runtime::run::pool::Pool;
use hcddl_runtime::run::probe::Probe;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

/// See the module.
pub(super) struct Books<'a> {
    place: Place,
    plan: &'a Plan,
    pub probe: Probe<'a>,
    tools: Tools,
    /// Evaluates beside the node.
    pool: Pool,
    recorder: Recorder,
    trace: Writer,
    dir: RunDir,
    pub progress: NodeProgress,
    usage: Usage,
    progress_file: VolatileFile,
    /// The last progress in that file, without its clocks.
    published: NodeProgress,
    pace: Pace,
    trace_pace: Pace,
    /// When progress was last logged, and the commits then.
    logged: (Time, u64),
    /// The shortest round trip to each neighbour.
    round_trips: BTreeMap<String, Span>,
    /// The node's last committed model.
    model: Params,
    version: Version,
}

const PROGRESS_EVERY: Duration = Duration::from_millis(250);
/// What a killed process may lose of its trace.
const TRACE_EVERY: Duration = Duration::from_millis(250);

impl<'a> Books<'a> {
    /// Opens the files of this life of the node: `nodes/<name>/life<n>/`.
    pub fn new(
        place: &Place,
        plan: &'a Plan,
        registry: &Registry,
        tools: Tools,
        init: Params,
    ) -> anyhow::Result<Self> {
        let dir = RunDir::create(Some(&place.own.join(format!("life{}", place.life))), &plan.name)?;
        // One timeline over all nodes is made of their traces.
        let options = RecorderOptions { timeline: false, ..RecorderOptions::default() };
        Ok(Self {
            place: place.clone(),
            plan,
            probe: Probe::new(plan, &registry.metrics, tools.clone()),
            tools,
            pool: Pool::detached(1)?,
            recorder: Recorder::create(&dir, plan, options)?,
            trace: Writer::create(dir.path())?,
            dir,
            progress: NodeProgress { life: place.life, ..NodeProgress::default() },
            usage: Usage::default(),
            progress_file: VolatileFile::new(place.own.join(crate::deploy::node_file::PROGRESS)),
            published: NodeProgress::default(),
            pace: Pace::new(PROGRESS_EVERY),
            trace_pace: Pace::new(TRACE_EVERY),
            logged: (Time::ZERO, 0),
            round_trips: BTreeMap::new(),
            // A worker commits nothing.
            model: if plan.nodes[place.me.index()].role == Role::Worker {
                Params::absent(init.len())
            } else {
                init
            },
            version: Version(0),
        })
    }

    /// Goes on from a checkpoint; returns the node's state.
    pub fn resume(&mut self, saved: Saved, account: &mut Account) -> hcddl_protocol::node::NodeState {
        tracing::warn!("continues from checkpoint {} (version {})", saved.number, saved.version.0);
        *account = saved.account.reopened(self.plan);
        // What it was doing then is begun anew.
        account.set_down(saved.now, self.place.me, false);
        self.probe.state = saved.probe;
        self.version = saved.version;
        self.progress.commits = saved.version.0;
        if saved.version > Version(0) {
            self.progress.staleness = Some(account.staleness().mean);
            let model = saved.model.or_else(|| saved.state.model()).or_else(|| self.model_written_before());
            self.model = model.unwrap_or_else(|| {
                tracing::warn!(
                    "the checkpoint holds one shard of the model: no model is written before the next commit"
                );
                Params::absent(0)
            });
        }
        saved.state
    }

    fn save_model(&self, name: &str, values: &[f32]) -> anyhow::Result<()> {
        let bytes =
            safetensors::model_to_bytes(self.tools.learner.as_ref(), values).map_err(anyhow::Error::msg)?;
        Ok(self.dir.write(name, &bytes)?)
    }

    /// The model that an earlier incarnation wrote when it was stopped at this version. Checkpoints of 0.1.0 lack it where
    /// the node's state does not hold it.
    fn model_written_before(&self) -> Option<Params> {
        let mut dirs = (0..self.place.life).rev().map(|life| self.place.own.join(format!("life{life}")));
        let dir = dirs.find(|dir| dir.is_dir())?;
        let result: NodeResult =
            serde_json::from_slice(&std::fs::read(dir.join(NodeResult::FILE)).ok()?).ok()?;
        let model = Params::new(
            safetensors::load_trainable(&dir.join(file::MODEL), self.tools.learner.as_ref()).ok()?,
        );
        // `self.model` is still the initial one, which 0.1.0 wrote by mistake after a resume.
        (result.version == self.version.0 && model != self.model).then_some(model)
    }

    /// Whether the privacy budget allows this node so many more steps.
    pub fn allows(&self, steps: u64, account: &Account) -> bool {
        self.probe.allows(self.place.me, steps, account)
    }

    /// With what the training of this node has cost of the privacy of its samples.
    fn with_privacy(&self, mut result: NodeResult, account: &Account) -> NodeResult {
        let me = self.place.me;
        let learner = self.tools.learner.as_ref();
        let asked = self.plan.evaluation.metrics.iter().any(|metric| metric == "epsilon");
        let spent = privacy::largest(
            self.plan,
            [privacy::Usage::counted(self.plan, learner, me, account)].into_iter(),
        );
        if let Some(spent) = spent.filter(|_| asked && self.plan.nodes[me.index()].shard.is_some()) {
            result.metrics.insert("epsilon".to_owned(), spent);
        }
        let is_users = self.plan.learning.learner.is_some() && self.plan.nodes[me.index()].shard.is_some();
        if let Some(code) = learner.capabilities().private_training.filter(|_| is_users) {
            let is_secret = self.probe.evaluator.noise.is_secret()
                && (self.plan.trains_secretly() || code.adds_own_noise());
            result.metrics.insert(NodeResult::SECRET_GENERATORS.to_owned(), f64::from(is_secret));
        }
        result
    }

    /// What a checkpoint holds.
    pub fn saved(
        &self,
        number: u64,
        now: Time,
        state: hcddl_protocol::node::NodeState,
        account: &Account,
    ) -> Saved {
        let (account, probe) = (account.clone(), self.probe.state.clone());
        let model = (state.model().as_ref() != Some(&self.model)).then(|| self.model.clone());
        Saved { number, now, state, version: self.version, account, probe, model }
    }

    /// This life begins, at this moment of its clock.
    pub fn born(&mut self, at: Time) {
        let date = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let date = u64::try_from(date.as_nanos()).unwrap_or(u64::MAX);
        self.trace.push(&Row::Born { at, date, life: self.place.life });
        self.trace.flush();
    }

    /// A job has ended, of training after so many steps.
    pub fn job_ended(&mut self, now: Time, job: &Running, steps: Option<u64>) {
        let (asked, bytes) = job.size;
        let (count, label) = (steps.unwrap_or(asked), job.label.to_owned());
        self.trace.push(&Row::Job { begin: job.started, end: now, count, bytes, label });
    }

    /// A message is handed to the links.
    pub fn sent(&mut self, at: Time, to: NodeId, ordinal: u64, message: &Message) {
        let kind = message.kind.name().to_owned();
        self.trace.push(&Row::Sent { at, to, ordinal, bytes: message.bytes(), kind });
    }

    /// A sign of life is back.
    pub fn ping(&mut self, ping: &Row) {
        self.trace.push(ping);
    }

    /// What a worker shows of itself is how many jobs it has finished, and the last loss.
    pub fn trained(&mut self, trained: &Trained, account: &Account) {
        if self.plan.nodes[self.place.me.index()].children.is_empty() && self.plan.peers.is_none() {
            self.progress.commits = account.client_fits;
            self.progress.loss = Some(f64::from(trained.loss)).filter(|loss| !loss.is_nan());
        }
    }

    pub fn round_trip(&mut self, to: &str, took: Span) {
        let shortest = self.round_trips.entry(to.to_owned()).or_insert(took);
        *shortest = (*shortest).min(took);
    }

    /// Takes note of a commit.
    pub fn commit(&mut self, now: Time, commit: &Commit, top: bool, account: &mut Account) {
        let me = self.place.me;
        self.evaluate_deferred(now, account);
        // Staleness of every server and peer is told, also below the root.
        account.activity.commit(self.plan, me, commit);
        let bytes_in = account.committed(me, commit, true, self.plan.peers.is_none());
        // Where several servers hold the model it is not put together for every version.
        if !commit.model.is_empty() {
            self.model = commit.model.clone();
        }
        self.version = commit.version;
        self.progress.commits = commit.version.0;
        self.progress.staleness = Some(account.staleness().mean);
        if top {
            self.probe.state.committed = now;
            self.probe.note_loss(commit);
            self.evaluate_commit(account);
        }
        self.recorder.commit(&CommitRow {
            node: me,
            version: commit.version,
            at: now,
            contributors: commit.contributors.clone(),
            bytes_in,
        });
    }

    /// Collects evaluations and says where the node stands, now and then.
    pub fn look(&mut self, now: Time) -> anyhow::Result<()> {
        self.probe.collect(&mut self.pool, &mut self.recorder, false);
        self.write_peer_reports()?;
        self.recorder.progress(&Progress::default());
        if self.trace_pace.due() && self.trace.has_news {
            self.trace.flush();
        }
        self.progress.now = now.0;
        self.note_evaluation();
        if self.pace.due() {
            self.log_progress(now);
            self.serve_snapshot();
            self.publish_progress()?;
        }
        Ok(())
    }

    /// Takes over what the last evaluation has given, if there was one.
    fn note_evaluation(&mut self) {
        let value = |name: &str| self.probe.state.last.get(name).copied();
        let (accuracy, reward) = (value("accuracy"), value("reward"));
        if accuracy.or(reward).is_some() {
            self.progress.accuracy = accuracy;
            self.progress.reward = reward;
            self.progress.loss = value("loss");
        }
    }

    /// Writes what only the end knows.
    pub fn finish(
        &mut self,
        now: Time,
        over: &End,
        traffic: &Traffic,
        account: &mut Account,
        further_models: &[(String, Params)],
    ) -> anyhow::Result<()> {
        let top = super::evaluates(self.plan, self.place.me);
        let time = self.probe.training_time(now, self.version.0, &mut account.metrics);
        if let Some(reached) = &self.probe.state.reached {
            (self.version, self.model) = (reached.version, reached.model.clone());
        }
        self.write_peer_reports()?;
        if over.reason.is_complete() {
            self.finish_baselines()?;
        }
        let not_finite = self.probe.not_finite().filter(|_| top);
        let good = over.is_good && not_finite.is_none();
        let mut reason = not_finite.map_or_else(|| over.reason.clone(), Reason::Failed);
        let saved = self.probe.settle(&mut reason).unwrap_or_else(|| self.model.clone());
        self.probe.score_further_models(&mut self.pool, further_models);
        for (name, model) in further_models {
            self.save_model(&file::further_model(name), model.values().unwrap_or_default())?;
        }
        let result = NodeResult::of(self.plan, self.place.me, self.place.life, now, account)
            .with_evaluation(&self.probe, &self.model, self.version)
            .ended(reason.clone(), traffic, self.round_trips.clone());
        let result = NodeResult { seconds: time.seconds(), ..self.with_privacy(result, account) };
        self.recorder.close()?;
        if traffic.segments > 0 {
            let Traffic { segments, again, by_bbr, rate, arrived, .. } = *traffic;
            self.trace.push(&Row::Wire { at: now, segments, again, by_bbr });
            self.trace.push(&Row::Rate { at: now, delivered: rate, arrived });
        }
        for (node, trips) in &traffic.handshakes {
            trips
                .iter()
                .for_each(|took| self.trace.push(&Row::Handshake { at: now, node: *node, took: *took }));
        }
        self.trace.flush();
        if let Some(values) = saved.values().filter(|_| top) {
            self.save_model(file::MODEL, values)?;
        }
        let best = self.probe.state.best.as_ref().and_then(|(_, model)| model.values());
        if let Some(values) = best {
            self.save_model(file::BEST, values)?;
        }
        self.dir.sync()?;
        hcddl_files::atomic::sync_folder(&self.place.own)?;
        // The last file: who finds it takes the run for done.
        let file = crate::deploy::result::ResultFile { result: &result, activity: &account.activity };
        self.dir.write(NodeResult::FILE, &hcddl_files::json(&file))?;
        self.progress.state = if good { NodeState::Finished } else { NodeState::Failed };
        self.note_evaluation();
        self.progress.now = now.0;
        self.progress.bytes_sent = traffic.sent;
        self.progress.reason = Some(reason);
        write_progress(&self.place, &self.progress)
    }
}

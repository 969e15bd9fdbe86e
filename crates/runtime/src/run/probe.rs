//! The probe turns evaluations into metrics. It computes those on central samples itself, beside the run.

mod best;
mod clients;
mod due;
mod results;
mod sites;
mod unfinished;

pub use results::{FINAL_EVALUATION, OF_EACH_NODE, Reached, spread};

use super::execute::Tools;
use super::pool::{Handle, Pool};
use super::scoring::Evaluator;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::work::DIVERGED;
use hcddl_domain::{NodeId, Params, Table, Time, Version};
use hcddl_learn::Split;
use hcddl_learn::local::NotFinite;
use hcddl_learn::tally::Tally;
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::evaluation::{EvaluationSummary, SiteReport, evaluates};
use hcddl_plan::measure::metrics::{MOVING_DECAY, Metric, MetricView, Values};
use hcddl_plan::measure::outcome::{Best, Observer};
use hcddl_plan::measure::privacy::Budget;
use hcddl_plan::plan::{Plan, Target};
use hcddl_protocol::node::evaluation::Schedule;
use hcddl_protocol::node::{Commit, Reason};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use thin_vec::ThinVec;
use unfinished::Unfinished;

/// What makes each client's model personal.
type Kept = BTreeMap<NodeId, ThinVec<Params>>;

/// What the probe remembers from one evaluation to the next.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ProbeState {
    /// Values of the last finished evaluation.
    pub last: BTreeMap<String, f64>,
    /// Version of the last evaluation that was started.
    pub evaluated: Option<Version>,
    /// When the last commit of the root or of a peer was.
    pub committed: Time,
    /// When the target was reached.
    pub target_reached: Option<Time>,
    /// Models of the peers at rounds that not all of them have finished.
    pub rounds: BTreeMap<u64, BTreeMap<NodeId, Params>>,
    /// Last round of each peer.
    pub peer_rounds: BTreeMap<NodeId, u64>,
    /// The simulated peers of the last evaluation. Empty if one of them was further by then, or any peer has committed since.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scored_peers: Vec<NodeId>,
    /// Weighted training loss of the commits since the last evaluation.
    loss_sum: f64,
    loss_samples: u64,
    /// Moving mean of each node's training loss.
    moving_loss: BTreeMap<NodeId, f64>,
    /// Sum of the training losses of all jobs, and their number.
    lost: (f64, u64),
    /// What clients keep who have models of their own, if somebody asks for these.
    kept: Kept,
    /// What the user's code keeps at each client, likewise.
    #[serde(default)]
    client_states: BTreeMap<NodeId, Params>,
    /// What each client's training loop returned last.
    #[serde(default)]
    reported: BTreeMap<NodeId, BTreeMap<String, f64>>,
    /// The best model so far by the validation split, where there is one.
    pub best: Option<(Best, Params)>,
    #[serde(default)]
    of_best: best::BestState,
    /// The first version whose evaluation had a loss that is not finite, and when that was.
    not_finite: Option<(Version, Time)>,
    /// The details of the last finished evaluation.
    #[serde(default)]
    pub summary: Option<EvaluationSummary>,
    /// Evaluations that wait for the sites, oldest first.
    #[serde(default)]
    awaited: VecDeque<Row>,
    /// The time of the first of the latest evaluations that met the target, and their number.
    #[serde(default)]
    streak: Option<(Time, u32)>,
    /// The last evaluation that missed the target before it was reached, and the first version that was evaluated after it.
    #[serde(default)]
    missed: (Version, Time),
    #[serde(default)]
    after_missed: Option<Version>,
    /// The version that is the run's result, where training goes on while it is evaluated.
    #[serde(default)]
    pub reached: Option<Reached>,
    /// When and why training ended, once only evaluations are left.
    #[serde(default)]
    pub ended: Option<(Time, Reason)>,
    /// In a checkpoint, the evaluations that it did not wait for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unfinished: Vec<Unfinished>,
    #[serde(default)]
    timer: due::Timer,
    #[serde(default)]
    pub course: hcddl_plan::measure::review::Course,
}

/// See the module.
pub struct Probe<'a> {
    plan: &'a Plan,
    tools: Tools,
    pub evaluator: Evaluator,
    own_reports: Vec<(Version, SiteReport)>,
    metrics: Vec<Metric>,
    evaluates: bool,
    /// Whether clients are evaluated, each by itself.
    asks_clients: bool,
    /// Whether somebody asks for the moving training loss.
    moves: bool,
    /// Whether the books it is shown are those of all nodes.
    sees_all: bool,
    budget: Budget,
    pub schedule: Schedule,
    target: Option<Target>,
    /// Whether training goes on while a version is judged.
    pub may_overshoot: bool,
    /// Whether the root's node decides what is evaluated, and its sites compute it.
    pub asks_sites: bool,
    /// Whether it repeats a deployment, and so has only the reports that that had.
    pub follows_deployment: bool,
    /// Real nanoseconds of the evaluations on central samples.
    computed: Arc<AtomicU64>,
    running: VecDeque<Evaluation>,
    pub state: ProbeState,
}

/// What is known of an evaluation so far.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Row {
    version: Version,
    at: Time,
    /// Training jobs, bytes and joules so far, where they are known.
    spent: Option<(u64, u64, f64)>,
    values: Values,
    /// Only if the run may save the personal models of this version.
    #[serde(default, skip_serializing_if = "Kept::is_empty")]
    kept: Kept,
    /// Tallies that wait for a threshold from the sites' reports, each with the prefix and the suffix of its metrics.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    undecided: Vec<(String, String, Tally)>,
}

/// An evaluation that this process is computing.
struct Evaluation {
    asked: Unfinished,
    parts: Vec<Measured>,
    /// The evaluated model.
    candidate: Option<Params>,
    /// With sites, their reports take the place of the test split.
    sites: Option<Vec<(NodeId, Handle<SiteReport>)>>,
    further: Vec<(NodeId, Handle<SiteReport>)>,
}

impl Evaluation {
    fn is_done(&self) -> bool {
        self.parts.iter().all(|measured| measured.handles.iter().all(Handle::is_done))
            && self.sites.iter().flatten().chain(&self.further).all(|(_, handle)| handle.is_done())
    }
}

/// A model on a split.
struct Measured {
    /// What stands in front of `accuracy` (or what the learner is judged by) and `loss` in the metric's name.
    prefix: &'static str,
    /// What stands behind it.
    suffix: String,
    handles: Vec<Handle<Tally>>,
}

/// Evaluations that may be under way before a simulation waits for the first.
const RUNNING_MAX: usize = 4;

impl<'a> Probe<'a> {
    pub fn new(plan: &'a Plan, table: &Table<Metric>, tools: Tools) -> Self {
        let metric = |name: &String| table.get(name).ok().map(|row| row.build);
        let metrics: Vec<Metric> = plan.evaluation.metrics.iter().filter_map(metric).collect();
        let evaluates = evaluates(plan, table);
        let (running, state) = (VecDeque::new(), ProbeState::default());
        let asks_clients = evaluates && metrics.iter().any(|metric| matches!(metric, Metric::Clients));
        let moves = plan.evaluation.metrics.iter().any(|name| name == "moving_loss");
        let budget = Budget::new(plan, tools.learner.as_ref());
        Self {
            plan,
            evaluator: tools.evaluator.clone(),
            schedule: plan.evaluation_schedule(tools.learner.params_len()),
            target: plan.target(),
            may_overshoot: true,
            follows_deployment: false,
            asks_sites: plan.extension().asks_sites,
            computed: Arc::default(),
            own_reports: Vec::new(),
            tools,
            metrics,
            evaluates,
            asks_clients,
            moves,
            sees_all: false,
            budget,
            running,
            state,
        }
    }

    /// A probe that is shown the books of all nodes, as only the simulator can.
    pub fn of_all(self) -> Self {
        let asks_sites = self.asks_sites && !self.plan.behaviour().has(Legacy::FreeSiteEvaluation);
        Self { sees_all: true, asks_sites, may_overshoot: asks_sites, ..self }
    }

    pub fn accuracy(&self) -> Option<f64> {
        self.state.last.get("accuracy").copied()
    }

    /// Rounds that every peer has finished but those that are gone; if all are, the last round of any.
    pub fn rounds_finished(&self, gone: &BTreeSet<NodeId>) -> u64 {
        let rounds = &self.state.peer_rounds;
        let there = rounds.iter().filter(|(peer, _)| !gone.contains(peer)).map(|(_, round)| *round).min();
        there.or(rounds.values().copied().max()).unwrap_or(0)
    }

    /// What was wrong with an evaluation, unless `training.not_finite` lets runs go on. It is judged at the end, since
    /// evaluations take no virtual time: when they are ready depends on the machine.
    pub fn not_finite(&self) -> Option<String> {
        let (version, at) = self.state.not_finite?;
        (self.plan.learning.rule.not_finite == NotFinite::Stop).then(|| {
            format!(
                "the loss of version {} (at {at}) is not finite on the evaluated samples; try a smaller \
                 learning rate or `training.clip_norm`, or {DIVERGED} to let such runs \
                 finish",
                version.0
            )
        })
    }

    /// Whether a node may make so many more steps; what it would say with them costs more privacy than is left if not.
    pub fn allows(&self, node: NodeId, steps: u64, account: &Account) -> bool {
        self.budget.allows(node, account.batches[node.index()].saturating_add(steps))
    }

    /// Whether the model of this version has been evaluated, or is being so.
    pub fn has_evaluated(&self, version: Version) -> bool {
        self.state.evaluated == Some(version)
    }

    /// Takes the training loss since the last evaluation and starts another one. `charged` is from [`Probe::charge_sites`].
    pub fn begin(
        &mut self,
        pool: &mut Pool,
        version: Version,
        models: &BTreeMap<NodeId, Params>,
        account: &Account,
        now: Time,
        charged: &[NodeId],
    ) {
        let learner = Arc::clone(&self.tools.learner);
        let train_loss = self.take_train_loss();
        let moving = std::mem::take(&mut self.state.moving_loss);
        let (sum, jobs) = self.state.lost;
        let regret = (jobs > 0).then(|| sum / jobs as f64);
        let plan = self.plan;
        let view = MetricView {
            plan,
            learner: learner.as_ref(),
            account,
            now,
            models,
            train_loss,
            moving_loss: &moving,
            regret,
        };
        self.start(pool, version, models, &view, charged);
        self.state.moving_loss = moving;
    }

    /// Starts an evaluation of one model, or of several peers' mean.
    fn start(
        &mut self,
        pool: &mut Pool,
        version: Version,
        models: &BTreeMap<NodeId, Params>,
        view: &MetricView<'_>,
        charged: &[NodeId],
    ) {
        let mut values = self.reported(models);
        values.extend(self.fit_loss(view.train_loss).filter(|_| !self.sees_all));
        for metric in &self.metrics {
            match metric {
                Metric::Computed(compute) => values.extend(compute(view)),
                Metric::OfAll(compute) if self.sees_all => values.extend(compute(view)),
                Metric::OfAll(_) | Metric::Evaluated | Metric::Clients => {}
            }
        }
        self.state.evaluated = Some(version);
        let spent = self.spent_on(version, view.account, view.now);
        let extension = self.plan.extension();
        let kept = if extension.saves_own_models && extension.selection.keeps_best {
            self.state.kept.clone()
        } else {
            Kept::new()
        };
        let row = Row { version, at: view.now, spent, values, kept, undecided: Vec::new() };
        self.compute(pool, Unfinished { row, models: models.clone(), charged: charged.to_vec() });
    }

    fn compute(&mut self, pool: &mut Pool, mut asked: Unfinished) {
        let (version, models, charged) = (asked.row.version, &asked.models, &asked.charged[..]);
        let mut parts = Vec::new();
        let (mut candidate, mut sites, mut further) = (None, None, Vec::new());
        if self.evaluates {
            if let Some(model) = mean(models) {
                self.measure(pool, &model, "", &mut parts);
                sites = (self.is_at_sites() && !self.asks_sites)
                    .then(|| self.start_sites(pool, (version, charged), &model));
                further = self.start_further(pool, models, &model);
                candidate = Some(model);
            }
            if self.plan.evaluation.per_node && models.len() > 1 {
                for (node, model) in models {
                    let suffix = format!("[{}]", self.plan.nodes[node.index()].name);
                    self.measure(pool, model, &suffix, &mut parts);
                }
            }
        }
        if self.asks_clients && self.sees_all {
            self.measure_clients(pool, models, &mut parts);
        }
        if self.asks_sites {
            self.add_parts(pool, &mut asked.row, parts);
            self.state.awaited.push_back(asked.row);
        } else {
            self.running.push_back(Evaluation { asked, parts, candidate, sites, further });
        }
    }

    /// Starts the evaluation of a model on the test split, and on the validation split if there is one.
    fn measure(&self, pool: &mut Pool, model: &Params, suffix: &str, to: &mut Vec<Measured>) {
        if self.asks_sites && !self.plan.behaviour().has(Legacy::FreeSiteEvaluation)
            || self.plan.evaluation.on_validation && self.is_at_sites()
        {
            return;
        }
        if self.plan.evaluation.on_validation {
            let handles = self.parts(pool, model, Split::Validation);
            return to.push(Measured { prefix: "", suffix: suffix.to_owned(), handles });
        }
        if self.evaluator.is_noisy() && suffix.is_empty() {
            // Private sites report on their validation samples themselves.
            return;
        }
        let validation = self.evaluator.has_validation().then_some(("val_", Split::Validation));
        let is_central = self.plan.learning.sites.is_none() || !suffix.is_empty();
        for (prefix, split) in is_central.then_some(("", Split::Test)).into_iter().chain(validation) {
            let handles = self.parts(pool, model, split);
            to.push(Measured { prefix, suffix: suffix.to_owned(), handles });
        }
    }

    fn parts(&self, pool: &mut Pool, model: &Params, split: Split) -> Vec<Handle<Tally>> {
        let part = |part| {
            let (evaluator, model, computed) =
                (self.evaluator.clone(), model.clone(), Arc::clone(&self.computed));
            pool.start(move || {
                let started = Instant::now();
                let tally = evaluator.part(&model, split, part);
                computed.fetch_add(started.elapsed().as_nanos() as u64, Ordering::Relaxed);
                tally
            })
        };
        (0..self.tools.learner.eval_parts(split)).map(part).collect()
    }

    /// Hands this process's finished evaluations to the observer, in order. It waits for all, or for those beyond the backlog.
    pub fn collect(&mut self, pool: &mut Pool, observer: &mut dyn Observer, wait: bool) {
        let backlog = if self.sees_all { RUNNING_MAX } else { self.schedule.backlog };
        while self
            .running
            .front()
            .is_some_and(|first| wait || self.running.len() > backlog || first.is_done())
        {
            let Evaluation { asked: Unfinished { mut row, .. }, parts, candidate, sites, further } =
                self.running.pop_front().expect("just seen");
            self.add_parts(pool, &mut row, parts);
            if let Some(sites) = sites {
                let reports = sites.into_iter().map(|(node, handle)| (node, pool.wait(handle))).collect();
                self.add_reports(&mut row, reports);
            }
            if !further.is_empty() {
                self.add_further(
                    &mut row,
                    &further.into_iter().map(|(node, handle)| (node, pool.wait(handle))).collect(),
                );
            }
            self.conclude(row, candidate, observer);
        }
    }

    /// Whether one more evaluation would make a deployed node wait.
    pub fn is_full(&self) -> bool {
        self.running.len() >= self.schedule.backlog
    }

    /// Real seconds that evaluations on central samples have taken.
    pub fn computed_seconds(&self) -> f64 {
        self.computed.load(Ordering::Relaxed) as f64 / 1e9
    }

    pub fn note_loss(&mut self, commit: &Commit) {
        for contribution in commit.contributors.iter().filter(|c| c.loss.is_finite()) {
            self.state.loss_sum += f64::from(contribution.loss) * contribution.samples as f64;
            self.state.loss_samples += contribution.samples;
            self.state.lost.0 += f64::from(contribution.loss);
            self.state.lost.1 += 1;
            if !self.moves {
                continue;
            }
            let loss = f64::from(contribution.loss);
            let moving = self.state.moving_loss.entry(contribution.node).or_insert(loss);
            *moving += MOVING_DECAY * (loss - *moving);
        }
    }

    fn take_train_loss(&mut self) -> f64 {
        let loss = self.state.loss_sum / self.state.loss_samples as f64;
        self.state.loss_sum = 0.0;
        self.state.loss_samples = 0;
        loss
    }
}

/// The mean of models, added up in order of their nodes; one model is itself.
pub fn mean(models: &BTreeMap<NodeId, Params>) -> Option<Params> {
    let values: Vec<&[f32]> = models.values().filter_map(Params::values).collect();
    if values.len() < 2 {
        return models.values().next().cloned();
    }
    let weight = 1.0 / values.len() as f32;
    let mut sum = vec![0.0f32; values[0].len()];
    for model in values {
        sum.iter_mut().zip(model).for_each(|(s, v)| *s += weight * v);
    }
    Some(Params::new(sum))
}

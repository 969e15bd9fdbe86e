//! The probe: evaluates models beside the run. It takes no virtual time and no node knows of it.

mod clients;
mod sites;

use super::execute::Tools;
use super::pool::{Handle, Pool};
use super::scoring::Evaluator;
use hcddl_domain::{NodeId, Params, Table, Time, Version};
use hcddl_learn::Split;
use hcddl_learn::local::NotFinite;
use hcddl_learn::tally::Tally;
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::evaluation::{EvaluationSummary, Scorer, SiteReport, evaluates};
use hcddl_plan::measure::fairness;
use hcddl_plan::measure::metrics::{MOVING_DECAY, Metric, MetricView, Values};
use hcddl_plan::measure::outcome::{Best, EvaluationRow, Observer};
use hcddl_plan::measure::privacy::Budget;
use hcddl_plan::plan::{BestBy, EvaluationPlan, Plan};
use hcddl_protocol::node::Commit;
use hcddl_protocol::node::work::Trained;
use serde::{Deserialize, Serialize};
use sites::Reports;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use thin_vec::ThinVec;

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
    /// Weighted training loss of the commits since the last evaluation.
    loss_sum: f64,
    loss_samples: u64,
    /// Moving mean of each node's training loss.
    moving_loss: BTreeMap<NodeId, f64>,
    /// Sum of the training losses of all jobs, and their number.
    lost: (f64, u64),
    /// What clients keep who have models of their own, if somebody asks for these.
    kept: BTreeMap<NodeId, ThinVec<Params>>,
    /// The best model so far by the validation split, where there is one.
    pub best: Option<(Best, Params)>,
    /// The first version whose evaluation had a loss that is not finite, and when that was.
    not_finite: Option<(Version, Time)>,
    /// The details of the last finished evaluation.
    #[serde(default)]
    pub summary: Option<EvaluationSummary>,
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
    running: VecDeque<Evaluation>,
    pub state: ProbeState,
}

/// An evaluation that is being computed.
struct Evaluation {
    version: Version,
    at: Time,
    /// Training jobs, bytes and joules so far, where they are known.
    spent: Option<(u64, u64, f64)>,
    values: BTreeMap<String, f64>,
    parts: Vec<Measured>,
    /// The evaluated model.
    candidate: Option<Params>,
    /// With sites, their reports take the place of the test split.
    sites: Option<Reports>,
}

impl Evaluation {
    fn is_awaited(&self) -> bool {
        matches!(self.sites, Some(Reports::Awaited(_)))
    }

    fn is_done(&self) -> bool {
        self.parts.iter().all(|measured| measured.handles.iter().all(Handle::is_done))
            && !self.sites.as_ref().is_some_and(Reports::is_computing)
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

/// Evaluations that may be under way before the event loop waits for the first.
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
            evaluator: Evaluator::new(plan, &tools.learner),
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
        Self { sees_all: true, ..self }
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
                 learning rate or `training.clip_norm`, or `training.not_finite: skip` to let such runs \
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
        let learner = std::sync::Arc::clone(&self.tools.learner);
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
        let mut values = BTreeMap::new();
        for metric in &self.metrics {
            match metric {
                Metric::Computed(compute) => values.extend(compute(view)),
                Metric::OfAll(compute) if self.sees_all => values.extend(compute(view)),
                Metric::OfAll(_) | Metric::Evaluated | Metric::Clients => {}
            }
        }
        self.state.evaluated = Some(version);
        let mut parts = Vec::new();
        let (mut candidate, mut sites) = (None, None);
        if self.evaluates {
            if let Some(model) = mean(models) {
                self.measure(pool, &model, "", &mut parts);
                let asks_sites = self.plan.learning.sites.is_some() && !self.plan.evaluation.on_validation;
                sites = asks_sites.then(|| self.start_sites(pool, (version, charged), models, &model));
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
        let account = view.account;
        let joules = || account.joules(view.now);
        let spent = self.sees_all.then(|| (account.client_fits, account.bytes_sent(), joules()));
        self.running.push_back(Evaluation { version, at: view.now, spent, values, parts, candidate, sites });
    }

    /// Starts the evaluation of a model on the test split, and on the validation split if there is one.
    fn measure(&self, pool: &mut Pool, model: &Params, suffix: &str, to: &mut Vec<Measured>) {
        if self.plan.evaluation.on_validation {
            let handles = self.parts(pool, model, Split::Validation);
            return to.push(Measured { prefix: "", suffix: suffix.to_owned(), handles });
        }
        if self.evaluator.is_noisy() && suffix.is_empty() {
            // Private sites report on their validation samples themselves.
            return;
        }
        let validation = self.tools.learner.has_validation().then_some(("val_", Split::Validation));
        let is_central = self.plan.learning.sites.is_none() || !suffix.is_empty();
        for (prefix, split) in is_central.then_some(("", Split::Test)).into_iter().chain(validation) {
            let handles = self.parts(pool, model, split);
            to.push(Measured { prefix, suffix: suffix.to_owned(), handles });
        }
    }

    fn parts(&self, pool: &mut Pool, model: &Params, split: Split) -> Vec<Handle<Tally>> {
        let part = |part| {
            let (evaluator, model) = (self.evaluator.clone(), model.clone());
            pool.start(move || evaluator.part(&model, split, part))
        };
        (0..self.tools.learner.eval_parts(split)).map(part).collect()
    }

    /// Keeps a model if it is the best so far; the first one of equals.
    fn judge(&mut self, version: Version, at: Time, model: Params, values: &BTreeMap<String, f64>) {
        let value = |name: &str| values.get(name).copied().unwrap_or(f64::NAN);
        let best = Best {
            version,
            virtual_time_s: at.seconds(),
            val_accuracy: value("val_accuracy"),
            val_loss: value("val_loss"),
            accuracy: value("accuracy"),
            loss: value("loss"),
        };
        let score = |best: &Best| match self.plan.evaluation.best {
            BestBy::ValLoss => -best.val_loss,
            BestBy::ValAccuracy if best.val_accuracy.is_nan() => -best.val_loss,
            BestBy::ValAccuracy => best.val_accuracy,
        };
        let before = self.state.best.as_ref().map_or(f64::NEG_INFINITY, |(before, _)| score(before));
        if score(&best) > before {
            self.state.best = Some((best, model));
        }
    }

    /// Waits for the tallies of an evaluation and returns their metrics.
    fn scores(
        &mut self,
        pool: &mut Pool,
        version: Version,
        at: Time,
        parts: Vec<Measured>,
        sites: Option<Reports>,
    ) -> Values {
        let (scorer, mut values) = (Scorer::new(self.plan, self.tools.learner.as_ref()), Values::new());
        let mut check = |tally: &Tally| {
            if tally.sums().count > 0 && !tally.sums().loss_sum.is_finite() {
                self.state.not_finite.get_or_insert((version, at));
            }
        };
        for Measured { prefix, suffix, handles } in parts {
            let tally: Tally = handles.into_iter().map(|handle| pool.wait(handle)).sum();
            check(&tally);
            if tally.sums().count > 0 || sites.is_none() {
                let named = |(name, value)| (format!("{prefix}{name}{suffix}"), value);
                values.extend(scorer.values(&tally).into_iter().map(named));
            }
            if prefix.is_empty() && suffix.is_empty() {
                self.state.summary =
                    Some(scorer.summary(version, &tally)).filter(|it| !it.classes.is_empty());
            }
        }
        if let Some(reports) = sites.map(|sites| sites.wait(pool)) {
            reports.values().flat_map(|report| [&report.test, &report.validation]).for_each(check);
            let (combined, summary) = scorer.combine(version, &reports);
            values.extend(combined);
            self.state.summary = Some(summary);
            if self.plan.peers.is_some() && !self.sees_all {
                self.own_reports.extend(reports.into_values().map(|report| (version, report)));
            }
        }
        values
    }

    /// Hands finished evaluations to the observer, in order. `wait` waits for this process's work, but never for other sites.
    pub fn collect(&mut self, pool: &mut Pool, observer: &mut dyn Observer, wait: bool) {
        while let Some(first) = self.running.front() {
            if first.is_awaited() || !first.is_done() && !wait && self.running.len() <= RUNNING_MAX {
                return;
            }
            let Evaluation { version, at, spent, mut values, parts, candidate, sites } =
                self.running.pop_front().expect("just seen");
            values.extend(self.scores(pool, version, at, parts, sites));
            fairness::summarise(&mut values, &self.state.last, at, self.plan.stop.target_accuracy);
            if let Some(accuracy) = values.get("accuracy").filter(|accuracy| **accuracy > 0.0)
                && let Some((_, bytes, _)) = spent.filter(|_| values.contains_key("bytes"))
            {
                // What a point of accuracy has cost so far.
                values.insert("bytes_per_point".to_owned(), bytes as f64 / (100.0 * accuracy));
            }
            spread(&mut values);
            if let Some(custom) = self.tools.learner.capabilities().custom_metrics
                && let Some(model) = candidate.as_ref().and_then(Params::values)
            {
                values.extend(custom.of_evaluated(model));
            }
            if let Some(model) = candidate.filter(|_| values.contains_key("val_loss")) {
                self.judge(version, at, model, &values);
            }
            let reached = self.plan.stop.target_accuracy.zip(values.get("accuracy"));
            if reached.is_some_and(|(target, accuracy)| *accuracy >= target) {
                self.state.target_reached.get_or_insert(at);
            }
            self.state.last = values.clone();
            let (updates, bytes) = (spent.map(|spent| spent.0), spent.map(|spent| spent.1));
            let energy_j = spent.map(|spent| spent.2);
            observer.evaluation(&EvaluationRow { version, at, updates, bytes, energy_j, values });
        }
    }

    /// What a client keeps after a training job.
    pub fn note_kept(&mut self, node: NodeId, trained: &Trained) {
        let kept = &trained.around.kept;
        if self.asks_clients && !kept.is_empty() && self.tools.has_own_model(node) {
            self.state.kept.insert(node, kept.clone());
        }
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

    /// Whether a version is to be evaluated. Version k is what round k, counted from 0, begins with; so a run that is
    /// evaluated before its rounds is once more when the last one begins.
    pub fn is_due(&self, version: u64) -> bool {
        let EvaluationPlan { every, at_start, .. } = self.plan.evaluation;
        let spares_the_last = |most: u64| version / every + u64::from(at_start) < most;
        let regular = every > 0
            && version.is_multiple_of(every)
            && self.plan.reserved_evaluations().is_none_or(spares_the_last);
        match self.plan.stop.rounds.filter(|_| self.plan.evaluation.before_round) {
            Some(rounds) => regular || version + 1 == rounds,
            None => regular,
        }
    }
}

/// What `evaluation.per_node` tells of each peer.
pub const OF_EACH_NODE: [&str; 5] = ["accuracy", "reward", "loss", "val_accuracy", "val_loss"];

/// Adds the least, mean and greatest of what was measured at each node: `accuracy_min` beside `accuracy[peer1]`.
pub fn spread(values: &mut BTreeMap<String, f64>) {
    for name in OF_EACH_NODE {
        let is_of_node = |key: &str| key.strip_prefix(name).is_some_and(|rest| rest.starts_with('['));
        let each: Vec<f64> =
            values.iter().filter(|(key, _)| is_of_node(key)).map(|(_, value)| *value).collect();
        if each.is_empty() {
            continue;
        }
        let mean = each.iter().sum::<f64>() / each.len() as f64;
        let (least, most) = (each.iter().copied().reduce(f64::min), each.iter().copied().reduce(f64::max));
        values.insert(format!("{name}_min"), least.unwrap_or(f64::NAN));
        values.insert(format!("{name}_mean"), mean);
        values.insert(format!("{name}_max"), most.unwrap_or(f64::NAN));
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

//! The models that a federated one is compared with: each site's own, and one trained on the pooled samples.

use super::pool::Pool;
use super::probe::mean;
use super::scoring::Evaluator;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Params};
use hcddl_learn::capability::Scoring;
use hcddl_learn::tally::{Statistics, Tally, paired_margins};
use hcddl_learn::{GoOn, Learner, Split};
use hcddl_plan::measure::evaluation::{DETAILED_SAMPLES_MIN, EvaluationSummary, Scorer, SiteReport, clients};
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::measure::objective::Objective;
use hcddl_plan::plan::{LocalWork, Plan, Push};
use hcddl_protocol::node::work::{Train, Trained, UpdateKind};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The training of one baseline. It follows from the plan and the commits, so restarts and timing do not change it.
#[derive(Clone)]
pub struct Baseline {
    seed: u64,
    jobs: u64,
    steps: u64,
    /// How the run chooses its model, unless it keeps the last.
    best: Option<Objective>,
}

/// So many models of a baseline are validated, which bounds the cost in a long run.
const CANDIDATES_MAX: u64 = 64;

/// The cost of a model on a site's own validation samples, or on all that this process has.
fn validate(evaluator: &Evaluator, node: Option<NodeId>, model: &Params, by: &Objective) -> Option<f64> {
    let (scoring, metric) = (evaluator.learner.capabilities().scoring, by.score().name);
    let tally = match scoring
        .zip(node)
        .filter(|(scoring, node)| scoring.evaluated_len(Some(*node)) > scoring.test_len(*node))
    {
        Some((scoring, node)) => scoring.validate(model.values()?, node, Statistics::default().with(metric)),
        None => evaluator.split(model, Split::Validation),
    };
    Some(by.better.cost(tally.score(metric, scoring.map_or(0, |scoring| scoring.task().sizes().0))?))
}

/// The metrics whose gain gets an interval. A site does not know the root's decision threshold, so those that need it get none.
pub(super) fn paired_metrics(plan: &Plan, learner: &dyn Learner) -> Vec<&'static str> {
    let has_threshold = plan.extension().selection.threshold.is_some();
    let mut metrics =
        Vec::from_iter(plan.evaluation.detailed.iter().copied().chain(learner.score()).chain(["loss"]));
    metrics.retain(|metric| {
        !has_threshold || *metric != "accuracy" && !Statistics::default().with(metric).confusion
    });
    metrics
}

/// A model's tallies on groups of a site's test samples; none if the site may not report in detail.
fn grouped(evaluator: &Evaluator, node: NodeId, model: &Params) -> Vec<Tally> {
    let scoring = evaluator
        .learner
        .capabilities()
        .scoring
        .filter(|scoring| scoring.test_len(node) as u64 >= DETAILED_SAMPLES_MIN);
    scoring
        .zip(model.values())
        .map(|(scoring, model)| scoring.grouped(model, node, evaluator.wanted))
        .unwrap_or_default()
}

impl Baseline {
    /// The work of a node that takes part in each of the root's commits.
    pub fn new(plan: &Plan, learner: &dyn Learner, node: NodeId, commits: u64) -> Self {
        let parent = |node: &NodeId| plan.nodes[node.index()].parent;
        let servers = std::iter::successors(parent(&node), parent);
        let tiers: Vec<_> =
            servers.filter_map(|id| Some(&plan.tiers[plan.nodes[id.index()].role.tier()?])).collect();
        let jobs =
            tiers.iter().filter_map(|tier| tier.uplink).fold(commits, |jobs, uplink| match uplink.push {
                Push::Every(local_commits) => jobs.saturating_mul(local_commits),
                Push::OnRequest => jobs,
            });
        let steps = match plan.learning.local_of(plan.nodes[node.index()].shard.unwrap_or(0)) {
            LocalWork::Steps(steps) => steps,
            LocalWork::Epochs(epochs) => epochs * learner.batches_per_epoch(node),
        };
        let has_own = |scoring: &dyn Scoring| scoring.evaluated_len(Some(node)) > scoring.test_len(node);
        let can_validate = learner.has_validation()
            && (plan.learning.sites.is_none() || learner.capabilities().scoring.is_some_and(has_own));
        let selects = plan.extension().selection.keeps_best
            && can_validate
            && !plan.behaviour().has(Legacy::UnselectedBaselines);
        Self {
            best: selects.then(|| plan.selection_objective()),
            seed: plan.seeds.init,
            jobs,
            steps: tiers.first().and_then(|tier| tier.steps).unwrap_or(steps),
        }
    }

    /// The work of one commit at each site that the root will ask for a baseline.
    pub(super) fn of_sites(plan: &Plan, learner: &dyn Learner) -> BTreeMap<NodeId, Self> {
        let is_asked = plan.evaluation.baselines && plan.extension().asks_sites;
        clients(plan).take_while(|_| is_asked).map(|site| (site, Self::new(plan, learner, site, 1))).collect()
    }

    pub(super) fn times(&self, commits: u64) -> Self {
        Self { jobs: self.jobs.saturating_mul(commits), ..self.clone() }
    }

    pub(super) fn total_steps(self) -> u64 {
        self.jobs.saturating_mul(self.steps)
    }

    /// `None` if training failed or was stopped. The federated result stands either way.
    fn train(
        self,
        evaluator: &Evaluator,
        node: Option<NodeId>,
        go_on: GoOn<'_>,
        run: impl Fn(&Train) -> Result<Trained, String>,
    ) -> Option<Params> {
        let mut job =
            Train::new(Params::new(evaluator.learner.init(self.seed)), self.steps, UpdateKind::Model);
        let mut best = (f64::INFINITY, None);
        for done in 1..=self.jobs {
            if !go_on() {
                return None;
            }
            let trained =
                run(&job).inspect_err(|why| tracing::warn!("a baseline is left out: {why}")).ok()?;
            (job.model, job.opt) = (trained.tensor, trained.opt);
            job.cursor += self.steps;
            if let Some(by) = self
                .best
                .as_ref()
                .filter(|_| done == self.jobs || done.is_multiple_of(self.jobs.div_ceil(CANDIDATES_MAX)))
                && let Some(cost) = validate(evaluator, node, &job.model, by).filter(|cost| *cost < best.0)
            {
                best = (cost, Some(job.model.clone()));
            }
        }
        best.1.or(Some(job.model))
    }

    fn alone(self, evaluator: &Evaluator, node: NodeId, go_on: GoOn<'_>) -> Option<Params> {
        self.train(evaluator, Some(node), go_on, |job| evaluator.learner.train(node, job))
    }

    /// Trains and evaluates a site's own model, which never leaves it, and compares it with the federated one.
    pub fn at_site(
        self,
        evaluator: &Evaluator,
        node: NodeId,
        federated: Option<&Params>,
    ) -> Option<SiteReport> {
        let model = self.alone(evaluator, node, &|| true)?;
        let mut report = SiteReport {
            validation: evaluator.calibration(Some(node), &model),
            ..evaluator.site(node, &model)
        };
        // Where the site's rules withhold the scores, they withhold these too.
        if let Some(federated) = federated.filter(|_| report.test.sums().count > 0) {
            let classes = evaluator.learner.capabilities().scoring?.task().sizes().0;
            let scores = |_, tally: &Tally| {
                evaluator
                    .paired
                    .iter()
                    .filter_map(|name| Some(((*name).to_owned(), tally.score(name, classes)?)))
                    .collect()
            };
            report.gain_margins =
                paired_margins([federated, &model].map(|model| grouped(evaluator, node, model)), scores);
        }
        Some(report)
    }
}

/// Adds all baselines to the last evaluation of a simulation that ended with these models.
pub fn simulate(
    plan: &Plan,
    learner: &Arc<dyn Learner>,
    models: &BTreeMap<NodeId, Params>,
    pool: &mut Pool,
    interrupt: &Arc<AtomicBool>,
    (commits, scores): (u64, &Values),
    summary: &mut EvaluationSummary,
) {
    let (evaluator, scorer) =
        (Evaluator::new(plan, learner), Scorer::new(plan, learner.as_ref()).deciding(scores));
    let present = clients(plan).filter(|node| plan.peers.is_none() || models.contains_key(node));
    let baselines: Vec<_> =
        present.map(|node| (node, Baseline::new(plan, learner.as_ref(), node, commits))).collect();
    let start = |(node, baseline): (NodeId, Baseline)| {
        let (evaluator, interrupt) = (evaluator.clone(), Arc::clone(interrupt));
        pool.start(move || {
            let model = baseline.alone(&evaluator, node, &|| !interrupt.load(Ordering::Relaxed))?;
            Some((
                evaluator.site(node, &model).test,
                evaluator.split(&model, Split::Test),
                evaluator.calibration(Some(node), &model),
                grouped(&evaluator, node, &model),
            ))
        })
    };
    let alone: Vec<_> = baselines.iter().cloned().map(start).collect();
    let pooled = pooled(&evaluator, &baselines, &|| !interrupt.load(Ordering::Relaxed));
    let pooled = pooled.map(|model| (scorer.of_baseline(&evaluator.calibration(None, &model)), model));
    let Some(common) = mean(models) else { return };
    summary.sites.clear();
    for ((node, _), alone) in baselines.into_iter().zip(alone) {
        let mut site = scorer.site(node, &evaluator.site(node, &common));
        if let Some((own, overall, validation, groups)) = pool.wait(alone) {
            let both = [&scorer, &scorer.of_baseline(&validation)];
            let scores = |model: usize, tally: &Tally| both[model].defined_values(tally);
            site.gain_margins = paired_margins([grouped(&evaluator, node, &common), groups], scores);
            let scorer = both[1];
            site.alone_intervals = scorer.intervals(&own);
            (site.alone, site.alone_overall) = (scorer.defined_values(&own), scorer.defined_values(&overall));
        }
        if let Some((scorer, model)) = &pooled {
            site.pooled = scorer.defined_values(&evaluator.site(node, model).test);
        }
        summary.sites.push(site);
    }
    if let Some((scorer, model)) = &pooled {
        summary.pooled = scorer.defined_values(&evaluator.split(model, Split::Test));
    }
}

/// One model that takes the steps of all sites together.
fn pooled(evaluator: &Evaluator, sites: &[(NodeId, Baseline)], go_on: GoOn<'_>) -> Option<Params> {
    let each = sites.iter().map(|(_, baseline)| baseline.clone());
    let all = each.reduce(|a, b| Baseline {
        jobs: a.jobs.max(b.jobs),
        steps: a.steps + b.steps,
        best: a.best.or(b.best),
        ..a
    })?;
    all.train(evaluator, None, go_on, evaluator.learner.capabilities().scoring?.pooled()?)
}

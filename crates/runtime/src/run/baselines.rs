//! The models that a federated one is compared with: each site's own, and one trained on the pooled samples.

use super::pool::Pool;
use super::probe::mean;
use super::scoring::Evaluator;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Params};
use hcddl_learn::capability::Scoring;
use hcddl_learn::tally::{Statistics, Tally};
use hcddl_learn::{EvalPart, GoOn, Learner, Split};
use hcddl_plan::measure::evaluation::{EvaluationSummary, Scorer, SiteReport, clients};
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::plan::{BestBy, LocalWork, Plan, Push};
use hcddl_protocol::node::work::{Train, Trained, UpdateKind};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The training of one baseline. It follows from the plan and the commits, so restarts and timing do not change it.
#[derive(Clone, Copy)]
pub struct Baseline {
    seed: u64,
    jobs: u64,
    steps: u64,
    /// How the run chooses its model, unless it keeps the last.
    best: Option<BestBy>,
}

/// So many models of a baseline are validated, which bounds the cost in a long run.
const CANDIDATES_MAX: u64 = 64;

/// On a site's own validation samples, or on all that this process has.
fn validate(learner: &dyn Learner, node: Option<NodeId>, model: &[f32]) -> EvalPart {
    let scoring = learner
        .capabilities()
        .scoring
        .zip(node)
        .filter(|(scoring, node)| scoring.evaluated_len(Some(*node)) > scoring.test_len(*node));
    let of_part = |part| Tally::from(learner.evaluate(model, Split::Validation, part));
    match scoring {
        Some((scoring, node)) => scoring.validate(model, node, Statistics::default()).sums(),
        None => (0..learner.eval_parts(Split::Validation)).map(of_part).sum::<Tally>().sums(),
    }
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
            best: selects.then_some(plan.evaluation.best),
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

    pub(super) fn times(self, commits: u64) -> Self {
        Self { jobs: self.jobs.saturating_mul(commits), ..self }
    }

    pub(super) fn total_steps(self) -> u64 {
        self.jobs.saturating_mul(self.steps)
    }

    /// `None` if training failed or was stopped. The federated result stands either way.
    fn train(
        self,
        learner: &dyn Learner,
        node: Option<NodeId>,
        go_on: GoOn<'_>,
        run: impl Fn(&Train) -> Result<Trained, String>,
    ) -> Option<Params> {
        let mut job = Train::new(Params::new(learner.init(self.seed)), self.steps, UpdateKind::Model);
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
                .filter(|_| done == self.jobs || done.is_multiple_of(self.jobs.div_ceil(CANDIDATES_MAX)))
            {
                let sums = validate(learner, node, job.model.values()?);
                let cost = if matches!(by, BestBy::ValAccuracy) && learner.score().is_some() {
                    -sums.correct
                } else {
                    sums.loss_sum
                };
                if cost < best.0 {
                    best = (cost, Some(job.model.clone()));
                }
            }
        }
        best.1.or(Some(job.model))
    }

    fn alone(self, learner: &dyn Learner, node: NodeId, go_on: GoOn<'_>) -> Option<Params> {
        self.train(learner, Some(node), go_on, |job| learner.train(node, job))
    }

    /// Trains and evaluates a site's own model, which never leaves it.
    pub fn at_site(self, evaluator: &Evaluator, node: NodeId) -> Option<SiteReport> {
        let model = self.alone(evaluator.learner.as_ref(), node, &|| true)?;
        Some(SiteReport {
            validation: evaluator.calibration(Some(node), &model),
            ..evaluator.site(node, &model)
        })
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
    let start = |&(node, baseline): &(NodeId, Baseline)| {
        let (evaluator, interrupt) = (evaluator.clone(), Arc::clone(interrupt));
        pool.start(move || {
            let model =
                baseline.alone(evaluator.learner.as_ref(), node, &|| !interrupt.load(Ordering::Relaxed))?;
            Some((
                evaluator.site(node, &model).test,
                evaluator.split(&model, Split::Test),
                evaluator.calibration(Some(node), &model),
            ))
        })
    };
    let alone: Vec<_> = baselines.iter().map(start).collect();
    let pooled = pooled(learner.as_ref(), &baselines, &|| !interrupt.load(Ordering::Relaxed));
    let pooled = pooled.map(|model| (scorer.of_baseline(&evaluator.calibration(None, &model)), model));
    let Some(common) = mean(models) else { return };
    summary.sites.clear();
    for ((node, _), alone) in baselines.into_iter().zip(alone) {
        let mut site = scorer.site(node, &evaluator.site(node, &common));
        if let Some((own, overall, validation)) = pool.wait(alone) {
            let scorer = scorer.of_baseline(&validation);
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
fn pooled(learner: &dyn Learner, sites: &[(NodeId, Baseline)], go_on: GoOn<'_>) -> Option<Params> {
    let each = sites.iter().map(|(_, baseline)| *baseline);
    let all = each.reduce(|a, b| Baseline {
        jobs: a.jobs.max(b.jobs),
        steps: a.steps + b.steps,
        best: a.best.or(b.best),
        ..a
    })?;
    all.train(learner, None, go_on, learner.capabilities().scoring?.pooled()?)
}

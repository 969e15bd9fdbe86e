//! What differential privacy changes about reading the data and about evaluation at the sites.
//!
//! Whatever 0.2.0 accepted is refused only when the learner is built, so that its stored runs still resolve.

use super::Resolver;
use crate::measure::evaluation::evaluates;
use crate::measure::history;
use crate::measure::privacy::adds_noise;
use crate::plan::privacy::{InitialData, InitialModel, SiteScores};
use crate::plan::{NoiseMode, Plan};
use hcddl_domain::NodeId;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use hcddl_learn::privacy::Privacy;
use hcddl_learn::protection::Protection;
use hcddl_learn::safetensors::{PRIVACY, header};
use hcddl_stats::privacy::gaussian_epsilon;

const KEY: &str = "evaluation.noise_multiplier";
/// For one evaluation and a budget of 1. That leaves about 85 % of the steps that the budget would allow without it.
const MULTIPLIER: f64 = 10.0;
/// The periodic evaluations that are planned for a run without `training.rounds`.
const OPEN_ENDED_EVALUATIONS: u64 = 20;

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) -> Result<(), UserError> {
    if let Some(protection) = protection(plan) {
        protection.demand(&mut plan.learning.data);
    }
    let asks_for_secrecy = cx.source.has("deploy.noise") && plan.deploy.settings.noise == NoiseMode::Secret;
    plan.evaluation.privacy.has_secret_generators = asks_for_secrecy && plan.learning.learner.is_some();

    plan.evaluation.privacy.calibrated_rounds = plan.stop.rounds.filter(|_| calibrates(cx));
    plan_updates(cx, plan)?;
    plan.evaluation.privacy.site_scores = site_scores(cx, plan)?;
    plan.evaluation.extension.initial_model = initial_model(cx, plan);
    cx.warnings.extend(history::warning(plan));
    Ok(())
}

/// Whether the noise follows from the budget.
pub(super) fn calibrates(cx: &Resolver<'_>) -> bool {
    cx.source.leaves_noise_open(cx.file) && !cx.source.behaviour.has(Legacy::UncalibratedNoise)
}

fn plan_updates(cx: &mut Resolver<'_>, plan: &mut Plan) -> Result<(), UserError> {
    if plan.learning.rule.privacy.is_none_or(|privacy| privacy.epsilon.is_none()) {
        return Ok(());
    }
    for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
        let Some(tier) = node.role.tier() else { continue };
        let clients = node.children.len().max(1);
        let updates =
            cx.rebuild(&cx.registry.policies, &plan.tiers[tier].policy, "tiers")?.policy.updates(clients);
        plan.evaluation.extension.updates_per_commit.insert(id, updates.div_ceil(clients).max(1) as u64);
    }
    if plan.privacy().calibrated_rounds.is_some() && !plan.extension().is_synchronous {
        cx.warnings.push("the noise is calibrated for clients that join every commit; under this policy, one that trains more often ends the run at its privacy budget, and the others leave some".to_owned());
    }
    Ok(())
}

fn initial_model(cx: &mut Resolver<'_>, plan: &Plan) -> Option<InitialModel> {
    let data = cx.source.added().training.init_data;
    let Some(path) = plan.learning.init_from.as_ref().filter(|_| adds_noise(plan)) else {
        if data != InitialData::default() {
            cx.without_effect("training.init_data", "it needs `init_from` and differential privacy");
        }
        return None;
    };
    let label = header(path).and_then(|header| header["__metadata__"][PRIVACY].as_str()?.parse().ok());
    Some(InitialModel { data, privacy: label.unwrap_or_default() })
}

fn protection(plan: &Plan) -> Option<Protection> {
    let learning = &plan.learning;
    match learning.rule.privacy {
        _ if !adds_noise(plan) || learning.learner.is_some() => None,
        Some(_) => Some(Protection::Records),
        None if learning.sites.is_some() => None,
        None if learning.partition.name == "natural" => Some(Protection::Owners),
        None => Some(Protection::Shards),
    }
}

fn site_scores(cx: &mut Resolver<'_>, plan: &mut Plan) -> Result<SiteScores, UserError> {
    let written = cx.source.added().evaluation.noise_multiplier;
    let is_valid = |noise: f64| noise == 0.0 || (1e-6..=1e9).contains(&noise);
    cx.check(written.is_none_or(is_valid), KEY, written.unwrap_or_default(), "0, or 0.000001 to 1000000000")?;
    let dp_sgd = plan.learning.rule.privacy.filter(|privacy| privacy.noise > 0.0);
    let hides_clients = plan.tiers.iter().any(|tier| tier.private.is_some_and(|privacy| privacy.noise > 0.0));
    if plan.learning.sites.is_none()
        || !evaluates(plan, &cx.registry.metrics)
        || dp_sgd.is_none() && !hides_clients
    {
        cx.without_effect(KEY, "no private site evaluates a model in this scenario");
        return Ok(SiteScores::Exact);
    }
    match dp_sgd {
        _ if written == Some(0.0) => Ok(SiteScores::Exact),
        Some(privacy) => noisy(cx, plan, privacy, written),
        None => Ok(SiteScores::Undeclared),
    }
}

fn noisy(
    cx: &mut Resolver<'_>,
    plan: &mut Plan,
    privacy: Privacy,
    written: Option<f64>,
) -> Result<SiteScores, UserError> {
    if plan.extension().evaluation_interval.is_some() {
        let message = "private sites plan their budget for a known number of evaluations";
        return Err(cx.source.error("evaluation.every", message, "a number of commits, such as `10`", ""));
    }
    // Every evaluation and every statistic makes the others noisier, so only those that the scenario needs remain.
    let target = plan.target();
    let evaluation = &mut plan.evaluation;
    evaluation.at_start &= cx.source.has("evaluation.at_start");
    evaluation.detailed.retain(|name| {
        cx.source.has("evaluation.metrics") || target.as_ref().is_some_and(|target| target.base() == *name)
    });
    let has_validation = plan.learning.data.options.get("validation").is_some_and(|share| !share.is_null());
    if !cx.source.has("evaluation.every") && target.is_none() && !has_validation {
        evaluation.every = 0;
    }
    let periodic = match (evaluation.every, plan.stop.rounds) {
        (0, _) => 0,
        (every, Some(rounds)) => rounds / every,
        (_, None) => OPEN_ENDED_EVALUATIONS,
    };
    let evaluations =
        periodic.saturating_add(1 + u64::from(evaluation.at_start) + u64::from(evaluation.before_round));
    let multiplier =
        written.unwrap_or(MULTIPLIER * (evaluations as f64).sqrt() / privacy.epsilon.unwrap_or(1.0));
    let cost = gaussian_epsilon(multiplier, evaluations as f64, privacy.delta);
    if let Some(budget) = privacy.epsilon.filter(|budget| written.is_some() && cost >= *budget) {
        let message = format!(
            "{evaluations} evaluations at {multiplier} cost an epsilon of {cost:.2}, and the budget is {budget}"
        );
        return Err(cx.source.error(KEY, message, "", "raise it, remove it, or evaluate less often"));
    }
    if privacy.epsilon.is_some() && periodic > 0 && plan.stop.rounds.is_none() {
        cx.warnings.push(format!("the privacy budget covers the first {periodic} periodic evaluations and the last one; set `training.rounds` to plan others"));
    }
    if target.is_some() {
        cx.warnings
            .push("the sites' scores have privacy noise, so they must pass the target by three of its standard deviations".to_owned());
    }
    Ok(SiteScores::Noisy { multiplier, evaluations })
}

//! The parts of `evaluation` that depend on the rest of the plan.

use super::Resolver;
use crate::measure::evaluation::{DETAILED, wants_scores};
use crate::measure::fairness::CLIENT;
use crate::measure::metrics::Metric;
use crate::measure::privacy::adds_noise;
use crate::measure::score::{Score, VALIDATION};
use crate::plan::Plan;
use crate::plan::extension::TARGET_PERCENT;
use crate::scenario::file::EvaluationFile;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use hcddl_domain::text::in_line;
use hcddl_protocol::node::evaluation::Interval;

/// Reads `objective` and `best`, and has the run measure what they name.
pub(super) fn name_metrics(cx: &mut Resolver<'_>, plan: &mut Plan) -> Result<(), UserError> {
    if plan.timing_only {
        return Ok(());
    }
    let written = cx.source.added().evaluation;
    if let Some(goal) = written.objective {
        let objective = goal.resolve(cx.source, "evaluation.objective", |metric| plan.better(metric))?;
        let source = if objective.metric.starts_with(CLIENT) { "clients" } else { &objective.metric };
        let is_optional =
            cx.registry.metrics.get(source).is_ok_and(|row| !matches!(row.build, Metric::Evaluated));
        if is_optional
            && plan.flower().is_none()
            && !plan.evaluation.metrics.iter().any(|name| name == source)
        {
            plan.evaluation.metrics.push(source.to_owned());
        }
        plan.evaluation.extension.objective = Some(objective);
    }
    if let Some(goal) = written.best {
        let best = goal.resolve(cx.source, "evaluation.best", |metric| plan.better(metric))?;
        if !best.metric.starts_with(VALIDATION) {
            let name = in_line(best.score().name);
            let message = "a model that was chosen on the test samples would score too well on them";
            return Err(cx.source.error(
                "evaluation.best",
                message,
                "",
                format!("write `{VALIDATION}{name}`"),
            ));
        }
        plan.evaluation.extension.best = Some(best);
    }
    Ok(())
}

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) {
    // First, because baselines are a reason to ask the sites.
    if plan.evaluation.baselines {
        settle_baselines(cx, plan);
    }
    let is_own_data = plan.learning.sites.is_some() || plan.data_abilities().has_columns;
    let wants_all = is_own_data && !cx.source.has("evaluation.metrics");
    let added = cx.source.added();
    // From the file, because a timing-only run must know what its sites would send.
    let goals =
        [&added.evaluation.objective, &added.evaluation.best].into_iter().flatten().map(|goal| goal.metric());
    let named =
        Vec::from_iter(goals.chain(added.training.target.iter().map(|target| target.metric.as_str())));
    let is_wanted = |name: &&str| {
        wants_all
            || named.iter().any(|metric| Score::of(metric).name == *name)
            || plan.evaluation.metrics.iter().any(|metric| metric == name)
    };
    // A user's metric of the same name replaces the built-in one.
    let is_built_in =
        |name: &&str| cx.registry.metrics.get(name).is_ok_and(|row| matches!(row.build, Metric::Evaluated));
    plan.evaluation.detailed = DETAILED.into_iter().filter(is_wanted).filter(is_built_in).collect();
    plan.evaluation.extension.asks_sites =
        plan.learning.sites.is_some() && plan.peers.is_none() && wants_scores(plan, &cx.registry.metrics);
    let (extension, built_in) = (&mut plan.evaluation.extension, hcddl_protocol::policy::table());
    extension.is_synchronous = true;
    for tier in &plan.tiers {
        let Ok((row, choice)) = cx.registry.policies.resolve(&tier.policy) else { continue };
        let own = (row.build)(&choice, cx.registry).ok();
        extension.is_synchronous &= own.as_ref().is_some_and(|own| own.claims.ignores_speed)
            && tier.uplink.is_none_or(|uplink| uplink.wait);
        let is_built_in =
            built_in.rows().iter().any(|known| (known.name, known.summary) == (row.name, row.summary));
        extension.weights.push(own.filter(|_| is_built_in).map(|own| own.policy.weight_formula()));
    }
}

/// Evaluates a run with a target so often that its time is known to a few per cent, unless the scenario decides.
pub(super) fn refine_for_target(cx: &Resolver<'_>, plan: &mut Plan) {
    let is_default = !cx.source.has("evaluation.every")
        && cx.file.evaluation.every == EvaluationFile::default().every
        && plan.extension().evaluation_interval.is_none();
    if is_default
        && plan.target().is_some()
        && plan.evaluation_only_observes()
        && !cx.source.behaviour.has(Legacy::TargetsCountCommits)
    {
        let share = TARGET_PERCENT / 100.0;
        // Without a clock, a synchronous deployment stops at the same round as its simulation.
        let counts_rounds = plan.peers.is_some() || plan.extension().is_synchronous;
        let interval = if counts_rounds { Interval::RoundGrowth(share) } else { Interval::TimeGrowth(share) };
        (plan.evaluation.every, plan.evaluation.extension.evaluation_interval) = (1, Some(interval));
    }
}

/// `init` writes the key unasked, so it gives way to what a user adds.
fn settle_baselines(cx: &mut Resolver<'_>, plan: &mut Plan) {
    let obstacles = [
        (adds_noise(plan), "baselines would use the training samples outside the privacy budget"),
        (!plan.learning.poisoned.is_empty(), "baselines would be trained on the attackers' poisoned samples"),
        (plan.learning.split.is_some(), "in split learning, no client can train the model alone"),
    ];
    if let Some((_, why)) = obstacles.into_iter().find(|(applies, _)| *applies) {
        cx.without_effect("evaluation.baselines", &format!("{why}; measure the baselines in a separate run"));
        plan.evaluation.baselines = false;
        return;
    }
    let takes_steps = plan.peers.as_ref().map_or(!plan.learning.gradients, |peers| peers.local_steps);
    if !takes_steps && !cx.source.has("training.optimizer") {
        let text = "`evaluation.baselines` trains with `training.optimizer`, but in this run the server or the peer algorithm \
                    takes the steps; for a fair comparison, give `training.optimizer` the same learning rate";
        cx.warnings.push(text.to_owned());
    }
}

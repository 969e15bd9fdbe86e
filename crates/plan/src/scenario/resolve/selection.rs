//! Which models a run saves, and what its validation set decides.

use super::Resolver;
use crate::measure::evaluation::evaluates;
use crate::measure::privacy::adds_noise;
use crate::plan::Plan;
use crate::plan::extension::Selection;
use crate::scenario::added::Keep;
use hcddl_domain::error::UserError;

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) -> Result<(), UserError> {
    let written = cx.source.added().evaluation;
    cx.check(written.patience != Some(0), "evaluation.patience", 0, "1 or more evaluations")?;
    if let Some(share) = written.min_site_share {
        let key = "evaluation.min_site_share";
        cx.check(share > 0.0 && share <= 1.0, key, share, "above 0 and at most 1")?;
        plan.evaluation.extension.min_site_share = Some(share);
        if plan.learning.sites.is_none() && plan.flower().is_none() {
            cx.without_effect(key, "without `sites`, one test set gives every score");
        }
    }
    let obstacles = [
        (plan.peers.is_some(), "no peer evaluates the mean of all models"),
        (adds_noise(plan), "a choice by the validation samples would be outside the epsilon"),
        (!plan.timing_only && !evaluates(plan, &cx.registry.metrics), "the run evaluates no model"),
    ];
    match obstacles.into_iter().find(|(applies, _)| *applies) {
        Some((_, why)) => ["keep", "patience", "threshold"]
            .into_iter()
            .for_each(|key| cx.without_effect(&format!("evaluation.{key}"), why)),
        None => {
            let (keeps_best, patience, threshold) =
                (written.keep == Keep::Best, written.patience, written.threshold);
            plan.evaluation.extension.selection = Selection { keeps_best, patience, threshold };
        }
    }
    let is_personal = |tier| {
        cx.registry.method_of_tier(tier).is_ok_and(|method| method.is_some_and(|method| method.personal()))
    };
    let has_personal_models = plan.tiers.iter().any(is_personal);
    let obstacle = plan.learning.refit_obstacle().or(has_personal_models.then_some("a personalised policy"));
    // `init` writes `refit` unasked, so it gives way to what a user adds.
    if let Some(obstacle) = obstacle.filter(|_| hcddl_learn::model::refits(&plan.learning.model)) {
        cx.warnings.push(format!(
            "`model.refit` has no effect: {obstacle} would treat the two copies differently, so the newest rows are only held out"
        ));
        plan.learning.model.options.insert("refit".to_owned(), false.into());
    }
    if plan.peers.is_some() || has_personal_models {
        plan.evaluation.extension.saves_own_models = written.own_models;
    } else {
        cx.without_effect(
            "evaluation.own_models",
            "only peers, and clients of a personalised policy, have models of their own",
        );
    }
    let learning = &plan.learning;
    plan.evaluation.extension.scores_owners = learning.sites.is_none()
        && plan.data_abilities().has_columns
        && learning.partition.name == "natural"
        && learning.shards > 1;
    Ok(())
}

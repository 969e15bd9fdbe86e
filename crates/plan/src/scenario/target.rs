//! Checks a target, by itself and against what a run measures.

use super::Source;
use crate::measure::evaluation::{CONFUSION_MATRIX, DETAILED, WORST_SITE, misfit};
use crate::measure::fairness::CLIENT;
use crate::measure::score::{Score, VALIDATION};
use crate::plan::{Plan, Target};
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;

impl Target {
    /// The metric without the place where it is measured.
    #[doc(hidden)]
    #[must_use]
    pub fn base(&self) -> &str {
        Score::of(&self.metric).name
    }

    /// Refuses a bound that is missing, out of range or on the wrong side.
    pub(super) fn check(&self, source: &Source, key: &str) -> Result<(), UserError> {
        if self.at_least.is_some() == self.at_most.is_some() {
            return Err(source.error(
                key,
                "a target needs exactly one bound",
                "`at_least` or `at_most`",
                "write it as `{metric: mae, at_most: 3}`",
            ));
        }
        let (written, side) =
            if self.at_least.is_some() { ("at_least", "at_most") } else { ("at_most", "at_least") };
        let (score, path) = (Score::of(&self.metric), format!("{key}.{written}"));
        // Releases up to 0.4.0 took either bound on the others, as for the time until an attack has worked.
        let is_one_sided = ["", WORST_SITE, VALIDATION]
            .iter()
            .any(|place| self.metric.strip_prefix(place) == Some(score.name))
            && (DETAILED.contains(&score.name) || ["accuracy", "loss"].contains(&score.name));
        if is_one_sided && score.better.is_some_and(|better| better != self.objective().better) {
            let message = format!("`{written}` would end the run at a poor `{}`", self.metric);
            return Err(source.error(&path, message, "", format!("use `{side}`")));
        }
        source.check(
            self.bound().is_finite() && score.range.contains(&self.bound()),
            &path,
            self.bound(),
            &score.allowed(),
        )?;
        source.check(self.hold > 0, &format!("{key}.hold"), self.hold, "1 or more")
    }
}

/// Why a run never measures a metric. Users' own metrics are known only once it runs.
pub(super) fn unmeasured(metric: &str, plan: &Plan, learner: &dyn Learner) -> Option<String> {
    // Only its run shows what an app measures.
    if plan.flower().is_some() {
        return None;
    }
    let base = Score::of(metric).name;
    let is_sum = base == "loss" || Some(base) == learner.score();
    let is_built_in = |name: &str| DETAILED.contains(&name) || ["accuracy", "reward", "loss"].contains(&name);
    let has_own =
        learner.capabilities().custom_metrics.is_some() || learner.capabilities().user_code.is_some();
    let has_others = has_own
        || learner.capabilities().scoring.is_some_and(|scoring| scoring.quantile().is_some())
        || !plan.evaluation.metrics.iter().all(|name| is_built_in(name));
    let is_noisy = plan.privacy().site_scores.multiplier().is_some();
    if metric.starts_with(WORST_SITE) && plan.learning.sites.is_none() {
        Some(format!("`{metric}` needs `sites`"))
    } else if metric.starts_with(VALIDATION) && is_built_in(base) && !learner.has_validation() {
        Some(format!("`{metric}` is not measured, because the data has no validation set"))
    } else if metric.starts_with(VALIDATION) && is_noisy && !is_sum {
        Some(format!("`{metric}` is not measured: private sites report only `val_loss` and `val_accuracy`"))
    } else if is_built_in(base) && metric.strip_prefix(CLIENT) == Some(base) {
        Some(format!("`{metric}` has a value for each client; their mean is `{metric}_mean`"))
    } else if plan.evaluation.detailed.contains(&base) && base != CONFUSION_MATRIX {
        misfit(base, learner).filter(|_| !has_own)
    } else if is_sum
        || has_others && base != "accuracy"
        || metric.starts_with("site_") && plan.learning.sites.is_some()
    {
        None
    } else {
        Some(format!("this run does not measure `{}`", hcddl_domain::text::in_line(metric)))
    }
}

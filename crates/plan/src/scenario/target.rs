//! Checks a target, by itself and against what a run measures.

use super::Source;
use crate::measure::evaluation::{CONFUSION_MATRIX, DETAILED, WORST_SITE, misfit};
use crate::plan::{Plan, Target};
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;

impl Target {
    /// The metric without the prefix of the worst site or the validation set.
    #[doc(hidden)]
    #[must_use]
    pub fn base(&self) -> &str {
        self.metric.strip_prefix(WORST_SITE).or(self.metric.strip_prefix("val_")).unwrap_or(&self.metric)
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
        let written = if self.at_least.is_some() { "at_least" } else { "at_most" };
        let (side, range, allowed) = match self.base() {
            "accuracy" | "auroc" | "f1" | "balanced_accuracy" => ("at_least", 0.0..=1.0, "0 to 1, as in 0.9"),
            "r2" => ("at_least", f64::MIN..=1.0, "up to 1"),
            "mae" => ("at_most", 0.0..=f64::MAX, "0 or more"),
            "loss" => ("at_most", f64::MIN..=f64::MAX, "a finite number"),
            _ => (written, f64::MIN..=f64::MAX, "a finite number"),
        };
        let path = format!("{key}.{written}");
        if side != written {
            let message = format!("`{written}` would end the run at a poor `{}`", self.metric);
            return Err(source.error(&path, message, "", format!("use `{side}`")));
        }
        source.check(range.contains(&self.bound()), &path, self.bound(), allowed)?;
        source.check(self.hold > 0, &format!("{key}.hold"), self.hold, "1 or more")
    }

    /// Why a run never measures the metric. Users' own metrics are known only once it runs.
    pub(super) fn misfit(&self, plan: &Plan, learner: &dyn Learner) -> Option<String> {
        // Only its run shows what an app measures.
        if plan.flower().is_some() {
            return None;
        }
        let (metric, base) = (&self.metric, self.base());
        let is_sum = base == "loss" || Some(base) == learner.score();
        let is_built_in =
            |name: &str| DETAILED.contains(&name) || ["accuracy", "reward", "loss"].contains(&name);
        let has_others = learner.capabilities().custom_metrics.is_some()
            || !plan.evaluation.metrics.iter().all(|name| is_built_in(name));
        if metric.starts_with(WORST_SITE) && plan.learning.sites.is_none() {
            Some(format!("`{metric}` needs `sites`"))
        } else if metric.starts_with("val_") && is_built_in(base) && !(is_sum && learner.has_validation()) {
            Some(format!(
                "`{metric}` is not measured: only data with a validation set has `val_loss` and `val_accuracy`"
            ))
        } else if plan.evaluation.detailed.contains(&base) && base != CONFUSION_MATRIX {
            misfit(base, learner).filter(|_| learner.capabilities().custom_metrics.is_none())
        } else if is_sum
            || has_others && base != "accuracy"
            || metric.starts_with("site_") && plan.learning.sites.is_some()
        {
            None
        } else {
            Some(format!("this run does not measure `{}`", hcddl_domain::text::in_line(metric)))
        }
    }
}

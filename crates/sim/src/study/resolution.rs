//! How often the runs of a study evaluate by default. A number of commits would favour the policies whose commits are short.

use super::design::Cell;
use hcddl_plan::plan::Plan;
use hcddl_plan::plan::extension::TARGET_PERCENT;
use hcddl_plan::scenario::Written;

/// Without a target, only the curves depend on it.
const CURVE_PERCENT: f64 = 10.0;

/// The growth of time between two evaluations, unless the scenario decides.
pub(super) fn percent(cell: &Cell<'_>, written: &Written, plan: &Plan, has_target: bool) -> Option<f64> {
    let mut sets = cell.levels.iter().flat_map(|level| &level.sets);
    let is_written = written.source.has("evaluation.every")
        || sets.any(|(key, value)| key == "evaluation" && value.get("every").is_some());
    let has_target = has_target || plan.target().is_some();
    (!is_written && plan.extension().evaluation_interval.is_none() && plan.evaluation_only_observes())
        .then_some(if has_target { TARGET_PERCENT } else { CURVE_PERCENT })
}

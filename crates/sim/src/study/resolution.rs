//! How often the runs of a study evaluate by default. A number of commits would favour the policies whose commits are short.

use super::design::Cell;
use hcddl_plan::plan::Plan;
use hcddl_plan::scenario::Written;

/// Gives about 80 evaluations for each tenfold of time.
const TARGET_PERCENT: f64 = 3.0;
/// Without a target, only the curves depend on it.
const CURVE_PERCENT: f64 = 10.0;

/// The growth of time between two evaluations, unless the scenario decides.
pub(super) fn percent(cell: &Cell<'_>, written: &Written, plan: &Plan, has_target: bool) -> Option<f64> {
    let mut sets = cell.levels.iter().flat_map(|level| &level.sets);
    let is_written = written.source.has("evaluation.every")
        || sets.any(|(key, value)| key == "evaluation" && value.get("every").is_some());
    let has_target = has_target || plan.target().is_some();
    (!is_written && only_observes(plan)).then_some(if has_target { TARGET_PERCENT } else { CURVE_PERCENT })
}

/// Elsewhere an evaluation sends messages, spends privacy or chooses the model, and more of them would make another run.
fn only_observes(plan: &Plan) -> bool {
    let extension = plan.extension();
    !(plan.timing_only
        || plan.flower().is_some()
        || extension.asks_sites
        || plan.holders().nth(1).is_some()
        || plan.privacy().site_scores.multiplier().is_some()
        || extension.selection.keeps_best
        || extension.selection.patience.is_some())
}

//! Scores that lack some sites.

use super::{Course, Finding, FindingKind};
use crate::measure::record::RunRecord;
use hcddl_learn::data::readers::listed;

/// The number of sites that an evaluation lacks. Only a partial one has this value, and it decides nothing.
pub const MISSING_SITES: &str = "missing_sites";

pub(super) fn finding(record: &RunRecord, course: &Course) -> Option<Finding> {
    let Course { evaluations, partial, .. } = course;
    let is_deciding = record.target.is_some() || record.best.is_some();
    let what = match record.value(MISSING_SITES) {
        Some(count) => {
            let names =
                record.evaluation.as_ref().map(|details| &details.missing).filter(|names| !names.is_empty());
            let names = names.map_or(format!("{count} of the clients"), |names| listed(names, 5));
            format!("the score is partial, because {names} did not answer")
        }
        None if *partial > 0 && is_deciding => {
            format!("{partial} of {evaluations} scores were partial, because sites did not answer")
        }
        None => return None,
    };
    let text = format!(
        "{what}; a partial score reaches no target, chooses no best model, passes no test and wins no study; if some devices are \
         always off, set `evaluation.min_site_share`"
    );
    Some(Finding::about(FindingKind::PartialScore, "sites", text))
}

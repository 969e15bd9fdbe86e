//! The score that a fine-tuning run began with. It is read from the stored evaluations, which include those from before a resume.

use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::rundir::file;
use std::path::Path;

pub(super) fn read(dir: &Path, plan: &Plan, record: &RunRecord) -> Option<f64> {
    let has_start = plan.learning.init_from.is_some() || plan.learning.model.name == "pretrained";
    let objective = record.objective.as_ref().filter(|_| has_start)?;
    let text = std::fs::read_to_string(dir.join(file::METRICS)).ok()?;
    let [version, value] = hcddl_files::columns::read(&text, ["version", &objective.metric]).next()?;
    value.parse().ok().filter(|value: &f64| version == "0" && value.is_finite())
}

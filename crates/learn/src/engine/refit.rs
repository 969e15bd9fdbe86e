//! A forecaster that also learns from the newest rows, which are the test rows.
//!
//! The flat vector holds two copies of the network, which take the same steps. The first never sees a held-out row: it is scored,
//! and chooses the best round. The second trains on all rows, and predicts. To a policy they are one model.

use super::Engine;
use crate::data::DataSet;
use crate::plan::LearningPlan;
use crate::tables::LearnError;
use hcddl_domain::OptionError;

/// The number of copies.
pub(super) fn copies(plan: &LearningPlan, data: &DataSet) -> Result<usize, LearnError> {
    if !crate::model::refits(&plan.model) {
        return Ok(1);
    }
    let obstacles = [
        (
            data.train.windows().is_none_or(|windows| windows.windowing().horizon() == 0),
            "needs a log with `forecast`",
        ),
        (!plan.freeze.is_empty(), "cannot be combined with `training.freeze`"),
        (plan.split.is_some(), "cannot be combined with split learning"),
        (plan.overlap, "cannot be combined with overlap"),
    ];
    let Some((_, why)) = obstacles.into_iter().find(|(applies, _)| *applies) else { return Ok(2) };
    let error = OptionError::new("refit", format!("`refit` {why}"), "");
    Err(LearnError::at("model", OptionError { hint: "remove `refit`".to_owned(), ..error }))
}

impl Engine {
    pub(super) fn scored_copy<'a>(&self, model: &'a [f32]) -> &'a [f32] {
        &model[..model.len() / self.copies]
    }
}

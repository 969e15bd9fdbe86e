//! A forecaster that also learns from the newest rows, which are the test rows.
//!
//! The flat vector holds two copies of the network, which take the same steps. The first never sees a held-out row: it is scored,
//! and chooses the best round. The second trains on all rows, and predicts. To a policy they are one model.

use super::Engine;
use crate::data::DataSet;
use crate::plan::LearningPlan;
use crate::tables::LearnError;
use hcddl_domain::OptionError;

impl LearningPlan {
    /// The setting that addresses a model by its layers, and so cannot handle two copies.
    #[doc(hidden)]
    #[must_use]
    pub fn refit_obstacle(&self) -> Option<&'static str> {
        let settings = [
            (!self.freeze.is_empty(), "`training.freeze`"),
            (self.split.is_some(), "split learning"),
            (self.overlap, "`training.overlap`"),
        ];
        settings.into_iter().find_map(|(applies, name)| applies.then_some(name))
    }
}

/// The number of copies.
pub(super) fn copies(plan: &LearningPlan, data: &DataSet) -> Result<usize, LearnError> {
    if !crate::model::refits(&plan.model) {
        return Ok(1);
    }
    let is_forecast = data.train.windows().is_some_and(|windows| windows.windowing().horizon() > 0);
    let why = match plan.refit_obstacle() {
        Some(obstacle) => format!("cannot be combined with {obstacle}"),
        None if is_forecast => return Ok(2),
        None => "needs a log with `forecast`".to_owned(),
    };
    let error = OptionError::new("refit", format!("`refit` {why}"), "");
    Err(LearnError::at("model", OptionError { hint: "remove `refit`".to_owned(), ..error }))
}

impl Engine {
    pub(super) fn scored_copy<'a>(&self, model: &'a [f32]) -> &'a [f32] {
        &model[..model.len() / self.copies]
    }
}

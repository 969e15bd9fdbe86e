//! What the engine does differently for a pretrained model.

use super::Engine;
use crate::Operations;
use crate::capability::PretrainedBase;
use crate::model::pretrained::PretrainedModel;
use crate::plan::LearningPlan;
use crate::tables::LearnError;
use hcddl_domain::OptionError;
use hcddl_domain::digest::Digest;

/// Samples of one evaluation part. Each sample is costly, so even a small test set is worth several threads.
pub(super) const EVAL_PART_SAMPLES: usize = 8;

/// Refuses the settings that need single layers or class labels.
pub(super) fn check(plan: &LearningPlan, model: &dyn PretrainedModel) -> Result<(), LearnError> {
    let poisoned = plan.poisoned.first().filter(|_| model.is_generative());
    let refusals = [
        plan.split.map(|_| ("split", "a pretrained model cannot be split between nodes", "remove it")),
        plan.overlap.then_some((
            "overlap",
            "a pretrained model cannot send its gradient layer by layer",
            "remove it",
        )),
        plan.freeze.first().map(|_| {
            (
                "freeze",
                "a pretrained model has its own options for what is frozen",
                "use `model.train` and `model.lora`",
            )
        }),
        poisoned.map(|attack| {
            (
                attack.key.as_str(),
                "this attack changes class labels, and a language model has none",
                "use an attack on updates",
            )
        }),
    ];
    refusals.into_iter().flatten().next().map_or(Ok(()), |(key, message, hint)| {
        Err(LearnError::at(key, OptionError { hint: hint.to_owned(), ..OptionError::new("", message, "") }))
    })
}

impl Engine {
    /// The memory of a step on the longest rows: unlike time, it does not average out.
    pub(super) fn peak_working_set(&self, batch: usize) -> Option<f64> {
        let (model, train) = (self.network.pretrained()?, &self.data.train);
        let longest = (0..train.len()).map(|sample| train.steps(sample)).max().unwrap_or(1);
        Some(model.working_set(if self.rule.privacy.is_some() { 1 } else { batch }, longest))
    }
}

impl PretrainedBase for Engine {
    fn bytes(&self) -> u64 {
        self.network.pretrained().map_or(0, |model| model.base_bytes())
    }

    fn checksum(&self) -> Option<Digest> {
        self.network.pretrained()?.checksum()
    }

    fn encoding(&self) -> Option<Operations> {
        let model = self.network.pretrained().filter(|model| model.caches_features())?;
        Some(model.encoding(self.data.train.mean_steps().round() as usize))
    }
}

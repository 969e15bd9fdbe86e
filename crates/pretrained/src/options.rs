//! What a model predicts, and which of its weights are trained.

use crate::{Config, Error, Family};
use std::collections::BTreeSet;

const RANK_MAX: usize = 4096;
const ALL_LINEAR: &str = "all-linear";

/// How a base becomes a trainable model.
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    /// What it predicts.
    pub task: Task,
    /// Which weights are trained.
    pub tuning: Tuning,
    /// Seeds LoRA's A and a new head. A frozen A is not among the weights, so they are meaningful only with this seed.
    pub seed: u64,
}

/// What a model predicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// The token after each position.
    NextToken,
    /// A class for each sample, with a new head.
    Classify {
        /// The number of classes.
        classes: usize,
    },
}

/// Which weights are trained. A classification head always is.
#[derive(Clone, Debug, PartialEq)]
pub enum Tuning {
    /// Only a linear head on the frozen encoder's pooled output.
    Head,
    /// Low-rank adapters.
    Lora(Lora),
    /// All weights. Batch normalisation keeps its stored statistics.
    All,
}

/// How the outputs for a text's tokens become the input of a classifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Pooling {
    /// Their mean. It applies only where a head is trained on text.
    Mean,
    /// As the architecture's own classifier does: from an encoder's first token, or a decoder's last.
    Model,
}

/// Low-rank adaptation (Hu et al., 2021): a layer computes W x + (alpha / rank) B A x.
#[derive(Clone, Debug, PartialEq)]
pub struct Lora {
    /// Rows of A.
    pub rank: usize,
    /// Scales the adapter.
    pub alpha: f32,
    /// Endings of the adapted layers' names, or `all-linear`, as peft's `target_modules`. Empty means the family's default.
    pub targets: Vec<String>,
    /// Train only B, so that the average of adapters is the average of their updates to W.
    pub freeze_a: bool,
}

impl Options {
    /// Checks the options and fills in the default targets.
    pub(crate) fn resolve(mut self, config: &Config) -> Result<Self, Error> {
        if let Tuning::Lora(lora) = &mut self.tuning
            && lora.targets.is_empty()
        {
            lora.targets = config.architecture.lora_targets().iter().map(|&name| name.to_owned()).collect();
        }
        let family = config.family();
        let problem = match (self.task, &self.tuning) {
            (Task::NextToken, _) if matches!(family, Family::Bert | Family::ResNet) => format!(
                "a {} model cannot predict the next token; use data with labels, or a Llama, Qwen, Gemma or GPT-2 model",
                config.name()
            ),
            (Task::NextToken, Tuning::Head) => {
                "training only a head needs data with labels; to predict tokens, train LoRA or all weights"
                    .to_owned()
            }
            (Task::Classify { classes: classes @ ..2 }, _) => {
                format!("classification needs at least 2 classes, not {classes}; check the labels")
            }
            (_, Tuning::Lora(Lora { rank, .. })) if !(1..=RANK_MAX).contains(rank) => {
                format!("the LoRA rank is {rank}; allowed: 1 to {RANK_MAX}")
            }
            (_, Tuning::Lora(Lora { alpha, .. })) if !(alpha.is_finite() && *alpha > 0.0) => {
                format!("the LoRA alpha is {alpha}; allowed: a positive number")
            }
            _ => return Ok(self),
        };
        Err(Error::Options(problem))
    }

    pub(crate) fn lora(&self) -> Option<&Lora> {
        if let Tuning::Lora(lora) = &self.tuning { Some(lora) } else { None }
    }
}

impl Lora {
    pub(crate) fn adapts(&self, layer: &str) -> bool {
        self.targets.iter().any(|target| matches(target, layer))
    }

    /// Refuses a target that matches none of the adaptable layers.
    pub(crate) fn check_targets(&self, layers: &[String]) -> Result<(), Error> {
        let Some(target) =
            self.targets.iter().find(|target| !layers.iter().any(|layer| matches(target, layer)))
        else {
            return Ok(());
        };
        let names =
            Vec::from_iter(layers.iter().map(|layer| ending(layer)).collect::<BTreeSet<_>>()).join(", ");
        Err(Error::Options(format!(
            "the LoRA target `{target}` matches no adaptable layer; allowed: {names}, {ALL_LINEAR}"
        )))
    }
}

fn matches(target: &str, layer: &str) -> bool {
    target == ALL_LINEAR
        || layer.strip_suffix(target).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

/// A layer's name from its last word on: `q_proj`, `downsample.0`.
fn ending(layer: &str) -> &str {
    let named = layer.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    &layer[named.rfind('.').map_or(0, |dot| dot + 1)..]
}

//! `model: pretrained`: a model from Hugging Face or a folder. Its head, its adapters or all its weights are the flat vector.

mod compute;
mod cost;
mod dataset;
mod files;
mod settings;

pub use dataset::dataset;
pub use files::{Deployed, deployed_files, pin, use_pushed};
pub use settings::is_named;

use super::{BuildModel, DataShape, Input, Network, Output};
use crate::data::documents::Encoder;
use files::Source;
use hcddl_domain::digest::Digest;
use hcddl_domain::{Choice, OptionError, Row, options};
use hcddl_pretrained::{Base, Config, Family, Model, Options, Peft, Task, Tuning};
use settings::Settings;
use std::sync::Arc;

/// The seed of LoRA's A if it is frozen. It is fixed, so that runs with different seeds can share a learner and a model
/// file needs no copy of A.
const FROZEN_SEED: u64 = 0;

pub(super) fn row() -> Row<BuildModel> {
    Row {
        name: settings::NAME,
        summary: "a Llama, GPT-2, BERT or ResNet from Hugging Face or a folder; trains a head, LoRA adapters or all weights",
        example: "{name: pretrained, from: distilbert/distilgpt2, recompute: false}",
        positional: &["from"],
        options: options::<Settings>,
        build: |choice, _, shape| Ok(Network::of_pretrained(PretrainedModel::new(choice, *shape)?, *shape)),
    }
}

fn refusal(key: &str, message: impl ToString, hint: &str) -> OptionError {
    OptionError { hint: hint.to_owned(), ..OptionError::new(key, message.to_string(), "") }
}

/// A pretrained model, fitted to a dataset. All nodes of a process share it.
#[derive(Debug)]
pub struct PretrainedModel {
    model: Model,
    base: Arc<Base>,
    options: Options,
    source: Source,
    /// `None` on a server that holds no weights.
    checksum: Option<Digest>,
    shape: DataShape,
    cache: compute::FeatureCache,
    /// Whether training samples differ in every epoch, so that their features are not worth keeping.
    pub(crate) is_augmented: bool,
}

impl PretrainedModel {
    fn new(choice: &Choice, shape: DataShape) -> Result<Self, OptionError> {
        let source = Source::find(choice, &mut |_, _, _| {})?;
        let task = task(&source.config, shape)?;
        let tuning = source.settings.tuning(matches!(task, Task::NextToken))?;
        let options = Options { task, tuning, seed: FROZEN_SEED };
        let (base, checksum) = source.open()?;
        let model = Model::new(Arc::clone(&base), options.clone()).map_err(|error| refusal("", error, ""))?;
        Ok(Self {
            model,
            base,
            options,
            source,
            checksum,
            shape,
            cache: compute::FeatureCache::default(),
            is_augmented: false,
        })
    }

    /// Whether it predicts the next token instead of a class.
    #[must_use]
    pub fn is_generative(&self) -> bool {
        matches!(self.options.task, Task::NextToken)
    }

    /// Identifies the configuration and the weights; `None` if this process holds no weights.
    #[must_use]
    pub fn checksum(&self) -> Option<Digest> {
        self.checksum
    }

    /// The most tokens in a row.
    pub(crate) fn positions(&self) -> usize {
        self.source.config.positions()
    }

    pub(super) fn params_len(&self) -> usize {
        self.model.size()
    }

    pub(super) fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        self.model
            .parameters()
            .iter()
            .map(|parameter| (parameter.name.clone(), parameter.shape.clone()))
            .collect()
    }

    pub(super) fn init(&self, seed: u64) -> Vec<f32> {
        let model = Model::new(Arc::clone(&self.base), Options { seed, ..self.options.clone() });
        model
            .and_then(|model| model.initial())
            .expect("it was built with these options, and `train: all` has the weights")
    }

    /// The model and the dataset as a model file records them.
    pub(crate) fn recorded(&self, data: &Choice) -> (Choice, Choice) {
        (self.source.pinned(self.checksum), dataset::with_defaults(&self.source.config, data))
    }

    pub(crate) fn encoder(&self) -> Result<Encoder, OptionError> {
        Encoder::new(self.source.text_model()?)
    }

    /// The names and bytes of the files that peft loads.
    ///
    /// # Errors
    /// The model has no adapters.
    pub fn peft(&self, weights: &[f32]) -> Result<Vec<(String, Vec<u8>)>, OptionError> {
        if !matches!(self.options.tuning, Tuning::Lora(_)) {
            let hint =
                "train with `lora`, or load this run's model.safetensors, which holds the trained tensors";
            return Err(refusal("", "the run trained no LoRA adapters", hint));
        }
        let Settings { from, revision, .. } = &self.source.settings;
        let Peft { config, weights, .. } =
            self.model.peft(weights, from, revision.as_deref()).map_err(|error| refusal("", error, ""))?;
        Ok(vec![
            ("adapter_config.json".to_owned(), config.into_bytes()),
            ("adapter_model.safetensors".to_owned(), weights),
        ])
    }
}

fn task(config: &Config, shape: DataShape) -> Result<Task, OptionError> {
    let fits = match (config.image(), shape.input) {
        (Some(image), Input::Values { channels, height, .. }) => {
            channels == image.size[0] && height > 1 && !shape.sequence
        }
        (None, Input::Token { vocabulary }) => vocabulary == config.vocabulary() + 1,
        _ => false,
    };
    match shape.output {
        Output::Classes(classes) if fits => Ok(Task::Classify { classes }),
        Output::Tags(_) if fits => Ok(Task::NextToken),
        _ => Err(misfit(config, &format!("{} with {}", shape.input, shape.output))),
    }
}

fn misfit(config: &Config, data: &str) -> OptionError {
    let hint = match config.family() {
        Family::ResNet => {
            "use colour images with classes, as in `dataset: {name: folders, directory: images}`"
        }
        _ => "use `dataset: {name: documents, train: FILE}`",
    };
    refusal("", format!("a {} model cannot train on {data}", config.family().name()), hint)
}

//! A pretrained model, fitted to a dataset.

use super::files::Source;
use super::settings::Settings;
use super::{compute, dataset, refusal};
use hcddl_domain::digest::Digest;
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::data::documents::Encoder;
use hcddl_learn::model::pretrained::PretrainedModel;
use hcddl_learn::model::{DataShape, Input, Output};
use hcddl_pretrained::{Base, Config, Family, Model, Options, Peft, Task, Tuning};
use std::sync::Arc;

/// The seed of LoRA's A if it is frozen. It is fixed, so that runs with different seeds can share a learner and a model
/// file needs no copy of A.
const FROZEN_SEED: u64 = 0;

#[derive(Debug)]
pub(super) struct FineTuned {
    pub model: Model,
    pub base: Arc<Base>,
    pub options: Options,
    pub source: Source,
    /// `None` on a server that holds no weights.
    checksum: Option<Digest>,
    pub shape: DataShape,
    pub cache: compute::FeatureCache,
    /// Whether training samples differ in every epoch, so that their features are not worth keeping.
    pub is_augmented: bool,
}

impl FineTuned {
    pub fn new(choice: &Choice, shape: DataShape) -> Result<Self, OptionError> {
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
}

impl PretrainedModel for FineTuned {
    fn set_augmented(&mut self, is_augmented: bool) {
        self.is_augmented = is_augmented;
    }

    fn is_generative(&self) -> bool {
        matches!(self.options.task, Task::NextToken)
    }

    fn checksum(&self) -> Option<Digest> {
        self.checksum
    }

    fn positions(&self) -> usize {
        self.source.config.positions()
    }

    fn params_len(&self) -> usize {
        self.model.size()
    }

    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        self.model
            .parameters()
            .iter()
            .map(|parameter| (parameter.name.clone(), parameter.shape.clone()))
            .collect()
    }

    fn init(&self, seed: u64) -> Vec<f32> {
        let model = Model::new(Arc::clone(&self.base), Options { seed, ..self.options.clone() });
        model
            .and_then(|model| model.initial())
            .expect("it was built with these options, and `train: all` has the weights")
    }

    fn recorded(&self, data: &Choice) -> (Choice, Choice) {
        (self.source.pinned(self.checksum), dataset::with_defaults(&self.source.config, data))
    }

    fn encoder(&self) -> Result<Encoder, OptionError> {
        Encoder::new(self.source.text_model()?)
    }

    fn peft(&self, weights: &[f32]) -> Result<Vec<(String, Vec<u8>)>, OptionError> {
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

pub(super) fn misfit(config: &Config, data: &str) -> OptionError {
    let hint = match config.family() {
        Family::ResNet => {
            "use colour images with classes, as in `dataset: {name: folders, directory: images}`"
        }
        _ => "use `dataset: {name: documents, train: FILE}`",
    };
    refusal("", format!("a {} model cannot train on {data}", config.family().name()), hint)
}

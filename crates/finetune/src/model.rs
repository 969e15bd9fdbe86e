//! A pretrained model, fitted to a dataset.

use super::files::Source;
use super::{classifier, compute, dataset, refusal};
use hcddl_documents::Encoder;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::digest::Digest;
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::data::documents::TextCodec;
use hcddl_learn::model::pretrained::{Export, Exported, PretrainedModel};
use hcddl_learn::model::{DataShape, Input, Output};
use hcddl_pretrained::{Base, Config, Model, Options, Pooling, Task};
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
    /// The place of each class in the base's classifier, if training starts from that.
    pub trained_classes: Option<Vec<Option<usize>>>,
    pub cache: compute::FeatureCache,
    /// Whether training samples differ in every epoch, so that their features are not worth keeping.
    pub is_augmented: bool,
}

impl FineTuned {
    pub fn new(choice: &Choice, shape: DataShape) -> Result<Self, OptionError> {
        let mut source = Source::find(choice, &mut |_, _, _| {})?;
        let task = task(&source.config, shape)?;
        let tuning = source.settings.tuning(matches!(task, Task::NextToken))?;
        let pooling = classifier::pooling(&source, &tuning)?;
        let options = Options { task, tuning, seed: FROZEN_SEED };
        let (base, checksum) = source.open()?;
        let model = Model::with_pooling(Arc::clone(&base), options.clone(), pooling)
            .map_err(|error| refusal("", error, ""))?;
        Ok(Self {
            model,
            base,
            options,
            source,
            checksum,
            shape,
            cache: compute::FeatureCache::default(),
            is_augmented: false,
            trained_classes: None,
        })
    }
}

impl PretrainedModel for FineTuned {
    fn set_augmented(&mut self, is_augmented: bool) {
        self.is_augmented = is_augmented;
    }

    fn set_classes(&mut self, classes: &[String]) -> Vec<String> {
        let pooler =
            "`model.from` has no pooler, so a random one is made, as in transformers; exports carry it";
        self.match_classes(classes)
            .into_iter()
            .chain(self.model.has_random_pooler().then(|| pooler.to_owned()))
            .collect()
    }

    fn order_classes(&self, loaded: &mut std::collections::BTreeMap<String, Vec<f32>>) -> Option<String> {
        self.reorder(loaded)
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
        let model = Model::with_pooling(
            Arc::clone(&self.base),
            Options { seed, ..self.options.clone() },
            self.model.pooling(),
        );
        let mut weights = model
            .and_then(|model| model.initial())
            .expect("it was built with these options, and `train: all` has the weights");
        if let Some(places) = &self.trained_classes {
            self.model
                .load_classifier(&mut weights, places)
                .expect("it was loaded when the classes were matched");
        }
        weights
    }

    fn recorded(&self, data: &Choice, behaviour: Behaviour) -> (Choice, Choice) {
        let mut model = self.source.pinned();
        if self.trains_head() && self.shape.sequence {
            let pooling = if self.model.pooling() == Pooling::Mean { "mean" } else { "model" };
            model.options.insert("pooling".to_owned(), pooling.into());
        }
        (model, dataset::with_defaults(&self.source.config, data, behaviour))
    }

    fn encoder(&self) -> Result<Box<dyn TextCodec>, OptionError> {
        Ok(Box::new(Encoder::new(self.source.text_model()?)?))
    }

    fn export(&self, export: &Export<'_>) -> Result<Exported, OptionError> {
        if export.is_adapter { self.export_adapter(export) } else { self.export_merged(export) }
    }
}

fn task(config: &Config, shape: DataShape) -> Result<Task, OptionError> {
    if let (Some(size), Input::Values { height, width, .. }) = (config.fixed_size(), shape.input)
        && size != [height, width]
    {
        let message = format!(
            "this {} model takes images of {} x {} pixels, not {width} x {height}",
            config.name(),
            size[1],
            size[0]
        );
        return Err(refusal("", message, "use `dataset: folders` without `resize`"));
    }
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
    let hint = match config.image() {
        Some(_) => "use colour images with classes, as in `dataset: {name: folders, directory: images}`",
        _ => "use `dataset: {name: documents, train: FILE}`",
    };
    refusal("", format!("a {} model cannot train on {data}", config.name()), hint)
}

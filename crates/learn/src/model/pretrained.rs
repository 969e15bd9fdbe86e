//! `model: pretrained`, as the engine sees it. `hcddl-finetune` adds the models themselves.

use super::{BuildModel, DataShape, Network, Workspace};
use crate::batch::Batch;
use crate::data::Request;
use crate::data::documents::TextCodec;
use crate::data::raw::Signature;
use crate::{Cost, Operations};
use hcddl_domain::addition::{Addition, Source};
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::digest::Digest;
use hcddl_domain::{Choice, OptionError, Options, Row, options};
use hcddl_kernels::loss::BatchLoss;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

const NAME: &str = "pretrained";
/// The internal option with which a deployed node names the folder that was pushed to it, and whether it needs weights.
pub const PUSHED: &str = "pushed files";

/// Receives a downloading file's name, the bytes so far and its size.
type Progress<'a> = &'a mut dyn FnMut(&str, u64, Option<u64>);
type Built = Result<Box<dyn PretrainedModel>, OptionError>;

/// Finds and builds pretrained models.
pub struct Provider {
    pub options: Options,
    pub build: fn(&Choice, DataShape) -> Built,
    /// See [`dataset`].
    pub dataset: fn(model: &Choice, Request) -> Result<Request, OptionError>,
    /// See [`pin`].
    pub pin: fn(&Choice, Progress<'_>) -> Result<Choice, OptionError>,
    /// See [`adopt`].
    pub adopt: fn(&mut Choice, &mut Option<PathBuf>) -> Result<(), OptionError>,
}

inventory::collect!(Provider);

impl Addition for Provider {
    const SOURCE: Source = Source::Feature("pretrained");
}

fn provider() -> Result<&'static Provider, OptionError> {
    Provider::linked("pretrained models")
}

/// Listed without a provider too, so that a scenario is told how to add one.
pub(super) fn row() -> Row<BuildModel> {
    Row {
        name: NAME,
        summary: "a Llama, Qwen, Gemma, GPT-2, BERT, DistilBERT, RoBERTa, ViT or ResNet from Hugging Face or a folder; trains a head, LoRA adapters or all weights",
        example: "{name: pretrained, from: distilbert/distilgpt2, recompute: false}",
        positional: &["from"],
        options: provider().map_or(options::<Map<String, Value>>, |provider| provider.options),
        build: |choice, _, shape| Ok(Network::of_pretrained((provider()?.build)(choice, *shape)?, *shape)),
    }
}

/// Whether a scenario's model, with its positional options named, is the built-in `pretrained`.
#[must_use]
pub fn is_named(model: &Choice) -> bool {
    model.name == NAME && model.options.contains_key("from")
}

/// The dataset with the model's tokenizer or image preprocessing; unchanged unless the model is pretrained.
///
/// # Errors
/// [`OptionError`] whose key starts with `model` or `data`.
pub fn dataset(model: &Choice, data: Request) -> Result<Request, OptionError> {
    if !is_named(model) {
        return Ok(data);
    }
    (provider().map_err(|error| error.below("model"))?.dataset)(model, data)
}

/// The model with its revision and checksum, for a run to record; `None` if it is not pretrained or already has them.
///
/// # Errors
/// The model cannot be downloaded, is damaged or is not supported.
pub fn pin(model: &Choice, progress: Progress<'_>) -> Result<Option<Choice>, OptionError> {
    if !is_named(model) || model.options.get("checksum").is_some_and(|value| !value.is_null()) {
        return Ok(None);
    }
    (provider()?.pin)(model, progress).map(Some)
}

/// Translates peft's option names, and an adapter in `from` or `init_from` into a base, `lora` and the file of its weights.
///
/// # Errors
/// The adapter is damaged, is not plain LoRA, or contradicts the scenario.
pub fn adopt(model: &mut Choice, init_from: &mut Option<PathBuf>) -> Result<(), OptionError> {
    provider().map_or(Ok(()), |provider| (provider.adopt)(model, init_from))
}

/// The parts of a recorded checksum: that of the weights, and that of the tokenizer, which 0.2.0 did not record.
#[must_use]
pub fn checksum_parts(checksum: &str) -> (&str, Option<&str>) {
    checksum.split_once('+').map_or((checksum, None), |(weights, tokenizer)| (weights, Some(tokenizer)))
}

/// Makes a deployed node use the files in `folder` and no network. A node that `computes` nothing needs no weights.
pub fn use_pushed(model: &mut Choice, folder: &Path, computes: bool) {
    if is_named(model) {
        model.options.insert(PUSHED.to_owned(), json!([folder.to_string_lossy(), computes]));
    }
}

/// A pretrained model, fitted to a dataset. Its head, its adapters or all its weights are the flat vector. All nodes of a
/// process share it.
pub trait PretrainedModel: Passes + Costs + std::fmt::Debug + Send + Sync {
    /// Whether it predicts the next token instead of a class.
    fn is_generative(&self) -> bool;
    /// Identifies the configuration and the weights; `None` if this process holds no weights.
    fn checksum(&self) -> Option<Digest>;
    /// The most tokens in a row.
    fn positions(&self) -> usize;
    fn params_len(&self) -> usize;
    fn tensors(&self) -> Vec<(String, Vec<usize>)>;
    fn init(&self, seed: u64) -> Vec<f32>;
    /// Says whether training samples differ in every epoch, so that their features are not worth keeping.
    fn set_augmented(&mut self, is_augmented: bool);
    /// Names the data's classes, so that a trained classifier can be found by them. Returns warnings about what starts untrained.
    fn set_classes(&mut self, classes: &[String]) -> Vec<String>;
    /// Brings the classifier among tensors from a file without class names into the order of the data. Returns a warning if it cannot.
    fn order_classes(&self, loaded: &mut std::collections::BTreeMap<String, Vec<f32>>) -> Option<String>;
    /// The model and the dataset as a model file records them.
    fn recorded(&self, data: &Choice, behaviour: Behaviour) -> (Choice, Choice);
    fn encoder(&self) -> Result<Box<dyn TextCodec>, OptionError>;
    fn export(&self, export: &Export<'_>) -> Result<Exported, OptionError>;
}

/// A trained model to write for other libraries.
pub struct Export<'a> {
    /// Only the adapters, instead of the merged model.
    pub is_adapter: bool,
    pub weights: &'a [f32],
    pub signature: &'a Signature,
    /// That of the model file.
    pub metadata: &'a [(String, String)],
    pub folder: &'a Path,
}

#[derive(Default)]
pub struct Exported {
    pub files: Vec<PathBuf>,
    pub warnings: Vec<String>,
}

/// How to continue one prompt.
pub struct Sampling {
    /// The most new tokens.
    pub tokens: usize,
    pub temperature: f32,
    pub seed: u64,
    pub stop: Vec<u32>,
}

/// A pretrained model's forward and backward passes.
pub trait Passes {
    fn gradient(&self, work: &Workspace, weights: &[f32], batch: &Batch, gradient: &mut [f32]) -> BatchLoss;
    /// A classifier's outputs `[samples, classes]`.
    fn logits(&self, work: &Workspace, weights: &[f32], batch: &Batch) -> Vec<f32>;
    /// A language model's loss. Its outputs would not fit in memory, so they are never stored.
    fn loss(&self, work: &Workspace, weights: &[f32], batch: &Batch) -> BatchLoss;
    /// The tokens that follow a prompt, up to the model's own end tokens and its length limit.
    fn generate(&self, weights: &[f32], prompt: &[u32], how: Sampling) -> Result<Vec<u32>, OptionError>;
}

/// What a pretrained model costs in time and memory, for rows of `steps` tokens.
pub trait Costs {
    /// Whether steps after the first epoch leave the encoder out.
    fn caches_features(&self) -> bool;
    /// The size of the memory-mapped weights.
    fn base_bytes(&self) -> u64;
    fn cost(&self, batch: usize, steps: usize) -> Cost;
    fn operations(&self, batch: usize, steps: usize) -> Operations;
    /// What a sample costs once, before its features are cached.
    fn encoding(&self, steps: usize) -> Operations;
    /// The base, the parameters and their gradient, the batch, and a step's activations.
    fn working_set(&self, batch: usize, steps: usize) -> f64;
}

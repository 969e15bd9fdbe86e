//! Loads a model file and predicts with it, without the scenario or the training data.

mod text;

pub use text::GenerateOptions;

use crate::batch::Batch;
use crate::data::Samples;
use crate::data::raw::Signature;
use crate::description::{Description, FORMAT, KEY};
use crate::model::{Network, Workspace, pretrained};
use hcddl_domain::{OptionError, Tables, math};
use safetensors::SafeTensors;
use serde_json::Value;

/// Why a model file cannot be used. The message follows the file's name.
#[derive(Debug, thiserror::Error)]
pub enum ModelError {
    /// It is damaged, or something else.
    #[error("is not a valid model file: {0}")]
    Invalid(String),
    /// It has a later format.
    #[error("has the model format {0}, and this release reads {FORMAT}; upgrade hcddl")]
    Newer(u64),
    /// Its architecture is not registered.
    #[error(
        "needs a model that this program cannot build: {0}; use a custom model from the program that registers it, as with `run.predict` in Python"
    )]
    Architecture(OptionError),
    /// Its pretrained base is missing or has changed.
    #[error("needs its pretrained model: {0}")]
    Base(OptionError),
    /// The training diverged.
    #[error("has weights that are NaN; train again with a lower learning rate")]
    Diverged,
}

fn invalid(error: impl ToString) -> ModelError {
    ModelError::Invalid(error.to_string())
}

/// The description in a model file, if it has one.
///
/// # Errors
/// The file is damaged or from a newer release.
pub fn description(bytes: &[u8]) -> Result<Option<Description>, ModelError> {
    let (_, header) = SafeTensors::read_metadata(bytes).map_err(invalid)?;
    let Some(json) = header.metadata().as_ref().and_then(|metadata| metadata.get(KEY)) else {
        return Ok(None);
    };
    let value: Value = serde_json::from_str(json).map_err(invalid)?;
    match value["format"].as_u64() {
        Some(format) if format > FORMAT => Err(ModelError::Newer(format)),
        _ => serde_json::from_value(value).map(Some).map_err(invalid),
    }
}

/// A trained model.
pub struct SavedModel {
    /// What its inputs and outputs mean.
    pub signature: Signature,
    /// Its layers.
    pub network: Network,
    /// All weights in flat order, also those that were frozen.
    pub weights: Vec<f32>,
}

impl SavedModel {
    /// Builds the described network and loads the file's weights.
    ///
    /// # Errors
    /// The architecture is unknown, or does not fit the weights or the preprocessing.
    pub fn new(description: Description, bytes: &[u8], tables: &dyn Tables) -> Result<Self, ModelError> {
        let Description { model, signature, .. } = description;
        if !signature.is_consistent() {
            return Err(invalid("its preprocessing does not fit its shapes"));
        }
        let (row, choice) = tables.of::<Network>().resolve(&model).map_err(ModelError::Architecture)?;
        let unbuilt = if pretrained::is_named(&choice) { ModelError::Base } else { ModelError::Architecture };
        let network = (row.build)(&choice, tables, &signature.shape).map_err(unbuilt)?;
        if network.is_only_costed() || network.params_len() > bytes.len() {
            return Err(invalid("its weights do not fit its architecture"));
        }
        let weights = crate::safetensors::from_bytes(bytes, &network.tensors()).map_err(invalid)?;
        // Attention masks may be infinite.
        if weights.iter().any(|weight| weight.is_nan()) {
            return Err(ModelError::Diverged);
        }
        Ok(Self { signature, network, weights })
    }

    /// Whether it predicts classes.
    #[must_use]
    pub fn is_classifier(&self) -> bool {
        self.network.loss().wants_classes()
    }

    /// A column for each output: probabilities of a class, or a target in the user's units. Stops early unless `go_on`.
    #[must_use]
    pub fn predict(&self, samples: &Samples, go_on: impl Fn() -> bool) -> Vec<Vec<f64>> {
        let (mut work, mut batch) = (Workspace::default(), Batch::default());
        let width = self.signature.shape.output_len();
        let mut columns = vec![Vec::new(); width];
        let all: Vec<usize> = (0..samples.len()).collect();
        // Only sequences of one length share a batch: padding would change the last step.
        let runs = all.chunk_by(|a, b| samples.steps(*a) == samples.steps(*b));
        for indexes in
            runs.flat_map(|run| run.chunks(crate::engine::EVAL_BATCH_SAMPLES)).take_while(|_| go_on())
        {
            samples.gather(work.isa, indexes.iter().copied(), &mut batch);
            let outputs = self.network.predict(&mut work, &self.weights, &batch);
            for sample in 0..indexes.len() {
                for row in outputs.chunks_exact(width).skip(sample).step_by(indexes.len()) {
                    columns.iter_mut().zip(self.decode(row)).for_each(|(column, value)| column.push(value));
                }
            }
        }
        columns
    }

    fn decode(&self, row: &[f32]) -> Vec<f64> {
        let values = row.iter().copied().map(f64::from);
        if !self.is_classifier() {
            let scales = (0..).map(|output| self.signature.output_scale(output));
            return values.zip(scales).map(|(value, (factor, offset))| value * factor + offset).collect();
        }
        // The softmax is right for log-probabilities as well as for logits.
        let largest = values.clone().fold(f64::NEG_INFINITY, f64::max);
        let odds: Vec<f64> = values.map(|value| math::exp(value - largest)).collect();
        let sum: f64 = odds.iter().sum();
        odds.into_iter().map(|odds| odds / sum).collect()
    }
}

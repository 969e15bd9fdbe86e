//! What a model file says about itself, as JSON in the safetensors metadata.

use crate::data::DataSet;
use crate::data::raw::Signature;
use crate::model::Network;
use hcddl_data::dataset::raw::Preprocessing;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{Choice, OptionError, Tables};
use safetensors::SafeTensors;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The only key of the metadata: several would be written in a random order.
pub(crate) const KEY: &str = "hcddl";
pub(crate) const FORMAT: u64 = 4;
/// Format 4 adds only corrected probabilities, routines and kinds of column.
const FORMAT_WITHOUT_ROUTINES: u64 = 3;
/// Format 3 adds only the adaptation of logs, so other models stay readable for 0.3.0.
const FORMAT_WITHOUT_ADAPTATION: u64 = 2;

/// Everything that a prediction needs besides the weights.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Description {
    pub(crate) format: u64,
    /// The architecture.
    pub model: Choice,
    /// Shapes, class names and preprocessing.
    pub signature: Signature,
}

impl Description {
    /// `are_applied` says whether training follows the class weights.
    pub(crate) fn correcting_weights(mut self, are_applied: bool) -> Self {
        if let Preprocessing::Table(schema) = &mut self.signature.preprocessing {
            schema.reading.corrects_weights = are_applied && !schema.class_weights.is_empty();
            self.format = if schema.reading.corrects_weights { FORMAT } else { self.format };
        }
        self
    }

    pub(crate) fn of(
        network: &Network,
        model: &Choice,
        dataset: &Choice,
        behaviour: Behaviour,
        data: &DataSet,
        tables: &dyn Tables,
    ) -> Option<Self> {
        let recorded = network.pretrained().map(|pretrained| pretrained.recorded(dataset, behaviour));
        let (model, dataset) =
            recorded.as_ref().map_or((model, dataset), |(model, dataset)| (model, dataset));
        let (row, mut model) = tables.of::<Network>().resolve(model).ok()?;
        // Defaults are spelled out, because a later release may have others.
        let schema = (row.options)(&mut schemars::SchemaGenerator::default()).to_value();
        for (key, property) in schema["properties"].as_object().into_iter().flatten() {
            if !property["default"].is_null() {
                model.options.entry(key).or_insert_with(|| property["default"].clone());
            }
        }
        let format = match data.table_schema() {
            Some(schema) if schema.has_routines() || !schema.reading.held.is_empty() => FORMAT,
            Some(schema) if schema.adapts() => FORMAT_WITHOUT_ROUTINES,
            _ => FORMAT_WITHOUT_ADAPTATION,
        };
        Some(Self { format, model, signature: Signature::of(data, dataset, behaviour)? })
    }
}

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
    #[error("needs its pretrained model: {0}; if that has moved, name its folder with --base")]
    Base(OptionError),
    /// The training diverged.
    #[error("has weights that are NaN; train again with a lower learning rate")]
    Diverged,
}

pub(crate) fn invalid(error: impl ToString) -> ModelError {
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

//! What a model file says about itself, as JSON in the safetensors metadata.

use crate::data::DataSet;
use crate::data::raw::Signature;
use crate::model::Network;
use hcddl_domain::{Choice, Tables};
use serde::{Deserialize, Serialize};

/// The only key of the metadata: several would be written in a random order.
pub(crate) const KEY: &str = "hcddl";
pub(crate) const FORMAT: u64 = 1;

/// Everything that a prediction needs besides the weights.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Description {
    format: u64,
    /// The architecture.
    pub model: Choice,
    /// Shapes, class names and preprocessing.
    pub signature: Signature,
}

impl Description {
    pub(crate) fn of(
        network: &Network,
        model: &Choice,
        dataset: &Choice,
        data: &DataSet,
        tables: &dyn Tables,
    ) -> Option<Self> {
        let recorded = network.pretrained().map(|pretrained| pretrained.recorded(dataset));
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
        Some(Self { format: FORMAT, model, signature: Signature::of(data, dataset)? })
    }
}

//! Multinomial logistic regression: one linear layer under softmax cross-entropy.

use super::init::scheme;
use super::{BuildModel, Init, NetworkBuilder};
use crate::layer::Activation;
use crate::model::Output;
use hcddl_domain::{OptionError, Pick, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Activation applied before the cross-entropy loss.
    activation: Before,
    /// Weight initialisation.
    init: Pick<Init>,
}

impl Default for Options {
    fn default() -> Self {
        Self { activation: Before::Softmax, init: Pick::text("glorot_uniform") }
    }
}

/// Activation applied before the cross-entropy loss, which includes its own softmax.
#[derive(Clone, Copy, Deserialize, PartialEq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Before {
    /// No extra activation.
    Softmax,
    /// A sigmoid: FedML's logistic regression (python/fedml/model/linear/lr.py).
    Sigmoid,
}

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "softmax",
        summary: "logistic regression with a softmax over the classes; activation: sigmoid puts a sigmoid before \
                  it, as FedML does",
        example: "{name: softmax, activation: softmax, init: glorot_uniform}",
        positional: &[],
        options: options::<Options>,
        build: |choice, tables, shape| {
            let options: Options = choice.options()?;
            let network = NetworkBuilder::new(shape);
            if options.activation == Before::Softmax {
                return network.head(scheme(&options.init, tables)?);
            }
            if !matches!(shape.output, Output::Classes(_) | Output::Tags(_)) {
                let message = format!("a sigmoid before a softmax, where the data has {}", shape.output);
                return Err(OptionError::new("activation", message, "softmax, or data of classes"));
            }
            network
                .linear(shape.output_len(), Activation::Sigmoid)?
                .finish(None, scheme(&options.init, tables)?)
        },
    }
}

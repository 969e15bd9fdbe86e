//! Multi-layer perceptron.

use super::init::scheme;
use super::{BuildModel, Init, NetworkBuilder};
use crate::layer::Activation;
use hcddl_domain::{OptionError, Pick, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Width of each hidden layer.
    hidden: Vec<usize>,
    /// Activation after each hidden layer.
    activation: Activation,
    /// Weight initialisation.
    init: Pick<Init>,
}

impl Default for Options {
    fn default() -> Self {
        Self { hidden: vec![128], activation: Activation::Relu, init: Pick::text("glorot_uniform") }
    }
}

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "mlp",
        summary: "fully connected layers; hidden lists their widths, activation is relu, tanh, sigmoid or identity",
        example: "{name: mlp, hidden: [128], activation: relu, init: glorot_uniform}",
        positional: &[],
        options: options::<Options>,
        build: |choice, tables, shape| {
            let options: Options = choice.options()?;
            if let Some(width) = options.hidden.iter().find(|width| !(1..=65_536).contains(*width)) {
                let message = format!("a hidden layer of width {width}");
                return Err(OptionError::new("hidden", message, "widths from 1 to 65536, as in [128, 64]"));
            }
            let mut network = NetworkBuilder::new(shape);
            for width in &options.hidden {
                network = network.linear(*width, options.activation)?;
            }
            network.head(scheme(&options.init, tables)?)
        },
    }
}

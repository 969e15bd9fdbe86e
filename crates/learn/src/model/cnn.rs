//! The small convolutional network of the MNIST experiments of Yu, Vincent and Schwager, DiNNO:
//! Distributed Neural Network Optimization for Multi-Robot Collaborative Learning, 2022. 28,440 parameters
//! on 28x28 images of 10 classes.

use super::init::scheme;
use super::{BuildModel, Init, NetworkBuilder};
use crate::layer::Activation::Relu;
use hcddl_domain::{OptionError, Pick, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Filters of the convolution.
    filters: usize,
    /// Kernel size of the convolution.
    kernel: usize,
    /// Outputs of the hidden layer.
    hidden: usize,
    /// Weight initialisation.
    init: Pick<Init>,
}

impl Default for Options {
    fn default() -> Self {
        Self { filters: 3, kernel: 5, hidden: 64, init: Pick::text("torch") }
    }
}

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "cnn",
        summary: "small CNN: one convolution with ReLU and max pooling, one hidden layer",
        example: "{name: cnn, filters: 3, kernel: 5, hidden: 64, init: torch}",
        positional: &[],
        options: options::<Options>,
        build: |choice, tables, shape| {
            let options: Options = choice.options()?;
            for (key, value) in
                [("filters", options.filters), ("kernel", options.kernel), ("hidden", options.hidden)]
            {
                if !(1..=65_536).contains(&value) {
                    return Err(OptionError::new(key, format!("{key} is {value}"), "1 to 65536"));
                }
            }
            let features =
                NetworkBuilder::new(shape).conv2d(options.filters, options.kernel, Relu)?.max_pool(2)?;
            features.linear(options.hidden, Relu)?.head(scheme(&options.init, tables)?)
        },
    }
}

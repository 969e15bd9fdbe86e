//! A linear model with a small perceptron beside it, which learns what is not linear.
//!
//! It minimises the absolute error. Under the squared error, rare jumps would blur the forecasts of a signal that mostly stands still.

use super::{BuildModel, Init, Input, NetworkBuilder, Output};
use crate::layer::{AbsoluteError, Activation, Lasso, Linear};
use hcddl_domain::{Choice, OptionError, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Width of the hidden layer.
    hidden: usize,
    /// L1 penalty on the weights, which keeps a short log from being learned by heart.
    l1: f32,
    /// Trains a second copy on all rows of the log, the newest too. `predict` uses that, and the scores are those of the first.
    refit: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { hidden: 32, l1: 0.0, refit: false }
    }
}

/// Whether a model is a `forecaster` with `refit`.
#[must_use]
pub fn refits(model: &Choice) -> bool {
    model.name == "forecaster" && model.options::<Options>().is_ok_and(|options| options.refit)
}

pub fn row() -> Row<BuildModel> {
    Row {
        name: "forecaster",
        summary: "a linear model plus one hidden layer, under the absolute error; for forecasts from a sensor log",
        example: "{name: forecaster, hidden: 32, l1: 0.0}",
        positional: &["hidden"],
        options: options::<Options>,
        build: |choice, _, shape| {
            let Options { hidden, l1, refit: _ } = choice.options()?;
            OptionError::check((0.0..=1.0).contains(&l1), "l1", l1, "0 to 1")?;
            OptionError::check((1..=65_536).contains(&hidden), "hidden", hidden, "1 to 65536")?;
            let Output::Numbers(targets) = shape.output else {
                let message = format!("the model predicts numbers, but the data needs {}", shape.output);
                return Err(OptionError::new("", message, "a table with `forecast` or `target`"));
            };
            let network = NetworkBuilder::new(shape);
            // Outputs that start at 0 forecast no change.
            let dense = |branch: NetworkBuilder, outputs, activation| -> Result<_, OptionError> {
                let linear = Linear { inputs: branch.len()?, outputs, activation };
                Ok(branch.layer(
                    Lasso { linear, penalty: l1, starts_at_zero: activation == Activation::Identity },
                    Input::flat(outputs),
                ))
            };
            let body =
                dense(dense(network.branch(), hidden, Activation::Relu)?, targets, Activation::Identity)?;
            let linear = dense(network.branch(), targets, Activation::Identity)?;
            network
                .residual(body, Some(linear), Activation::Identity, false)?
                .elementwise(|len| AbsoluteError { len })?
                .finish(None, Init::Torch)
        },
    }
}

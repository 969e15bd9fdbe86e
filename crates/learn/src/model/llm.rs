//! A language model by its cost alone: so many parameters, 2 operations for each of them and each token of a forward pass
//! (Kaplan et al., Scaling Laws for Neural Language Models, arXiv 2001.08361; a gradient step costs three times that).
//! For what cannot be trained here: what does a way of training it cost in time, bytes and joules?

use super::{BuildModel, Init, Network, Output};
use crate::layer::{Costed, costed};
use crate::loss::Loss;
use hcddl_domain::{OptionError, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of parameters, as in `1.3e9`.
    parameters: f64,
    /// Tokens per sample (the sequence length).
    tokens: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { parameters: 30e6, tokens: 1024.0 }
    }
}

/// More could not be counted in bytes on every machine.
const PARAMETERS_MAX: f64 = 1e15;

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "llm",
        summary: "cost model of a large language model of a given size; needs `timing_only: true`",
        example: "{name: llm, parameters: 30.0e6, tokens: 1024}",
        positional: &["parameters", "tokens"],
        options: options::<Options>,
        build: |choice, _, shape| {
            let Options { parameters, tokens } = choice.options()?;
            let whole = |value: f64, max: f64| (1.0..=max).contains(&value) && value.fract() == 0.0;
            let allowed = "a whole number from 1, as in 1.3e9";
            OptionError::check(whole(parameters, PARAMETERS_MAX), "parameters", parameters, allowed)?;
            OptionError::check(whole(tokens, 1e9), "tokens", tokens, "a whole number from 1")?;
            if shape.sequence {
                let message = "this model only simulates cost and reads no data";
                return Err(OptionError::new(
                    "",
                    message,
                    "no `dataset`; set the sequence length with `tokens`",
                ));
            }
            let layer = Costed {
                inputs: shape.row_len(),
                outputs: shape.output_len(),
                params: parameters as usize,
                tokens: tokens as usize,
            };
            let loss = match shape.output {
                Output::Classes(_) | Output::Tags(_) => Loss::CrossEntropy,
                Output::Probabilities(_) | Output::Numbers(_) => Loss::MeanSquared,
            };
            Ok(Network::new(vec![Box::new(layer)], *shape, loss, Init::Torch))
        },
    }
}

impl Network {
    /// Whether it is known only by what it costs, so that it cannot be trained.
    #[must_use]
    pub fn is_only_costed(&self) -> bool {
        self.pretrained().is_none() && self.layers().any(|layer| layer.kind() == costed::KIND)
    }
}

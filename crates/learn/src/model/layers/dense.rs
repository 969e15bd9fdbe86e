//! Fully connected layers, and what surrounds them.

use super::{BuildLayer, NumberOr, size};
use crate::layer::Activation;
use hcddl_domain::{NoOptions, Row, options};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Linear {
    /// Number of outputs, or `classes` to match the dataset.
    outputs: Outputs,
    /// Activation function.
    #[serde(default = "identity")]
    activation: Activation,
}

pub(super) fn identity() -> Activation {
    Activation::Identity
}

struct Outputs(NumberOr);

impl JsonSchema for Outputs {
    fn schema_name() -> Cow<'static, str> {
        "Outputs".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        NumberOr::schema(&["classes"])
    }
}

impl<'de> Deserialize<'de> for Outputs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        NumberOr::read(deserializer, &["classes"]).map(Self)
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Embedding {
    /// Embedding size.
    width: usize,
    /// The padding token, whose embedding stays 0; null for none.
    #[serde(default = "zero")]
    padding: Option<usize>,
}

fn zero() -> Option<usize> {
    Some(0)
}

pub(super) fn rows() -> Vec<Row<BuildLayer>> {
    vec![
        Row {
            name: "linear",
            summary: "fully connected; outputs is a number, or `classes` to match the dataset",
            example: "{name: linear, outputs: 64, activation: identity}",
            positional: &["outputs", "activation"],
            options: options::<Linear>,
            build: |choice, _, network| {
                let Linear { outputs: Outputs(outputs), activation } = choice.options()?;
                let outputs = match outputs {
                    NumberOr::Number(outputs) => size("outputs", outputs)?,
                    NumberOr::Word(_) => network.data().output_len(),
                };
                network.linear(outputs, activation)
            },
        },
        Row {
            name: "flatten",
            summary: "flattens an image into a vector; linear layers do this automatically",
            example: "{name: flatten}",
            positional: &[],
            options: options::<NoOptions>,
            build: |choice, _, network| {
                let NoOptions {} = choice.options()?;
                network.flatten()
            },
        },
        Row {
            name: "embedding",
            summary: "a learned vector per token; the padding token's stays 0 (padding: null for none)",
            example: "{name: embedding, width: 8, padding: 0}",
            positional: &["width"],
            options: options::<Embedding>,
            build: |choice, _, network| {
                let Embedding { width, padding } = choice.options()?;
                network.embedding(size("width", width)?, padding)
            },
        },
    ]
}

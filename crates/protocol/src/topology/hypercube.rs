//! The hypercube: peers are the corners, links the edges of a cube of any dimension.

use super::{BuildTopology, graph};
use hcddl_domain::{OptionError, Row, options};
use serde::Deserialize;

/// 2^20 corners have 10 million edges.
const DIMENSION_MAX: u64 = 20;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "hypercube",
        summary: "2^dimension peers, each linked to those whose number differs in one binary digit",
        example: "{name: hypercube, dimension: 4}",
        positional: &["dimension"],
        options: options::<Options>,
        build: |choice, _| {
            let dimension = choice.options::<Options>()?.dimension;
            let allowed = format!("1 to {DIMENSION_MAX}");
            OptionError::check((1..=DIMENSION_MAX).contains(&dimension), "dimension", dimension, &allowed)?;
            let flips = move |i: u64| (0..dimension).map(move |digit| (i, i ^ (1 << digit)));
            Ok(graph(1 << dimension, (0..1 << dimension).flat_map(flips)))
        },
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Neighbours of each peer; there are 2^dimension peers.
    dimension: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { dimension: 4 }
    }
}

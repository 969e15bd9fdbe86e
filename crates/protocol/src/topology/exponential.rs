//! The static exponential graph (Assran, Loizou, Ballas, Rabbat: Stochastic Gradient Push for Distributed Deep Learning,
//! 2019): few links, and yet any two peers are close.

use super::{BuildTopology, at_least, graph};
use hcddl_domain::{Row, options};
use serde::Deserialize;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "exponential",
        summary: "each peer is linked to those 1, 2, 4, 8, ... positions ahead: about 2 log2(n) neighbours, diameter about log2(n) / 2",
        example: "{name: exponential, peers: 16}",
        positional: &["peers"],
        options: options::<Options>,
        build: |choice, _| {
            let n = at_least("peers", choice.options::<Options>()?.peers, 2, "peer")?;
            let hops = (0..64).map(|k| 1u64 << k).take_while(move |hop| *hop < n);
            Ok(graph(n, hops.flat_map(|hop| (0..n).map(move |i| (i, (i + hop) % n)))))
        },
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of peers.
    peers: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { peers: 16 }
    }
}

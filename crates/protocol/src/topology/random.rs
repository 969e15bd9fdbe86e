//! The random graph of Erdős and Rényi (Gilbert's form: every link with the same probability), resampled
//! until it is connected.

use super::{BuildTopology, Topology, at_least, drawn};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "random",
        summary: "every pair of peers is linked with the same probability (Erdős–Rényi), redrawn until connected; `seed` picks the graph, whatever the run's seeds",
        example: "{name: random, peers: 10, probability: 0.5, seed: 0, attempts: 100}",
        positional: &["peers", "probability"],
        options: options::<Options>,
        build,
    }
}

/// Pairs to draw in one graph; more are refused because drawing each pair is slow.
const PEERS_MAX: u64 = 5000;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of peers.
    peers: u64,
    /// Probability of each link, from 0 to 1.
    probability: f64,
    /// Seed of the graph.
    seed: u64,
    /// Maximum number of random graphs tried to get a connected one.
    attempts: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { peers: 10, probability: 0.5, seed: 0, attempts: 100 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let Options { peers, probability, seed, attempts } = choice.options()?;
    let peers = at_least("peers", peers, 2, "peer")?;
    if peers > PEERS_MAX {
        return Err(OptionError::new("peers", format!("{peers} peers"), format!("at most {PEERS_MAX}")));
    }
    if !(probability > 0.0 && probability <= 1.0) {
        let message = format!("the probability {probability}");
        return Err(OptionError::new("probability", message, "above 0, at most 1"));
    }
    let draw = |stream: &mut Stream| {
        let mut links = Vec::new();
        for a in 0..peers {
            links.extend((a + 1..peers).filter(|_| stream.uniform() < probability).map(|b| (a, b)));
        }
        Some(links)
    };
    drawn(peers, attempts, seed, draw).map_err(|error| match error.key.as_str() {
        "" => OptionError {
            key: "probability".to_owned(),
            message: format!("{} with probability {probability}", error.message),
            // The connectivity threshold of the random graph is ln(n)/n.
            allowed: format!("above about {:.3}", hcddl_domain::math::ln(peers as f64) / peers as f64),
            hint: "raise the probability, or `attempts`".to_owned(),
        },
        _ => error,
    })
}

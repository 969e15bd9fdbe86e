//! A random graph in which all peers have the same number of neighbours: with 3 or more it is an expander with high
//! probability, so peers agree fast with few links. Drawn by pairing loose ends (Steger and Wormald: Generating random
//! regular graphs quickly, 1999).

use super::{BuildTopology, Topology, at_least, drawn, unconnected};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::collections::BTreeSet;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "regular",
        summary: "a random graph in which each peer has `degree` neighbours, an expander; redrawn until connected",
        example: "{name: regular, peers: 20, degree: 4, seed: 0, attempts: 100}",
        positional: &["peers", "degree"],
        options: options::<Options>,
        build,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of peers.
    peers: u64,
    /// Number of neighbours per peer. `peers` times `degree` must be even.
    degree: u64,
    /// Seed of the graph.
    seed: u64,
    /// Maximum number of random graphs tried to get a connected one.
    attempts: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { peers: 20, degree: 4, seed: 0, attempts: 100 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let Options { peers, degree, seed, attempts } = choice.options()?;
    let peers = at_least("peers", peers, 2, "peer")?;
    let allowed = format!("1 to {}, even if the number of peers is odd", peers - 1);
    let possible = degree >= 1 && degree < peers && peers * degree % 2 == 0;
    OptionError::check(possible, "degree", degree, &allowed)?;
    drawn(peers, attempts, seed, |stream| draw(peers, degree, stream))
        .map_err(|error| unconnected(error, "degree", "raise the degree to 3 or more"))
}

/// None where the last loose ends cannot be paired.
fn draw(peers: u64, degree: u64, stream: &mut Stream) -> Option<Vec<(u64, u64)>> {
    let mut ends: Vec<u64> = (0..peers).flat_map(|peer| (0..degree).map(move |_| peer)).collect();
    let mut links = BTreeSet::new();
    while !ends.is_empty() {
        stream.shuffle(&mut ends);
        let before = ends.len();
        let mut left = Vec::new();
        for pair in ends.chunks_exact(2) {
            let link = (pair[0].min(pair[1]), pair[0].max(pair[1]));
            if link.0 == link.1 || !links.insert(link) {
                left.extend_from_slice(pair);
            }
        }
        let free = |a: u64, b: u64| a < b && !links.contains(&(a, b));
        if left.len() == before && !left.iter().any(|a| left.iter().any(|b| free(*a, *b))) {
            return None;
        }
        ends = left;
    }
    Some(links.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::super::{metropolis, tests::build};
    use serde_json::json;

    #[test]
    fn all_have_the_same_degree() {
        for (peers, degree) in [(10, 3), (11, 4), (6, 5), (200, 3), (2, 1)] {
            let graph = build(json!({"name": "regular", "peers": peers, "degree": degree})).unwrap();
            assert!(
                metropolis(peers, &graph.links).iter().all(|list| list.len() == degree),
                "{peers}, {degree}"
            );
        }
        let odd = build(json!({"name": "regular", "peers": 5, "degree": 3})).unwrap_err();
        assert_eq!(odd.key, "degree");
    }
}

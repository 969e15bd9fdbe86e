//! The small world of Watts and Strogatz (Collective dynamics of 'small-world' networks, 1998): a ring of near neighbours
//! in which some links are moved to anywhere.

use super::{BuildTopology, Topology, at_least, drawn, unconnected};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::collections::BTreeSet;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "watts_strogatz",
        summary: "small-world graph: a ring lattice of degree `neighbours` whose links are rewired with `probability`; redrawn until connected",
        example: "{name: watts_strogatz, peers: 20, neighbours: 4, probability: 0.1, seed: 0, attempts: 100}",
        positional: &["peers", "neighbours", "probability"],
        options: options::<Options>,
        build,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of peers.
    peers: u64,
    /// Neighbours of each peer before links are rewired: half of them on each side; an even number.
    neighbours: u64,
    /// Probability that a link is rewired, from 0 to 1.
    probability: f64,
    /// Seed of the graph.
    seed: u64,
    /// Maximum number of random graphs tried to get a connected one.
    attempts: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { peers: 20, neighbours: 4, probability: 0.1, seed: 0, attempts: 100 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let options: Options = choice.options()?;
    let (peers, neighbours) = (at_least("peers", options.peers, 3, "peer")?, options.neighbours);
    let allowed = format!("an even number from 2 to {}", peers - 1);
    let even = neighbours >= 2 && neighbours < peers && neighbours % 2 == 0;
    OptionError::check(even, "neighbours", neighbours, &allowed)?;
    let p = options.probability;
    OptionError::check((0.0..=1.0).contains(&p), "probability", p, "0 to 1")?;
    drawn(peers, options.attempts, options.seed, |stream| Some(draw(peers, neighbours, p, stream)))
        .map_err(|error| unconnected(error, "neighbours", "give each peer more neighbours"))
}

fn draw(peers: u64, neighbours: u64, probability: f64, stream: &mut Stream) -> Vec<(u64, u64)> {
    let ordered = |a: u64, b: u64| (a.min(b), a.max(b));
    let near = |hop: u64| (0..peers).map(move |i| (i, (i + hop) % peers));
    let ring: Vec<(u64, u64)> = (1..=neighbours / 2).flat_map(near).collect();
    let mut links: BTreeSet<(u64, u64)> = ring.iter().map(|(a, b)| ordered(*a, *b)).collect();
    let mut degrees = vec![neighbours; peers as usize];
    for (from, to) in ring {
        // Who is linked to all others has nowhere to move a link.
        if stream.uniform() >= probability || degrees[from as usize] >= peers - 1 {
            continue;
        }
        let other = loop {
            let other = stream.below(peers);
            if other != from && !links.contains(&ordered(from, other)) {
                break other;
            }
        };
        links.remove(&ordered(from, to));
        links.insert(ordered(from, other));
        degrees[to as usize] -= 1;
        degrees[other as usize] += 1;
    }
    links.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::super::tests::build;
    use serde_json::json;

    #[test]
    fn links_are_moved_but_not_lost() {
        let graph =
            |p| build(json!({"name": "watts_strogatz", "peers": 12, "neighbours": 4, "probability": p}));
        let (ring, small, random) = (graph(0.0).unwrap(), graph(0.2).unwrap(), graph(1.0).unwrap());
        assert!(
            ring.links.contains(&(0, 1)) && ring.links.contains(&(0, 2)) && ring.links.contains(&(0, 10))
        );
        for links in [&ring.links, &small.links, &random.links] {
            assert_eq!(links.len(), 24);
        }
        assert!(small != ring && random != small);
    }
}

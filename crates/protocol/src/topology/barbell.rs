//! The barbell: two groups where everybody hears everybody, and one way between them. News pass it slowly, so it is the
//! hard case for algorithms that mix.

use super::{BuildTopology, LINKS_MAX, Topology, at_least, graph};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "barbell",
        summary: "two complete graphs of `peers` each, joined by a path of `between` more peers, or by one link",
        example: "{name: barbell, peers: 5, between: 0}",
        positional: &["peers", "between"],
        options: options::<Options>,
        build,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Peers of each of the two complete graphs.
    peers: u64,
    /// Number of peers on the path between the two graphs.
    between: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { peers: 5, between: 0 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let Options { peers, between } = choice.options()?;
    let peers = at_least("peers", peers, 2, "peer")?;
    at_least("between", between, 0, "peer")?;
    if peers * (peers - 1) > LINKS_MAX {
        let message = format!("two complete graphs of {peers} peers");
        return Err(OptionError::new("peers", message, format!("at most {LINKS_MAX} links")));
    }
    let complete =
        |first: u64| (0..peers).flat_map(move |a| (a + 1..peers).map(move |b| (first + a, first + b)));
    // The last of the first group, the line, the first of the second group.
    let line = (peers - 1..peers + between).map(|i| (i, i + 1));
    Ok(graph(2 * peers + between, complete(0).chain(line).chain(complete(peers + between))))
}

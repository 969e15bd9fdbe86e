//! Where peers are: written, or drawn from the unit square.

use super::{Topology, at_least, made};
use hcddl_domain::name::folded_twins;
use hcddl_domain::{NodeName, OptionError, Stream};

/// A place on a plane, in any unit.
pub type Place = [f64; 2];

/// The places written, or as many random ones in the unit square as there shall be peers; ten unless said.
pub(super) fn places(
    written: &[Place],
    peers: Option<u64>,
    stream: &mut Stream,
) -> Result<Vec<Place>, OptionError> {
    if written.is_empty() {
        let peers = at_least("peers", peers.unwrap_or(10), 2, "peer")?;
        return Ok((0..peers).map(|_| [stream.uniform(), stream.uniform()]).collect());
    }
    at_least("positions", written.len() as u64, 2, "position")?;
    if let Some(peers) = peers.filter(|peers| *peers != written.len() as u64) {
        let message = format!("{peers} peers, but {} positions", written.len());
        return Err(OptionError::new("peers", message, "as many as positions, or leave it out"));
    }
    if let Some(i) = written.iter().position(|place| !place.iter().all(|v| v.is_finite())) {
        let message = format!("expected a position, found {:?}", written[i]);
        return Err(OptionError::new(&format!("positions.{i}"), message, "two numbers, [x, y]"));
    }
    Ok(written.to_vec())
}

/// The topology with these names for its peers, where any are given.
pub(super) fn named(mut topology: Topology, names: &[String]) -> Result<Topology, OptionError> {
    if names.is_empty() {
        return Ok(topology);
    }
    if names.len() != topology.nodes.len() {
        let message = format!("{} names for {} peers", names.len(), topology.nodes.len());
        return Err(OptionError::new("names", message, "a name for each peer, or none"));
    }
    for (i, (node, name)) in topology.nodes.iter_mut().zip(names).enumerate() {
        node.name = NodeName::new(name.as_str())
            .map_err(|error| OptionError::new(&format!("names.{i}"), error.to_string(), ""))?;
    }
    if let Some((_, later)) = folded_twins(names.iter().map(String::as_str)) {
        let message = format!("a second `{}`", names[later]);
        return Err(OptionError::new(
            &format!("names.{later}"),
            message,
            "names that are unique ignoring case",
        ));
    }
    Ok(topology)
}

/// What a peer is called for readers.
pub(super) fn call(names: &[String], peer: usize) -> String {
    names.get(peer).cloned().unwrap_or_else(|| made(format!("peer{}", peer + 1)).to_string())
}

/// Squared distance.
pub(super) fn apart(a: Place, b: Place) -> f64 {
    let (x, y) = (a[0] - b[0], a[1] - b[1]);
    x * x + y * y
}

/// Pairs of peers no further apart than a radius.
pub(super) fn within(places: &[Place], radius: f64) -> Vec<(u32, u32)> {
    let mut links = Vec::new();
    for (a, from) in places.iter().enumerate() {
        for (b, to) in places.iter().enumerate().skip(a + 1) {
            if apart(*from, *to) <= radius * radius {
                links.push((a as u32, b as u32));
            }
        }
    }
    links
}

/// An error about a file that nobody has read: `csv` is read where scenarios are.
pub(super) fn unread(csv: Option<&String>) -> Result<(), OptionError> {
    match csv {
        None => Ok(()),
        Some(file) => {
            let message = format!("the positions in `{file}` have not been read");
            Err(OptionError::new("csv", message, "`csv` in a scenario file, or `positions`"))
        }
    }
}

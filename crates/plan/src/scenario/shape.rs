//! What a graph of peers is like: its degrees, how far news travel, how fast peers can agree, and a map of their places.

use crate::plan::{NodePlan, Plan};
use hcddl_protocol::topology::{Place, spectrum};
use std::fmt::Write;

/// Characters of a map.
const MAP: (usize, usize) = (64, 18);
/// Peers on a map at most.
const PEERS_MAX: usize = 60;

/// The mixing weights of the graph in its first round, by peer.
fn weights(plan: &Plan) -> Vec<Vec<(u32, f64)>> {
    let of = |node: &NodePlan| match node.phases.first() {
        Some(first) => first.neighbours.iter().map(|(id, weight)| (id.0, *weight)).collect(),
        None => node.neighbours.iter().map(|n| (n.node.0, n.weight)).collect(),
    };
    plan.nodes.iter().map(of).collect()
}

/// The links of its first round, lower number first.
#[must_use]
pub fn links(plan: &Plan) -> Vec<(u32, u32)> {
    let of = |(list, i): (&Vec<(u32, f64)>, u32)| -> Vec<(u32, u32)> {
        list.iter().map(|(j, _)| (i, *j)).filter(|(i, j)| i < j).collect()
    };
    weights(plan).iter().zip(0u32..).flat_map(of).collect()
}

/// Its figures on a line or two; empty where there are no peers.
#[must_use]
pub fn figures(plan: &Plan) -> String {
    if plan.peers.is_none() {
        return String::new();
    }
    let weights = weights(plan);
    let n = weights.len();
    let links = links(plan);
    let degrees = || weights.iter().map(Vec::len);
    let (least, most) = (degrees().min().unwrap_or(0), degrees().max().unwrap_or(0));
    let degree = if least == most { format!("degree {least}") } else { format!("degrees {least} to {most}") };
    let mut text = format!("graph: {} links, {degree}", links.len());
    if n <= spectrum::NODES_MAX {
        match spectrum::diameter(n, &links) {
            Some(diameter) => {
                let _ =
                    write!(text, ", diameter {diameter}, Fiedler value {:.4}", spectrum::fiedler(n, &links));
            }
            None => text.push_str(", not connected"),
        }
        let weight = |i: usize, j: u32| weights[i].iter().find(|(other, _)| *other == j).map(|entry| entry.1);
        let symmetric = weights.iter().enumerate().all(|(i, list)| {
            list.iter().all(|(j, w)| weight(*j as usize, i as u32).is_some_and(|v| (v - w).abs() < 1e-12))
        });
        if symmetric {
            let _ = write!(text, ", spectral gap of the mixing matrix {:.4}", spectrum::gap(&weights));
        }
    }
    text.push('\n');
    let mut changes: Vec<u64> =
        plan.nodes.iter().flat_map(|node| node.phases.iter().skip(1).map(|phase| phase.from_round)).collect();
    changes.sort_unstable();
    changes.dedup();
    if let (Some(first), Some(last)) = (changes.first(), changes.last()) {
        let times = if changes.len() == 1 { "once".to_owned() } else { format!("{} times", changes.len()) };
        let _ =
            writeln!(text, "This is its first round; it changes {times}, from round {first} to round {last}");
    }
    text
}

/// The places of the peers, scaled so that the longer side is 1; none unless all are known.
#[must_use]
pub fn places(plan: &Plan) -> Option<Vec<Place>> {
    let places: Vec<Place> = plan.nodes.iter().map(|node| node.position).collect::<Option<_>>()?;
    let ends = |axis: usize| {
        places.iter().fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), place| {
            (low.min(place[axis]), high.max(place[axis]))
        })
    };
    let (x, y) = (ends(0), ends(1));
    let side = (x.1 - x.0).max(y.1 - y.0);
    let side = if side > 0.0 { side } else { 1.0 };
    Some(places.iter().map(|place| [(place[0] - x.0) / side, (place[1] - y.0) / side]).collect())
}

/// A map of the peers by number, as characters; empty where their places are not known or too many.
#[must_use]
pub fn map(plan: &Plan) -> String {
    let Some(places) = places(plan).filter(|places| places.len() <= PEERS_MAX) else { return String::new() };
    let high = places.iter().map(|place| place[1]).fold(0.0, f64::max);
    let mut cells = vec![vec![' '; MAP.0 + 4]; (high * MAP.1 as f64) as usize + 1];
    for (i, place) in places.iter().enumerate() {
        let (x, y) = ((place[0] * MAP.0 as f64) as usize, (place[1] * MAP.1 as f64) as usize);
        let label = (i + 1).to_string();
        let row = &mut cells[y];
        // Two peers at nearly the same place stand side by side.
        let free = (x..row.len().saturating_sub(label.len()))
            .find(|at| row[*at..*at + label.len()].iter().all(|c| *c == ' '));
        for (at, c) in (free.unwrap_or(x)..).zip(label.chars()) {
            row[at] = c;
        }
    }
    let lines: Vec<String> =
        cells.iter().map(|row| row.iter().collect::<String>().trim_end().to_owned()).collect();
    format!("\n{}\n", lines.join("\n"))
}

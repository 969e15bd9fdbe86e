//! Settings of peers: their neighbours, weights and algorithm.

use super::Resolver;
use crate::plan::{Neighbour, NodePlan, PeerPlan};
use crate::scenario::file::{MixingFile, PeersFile};
use hcddl_domain::NodeId;
use hcddl_domain::error::UserError;
use hcddl_protocol::peer::{Mixing, Training};
use hcddl_protocol::topology::{Topology, mixing};

/// For each peer its neighbours with their weights.
type Lists = Vec<Vec<(u32, f64)>>;

pub(super) fn resolve(
    cx: &mut Resolver<'_>,
    topology: &Topology,
    nodes: &mut [NodePlan],
) -> Result<Option<PeerPlan>, UserError> {
    if !topology.is_peer_graph() {
        cx.without_effect("peers", "this topology has servers and workers, no peers");
        return Ok(None);
    }
    let default = PeersFile::default();
    let file = cx.file.peers.as_ref().unwrap_or(&default);
    let path = "peers.algorithm";
    let (built, algorithm) = cx.build(&file.algorithm, path)?;
    let mut lists = weights(cx, &file.mixing, nodes.len(), &topology.links)?;
    if topology.phases.is_empty() {
        for (place, at) in order_ring(&mut lists).into_iter().enumerate() {
            nodes[at as usize].place = place as u32;
        }
    } else {
        phases(cx, &file.mixing, topology, nodes, &mut lists)?;
    }
    let drawn = built.drawn(nodes.len(), &topology.links);
    for (i, (node, list)) in nodes.iter_mut().zip(lists).enumerate() {
        let neighbour = |(id, weight)| Neighbour { node: NodeId(id), weight, link: 0 };
        node.neighbours = list.into_iter().map(neighbour).collect();
        let Some(drawn) = &drawn else { continue };
        for neighbour in &mut node.neighbours {
            let other = neighbour.node.0;
            let link = (other.min(i as u32), other.max(i as u32));
            let at =
                topology.links.binary_search(&link).expect("links are sorted, and lead to all neighbours");
            node.drawn.push(drawn.links[at]);
            neighbour.weight = drawn.weight;
        }
    }
    let ids: Vec<Vec<NodeId>> =
        nodes.iter().map(|node| node.neighbours.iter().map(|n| n.node).collect()).collect();
    built.check(&ids).map_err(|message| {
        let (message, next) = message.split_once(": ").unwrap_or((&message, ""));
        cx.source.error("peers.algorithm", message, "", next)
    })?;
    // A plan that is written down names the default, too.
    let is_chosen = file.mixing != default.mixing;
    if is_chosen && drawn.is_some() {
        cx.without_effect("peers.mixing", "the algorithm sets the weights of the links that it samples");
    } else if is_chosen && !built.mixes() {
        cx.without_effect("peers.mixing", &format!("`{}` has weights of its own", algorithm.name));
    }
    let codec =
        cx.codec(file.compression.as_ref().map(|pick| (pick, "peers.compression".to_owned())), false)?;
    Ok(Some(PeerPlan { algorithm, local_steps: local_steps(cx, built.training()), codec }))
}

/// Weights by a rule, or as written.
fn weights(
    cx: &Resolver<'_>,
    mixing: &MixingFile,
    peers: usize,
    links: &[(u32, u32)],
) -> Result<Lists, UserError> {
    let rows = match mixing {
        MixingFile::Rule(rule) => return Ok(mixing::weights(*rule, peers, links)),
        MixingFile::File(_) => &Vec::new(),
        MixingFile::Rows(rows) => rows,
    };
    let fail = |message: String, allowed: &str| {
        Err(cx.source.error(
            "peers.mixing",
            message,
            allowed,
            "or `mixing: metropolis`, which follows the graph",
        ))
    };
    if rows.len() != peers || rows.iter().any(|row| row.len() != peers) {
        let columns = rows.iter().map(Vec::len).find(|len| *len != peers).unwrap_or(peers);
        let message = format!("expected {peers} rows and columns, found {} and {columns}", rows.len());
        return fail(message, "a row and a column for each peer");
    }
    let mut lists = mixing::weights(mixing::Rule::Metropolis, peers, links);
    for (i, (list, row)) in lists.iter_mut().zip(rows).enumerate() {
        let sum: f64 = row.iter().sum();
        if sum.is_nan() || (sum - 1.0).abs() >= 1e-3 {
            return fail(format!("row {} adds up to {sum}", i + 1), "rows that add up to 1");
        }
        for (j, weight) in row.iter().enumerate().filter(|(j, weight)| *j != i && **weight != 0.0) {
            if !list.iter().any(|entry| entry.0 as usize == j) {
                let message = format!("row {} gives peer {} the weight {weight}", i + 1, j + 1);
                return fail(message, "weights of linked peers only");
            }
        }
        list.iter_mut().for_each(|entry| entry.1 = row[entry.0 as usize]);
    }
    Ok(lists)
}

/// The neighbours of each phase with their weights. `lists` then has those of the first.
fn phases(
    cx: &Resolver<'_>,
    mixing: &MixingFile,
    topology: &Topology,
    nodes: &mut [NodePlan],
    lists: &mut Lists,
) -> Result<(), UserError> {
    if !matches!(mixing, MixingFile::Rule(_)) {
        let message = "a fixed mixing matrix cannot be used with a graph that changes";
        return Err(cx.source.error("peers.mixing", message, "metropolis, uniform, max_degree, best", ""));
    }
    let mut of_node: Vec<Vec<Mixing>> = vec![Vec::new(); nodes.len()];
    for phase in &topology.phases {
        for (mine, list) in of_node.iter_mut().zip(weights(cx, mixing, nodes.len(), &phase.links)?) {
            let neighbours = list.into_iter().map(|(id, weight)| (NodeId(id), weight)).collect();
            // Most links stay when some change.
            if mine.last().is_none_or(|last| last.neighbours != neighbours) {
                mine.push(Mixing { from_round: phase.from_round, neighbours });
            }
        }
    }
    for ((node, mine), list) in nodes.iter_mut().zip(of_node).zip(lists) {
        for (id, weight) in list {
            let first = mine[0].neighbours.iter().find(|(neighbour, _)| neighbour.0 == *id);
            *weight = first.map_or(0.0, |first| first.1);
        }
        node.phases = mine.into();
    }
    Ok(())
}

/// Whether peers make the steps of the local optimiser: always, never, or where one is configured.
fn local_steps(cx: &Resolver<'_>, training: Training) -> bool {
    let written = ["training.optimizer", "training.schedule", "training.proximal"];
    match training {
        Training::Gradients => false,
        Training::Steps => true,
        Training::Either => written.iter().any(|path| cx.source.has(path)),
    }
}

/// In a connected graph where all have two neighbours, lists the one before, then the one after: from the
/// first peer towards its lower neighbour. The peers in that order; none in another graph.
fn order_ring(lists: &mut [Vec<(u32, f64)>]) -> Vec<u32> {
    if lists.len() < 3 || lists.iter().any(|list| list.len() != 2) {
        return Vec::new();
    }
    let (mut before, mut at) = (lists[0][1].0, 0);
    let mut order = Vec::with_capacity(lists.len());
    for _ in 0..lists.len() {
        order.push(at);
        let list = &mut lists[at as usize];
        if list[0].0 != before {
            list.swap(0, 1);
        }
        (before, at) = (at, list[1].0);
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_protocol::topology::metropolis;

    #[test]
    fn a_ring_is_walked_around() {
        // 0 - 2 - 1 - 3 - 0, written in any order.
        let mut lists = metropolis(4, &[(0, 2), (1, 2), (1, 3), (0, 3)]);
        assert_eq!(order_ring(&mut lists), [0, 2, 1, 3]);
        let pairs: Vec<[u32; 2]> = lists.iter().map(|list| [list[0].0, list[1].0]).collect();
        assert_eq!(pairs, [[3, 2], [2, 3], [0, 1], [1, 0]]);
    }
}

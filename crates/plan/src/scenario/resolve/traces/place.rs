//! Where a trace acts.

use super::World;
use crate::plan::NodePlan;
use crate::scenario::file::{LineFile, TraceFile, TracePlaceFile};
use crate::scenario::resolve::Resolver;
use hcddl_cluster::inject::Place;
use hcddl_cluster::net::PortId;
use hcddl_domain::NodeId;
use hcddl_domain::error::UserError;
use std::collections::BTreeSet;

/// Where a trace acts.
pub(super) enum Where {
    /// These nodes, ascending.
    Nodes(Vec<NodeId>),
    /// A line that many share, and what links it is of.
    Line(PortId, Option<Place>),
}

impl Where {
    /// The share of payload on the first link that this concerns.
    pub(super) fn efficiency(&self, world: &World<'_>, nodes: &[NodePlan]) -> f64 {
        let links = &world.network.links;
        let of_node = |id: &NodeId| {
            let node = &nodes[id.index()];
            let below = || node.children.first().map(|child| nodes[child.index()].link);
            node.parent
                .map(|_| node.link)
                .or_else(below)
                .or(node.neighbours.first().map(|neighbour| neighbour.link))
        };
        let link = match self {
            Self::Nodes(chosen) => chosen.iter().find_map(of_node).map(|link| &links[usize::from(link)]),
            Self::Line(port, _) => links.iter().rfind(|link| link.segments.contains(port)),
        };
        link.map_or(1.0, |link| link.efficiency)
    }
}

/// Where a trace acts.
pub(super) fn place(
    cx: &Resolver<'_>,
    world: &World<'_>,
    nodes: &[NodePlan],
    file: &TraceFile,
    path: &str,
) -> Result<Where, UserError> {
    let path = format!("{path}.where");
    let name = match &file.place {
        TracePlaceFile::Name(name) => name.trim(),
        TracePlaceFile::Nodes(list) => {
            let mut chosen = BTreeSet::new();
            for (i, name) in list.iter().enumerate() {
                let path = format!("{path}.{i}");
                if !chosen.insert(world.names.find(cx.source, &path, name)?) {
                    return Err(cx.source.error(&path, format!("`{name}` twice"), "each once", ""));
                }
            }
            if chosen.is_empty() {
                return Err(cx.source.error(&path, "no node is selected", "1 or more", ""));
            }
            return Ok(Where::Nodes(chosen.into_iter().collect()));
        }
    };
    let of = |wanted: fn(&NodePlan) -> bool| {
        let all = (0..nodes.len() as u32).map(NodeId).filter(|id| wanted(&nodes[id.index()]));
        Where::Nodes(all.collect())
    };
    let port = |name: &str| {
        let at = world.network.ports.iter().position(|port| &*port.name == name)?;
        Some(PortId(at as u32))
    };
    match name {
        "all" => Ok(of(|_| true)),
        "workers" => Ok(of(|node| node.shard.is_some())),
        "servers" => match of(|node| node.shard.is_none()) {
            Where::Nodes(none) if none.is_empty() => {
                Err(cx.source.error(&path, "a peer topology has no servers", "all, workers, a node", ""))
            }
            servers => Ok(servers),
        },
        "lan" | "wan" => match port(name) {
            Some(port) => {
                let place = if name == "lan" { Place::Lan } else { Place::Wan };
                Ok(Where::Line(port, Some(place)))
            }
            None => {
                let message = format!("`{name}` has no shared link");
                let next =
                    format!("set `network.{name}.shared`, or name the nodes whose access links change");
                Err(cx.source.error(&path, message, "", next))
            }
        },
        cell if cx.file.network.cells.contains_key(cell) => match port(&format!("cell {cell}")) {
            Some(port) => Ok(Where::Line(port, None)),
            None => Err(cx.source.error(&path, format!("the cell `{cell}` has no stations"), "", "add some")),
        },
        node => world.names.find(cx.source, &path, node).map(|node| Where::Nodes(vec![node])),
    }
}

/// The ports of a node's own line, up and down.
pub(super) fn own_ports(
    cx: &Resolver<'_>,
    world: &World<'_>,
    node: &NodePlan,
    line: LineFile,
    path: &str,
) -> Result<[PortId; 2], UserError> {
    if line == LineFile::Access {
        let Some((up, down)) = node.access else {
            let message = format!("`{}` has no access link of its own", node.name);
            let next = "set `network.wan.bandwidth`, or leave `link` out";
            return Err(cx.source.error(
                &format!("{path}.line"),
                message,
                "local servers with an access link",
                next,
            ));
        };
        return Ok([up, down]);
    }
    let host = &world.hosts[node.host.index()];
    if host.airtime > 0.0 {
        let message = format!("the machine of `{}` is on WiFi and has no access link of its own", node.name);
        let next = "name its cell, from `network.cells`";
        return Err(cx.source.error(
            &format!("{path}.where"),
            message,
            "wired machines, or a WiFi cell",
            next,
        ));
    }
    Ok([host.up, host.down])
}

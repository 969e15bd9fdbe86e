//! Which node runs on which machine, and what kind of device that is.

use super::Resolver;
use super::listed::Listed;
use super::names::Names;
use super::platform::Placed;
use crate::plan::{NodePlan, Role};
use hcddl_cluster::device::heterogeneity::Heterogeneity;
use hcddl_cluster::device::slowdown::Slowdown;
use hcddl_cluster::device::{Limits, Profile};
use hcddl_domain::error::UserError;
use hcddl_domain::{HostId, Pick, Stream};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A machine before it is plugged into the network.
pub(super) struct Machine {
    pub(super) name: String,
    /// Shared by all machines of a kind.
    pub(super) device: Arc<Profile>,
    limits: Limits,
    /// Rates of its line towards the network and from it, where a list of devices has them.
    pub(super) rates: Option<(f64, f64)>,
}

pub(super) fn resolve(
    cx: &mut Resolver<'_>,
    names: &Names<'_>,
    nodes: &mut [NodePlan],
    placed: Option<&Placed>,
) -> Result<Vec<Machine>, UserError> {
    let mut host_of = shared_hosts(cx, names)?;
    if let Some(placed) = placed {
        host_of = (0..nodes.len()).map(|node| (node, placed.host(node))).collect();
    }
    let listed = Listed::new(cx, nodes)?;
    let mut devices = Devices::default();
    check_devices(cx, names, &mut devices)?;
    // A machine is that of the node which its list names first.
    let first: BTreeMap<&str, NodePlan> = match placed {
        Some(_) => BTreeMap::new(),
        None => first_nodes(cx, names, nodes)?,
    };
    let mut machines: Vec<Machine> = Vec::with_capacity(nodes.len());
    let mut index_of: BTreeMap<&str, HostId> = BTreeMap::new();
    for (i, node) in nodes.iter_mut().enumerate() {
        let shared = host_of.get(&i).copied();
        if let Some(host) = shared.and_then(|name| index_of.get(name)) {
            node.host = *host;
            continue;
        }
        node.host = HostId(machines.len() as u32);
        let of = shared.and_then(|host| first.get(host)).unwrap_or(node);
        let (mut device, limits) = devices.of(cx, of, shared.filter(|_| placed.is_none()))?;
        if let Some(placed) = placed {
            device = Arc::new(placed.device(i, Arc::unwrap_or_clone(device)));
        }
        let rates = match &listed {
            Some(listed) => listed.change(cx, node, shared, Arc::make_mut(&mut device))?,
            None => None,
        };
        let name = shared.map_or_else(|| node.name.to_string(), str::to_owned);
        machines.push(Machine { name, device, limits, rates });
        if let Some(name) = shared {
            index_of.insert(name, node.host);
        }
    }
    slowdowns(cx, names, nodes)?;
    Ok(machines)
}

/// The limits of the first machine, and of each that differs from the one before.
pub(super) fn limits(machines: &[Machine]) -> Vec<(HostId, Limits)> {
    let changes = (0..machines.len()).filter(|i| *i == 0 || machines[*i].limits != machines[i - 1].limits);
    changes.map(|i| (HostId(i as u32), machines[i].limits)).collect()
}

/// The first node of each machine that is written; says which devices of others mean nothing.
fn first_nodes<'a>(
    cx: &mut Resolver<'a>,
    names: &Names<'_>,
    nodes: &[NodePlan],
) -> Result<BTreeMap<&'a str, NodePlan>, UserError> {
    let mut first = BTreeMap::new();
    let file = cx.file;
    for (host, written) in &file.hosts {
        for (i, name) in written.nodes.iter().enumerate() {
            let path = format!("devices.nodes.{name}");
            if written.device.is_some() {
                cx.without_effect(&path, &format!("`hosts.{host}.device` sets that machine's device"));
            } else if i > 0 {
                cx.without_effect(&path, &format!("the machine `{host}` belongs to {}", written.nodes[0]));
            }
        }
        if let Some(name) = written.nodes.first() {
            let node = names.find(cx.source, &format!("hosts.{host}.nodes.0"), name)?;
            first.insert(host.as_str(), nodes[node.index()].clone());
        }
    }
    Ok(first)
}

/// Index of a node to the name of the machine that it shares.
fn shared_hosts<'a>(cx: &Resolver<'a>, names: &Names<'_>) -> Result<BTreeMap<usize, &'a str>, UserError> {
    let mut host_of = BTreeMap::new();
    for (host, file) in &cx.file.hosts {
        if file.nodes.is_empty() {
            return Err(cx.source.error(
                &format!("hosts.{host}.nodes"),
                "this host has no nodes",
                "1 or more",
                "",
            ));
        }
        for (i, name) in file.nodes.iter().enumerate() {
            let path = format!("hosts.{host}.nodes.{i}");
            let id = names.find(cx.source, &path, name)?;
            if let Some(other) = host_of.insert(id.index(), host.as_str()) {
                let message = format!("`{name}` is on the host `{other}` already");
                return Err(cx.source.error(&path, message, "", "name each node once"));
            }
        }
    }
    Ok(host_of)
}

/// Every device that is written must exist, whether a node uses it or not.
fn check_devices(cx: &Resolver<'_>, names: &Names<'_>, devices: &mut Devices) -> Result<(), UserError> {
    let file = &cx.file.devices;
    devices.get(cx, &file.default, "devices.default")?;
    for (key, pick) in [("workers", &file.workers), ("servers", &file.servers)] {
        if let Some(pick) = pick {
            devices.get(cx, pick, &format!("devices.{key}"))?;
        }
    }
    for (name, pick) in &file.nodes {
        let path = format!("devices.nodes.{name}");
        names.find(cx.source, &path, name)?;
        devices.get(cx, pick, &path)?;
    }
    Ok(())
}

/// Devices that were built, by the key path of their choice.
#[derive(Default)]
struct Devices(BTreeMap<String, (Arc<Profile>, Limits)>);

impl Devices {
    fn get(
        &mut self,
        cx: &Resolver<'_>,
        pick: &Pick<Profile>,
        path: &str,
    ) -> Result<(Arc<Profile>, Limits), UserError> {
        if let Some(profile) = self.0.get(path) {
            return Ok(profile.clone());
        }
        let (profile, choice) = cx.build(pick, path)?;
        let profile = (Arc::new(profile), Limits::of(&choice));
        self.0.insert(path.to_owned(), profile.clone());
        Ok(profile)
    }

    /// The most specific of: the shared machine's, the node's own, its role's, the default.
    fn of(
        &mut self,
        cx: &Resolver<'_>,
        node: &NodePlan,
        host: Option<&str>,
    ) -> Result<(Arc<Profile>, Limits), UserError> {
        let file = &cx.file.devices;
        let on_host = host.and_then(|host| cx.file.hosts[host].device.as_ref());
        let (role, pick) = match node.role {
            Role::Server(_) | Role::Part(_) => ("servers", &file.servers),
            Role::Worker | Role::Peer => ("workers", &file.workers),
        };
        match (on_host, file.nodes.get(node.name.as_str()), pick) {
            (Some(pick), _, _) => self.get(cx, pick, &format!("hosts.{}.device", host.unwrap_or_default())),
            (_, Some(pick), _) => self.get(cx, pick, &format!("devices.nodes.{}", node.name)),
            (_, _, Some(pick)) => self.get(cx, pick, &format!("devices.{role}")),
            _ => self.get(cx, &file.default, "devices.default"),
        }
    }
}

fn slowdowns(cx: &mut Resolver<'_>, names: &Names<'_>, nodes: &mut [NodePlan]) -> Result<(), UserError> {
    let file = &cx.file.devices;
    let built = file.heterogeneity.resolve(cx.registry).and_then(|(row, choice)| {
        Heterogeneity::build(row, &choice, cx.registry).map_err(|error| error.with_example(row.example))
    });
    let slowdown = built.map_err(|error| cx.source.option_error("devices.heterogeneity", error))?;
    let seed = cx.hardware_seed();
    for (i, node) in nodes.iter_mut().enumerate() {
        if node.role.trains() {
            let mut stream = Stream::new(
                seed,
                "heterogeneity",
                node.draw_key(
                    hcddl_domain::NodeId(i as u32),
                    cx.source.behaviour,
                    cx.file.training.split.is_some(),
                ),
                0,
            );
            node.slowdown = slowdown.draw(&mut stream);
        }
    }
    if matches!(slowdown, Heterogeneity::Basic(Slowdown::Some { share, factor }) if share > 0.0 && factor != 1.0)
        && nodes.iter().all(|node| node.slowdown == 1.0)
    {
        cx.without_effect(
            "devices.heterogeneity",
            "this seed draws no slow device; raise `share`, or name one in `devices.slowdown`",
        );
    }
    for (name, factor) in &file.slowdown {
        let path = format!("devices.slowdown.{name}");
        let id = names.find(cx.source, &path, name)?;
        cx.check(
            *factor > 0.0 && factor.is_finite(),
            &path,
            factor,
            "above 0; 1 is normal, 2 takes twice as long",
        )?;
        nodes[id.index()].slowdown = *factor;
    }
    Ok(())
}

//! Settings of `network` and `devices` that no machine uses.

use super::Resolver;
use crate::plan::{Changing, NodePlan, Plan};
use crate::scenario::resolve::network::warn_of_one_medium;
use hcddl_cluster::net::PortId;
use std::collections::BTreeSet;

pub(super) fn warn(cx: &mut Resolver<'_>, plan: &Plan) {
    bandwidths(cx);
    link_options(cx);
    traced_access_links(cx, plan);
    links_within_hosts(cx);
    devices(cx, plan);
    if (cx.file.network.wan.down.is_some() || cx.file.network.wan.up.is_some())
        && plan.nodes.iter().filter_map(|node| node.access).any(|(up, down)| up == down)
    {
        warn_of_one_medium(cx, "network.wan");
    }
}

fn link_options(cx: &mut Resolver<'_>) {
    let network = &cx.file.network;
    for (key, link) in [("network.lan", &network.lan), ("network.wan", &network.wan)] {
        if link.latency.as_ref().is_some_and(|pick| pick.value()["spike"].is_null()) {
            cx.without_effect(&format!("{key}.latency.spike_probability"), "there is no `spike`");
        }
        let profile = link.profile.as_ref().and_then(|pick| pick.build(cx.registry).ok());
        if profile.is_some_and(|it| it.shared_medium && it.down_bytes_per_second != it.up_bytes_per_second) {
            cx.without_effect(&format!("{key}.profile.down"), "both directions share one medium; set `up`");
        }
    }
}

fn traced_access_links(cx: &mut Resolver<'_>, plan: &Plan) {
    let access_links = &cx.file.network.lines;
    if access_links.is_empty() {
        return;
    }
    let mut traced: BTreeSet<u32> = BTreeSet::new();
    for trace in &plan.traces {
        if let Changing::Rate(PortId(port), _) = &trace.what
            && trace.course(plan.seeds.interleaving).next().is_some_and(|(start, _)| start.0 == 0)
        {
            traced.insert(*port);
        }
    }
    for node in plan.nodes.iter().filter(|node| access_links.contains_key(node.name.as_str())) {
        let host = &plan.hosts[node.host.index()];
        if traced.contains(&host.up.0) && traced.contains(&host.down.0) {
            cx.without_effect(
                &format!("network.lines.{}", node.name),
                "a trace sets this bandwidth from the start",
            );
        }
    }
}

fn links_within_hosts(cx: &mut Resolver<'_>) {
    let file = cx.file;
    for (index, link) in file.network.links.iter().enumerate() {
        if file.hosts.values().any(|host| link.between.iter().all(|node| host.nodes.contains(node))) {
            cx.without_effect(&format!("network.links.{index}"), "both nodes run on the same machine");
        }
    }
}

fn bandwidths(cx: &mut Resolver<'_>) {
    let network = &cx.file.network;
    let links = [("lan", &network.lan), ("wan", &network.wan)];
    let links = links.map(|(key, link)| (key.to_owned(), [link.rate, link.up, link.down]));
    let access_links =
        network.lines.iter().map(|(node, link)| (format!("lines.{node}"), [link.rate, link.up, link.down]));
    for (key, bandwidths) in access_links.chain(links) {
        if bandwidths.iter().all(Option::is_some) {
            cx.without_effect(&format!("network.{key}.rate"), "`up` and `down` override it");
        }
    }
}

fn devices(cx: &mut Resolver<'_>, plan: &Plan) {
    let devices = &cx.file.devices;
    if devices.servers.is_some() && plan.peers.is_some() {
        cx.without_effect("devices.servers", "this topology has peers and no servers");
    }
    // A shared machine has its own device, or that of its first node.
    let hosted =
        cx.file.hosts.values().flat_map(|host| host.nodes.iter().skip(usize::from(host.device.is_none())));
    let overridden: BTreeSet<&str> = hosted.chain(devices.nodes.keys()).map(String::as_str).collect();
    for (path, device, trains) in
        [("devices.servers", &devices.servers, false), ("devices.workers", &devices.workers, true)]
    {
        let mut nodes = plan.nodes.iter().filter(|node| node.role.trains() == trains);
        if device.is_some() && nodes.all(|node| overridden.contains(node.name.as_str())) {
            cx.without_effect(path, "each of these nodes has a device of its own or of a shared machine");
        }
    }
    let has_device = |node: &NodePlan| {
        let of_role = if node.role.trains() { &devices.workers } else { &devices.servers };
        of_role.is_some() || overridden.contains(node.name.as_str())
    };
    if devices.workers.is_some() && (devices.servers.is_some() || plan.peers.is_some()) {
        cx.without_effect("devices.default", "`workers` or `servers` sets the device of every node");
    } else if plan.nodes.iter().all(has_device) {
        cx.without_effect("devices.default", "every node has another device, or that of a shared machine");
    }
}

//! Warnings about settings that other settings override or make pointless. `tests/settings` searches for missing ones.

mod policies;
mod tiers;
mod training;

use super::Resolver;
use super::servers::Server;
use crate::plan::Plan;
use hcddl_core::error::UserError;

pub(super) fn warn(cx: &mut Resolver<'_>, plan: &Plan, servers: &[Server<'_>]) -> Result<(), UserError> {
    // Split learning has one warning for all of `tiers`.
    if plan.learning.split.is_none() {
        tiers::warn(cx, plan, servers);
        servers.iter().for_each(|server| policies::warn(cx, server));
    }
    training::warn(cx, plan, servers)?;
    seed(cx);
    bandwidths(cx);
    devices(cx, plan);
    Ok(())
}

fn seed(cx: &mut Resolver<'_>) {
    let seeds = &cx.file.seeds;
    if [cx.file.seed, seeds.data, seeds.init, seeds.interleaving].iter().all(Option::is_some) {
        cx.without_effect("seed", "all three seeds are set individually");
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
    if devices.workers.is_some() && (devices.servers.is_some() || plan.peers.is_some()) {
        cx.without_effect("devices.default", "`workers` or `servers` sets the device of every node");
    }
}

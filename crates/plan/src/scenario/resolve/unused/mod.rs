//! Warnings about settings that other settings override or make pointless. `tests/settings` searches for missing ones.

mod devices;
mod machines;
mod policies;
mod tiers;
mod training;

use super::Resolver;
use super::servers::Server;
use crate::plan::Plan;
use hcddl_domain::error::UserError;

pub(super) fn warn(cx: &mut Resolver<'_>, plan: &Plan, servers: &[Server<'_>]) -> Result<(), UserError> {
    // Split learning has one warning for all of `tiers`.
    if plan.learning.split.is_none() {
        tiers::warn(cx, plan, servers);
        servers.iter().for_each(|server| policies::warn(cx, server));
    }
    training::warn(cx, plan, servers)?;
    seed(cx);
    if cx.file.environment.as_ref().is_some_and(|pick| pick.value()["name"] == "cart_pole") {
        cx.without_effect("environment.variance", "the actions of `cart_pole` are discrete");
    }
    machines::warn(cx, plan);
    devices::warn(cx, plan)
}

fn seed(cx: &mut Resolver<'_>) {
    let seeds = &cx.file.seeds;
    if [cx.file.seed, seeds.data, seeds.init, seeds.interleaving].iter().all(Option::is_some) {
        cx.without_effect("seed", "all three seeds are set individually");
    }
}

//! Settings of `tiers` that no server uses.

use super::{Resolver, Server};
use crate::plan::{Plan, UplinkPlan};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn warn(cx: &mut Resolver<'_>, plan: &Plan, servers: &[Server<'_>]) {
    overridden(cx, servers);
    // A section may apply to several servers, and one that uses the setting is enough.
    let mut warn_if_all = |setting: &str, reason: &str, ignores: &dyn Fn(&Server<'_>) -> bool| {
        let mut is_ignored = BTreeMap::new();
        for server in servers {
            if let Some(path) = server.keys.written(setting) {
                *is_ignored.entry(path).or_insert(true) &= ignores(server);
            }
        }
        for (path, _) in is_ignored.into_iter().filter(|(_, is_ignored)| *is_ignored) {
            cx.without_effect(path, reason);
        }
    };
    warn_if_all("whole_below", "one server holds the whole model", &|server| !server.is_sharded);
    warn_if_all("whole_below", "with `training.overlap` servers hold shards of equal size", &|_| {
        plan.learning.overlap
    });
    warn_if_all("select", "the policy selects all clients", &|server| {
        let clients = server.clients.workers + server.clients.local_servers;
        server.composition.policy.updates(clients) >= clients
    });
    warn_if_all("uplink.staleness", "all work in a push begins with the last download", &|server| {
        server.composition.claims.everybody && server.tier.uplink.is_some_and(|uplink| uplink.wait)
    });
    warn_if_all(
        "uplink.window",
        "each round waits for the parent's answer unless `wait` is false",
        &|server| {
            let is_too_wide =
                |uplink: UplinkPlan| uplink.wait && (2..UplinkPlan::UNBOUNDED).contains(&uplink.window);
            server.composition.rounds && server.tier.uplink.is_some_and(is_too_wide)
        },
    );
}

fn overridden(cx: &mut Resolver<'_>, servers: &[Server<'_>]) {
    let overrides = || servers.iter().flat_map(|server| server.keys.overrides());
    let used: BTreeSet<&String> = overrides().map(|(path, _)| path).collect();
    for (specific, general) in overrides() {
        for path in general.iter().filter(|path| !used.contains(path)) {
            cx.without_effect(
                path,
                &format!("a more specific key, such as `{specific}`, overrides it for every server"),
            );
        }
    }
    let above_workers = servers.iter().filter(|server| server.clients.workers > 0);
    let updates: Option<Vec<&str>> = above_workers.map(|server| server.keys.written("update")).collect();
    if let Some([path, ..]) = updates.as_deref()
        && cx.file.training.update.is_some()
    {
        cx.without_effect("training.update", &format!("`{path}` overrides it"));
    }
}

//! A tree for a flat scenario, or the reverse, on the same machines and network.

use super::tier::Tier;
use crate::app::tune::task::{Changes, Task};
use hcddl_plan::plan::{Plan, Role};
use serde_json::{Value, json};

/// Keys that can describe single links or roles. They say nothing about the links that another topology would use.
const TIED_TO_LINKS: [&str; 9] = [
    "network.wan",
    "network.links",
    "network.latencies",
    "network.rates",
    "network.platform",
    "hosts",
    "faults",
    "injections",
    "traces",
];

/// The other topology, or the reason why there is none.
pub fn other(task: &Task<'_>, tiers: &[Tier]) -> Result<(Changes, Plan), String> {
    let plan = &task.plan;
    let workers: Vec<&str> =
        plan.nodes.iter().filter(|node| node.role == Role::Worker).map(|node| node.name.as_str()).collect();
    if workers.len() < 4 || plan.nodes.iter().any(|node| matches!(node.role, Role::Part(_))) {
        return Err("it needs one global server and at least four workers".to_owned());
    }
    if tiers.iter().any(|tier| tier.fixed_by.is_some()) {
        return Err("a tier's policy is fixed".to_owned());
    }
    if let Some(key) = TIED_TO_LINKS.into_iter().find(|key| task.written.source.has(key)) {
        return Err(format!("`{key}` describes this topology only"));
    }
    // Hosts would otherwise be assigned in order, and nodes would move to other devices.
    if plan.deploy.placement.len() < plan.nodes.len() {
        return Err("it needs the host of every node in `deploy.placement`".to_owned());
    }
    let changes = if tiers.len() == 1 { tree(task, &workers) } else { flat(task, &tiers[0].key, &workers) };
    let plan = task.variant(&changes).map_err(|error| error.message)?.1;
    Ok((changes, plan))
}

/// About sqrt(n) clusters, each with its local server on the machine of its first worker.
fn tree(task: &Task<'_>, workers: &[&str]) -> Changes {
    let root = task.plan.nodes[0].name.as_str();
    let (mut servers, mut links, mut hosts) = (vec![root.to_owned()], Vec::new(), json!({}));
    let mut placement = task.scenario["deploy"]["placement"].clone();
    for cluster in workers.chunks(workers.len().div_ceil(workers.len().isqrt())) {
        let server = format!("local{}", servers.len());
        links.push(json!([root, server]));
        links.extend(cluster.iter().map(|worker| json!([server, worker])));
        hosts[cluster[0]] = json!({ "nodes": [cluster[0], server] });
        placement[&server] = placement[cluster[0]].clone();
        servers.push(server);
    }
    let changes = [
        ("topology", json!({"name": "links", "servers": servers, "workers": workers, "links": links})),
        ("hosts", hosts),
        ("deploy.placement", placement),
        ("tiers.local.policy", json!(if task.plan.learning.gradients { "sync" } else { "fedavg" })),
    ];
    changes.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

fn flat(task: &Task<'_>, root_tier: &str, workers: &[&str]) -> Changes {
    let root = task.plan.nodes[0].name.as_str();
    let links: Vec<_> = workers.iter().map(|worker| [root, worker]).collect();
    let topology = json!({"name": "links", "servers": [root], "workers": workers, "links": links});
    let mut changes = Changes::from_iter([("topology".to_owned(), topology)]);
    for key in task.written.file.tiers.keys().filter(|key| *key != root_tier && *key != "global") {
        changes.insert(format!("tiers.{key}"), Value::Null);
    }
    for (section, key) in
        [("deploy", "placement"), ("devices", "nodes"), ("devices", "slowdown"), ("network", "lines")]
    {
        let Some(by_node) = task.scenario[section][key].as_object() else { continue };
        let mut kept = by_node.clone();
        kept.retain(|node, _| node == root || workers.contains(&node.as_str()));
        if kept.len() < by_node.len() {
            changes.insert(format!("{section}.{key}"), kept.into());
        }
    }
    changes
}

//! Defaults that follow from other settings. The schema cannot state them, so they are read from the plan.

use crate::plan::{LocalWork, Plan, Push, Role, TierPlan};
use crate::registry::Registry;
use crate::scenario::Written;
use hcddl_domain::Choice;
use serde_json::{Value, json};
use std::collections::BTreeSet;

type Entries = Vec<(&'static str, Value)>;

/// Key paths and their values in the plan, whether they were written or not.
pub(super) fn values(written: &Written, plan: &Plan, registry: &Registry) -> Vec<(Vec<String>, Value)> {
    let path = |above: &[&str], key: &str| -> Vec<String> {
        above.iter().copied().chain(key.split('.')).map(str::to_owned).collect()
    };
    let mut all: Vec<_> =
        of_run(written, plan, registry).into_iter().map(|(key, value)| (path(&[], key), value)).collect();
    let mut names = BTreeSet::new();
    for (index, tier) in plan.tiers.iter().enumerate() {
        // Servers below one key differ where their parents or children do; the further ones go by their own names.
        let keys: Vec<&str> = if names.insert(&tier.name) {
            vec![&tier.name]
        } else {
            let servers = plan.nodes.iter().filter(|node| node.role == Role::Server(index as u16));
            servers.map(|node| node.name.as_str()).collect()
        };
        for name in keys {
            all.extend(of_tier(tier).into_iter().map(|(key, value)| (path(&["tiers", name], key), value)));
        }
    }
    all
}

fn of_run(written: &Written, plan: &Plan, registry: &Registry) -> Entries {
    let mut entries = vec![
        ("training.rounds", json!(plan.stop.rounds)),
        ("training.batch", json!(plan.learning.batch)),
        match plan.learning.local {
            LocalWork::Steps(steps) => ("training.local.steps", json!(steps)),
            LocalWork::Epochs(epochs) => ("training.local.epochs", json!(epochs)),
        },
        ("evaluation.metrics", json!(plan.evaluation.metrics)),
        ("evaluation.noise_multiplier", json!(plan.privacy().site_scores.multiplier())),
        ("network.reliable", json!(plan.network.reliable)),
    ];
    let (own, used) = (&written.file.seeds, plan.seeds);
    let seeds = [(own.data, used.data), (own.init, used.init), (own.interleaving, used.interleaving)];
    entries.extend(seeds.iter().find(|(own, _)| own.is_none()).map(|(_, seed)| ("seed", json!(seed))));
    if let Some(peers) = &plan.peers {
        entries.push(("peers.algorithm", component(&peers.algorithm)));
        entries.push(("peers.mixing", json!(written.file.peers.clone().unwrap_or_default().mixing)));
    }
    entries
        .extend(optimizer_of_policy(plan, registry).map(|choice| ("training.optimizer", component(&choice))));
    entries
}

/// The local optimiser that the policy of the workers' server supplies.
fn optimizer_of_policy(plan: &Plan, registry: &Registry) -> Option<Choice> {
    let server = plan.nodes.iter().find(|node| node.role == Role::Worker)?.parent?;
    let tier = &plan.tiers[plan.nodes[server.index()].role.tier()?];
    let choice = registry.local(&tier.policy).ok()?.optimizer?;
    Some(registry.local_optimizers.resolve(&choice).ok()?.1)
}

fn of_tier(tier: &TierPlan) -> Entries {
    let mut entries = vec![
        ("policy", component(&tier.policy)),
        ("update", json!(tier.update)),
        ("fold", component(&tier.fold)),
        ("optimizer", tier.optimizer.as_ref().map_or(Value::Null, component)),
        ("whole_below", json!(tier.whole_below)),
        ("traffic", json!(tier.traffic)),
    ];
    if let Some(uplink) = tier.uplink {
        let push = match uplink.push {
            Push::Every(commits) => format!("every({commits})"),
            Push::OnRequest => "on_request".to_owned(),
        };
        entries.extend([
            ("uplink.send", json!(uplink.send)),
            ("uplink.push", json!(push)),
            ("uplink.wait", json!(uplink.wait)),
            ("uplink.window", json!(uplink.window)),
            ("uplink.adopt", json!(f64::from(uplink.adopt_permille) / 1000.0)),
        ]);
    }
    entries
}

/// A component with named options, as a scenario writes it.
pub(super) fn component(choice: &Choice) -> Value {
    let mut map = choice.options.clone();
    map.shift_insert(0, "name".to_owned(), choice.name.clone().into());
    map.into()
}

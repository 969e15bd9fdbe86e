//! Servers of format 3, with their policies and uplinks.

use super::tree::{Tree, list, pairs, record};
use rmpv::Value;
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn upgrade(server: &mut Value) {
    server.rename("next_job", "jobs");
    server.set("commits", server["version"].clone());
    for name in ["pending", "held"] {
        let places = pairs(server.remove(name));
        server.set(name, record([("len", places.items().len().into()), ("places", places)]));
    }

    // Every child needs an entry, whether or not it was ever given a model.
    let children: Vec<u64> = server["children"].items().iter().map(|child| child[0].number()).collect();
    let mut grants: BTreeMap<u64, Value> =
        children.iter().map(|id| (*id, list([(*id).into(), Value::Nil]))).collect();
    grants.extend(server.remove("grants").into_items().into_iter().map(|grant| (grant[0].number(), grant)));
    server.set("grants", list(grants.into_values()));

    // Format 3 skipped the queued return of a child that was lost again.
    let gone = server.remove("gone").into_items();
    let mut inbox = server.remove("inbox").into_items();
    inbox.retain(|input| !gone.contains(&input["Event"]["Joined"]));
    server.set("inbox", inbox);

    if let Some(policy) = server["policy"].as_str().and_then(|state| upgrade_synchronous(state, &children)) {
        server.set("policy", policy);
    }
}

/// The only built-in policy whose state has changed. Other states do not parse as this, and stay as they are.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Synchronous {
    #[serde(rename = "options")]
    _options: serde::de::IgnoredAny,
    round: u64,
    waiting: BTreeSet<u64>,
    behind: Vec<u64>,
    accepted: Vec<u64>,
    needed: u64,
    folding: bool,
}

fn upgrade_synchronous(state: &str, children: &[u64]) -> Option<String> {
    let old: Synchronous = serde_json::from_str(state).ok()?;
    let bits =
        |ids: &[u64]| ids.iter().rev().fold(0, |word, id| word << 1 | u64::from(old.waiting.contains(id)));
    let words: Vec<u64> = children.chunks(64).map(bits).collect();
    let rounds = json!({
        "round": old.round,
        "waiting": {"words": words, "len": old.waiting.len()},
        "behind": old.behind,
        "accepted": old.accepted,
        "needed": old.needed,
        "folding": old.folding,
        "given": {},
    });
    Some(json!({"rounds": rounds}).to_string())
}

pub(super) fn upgrade_child(child: &mut Value) {
    child.rename("life", "era");
    child.set("said", list([child["era"].clone(), child["clock"].clone()]));
}

pub(super) fn upgrade_uplink(uplink: &mut Value) {
    // Format 3 pushed whether or not the parent was reachable.
    uplink.set("open", true);
    let mixing = match (uplink["mixing"].as_bool(), uplink.remove("towards")) {
        (Some(true), Value::Nil) => "Sharing".into(),
        (Some(true), milestone) => record([("Carrying", record([("milestone", milestone)]))]),
        _ => Value::Nil,
    };
    uplink.set("mixing", mixing);
    let commits = uplink.remove("commits").into_items();
    uplink.set("commits", totals(&commits));
}

/// Sums up the commits that are not pushed yet.
fn totals(commits: &[Value]) -> Value {
    let numbers = |name: &'static str| commits.iter().map(move |commit| commit[name].number());
    let losses = commits
        .iter()
        .map(|commit| commit["loss"].as_f64().unwrap_or(0.0) * commit["samples"].number() as f64);
    let aggregates = commits.iter().filter(|commit| !commit["aggregate"].is_nil()).map(|commit| {
        let [tensor, updates, samples] = ["aggregate", "updates", "samples"].map(|name| commit[name].clone());
        record([("tensor", tensor), ("updates", updates), ("samples", samples)])
    });
    record([
        ("count", commits.len().into()),
        ("samples", numbers("samples").fold(0, u64::saturating_add).into()),
        ("steps", numbers("steps").fold(0, u64::saturating_add).into()),
        ("loss", losses.sum::<f64>().into()),
        ("origin", numbers("origin").min().map_or(Value::Nil, Value::from)),
        ("aggregates", list(aggregates)),
    ])
}

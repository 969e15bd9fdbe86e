//! Rebuilds `live/nodes.json` and `live/history.json` from timeline.json and commits.csv, for runs of hcddl 0.1.

use super::entry;
use crate::folder::{Folder, ReadError, Result};
use hcddl_domain::units::Duration;
use hcddl_files::columns;
use hcddl_report::read::timeline::{Kind, Timeline, TimelineNode};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

/// The first commits show who reports to whom.
const COMMITS_BYTES_MAX: u64 = 4 << 20;
const STATES_MAX: usize = 500_000;
const EVENTS_MAX: usize = 1_000;

pub fn read(run: &Folder) -> Result<Value> {
    let mut timeline = Timeline::parse(&run.text("timeline.json")?.unwrap_or_default())
        .map_err(|(line, problem)| ReadError::file(&format!("timeline.json:{line}"), problem))?;
    let plan = entry::yaml(run, "plan.yml")?.1;
    let edges = edges(run, &mut timeline.nodes)?;
    let mut events = faults(&timeline, &plan);
    let omitted = events.split_off(events.len().min(EVENTS_MAX)).len();
    Ok(json!({
        "nodes": nodes(&timeline, &edges, plan.get("peers").is_some()),
        "history": {"frames": frames(&timeline), "events": events, "events_omitted": omitted, "cut": timeline.cut},
    }))
}

/// Pairs of a committing node and a contributor. Nodes that the timeline lacks are added to it.
fn edges(run: &Folder, nodes: &mut Vec<TimelineNode>) -> Result<BTreeSet<(usize, usize)>> {
    let mut bytes = Vec::new();
    if let Some(file) = run.open("commits.csv")? {
        file.take(COMMITS_BYTES_MAX)
            .read_to_end(&mut bytes)
            .map_err(|error| ReadError::file("commits.csv", error))?;
    }
    let mut known: BTreeMap<String, usize> = nodes.iter().map(|node| node.name.clone()).zip(0..).collect();
    let mut index = |name: &str| {
        *known.entry(name.to_owned()).or_insert_with(|| {
            nodes.push(TimelineNode { name: name.to_owned(), group: String::new() });
            nodes.len() - 1
        })
    };
    let mut edges = BTreeSet::new();
    for [node, contributors] in columns::read(&String::from_utf8_lossy(&bytes), ["node", "contributors"]) {
        let node = index(node);
        edges.extend(contributors.split_terminator(';').map(|contributor| (node, index(contributor))));
    }
    edges.retain(|(node, contributor)| node != contributor);
    Ok(edges)
}

fn nodes(timeline: &Timeline, edges: &BTreeSet<(usize, usize)>, has_peers: bool) -> Value {
    let names: Vec<&str> = timeline.nodes.iter().map(|node| node.name.as_str()).collect();
    let mut parents = vec![None; names.len()];
    let messages = timeline.spans.iter().filter_map(|span| Some((span.node, span.to?)));
    if has_peers || timeline.nodes.iter().any(|node| node.group == "peers") {
        // In an all-reduce every peer contributes to every commit, so only messages show the links.
        let links: BTreeSet<_> = messages.map(|(a, b)| (a.min(b), a.max(b))).collect();
        return json!({"names": names, "roles": "p".repeat(names.len()), "parents": parents, "links": links});
    }
    let role = |node: &TimelineNode| if node.group.starts_with("servers") { 's' } else { 'w' };
    let mut roles: Vec<char> = timeline.nodes.iter().map(role).collect();
    // A client whose updates all came too late appears in no commit, but its server has written to it.
    let to_workers: Vec<_> = messages.filter(|&(from, to)| roles[from] == 's' && roles[to] == 'w').collect();
    for &(server, client) in edges.iter().chain(&to_workers) {
        roles[server] = 's';
        parents[client].get_or_insert(server);
    }
    json!({"names": names, "roles": String::from_iter(roles), "parents": parents, "links": []})
}

/// Every node's state at evenly spaced times.
fn frames(timeline: &Timeline) -> Vec<Value> {
    let (nodes, end) = (timeline.nodes.len(), timeline.end());
    if end <= 0.0 {
        return Vec::new();
    }
    let count = (STATES_MAX / nodes).clamp(16, 512);
    let step = end / count as f64;
    let frame_at = |time: f64| ((time / step).ceil() as usize).min(count);
    let mut frames = vec![vec![b'w'; nodes]; count];
    // Later kinds take precedence.
    for (kind, letter) in [(Kind::Send, b's'), (Kind::Compute, b'c'), (Kind::Down, b'l')] {
        for span in timeline.spans.iter().filter(|span| span.kind == kind) {
            for frame in frames.get_mut(frame_at(span.start)..frame_at(span.end)).unwrap_or_default() {
                frame[span.node] = letter;
            }
        }
    }
    let frame = |(index, states): (usize, &Vec<u8>)| json!({"time_s": index as f64 * step, "states": String::from_utf8_lossy(states)});
    frames.iter().enumerate().map(frame).collect()
}

/// Outages as they were recorded, and the scenario's other faults, which leave no span.
fn faults(timeline: &Timeline, plan: &Value) -> Vec<Value> {
    let (end, mut events) = (timeline.end(), Vec::new());
    for span in timeline.spans.iter().filter(|span| span.kind == Kind::Down) {
        let name = &timeline.nodes[span.node].name;
        events.extend([
            (span.start, "lost", format!("{name} is down")),
            (span.end, "back", format!("{name} is up")),
        ]);
    }
    for event in plan["faults"]["events"].as_array().into_iter().flatten() {
        let Some(at) = event["at"].as_str().and_then(|at| at.parse::<Duration>().ok()) else { continue };
        for kind in ["slow_down", "link_down", "link_up", "partition", "heal"] {
            let text = event.get(kind).map(|what| format!("{kind} {what}").replace('"', ""));
            events.extend(text.map(|text| (at.0.0 as f64 / 1e9, kind, text)));
        }
    }
    // An outage that lasts to the end of the run has no recovery.
    events.retain(|(time, ..)| *time < end - 1e-6);
    events.sort_by(|a, b| a.0.total_cmp(&b.0));
    events.iter().map(|(time, kind, text)| json!({"time_s": time, "kind": kind, "text": text})).collect()
}

//! A trace with a column of clients is a trace for each of them.

use super::World;
use super::place::{Where, place};
use crate::plan::NodePlan;
use crate::scenario::columns;
use crate::scenario::file::{TraceFile, TracePlaceFile, TraceRecordFile};
use crate::scenario::resolve::Resolver;
use crate::scenario::resolve::names::some_of;
use crate::scenario::table::Problem;
use hcddl_domain::error::UserError;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

type Records<'a> = BTreeMap<&'a str, Vec<TraceRecordFile>>;

fn by_client(csv: &str) -> Result<Records<'_>, Problem> {
    let mut records = Records::new();
    for row in columns::rows(csv)? {
        let row = row?;
        records.entry(row.client.unwrap_or_default()).or_default().push(row.record);
    }
    Ok(records)
}

/// Sorts `pi2` before `pi10`.
fn natural(name: &str) -> (&str, Option<u64>) {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    (stem, name[stem.len()..].parse().ok())
}

pub(super) fn split<'f>(
    cx: &mut Resolver<'_>,
    world: &World<'_>,
    nodes: &[NodePlan],
    file: &'f TraceFile,
    path: &str,
) -> Result<Vec<Cow<'f, TraceFile>>, UserError> {
    let Some(csv) = file.csv.as_deref().filter(|csv| file.records.is_empty() && columns::names_clients(csv))
    else {
        return Ok(vec![Cow::Borrowed(file)]);
    };
    let mut records = by_client(csv).map_err(|(line, problem)| {
        cx.source.error(&format!("{path}.csv"), format!("line {line}: {problem}"), "", "")
    })?;
    let Where::Nodes(chosen) = place(cx, world, nodes, file, path)? else {
        let message = "the trace has a column of clients, but this is one shared link";
        return Err(cx.source.error(&format!("{path}.where"), message, "`workers`, or nodes", ""));
    };
    let chosen: Vec<&str> = chosen.iter().map(|id| nodes[id.index()].name.as_str()).collect();
    let is_named = nodes.iter().any(|node| records.contains_key(node.name.as_str()));
    let clients = if is_named { chosen.clone() } else { in_order(cx, &records, &chosen, path)? };
    let common = TraceFile { csv: None, ..file.clone() };
    let mut files = Vec::new();
    let mut untraced = BTreeSet::new();
    for (node, client) in chosen.into_iter().zip(clients) {
        let Some(records) = records.remove(client) else {
            untraced.insert(node);
            continue;
        };
        files.push(Cow::Owned(TraceFile {
            place: TracePlaceFile::Nodes(vec![node.to_owned()]),
            records,
            ..common.clone()
        }));
    }
    if !untraced.is_empty() {
        cx.warnings.push(format!("`{path}` has no records for {}", some_of(untraced.iter().copied())));
    }
    if !records.is_empty() {
        cx.warnings.push(format!(
            "`{path}`: no node of `where` follows the clients {}",
            some_of(records.keys().copied())
        ));
    }
    Ok(files)
}

/// A client for each node, where the file has names of its own.
fn in_order<'a>(
    cx: &mut Resolver<'_>,
    records: &Records<'a>,
    nodes: &[&str],
    path: &str,
) -> Result<Vec<&'a str>, UserError> {
    let mut clients: Vec<&str> = records.keys().copied().collect();
    clients.sort_by_key(|name| natural(name));
    if clients.len() < nodes.len() {
        let message = format!("the trace has {} clients for {} nodes", clients.len(), nodes.len());
        let next_step = "list fewer nodes, or use the nodes' names in the file";
        return Err(cx.source.error(&format!("{path}.where"), message, "", next_step));
    }
    if clients.iter().any(|name| natural(name).1.is_none()) {
        let pairs: Vec<String> =
            nodes.iter().zip(&clients).map(|(node, client)| format!("{node} is {client}")).collect();
        cx.warnings.push(format!(
            "`{path}` names no node, so its clients are taken alphabetically: {}",
            some_of(pairs.iter().map(String::as_str))
        ));
    }
    Ok(clients)
}

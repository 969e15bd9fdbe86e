//! Migration from format 3 to format 26. A field that is not set here starts as zero, false, empty or absent.
//!
//! What needs the plan happens when the simulator resumes (`sim/migrated.rs`).

mod peer;
mod server;
mod tree;

use super::layout::{FORMAT_3, FORMAT_26, LayoutError};
use rmpv::Value;
use std::cmp::Reverse;
use tree::{Tree, list, pairs, record};

const JOB_LABELS: [&str; 4] = ["train", "fold", "encode", "decode"];

pub(super) fn read(root: &str, bytes: &[u8]) -> Result<Value, LayoutError> {
    let mut value = FORMAT_3.read(root, bytes, upgrade)?;
    let now = value["now"].clone();
    if let Some(probe) = value.field("probe") {
        probe.set("committed", now);
    }
    FORMAT_26.complete(root, &mut value);
    Ok(value)
}

fn upgrade(type_name: &str, value: &mut Value) {
    match type_name {
        "WorkerState" => value.rename("next_job", "jobs"),
        "ReliableState" => value.rename("epochs", "losses"),
        "Incoming" => value.rename("epoch", "era"),
        "PeerState" => peer::upgrade(value),
        "ServerState" => server::upgrade(value),
        "Child" => server::upgrade_child(value),
        "Uplink" => server::upgrade_uplink(value),
        // Format 3 counted each commit of a local server as one step.
        "Folding" => value.set("steps", 1),
        "Account" => {
            value.set("parts", list(value["nodes"].items().iter().map(|_| 0.into())));
            value.set("last_commit", value["events"].clone());
            value.set("samples_committed", value["samples"].clone());
        }
        "SavedJob" => value.set("label", JOB_LABELS[value["label"].number() as usize % JOB_LABELS.len()]),
        "Heap" => sort_events(value),
        "Pending" => {
            // No link reaches this turn, so the notice only marks its link for `sim/migrated.rs`.
            if let Some(notice) = value.field("Notice") {
                notice.set("up", false);
                notice.set("turn", u32::MAX);
            }
        }
        // Bottlenecks are numbered differently now, so the progress of transfers and shared jobs is dropped.
        "FabricState" => *value = "Empty".into(),
        "NetworkState" => {
            let flows = pairs(value.remove("flows"));
            value.set("flows", list([flows, list([])]));
        }
        "ComputeState" => {
            value.remove("shared");
            // Slow phases follow from the seed.
            value.remove("phases");
        }
        "Checkpoint" => {
            value.rename("incarnations", "lives");
            value.set("from_format_3", true);
            restore_deadlines(value);
        }
        _ => {}
    }
}

/// Turns a binary heap into a queue whose keys are all sorted, the latest first.
fn sort_events(heap: &mut Value) {
    let mut keys = heap.remove("keys").into_items();
    keys.sort_by_cached_key(|key| Reverse(["time", "rank", "sequence"].map(|part| key[part].number())));
    heap.set("keys", record([("len", keys.len().into()), ("next", list(keys))]));
}

/// A server needs the deadline of its policy to pause it. Format 3 kept it in the event queue alone.
fn restore_deadlines(checkpoint: &mut Value) {
    const POLICY_TIMER: u64 = 1;
    let mut nodes = checkpoint.remove("nodes").into_items();
    let heap = &checkpoint["heap"];
    for key in heap["keys"]["next"].items() {
        let timer = &heap["slots"][key["slot"].number() as usize]["Timer"];
        let is_running = || checkpoint["timers"].items().iter().any(|running| running[1] == timer["set"]);
        if timer["token"].number() == POLICY_TIMER
            && is_running()
            && let Some(server) = nodes.get_mut(timer["node"].number() as usize).and_then(server_of)
        {
            server.set("time", record([("due", key["time"].clone())]));
        }
    }
    checkpoint.set("nodes", nodes);
}

fn server_of(node: &mut Value) -> Option<&mut Value> {
    if node["Reliable"].is_nil() {
        return node.field("Server");
    }
    let Value::Array(wrapper_and_node) = node.field("Reliable")? else { return None };
    wrapper_and_node.last_mut()?.field("Server")
}

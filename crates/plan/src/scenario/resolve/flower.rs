//! The clusters on which a Flower app can run.

use super::Resolver;
use crate::plan::{Changing, Fault, Plan, Role};
use crate::scenario::Source;
use hcddl_domain::NodeId;
use hcddl_domain::error::UserError;

pub(super) fn check(cx: &Resolver<'_>, plan: &Plan) -> Result<(), UserError> {
    let Some(file) = cx.file.flower() else { return Ok(()) };
    for (is_set, key) in [
        (plan.timing_only, "timing_only"),
        (plan.schedule.is_some(), "schedule"),
        (!plan.extension().dropout.is_empty(), super::dropout::KEY),
    ] {
        if is_set {
            return Err(cx.source.error(key, "does not apply to a Flower app", "", "remove it"));
        }
    }
    if plan.extension().evaluation_interval.is_some() {
        return Err(cx.source.error(
            "evaluation.every",
            "Flower evaluates after rounds",
            "a number of rounds, such as `1`",
            "",
        ));
    }
    check_topology(plan, file.num_supernodes, cx.source)?;
    check_server(plan, cx.source)
}

fn check_topology(plan: &Plan, clients: Option<usize>, source: &Source) -> Result<(), UserError> {
    let workers = plan.nodes.iter().filter(|node| node.role == Role::Worker).count();
    if workers == 0 || workers + 1 != plan.nodes.len() {
        let next_step = "to run Flower clients in a hierarchy or as peers, use `hcddl.flower.simulate`";
        return Err(source.error("topology", "a Flower app has exactly one server", "`flat(N)`", next_step));
    }
    if let Some(clients) = clients.filter(|clients| *clients != workers) {
        let message = format!("has {workers} workers, but {clients} SuperNodes were requested");
        return Err(source.error("topology", message, "", "set the number in one place"));
    }
    Ok(())
}

fn check_server(plan: &Plan, source: &Source) -> Result<(), UserError> {
    let is_server = |node: NodeId| plan.nodes[node.index()].parent.is_none();
    let stops = plan.faults.events.iter().any(
        |event| matches!(event.fault, Fault::Crash(n) | Fault::Leave(n) | Fault::Join(n) if is_server(n)),
    );
    let leaves =
        plan.traces.iter().any(|trace| matches!(trace.what, Changing::Presence(n, _) if is_server(n)));
    if stops || leaves {
        let path = if stops { "faults.events" } else { "traces" };
        let message = "stops the server, but a ServerApp cannot be restarted";
        return Err(source.error(
            path,
            message,
            "",
            "name only workers, or cut the server off with `partition`",
        ));
    }
    let path = "tiers.global.policy";
    let policy = crate::scenario::draw::choice(&plan.tiers[0].policy);
    if source.has(path) && policy != "fedavg" {
        return Err(source.error(path, format!("`{policy}` is not a round of Flower"), "fedavg", ""));
    }
    Ok(())
}

//! The part of a scenario that applies to a Flower app: the cluster, but nothing about learning.

use super::FlowerOptions;
use crate::app::session::{self, Session};
use crate::app::{Context, Overrides};
use hcddl_domain::NodeId;
use hcddl_domain::error::UserError;
use hcddl_plan::plan::{Changing, Fault, Plan, Role};
use hcddl_plan::scenario::Source;
use serde_json::Value;

const KEYS: [&str; 13] = [
    "name",
    "description",
    "seed",
    "seeds",
    "topology",
    "network",
    "devices",
    "hosts",
    "faults",
    "injections",
    "traces",
    "training.max_time",
    "training.target_accuracy",
];

/// What a strategy without a `ServerApp` takes from the scenario as well.
const ROUND_KEYS: [&str; 5] = [
    "training.rounds",
    "evaluation.every",
    "evaluation.at_start",
    "tiers.global.policy",
    "tiers.global.strategy",
];

pub(super) fn keys(options: &FlowerOptions) -> Vec<&'static str> {
    KEYS.into_iter().chain(ROUND_KEYS.into_iter().filter(|_| options.scenario_has_rounds)).collect()
}

/// Removes every key that is not allowed, and returns the path of the first one.
pub(super) fn prune(value: &mut Value, above: &str, allowed: &[&str]) -> Option<String> {
    let mut first = None;
    value.as_object_mut()?.retain(|key, value| {
        let (path, section) = (format!("{above}{key}"), format!("{above}{key}."));
        if allowed.iter().any(|allowed| allowed.starts_with(&section)) {
            first = first.take().or(prune(value, &section, allowed));
            return value.as_object().is_some_and(|rest| !rest.is_empty());
        }
        let is_allowed = allowed.contains(&path.as_str());
        first = first.take().or((!is_allowed).then_some(path));
        is_allowed
    });
    first
}

/// Reads and checks the scenario.
pub(super) fn load<'a>(options: &FlowerOptions, cx: &'a Context<'a>) -> Result<Session<'a>, UserError> {
    let (base, allowed) = (options.scenario.read()?, keys(options));
    // Every plan needs a learner and an end. These are never used.
    let mut added = vec!["learner=quadratic".to_owned()];
    added.extend((!options.scenario_has_rounds).then(|| "training.rounds=1".to_owned()));
    let written = base.with(|source, value| {
        source.apply_sets(value, &options.overrides.sets)?;
        if let Some(path) = prune(&mut value.clone(), "", &allowed) {
            let next_step = "remove it: the app defines the model, data, strategy and rounds; to run its \
                             clients under hcddl's policies, use `hcddl.flower.simulate`";
            return Err(source.error(&path, "does not apply to a Flower app", allowed.join(", "), next_step));
        }
        if let Some(clients) = options.clients.or(options.clients_default).filter(|_| !source.has("topology"))
        {
            added.push(format!("topology=flat({clients})"));
        } else if !source.has("topology") {
            let next_step = "pass `--num-supernodes 10`, or write `topology: flat(10)` in the scenario";
            return Err(source.error("topology", "the number of SuperNodes is not set", "", next_step));
        }
        source.apply_sets(value, &added)
    })?;
    let sets = [options.overrides.sets.clone(), added].concat();
    let session = session::of(&base, &Overrides { sets, ..options.overrides.clone() }, cx)?;
    check_topology(&session.plan, options.clients, &written.source)?;
    check_server(&session.plan, &written.source)?;
    Ok(session)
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
    let policy = hcddl_plan::scenario::draw::choice(&plan.tiers[0].policy);
    if source.has(path) && policy != "fedavg" {
        return Err(source.error(path, format!("`{policy}` is not a round of Flower"), "fedavg", ""));
    }
    Ok(())
}

//! What a simulation models and a deployment leaves out. A single run warns of it, and a study refuses to vary it.

use hcddl_plan::plan::Plan;
use hcddl_plan::scenario::Written;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const LINKS: [&str; 8] = ["lan", "wan", "lines", "cells", "latencies", "rates", "platform", "links"];

pub(in crate::app) struct Ignored {
    pub what: &'static str,
    /// Differs between two scenarios that differ in this part.
    pub value: Value,
    /// The key of `deploy` that emulates it.
    pub switch: Option<&'static str>,
    is_written: bool,
}

/// Always the same parts in the same order; those that are emulated have no value.
pub(in crate::app) fn parts(plan: &Plan, written: &Written) -> Vec<Ignored> {
    let (file, has) = (&written.file, |key: &str| written.source.has(key));
    let losses: BTreeSet<u64> = plan.network.links.iter().map(|link| link.loss.to_bits()).collect();
    let rates: BTreeSet<u64> =
        plan.network.ports.iter().map(|port| port.bytes_per_second.to_bits()).collect();
    let speeds: BTreeSet<u64> = plan.nodes.iter().map(|node| node.slowdown.to_bits()).collect();
    let has_links = LINKS.iter().any(|key| has(&format!("network.{key}")));
    let has_devices =
        has("devices") || has("network.platform") || file.hosts.values().any(|host| host.device.is_some());
    let traces = if plan.traces.is_empty() { Value::Null } else { json!(file.traces) };
    let simulated = |what, is_written, value| Ignored { what, value, switch: None, is_written };
    let optional = |what, is_written: bool, value, (switch, is_on): (_, bool)| Ignored {
        what,
        value: if is_on { Value::Null } else { value },
        switch: Some(switch),
        is_written: is_written && !is_on,
    };
    vec![
        simulated("packet loss", has_links && losses.iter().any(|bits| *bits != 0), json!(losses)),
        simulated(
            "`network.contention`",
            has("network.contention"),
            json!(format!("{:?}", plan.network.contention)),
        ),
        simulated("`faults.events`", !file.faults.events.is_empty(), json!(file.faults.events)),
        simulated("`faults.messages`", !file.faults.messages.is_empty(), json!(file.faults.messages)),
        simulated("`faults.detection`", has("faults.detection"), json!(file.faults.detection)),
        simulated("`schedule`", plan.schedule.is_some(), json!(file.schedule)),
        simulated("traces of bandwidth or availability", !plan.traces.is_empty(), traces),
        optional(
            "the links of `network`",
            has_links,
            json!([file.network, rates]),
            ("emulate_network", plan.extension().emulates_network),
        ),
        optional(
            "the speeds of `devices`",
            has_devices,
            json!([file.devices, file.hosts, speeds]),
            ("paced", plan.deploy.settings.paced),
        ),
    ]
}

pub(in crate::app) fn warning(plan: &Plan, written: &Written) -> Option<String> {
    // Whoever turns a switch off by name has decided.
    let is_decided =
        |part: &Ignored| part.switch.is_some_and(|switch| written.source.has(&format!("deploy.{switch}")));
    let all = parts(plan, written);
    let list = |is_optional: bool, remark: &str| {
        let chosen = all
            .iter()
            .filter(|part| part.is_written && !is_decided(part) && part.switch.is_some() == is_optional);
        let names: Vec<_> = chosen.map(|part| part.what).collect();
        (!names.is_empty()).then(|| format!("{}, which {remark}", names.join(" and ")))
    };
    let lists: Vec<_> = [
        list(true, "`deploy --emulate` adds (in a scenario, `deploy.emulate_network` and `deploy.paced`)"),
        list(false, "only a simulation models"),
    ]
    .into_iter()
    .flatten()
    .collect();
    (!lists.is_empty()).then(|| format!("this deployment ignores {}", lists.join("; it also ignores ")))
}

//! Machines with a line of their own: `network.lines`.

use super::Resolver;
use super::names::Names;
use super::network::check_rate;
use crate::plan::{HostPlan, NodePlan, PortPlan};
use hcddl_domain::error::UserError;
use std::collections::BTreeMap;

/// Sets the rates of their cards.
pub(super) fn apply(
    cx: &Resolver<'_>,
    names: &Names<'_>,
    nodes: &[NodePlan],
    hosts: &[HostPlan],
    ports: &mut [PortPlan],
) -> Result<(), UserError> {
    let mut named = BTreeMap::new();
    for (name, line) in &cx.file.network.lines {
        let path = format!("network.lines.{name}");
        let id = nodes[names.find(cx.source, &path, name)?.index()].host;
        let host = &hosts[id.index()];
        if let Some(other) = named.insert(id, name) {
            let message = format!("`{name}` and `{other}` are both on the machine `{}`", host.name);
            return Err(cx.source.error(&path, message, "one access link per machine", "leave one out"));
        }
        if host.airtime > 0.0 {
            let message = format!("the machine of `{name}` is on WiFi and has no access link of its own");
            return Err(cx.source.error(&path, message, "wired machines", "give its device another `nic`"));
        }
        if line.rate.or(line.up).or(line.down).is_none() {
            return Err(cx.source.error(
                &path,
                "expected a bandwidth",
                "`bandwidth`, `up` and `down`, as in `{bandwidth: 1Gbps}`",
                "",
            ));
        }
        for (key, rate) in [("rate", line.rate), ("up", line.up), ("down", line.down)] {
            rate.map_or(Ok(()), |rate| check_rate(cx, &format!("{path}.{key}"), rate))?;
        }
        for (port, rate) in [(host.up, line.up), (host.down, line.down)] {
            if let Some(rate) = rate.or(line.rate) {
                ports[port.0 as usize].bytes_per_second = rate.0;
            }
        }
    }
    Ok(())
}

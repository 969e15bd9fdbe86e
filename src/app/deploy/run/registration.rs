//! Waits for devices to register, and orders them into a pool in which places may stay vacant.

use crate::app::deploy::JoinOptions;
use crate::app::deploy::reach::Reach;
use crate::app::{Context, Usage};
use hcddl_deploy::deploy::controller::roster::{Shortage, listens, quorum};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

pub(super) async fn wait(
    cx: &Context<'_>,
    join: &JoinOptions,
    reach: &Reach,
    plan: &Plan,
) -> anyhow::Result<Vec<Host>> {
    let (address, count) = (join.address, join.devices.unwrap_or(plan.nodes.len()));
    if count == 0 {
        return Err(Usage("devices: expected at least 1, found 0".to_owned()).into());
    }
    let reached = match address.ip().is_unspecified() {
        true => format!("ADDRESS_OF_THIS_MACHINE:{}", address.port()),
        false => address.to_string(),
    };
    cx.note("waiting", &format!("for {count} devices: hcddl node --join {reached} --token device.token"));
    let (settings, begun, mut patience) = (&plan.deploy.settings, Instant::now(), join.patience);
    loop {
        cx.check_cancelled()?;
        let devices = reach.devices().await;
        let names = devices.iter().map(|device| device.name.as_str()).collect::<Vec<_>>().join(", ");
        let has_minimum = settings.min_workers.is_some() && pool(plan, &devices).is_ok();
        if has_minimum {
            patience = patience.min(begun.elapsed() + Duration::from_nanos(settings.start_timeout.0));
        }
        let is_late = begun.elapsed() >= patience;
        if devices.len() >= count || is_late && has_minimum {
            cx.note("joined", &names);
            let next = "wait for more with --devices, or check the names in `deploy.placement`";
            return Ok(pool(plan, &devices).map_err(|why| Usage(format!("too few devices: {why}; {next}")))?);
        }
        anyhow::ensure!(
            !is_late,
            "{} of {count} devices registered in time: {}; increase --patience to wait longer, or set \
             `deploy.min_workers` to start with fewer",
            devices.len(),
            if names.is_empty() { "none" } else { &names }
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// The devices, with placeholders where placement will put the last workers and the nodes of absent pinned devices.
fn pool(plan: &Plan, devices: &[Host]) -> Result<Vec<Host>, Shortage> {
    let pinned: BTreeMap<NodeId, String> = plan.deploy.placement.iter().cloned().collect();
    let placeholder = |name: String| Host { name, ..Host::default() };
    let (mut named, mut free): (Vec<Host>, Vec<Host>) =
        devices.iter().cloned().partition(|device| pinned.values().any(|name| *name == device.name));
    let is_absent = |name: &String| devices.iter().all(|device| device.name != *name);
    let mut vacant: BTreeSet<NodeId> =
        pinned.iter().filter(|(_, name)| is_absent(name)).map(|(id, _)| *id).collect();
    let awaited: BTreeSet<&String> = pinned.values().filter(|name| is_absent(name)).collect();
    named.extend(awaited.into_iter().cloned().map(placeholder));
    let unpinned: Vec<NodeId> =
        (0..plan.nodes.len() as u32).map(NodeId).filter(|id| !pinned.contains_key(id)).collect();
    let mut by_need = unpinned.clone();
    by_need.sort_by_key(|id| !listens(plan, *id));
    vacant.extend(by_need.into_iter().skip(free.len()));
    if let Some(id) = vacant.iter().find(|id| listens(plan, **id)) {
        return Err(Shortage::Essential(plan.nodes[id.index()].name.to_string()));
    }
    quorum(plan, &vacant)?;
    for (position, id) in unpinned.iter().enumerate().filter(|(_, id)| vacant.contains(id)) {
        free.insert(position, placeholder(format!("vacant-{}", plan.nodes[id.index()].name)));
    }
    Ok([free, named].concat())
}

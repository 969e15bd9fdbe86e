//! Which devices train, and what those that do not are told.

use super::reach::Reach;
use crate::app::Context;
use crate::app::session::Session;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::{HostRecord, Probe};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::remote::Remote;
use hcddl_domain::error::UserError;
use hcddl_domain::{NodeId, OptionError};
use hcddl_plan::measure::evaluation::clients;
use hcddl_plan::plan::Plan;
use std::collections::BTreeMap;
use std::time::Duration;

/// A device that does not take part must not hold the run up.
const PATIENCE: Duration = Duration::from_secs(5);

/// Adds a worker or peer for each member to `deploy.placement`.
pub(super) fn place(session: &mut Session<'_>) -> Result<(), UserError> {
    let plan = &session.plan;
    let mut pins: BTreeMap<NodeId, String> = plan.deploy.placement.iter().cloned().collect();
    let mut members = plan.extension().members.clone();
    for name in clients(plan).filter_map(|id| pins.get(&id)) {
        members.remove(name);
    }
    for id in clients(plan) {
        if !pins.contains_key(&id) {
            pins.extend(members.pop_first().map(|name| (id, name)));
        }
    }
    if let Some(name) = members.first() {
        let error = OptionError::new("members", format!("no worker or peer is left for `{name}`"), "");
        let hint = "write `topology: flat` without a number, or enlarge the topology".to_owned();
        return Err(session.option_error("deploy", OptionError { hint, ..error }));
    }
    session.plan.deploy.placement = pins.into_iter().collect();
    Ok(())
}

/// The same for an inventory. One that names no member maps its hosts to the sites by `hcddl_data` instead.
pub(super) fn place_in(session: &mut Session<'_>, pool: &[Host]) -> Result<(), UserError> {
    let members = &session.plan.extension().members;
    let unknown = Vec::from_iter(members.iter().filter(|name| pool.iter().all(|host| host.name != **name)));
    let Some(name) = unknown.first() else { return place(session) };
    if unknown.len() == members.len() && session.plan.learning.sites.is_some() {
        session
            .context()
            .note("members", "no host has the name of one, so the sites are the inventory's hosts in order");
        return Ok(());
    }
    let hosts = Vec::from_iter(pool.iter().map(|host| host.name.as_str())).join(", ");
    Err(session
        .option_error("deploy", OptionError::new("members", format!("no host `{name}` in the pool"), hosts)))
}

pub(super) fn why_left_out(plan: &Plan, name: &str) -> String {
    let why = match plan.extension().members.is_empty() {
        true => format!(
            "`topology` has places for {}; enlarge it, or name the sites in `deploy.members`",
            plan.learning.shards
        ),
        false => "it is not in `deploy.members`; add it there for the next run".to_owned(),
    };
    format!("the site `{name}` is left out, because {why}")
}

/// Warns here, and in the log of a registered site.
pub(super) async fn warn_both(cx: &Context<'_>, remote: &Remote, text: String) {
    cx.warn(&text);
    if remote.is_joined() {
        let nowhere = HostRecord {
            host: Host::default(),
            base: String::new(),
            program: String::new(),
            nodes: Vec::new(),
        };
        let command = Action::Tell { text }.command(remote, &nowhere, "none");
        let _ = tokio::time::timeout(PATIENCE, remote.run("leave a notice", &command, b"")).await;
    }
}

/// Tells each registered site without a place so, once.
pub(super) async fn name_outsiders(
    cx: &Context<'_>,
    reach: &Reach,
    plan: &Plan,
    has_place: impl Fn(&str) -> bool,
) {
    for device in reach.joined().await {
        if has_place(&device.name) || !reach.outsiders.borrow_mut().insert(device.name.clone()) {
            continue;
        }
        let remote = Remote::joined(&Host { name: device.name.clone(), ..Host::default() }, device);
        if !matches!(tokio::time::timeout(PATIENCE, Probe::of_device(&remote)).await, Ok(Ok([false, _]))) {
            warn_both(cx, &remote, why_left_out(plan, &remote.name)).await;
        }
    }
}

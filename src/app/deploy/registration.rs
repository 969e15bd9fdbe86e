//! Waits for devices to register, and orders them into a pool in which places may stay vacant.

use super::reach::Reach;
use super::{Hosts, JoinOptions, StartOptions, members};
use crate::app::{Context, Usage, session};
use hcddl_deploy::deploy::controller::roster::{Roster, Shortage, listens, quorum};
use hcddl_deploy::deploy::controller::{HostRecord, Probe, Record};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::join::CONTROLLER;
use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::rundir::file;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

/// A device that is meant for a server has called by then, if it is running.
const SERVER_GRACE: Duration = Duration::from_secs(3);

/// Begins the name of a place that any device may take.
pub(super) const VACANT: &str = "vacant-";

type Pins = BTreeMap<NodeId, String>;

/// Opens the way to the hosts. With `--join`, the options then hold the devices that have registered.
pub(super) async fn open(cx: &Context<'_>, options: &mut StartOptions) -> anyhow::Result<(Reach, Roster)> {
    let mut roster = Roster::default();
    if let Hosts::Join(join) = &options.hosts {
        roster.endpoint = Some((join.address, std::path::absolute(&join.token)?));
    }
    let reach = Reach::open(&options.connection, roster.endpoint.as_ref()).await?;
    if let Hosts::Join(join) = &mut options.hosts {
        let mut session = session::load(&options.scenario, &options.overrides, cx)?;
        session.refuse_app("deploy", "deploy it with `flwr run`")?;
        members::place(&mut session)?;
        let (mut hosts, mut pins) = wait(cx, join, &reach, &session.plan).await?;
        let is_inherited = !options.overrides.sets.iter().any(|set| set.starts_with("topology"));
        if is_inherited && let Some(count) = grown(cx, options.scenario.path(), &session.plan, &hosts, &pins)
        {
            options.overrides.sets.push(format!("topology=flat({count})"));
            (hosts, pins) =
                wait(cx, join, &reach, &session::load(&options.scenario, &options.overrides, cx)?.plan)
                    .await?;
        }
        (join.joined, join.placement) = (hosts, pins.into_iter().collect());
    }
    Ok((reach, roster))
}

/// The number of sites, if a flat run without a list of members is continued with `--from` and more of them.
fn grown(cx: &Context<'_>, scenario: &Path, plan: &Plan, pool: &[Host], pins: &Pins) -> Option<usize> {
    let is_open =
        scenario.ends_with(file::PLAN) && plan.reads_local_data() && plan.extension().members.is_empty();
    let former = Record::read(scenario.parent().filter(|_| is_open)?).ok()?;
    for HostRecord { host, .. } in former.hosts.iter().filter(|own| !own.is_vacant() && !own.host.local) {
        if pool.iter().all(|device| device.name != host.name) {
            cx.warn(&format!("`{}` took part in the former run, and has not registered; `deploy.members` makes a run wait for it", host.name));
        }
    }
    let unpinned = pool.iter().filter(|device| pins.values().all(|name| *name != device.name)).count();
    let sites = (unpinned + pins.len()).checked_sub(1)?;
    let grows = plan.nodes.len() == plan.learning.shards + 1 && sites > plan.learning.shards;
    grows
        .then_some(sites)
        .inspect(|sites| cx.note("topology", &format!("flat({sites}), since further sites have registered")))
}

/// Whether a host is the controller's own among registered devices.
pub(super) fn is_controller(host: &Host) -> bool {
    host.local && host.name == CONTROLLER && host.reached_at == controller().reached_at
}

fn controller() -> Host {
    Host {
        name: CONTROLLER.to_owned(),
        local: true,
        reached_at: Some("127.0.0.1".to_owned()),
        ..Host::default()
    }
}

/// By name: whether a device has data, and whether it can connect through the controller.
#[derive(Default)]
struct Offers(BTreeMap<String, [bool; 2]>);

impl Offers {
    /// The devices that have answered.
    async fn ask(&mut self, reach: &Reach, mut devices: Vec<Host>) -> anyhow::Result<Vec<Host>> {
        let new = devices.iter().filter(|device| !self.0.contains_key(&device.name));
        let fleet = reach.connect(new.cloned().collect()).await?;
        let answers = fleet.each(|_, remote| async move { Probe::of_device(&remote).await }).await;
        self.0.extend(
            fleet
                .hosts
                .iter()
                .zip(answers)
                .filter_map(|(host, answer)| Some((host.name.clone(), answer.ok()?))),
        );
        devices.retain(|device| self.0.contains_key(&device.name));
        Ok(devices)
    }

    /// Gives servers to devices without data, and the rest to the root's host. A site gets one only by `deploy.placement`.
    /// Returns whether a further device would take a server.
    fn place_servers(&self, plan: &Plan, devices: &mut Vec<Host>, pins: &mut Pins) -> bool {
        if !self.0.values().any(|[has_data, _]| *has_data) {
            return false;
        }
        let is_spare =
            |device: &mut Host| !self.0[&device.name][0] && pins.values().all(|name| *name != device.name);
        let mut spare = devices.extract_if(.., is_spare).collect::<Vec<_>>().into_iter();
        let (can_host, mut is_short) = (self.0.values().all(|[_, has_tunnel]| *has_tunnel), false);
        for id in (0..plan.nodes.len() as u32).map(NodeId).filter(|id| plan.nodes[id.index()].shard.is_none())
        {
            if pins.contains_key(&id) {
                continue;
            }
            if let Some(device) = spare.next() {
                pins.insert(id, device.name.clone());
                devices.push(device);
            } else if can_host {
                is_short = true;
                pins.insert(id, pins.get(&NodeId(0)).map_or(CONTROLLER, String::as_str).to_owned());
            }
        }
        is_short
    }
}

async fn wait(
    cx: &Context<'_>,
    join: &JoinOptions,
    reach: &Reach,
    plan: &Plan,
) -> anyhow::Result<(Vec<Host>, Pins)> {
    let written: Pins = plan.deploy.placement.iter().cloned().collect();
    let needs_device = |id: &NodeId| {
        !written.contains_key(id) && (!plan.reads_local_data() || plan.nodes[id.index()].shard.is_some())
    };
    let named: BTreeSet<&String> = written.values().filter(|name| *name != CONTROLLER).collect();
    let needed = named.len() + (0..plan.nodes.len() as u32).map(NodeId).filter(needs_device).count();
    let (address, count) = (join.address, join.devices.unwrap_or(needed));
    if count == 0 {
        return Err(Usage("devices: expected at least 1, found 0".to_owned()).into());
    }
    let reached = match address.ip().is_unspecified() {
        true => format!("ADDRESS_OF_THIS_MACHINE:{}", address.port()),
        false => address.to_string(),
    };
    let listed = Vec::from_iter(named.iter().map(|name| name.as_str())).join(", ");
    let listed = if listed.is_empty() { listed } else { format!(" ({listed})") };
    cx.note(
        "waiting",
        &format!("for {count} devices{listed}: hcddl node --join {reached} --token device.token"),
    );
    let (settings, begun, mut patience) = (&plan.deploy.settings, Instant::now(), join.patience);
    let (mut offers, mut complete_since) = (Offers::default(), None);
    let mut had_minimum = false;
    loop {
        cx.check_cancelled()?;
        let (mut devices, mut pins) = (reach.devices().await, written.clone());
        if plan.reads_local_data() {
            devices = offers.ask(reach, devices).await?;
        }
        let (registered, names) =
            (devices.len(), Vec::from_iter(devices.iter().map(|device| device.name.as_str())).join(", "));
        let has_room = offers.place_servers(plan, &mut devices, &mut pins);
        if pins.values().any(|name| name == CONTROLLER)
            && devices.iter().all(|device| device.name != CONTROLLER)
        {
            devices.push(controller());
        }
        if pins.len() == plan.nodes.len() {
            members::name_outsiders(cx, reach, plan, |name| pins.values().any(|own| own == name)).await;
        }
        let pool = pool(plan, &devices, &pins);
        let has_minimum = settings.min_workers.is_some() && pool.is_ok();
        let deadline = begun.elapsed() + Duration::from_nanos(settings.start_timeout.0);
        if has_minimum && !std::mem::replace(&mut had_minimum, true) {
            patience = patience.min(deadline);
            let left = patience.saturating_sub(begun.elapsed()).as_secs_f64();
            if registered < count {
                cx.note(
                    "quorum",
                    &format!("{names}; the run starts when all have registered, or in {left:.0} s"),
                );
            }
        }
        let is_late = begun.elapsed() >= patience;
        let is_complete = pool.as_ref().is_ok_and(|pool| pool.len() == devices.len())
            && (!has_room
                || is_late
                || complete_since.get_or_insert_with(Instant::now).elapsed() >= SERVER_GRACE);
        if join.devices.map_or(
            is_complete
                || !plan.reads_local_data()
                    && plan.extension().members.is_empty()
                    && registered >= plan.nodes.len(),
            |count| registered >= count,
        ) || is_late && has_minimum
        {
            let next = "wait for more with --devices, or check the names in `deploy.placement`";
            let pool = pool.map_err(|why| Usage(format!("too few devices: {why}; {next}")))?;
            let (pinned, free): (Vec<_>, Vec<_>) =
                pool.iter().partition(|host| pins.values().any(|name| *name == host.name));
            let placed = pinned.into_iter().chain(free.into_iter().take(plan.nodes.len() - pins.len()));
            let joined = BTreeSet::from_iter(
                placed
                    .filter(|host| devices.contains(host) && !is_controller(host))
                    .map(|host| host.name.as_str()),
            );
            cx.note("joined", &Vec::from_iter(joined).join(", "));
            return Ok((pool, pins));
        }
        anyhow::ensure!(
            !is_late,
            "{registered} of {count} devices{listed} registered in time: {}; increase --patience to wait longer{}",
            if names.is_empty() { "none" } else { &names },
            if plan.reads_local_data() {
                ", and start each site with --data-dir; `deploy.min_workers` starts with fewer"
            } else {
                ", or set `deploy.min_workers` to start with fewer"
            }
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// The devices, with placeholders where placement will put the last workers and the nodes of absent pinned devices.
fn pool(plan: &Plan, devices: &[Host], pinned: &Pins) -> Result<Vec<Host>, Shortage> {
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
        free.insert(position, placeholder(format!("{VACANT}{}", plan.nodes[id.index()].name)));
    }
    Ok([free, named].concat())
}

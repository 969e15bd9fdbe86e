//! What is to be deployed where: the same for `check`, `plan`, `run` and `render`.

use super::programs::Installer;
use super::registration::is_controller;
use super::{StartOptions, members};
use crate::app::session::{self, Session};
use crate::app::{Context, Usage};
use hcddl_deploy::deploy::controller::{Fleet, Probe};
use hcddl_deploy::deploy::inventory::{Host, Pool, doubtful_addresses};
use hcddl_deploy::deploy::placement::{self, PlacementError, Seat};
use hcddl_domain::error::UserError;
use hcddl_protocol::node::evaluation::Interval;
use std::collections::BTreeMap;

const EMULATION: &str = "latency and bandwidth are emulated on top of the real network's; packet loss, TCP's slow start \
    and competition between transfers to different nodes are not";

/// A checked scenario with a host for each node.
pub struct Target<'a> {
    pub session: Session<'a>,
    /// The hosts that carry nodes, in pool order.
    pub hosts: Vec<Host>,
    /// `hcddl_data` by host name.
    pub data_dirs: BTreeMap<String, String>,
    /// The place of each node, by index into `hosts`.
    pub seats: Vec<Seat>,
}

impl<'a> Target<'a> {
    /// Reads scenario and inventory and places the nodes.
    pub fn load(options: &StartOptions, cx: &'a Context<'a>) -> anyhow::Result<Self> {
        let mut session = session::load(&options.scenario, &options.overrides, cx)?;
        session.refuse_app("deploy", "deploy it with `flwr run`")?;
        if let super::Hosts::Join(join) = &options.hosts {
            session.plan.deploy.placement.clone_from(&join.placement);
        }
        let plan = &session.plan;
        if plan.extension().saves_own_models && plan.peers.is_none() {
            let text = "deployed clients cannot save their personal models; remove `evaluation.own_models`, or use `hcddl sim`";
            return Err(Usage(text.to_owned()).into());
        }
        if plan.peers.is_some() && matches!(plan.extension().evaluation_interval, Some(Interval::Time(_))) {
            let text = "deployed peers have no common clock; give `evaluation.every` in rounds, or as a growth such as `3%`";
            return Err(Usage(text.to_owned()).into());
        }
        if plan.timing_only {
            return Err(Usage(
                "a timing-only run computes nothing that could be deployed; use `hcddl sim`".to_owned(),
            )
            .into());
        }
        if !plan.deploy.settings.tls {
            cx.warn("`deploy.tls` is off: anyone on the network can read and change what nodes send");
        }
        if let Some(warning) = super::ignored::warning(plan, &session.written) {
            cx.warn(&warning);
        }
        if plan.extension().emulates_network {
            cx.note("network", EMULATION);
        }
        if plan.deploy.settings.paced {
            cx.note("devices", "each job is held back until the scenario's device would have finished it");
        }
        let Pool { file: inventory, hosts: pool, data_dirs, warnings, .. } = options.hosts.pool()?;
        let is_written = matches!(options.hosts, super::Hosts::Inventory(_));
        let doubtful = if is_written { doubtful_addresses(&pool) } else { Vec::new() };
        for warning in session.plan.warnings.iter().chain(&warnings).chain(&doubtful) {
            cx.warn(warning);
        }
        if is_written {
            members::place_in(&mut session, &pool)?;
        }
        let seats = placement::place(&session.plan, &pool).map_err(|error| match error {
            PlacementError::Scenario(error) => session.option_error("deploy", error),
            error => UserError::in_file(&inventory, error.to_string(), ""),
        })?;
        let alone = |host: &Host| host.local && host.reached_at.is_none();
        if let Some(host) = pool.iter().find(|host| alone(host) && pool.len() > 1) {
            let message = format!("`{}` is this machine, and the others do not know its address", host.name);
            let next =
                "add `hcddl_address=ADDRESS` to it, with an address of this machine that they can reach";
            return Err(UserError::in_file(&inventory, message, next).into());
        }
        let mut used: Vec<usize> = seats.iter().map(|seat| seat.host).collect();
        used.sort_unstable();
        used.dedup();
        for (_, host) in
            pool.iter().enumerate().filter(|(at, _)| session.plan.reads_local_data() && !used.contains(at))
        {
            if data_dirs.contains_key(&host.name) {
                cx.warn(&members::why_left_out(&session.plan, &host.name));
            }
        }
        let place = |seat: Seat| {
            let host = used.binary_search(&seat.host).expect("every used host is there");
            Seat { host, ..seat }
        };
        let hosts = used.iter().map(|host| pool[*host].clone()).collect();
        let mut target = Self { session, hosts, data_dirs, seats: seats.into_iter().map(place).collect() };
        let own = target.hosts.iter().position(|host| options.hosts.is_local() || is_controller(host));
        if let Some(own) = own {
            target.check_callers(own)?;
            if !target.session.has("deploy.port") {
                target.take_free_ports(own)?;
            }
        }
        Ok(target)
    }

    /// Nodes on the controller's host have no token with which to call a device.
    fn check_callers(&self, own: usize) -> Result<(), Usage> {
        for ((node, seat), id) in self.session.plan.nodes.iter().zip(&self.seats).zip(0..) {
            let mut called = node
                .parent
                .into_iter()
                .chain(node.neighbours.iter().map(|other| other.node).filter(|other| other.0 < id));
            if let Some(other) =
                called.find(|other| seat.host == own && self.seats[other.index()].host != own)
            {
                let other = &self.session.plan.nodes[other.index()].name;
                return Err(Usage(format!(
                    "`deploy.placement`: `{}` is on the controller, so `{other}` must be there too",
                    node.name
                )));
            }
        }
        Ok(())
    }

    /// Nothing is pushed to the controller's own host.
    pub(super) fn use_own_program(&mut self, installer: &Installer<'_>) -> anyhow::Result<()> {
        if let Some(host) = self.hosts.iter_mut().find(|host| is_controller(host)) {
            host.program = Some(installer.local_program()?);
        }
        Ok(())
    }

    /// Several runs on one machine, as in tests, must not meet.
    fn take_free_ports(&mut self, host: usize) -> anyhow::Result<()> {
        let free = hcddl_deploy::transport::free_ports(self.nodes_of(host).len())?;
        self.seats
            .iter_mut()
            .filter(|seat| seat.host == host)
            .zip(free)
            .for_each(|(seat, port)| seat.port = port);
        Ok(())
    }

    /// Names of the nodes on a host.
    pub fn nodes_of(&self, host: usize) -> Vec<String> {
        let nodes = self.session.plan.nodes.iter().zip(&self.seats);
        nodes.filter(|(_, seat)| seat.host == host).map(|(node, _)| node.name.to_string()).collect()
    }
}

/// Looks at every host; what is wrong with any is said, one line each, before this fails.
pub async fn probe_all(cx: &Context<'_>, fleet: &Fleet) -> anyhow::Result<Vec<Probe>> {
    let probed = fleet.each(|_, remote| async move { Probe::of(&remote).await }).await;
    let mut probes = Vec::new();
    let mut failed = 0;
    for result in probed {
        match result {
            Ok(probe) => probes.push(probe),
            Err(error) => {
                failed += 1;
                cx.problem(&error.to_string());
            }
        }
    }
    if failed > 0 {
        anyhow::bail!(
            "{failed} of {} cannot be used; nothing was started",
            hcddl_report::terminal::counted(fleet.hosts.len(), "host")
        );
    }
    Ok(probes)
}

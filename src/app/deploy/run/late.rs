//! Hosts and devices that come after the start take their places in mid-run.

use super::restore::add_fetched_files;
use super::{Run, absent};
use crate::app::deploy::programs::Destination;
use crate::app::deploy::{members, survey};
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::controller::{self, HostRecord, Location, Parcel, Probe};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::placement::Address;
use hcddl_deploy::deploy::remote::{Remote, RemoteError};
use hcddl_deploy::deploy::survey::SitesRecord;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The pause after a host has answered but could not be set up.
const RETRY: Duration = Duration::from_secs(30);

/// A host that has the run's files and is ready to start.
pub(super) struct Arrival {
    index: usize,
    host: HostRecord,
    remote: Remote,
    deployment: Deployment,
}

/// Puts a host's nodes on it. Those that others connect to keep the address that the others were given.
pub(super) fn reseat(
    deployment: &mut Deployment,
    host: &HostRecord,
    address: &Address,
    keeps_address: impl Fn(usize) -> bool,
) {
    for (index, node) in deployment.nodes.iter_mut().enumerate() {
        if host.nodes.iter().any(|name| node.name == *name.as_str()) {
            node.host.clone_from(&host.host.name);
            if !keeps_address(index) {
                (node.address, node.bind) = (address.reached_at.clone(), address.bind.clone());
            }
        }
    }
}

impl Run<'_> {
    /// The positions of the hosts that lack the run's current files.
    pub(super) fn awaited(&self) -> Vec<usize> {
        let is_awaited =
            |host: &HostRecord| host.is_vacant() || self.roster.outdated.contains(&host.host.name);
        (0..self.record.hosts.len()).filter(|index| is_awaited(&self.record.hosts[*index])).collect()
    }

    /// Leaves the sites that were away at the start to [`Run::next_arrival`], where a refusal does not end the run.
    pub(super) fn defer_late_sites(&mut self) {
        let Ok(sites) = SitesRecord::read(&self.dir, self.plan) else { return };
        for (host, remote) in self.record.hosts.iter().zip(&mut self.fleet.remotes) {
            if !survey::late::absent_shards(&sites, self.plan, host).is_empty() {
                *remote = Err(RemoteError::Unreachable {
                    host: host.host.name.clone(),
                    problem: "it has not joined".to_owned(),
                }
                .into());
            }
        }
    }

    /// Never returns if no place is open.
    pub(super) async fn next_arrival(&self) -> Arrival {
        let mut failed: BTreeMap<String, Instant> = BTreeMap::new();
        let mut told = BTreeSet::new();
        loop {
            failed.retain(|_, at| at.elapsed() < RETRY);
            if !self.awaited().into_iter().any(|index| self.is_open(index)) {
                members::name_outsiders(self.cx, &self.reach, self.plan, |name| {
                    self.fleet.hosts.iter().any(|host| host.name == name)
                })
                .await;
            }
            for index in self.awaited() {
                let Some(parcel) = &self.parcel else { break };
                let mut candidates = self.candidates(index).await.into_iter();
                let Some(host) = candidates.find(|host| !failed.contains_key(&host.name)) else { continue };
                let Some(remote) = self.reach.dial(&self.fleet, &host).await else { continue };
                match self.set_up(index, &host, remote.clone(), parcel.clone()).await {
                    Ok(arrival) => return arrival,
                    Err(error) => {
                        let text = format!("`{}` cannot join the run: {error:#}", host.name);
                        if told.insert(text.clone()) {
                            members::warn_both(self.cx, &remote, text).await;
                        }
                    }
                }
                failed.insert(host.name, Instant::now());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// A place belongs to its host, unless no device has ever had it.
    fn is_open(&self, index: usize) -> bool {
        let own = &self.record.hosts[index].host;
        own.reached_at.is_none() && !absent::is_pinned(self.plan, own)
    }

    async fn candidates(&self, index: usize) -> Vec<Host> {
        let own = &self.record.hosts[index].host;
        if !self.reach.is_joined() {
            return vec![own.clone()];
        }
        let devices = self.reach.devices().await;
        if self.is_open(index) {
            return absent::unused(devices, &self.fleet.hosts);
        }
        devices.into_iter().filter(|device| device.name == own.name).collect()
    }

    async fn set_up(
        &self,
        index: usize,
        host: &Host,
        remote: Remote,
        mut parcel: Parcel,
    ) -> anyhow::Result<Arrival> {
        let (before, run) = (&self.record.hosts[index], &self.record.run);
        if !before.is_vacant() {
            // It has the latest state of its nodes, and keys that no longer fit.
            let has_files = controller::stop(&remote, before, run).await?.is_some();
            controller::fetch(&remote, before, run, &self.dir).await?;
            if !has_files {
                self.write_off(index)?;
            }
        }
        let Location { base, address, probe, .. } =
            controller::locate_one(&remote, host, &Probe::of(&remote).await?).await;
        if let Some(other) = &probe.holder {
            anyhow::bail!("it is in use by the run `{other}`");
        }
        let to = Destination { remote: &remote, host, probe: &probe, base: &base, volume: None };
        let path = self.installer.install(to).await?;
        self.installer.finish();
        let host = HostRecord { host: host.clone(), base, program: path, nodes: before.nodes.clone() };
        if self.plan.reads_local_data() {
            survey::late::enrol(
                self.cx,
                self.plan,
                &self.dir,
                &remote,
                &host,
                (&self.fleet, &self.record),
                &mut parcel,
            )
            .await?;
        }
        let listens = |node| controller::roster::listens(self.plan, hcddl_domain::NodeId(node as u32));
        reseat(&mut parcel.deployment, &host, &address, listens);
        parcel.common.retain(|(path, _)| path != Deployment::FILE);
        parcel.common.push((Deployment::FILE.to_owned(), parcel.deployment.to_json().into_bytes()));
        add_fetched_files(&self.dir, &mut parcel, &host.host.name)?;
        controller::launch(&remote, &host, &probe.machine, None, &parcel).await?;
        Ok(Arrival { index, host, remote, deployment: parcel.deployment })
    }

    /// Records a host before it starts, so that `clean` finds it whatever happens. Returns its position.
    pub(super) async fn admit(
        &mut self,
        Arrival { index, host, remote, deployment }: Arrival,
    ) -> anyhow::Result<usize> {
        self.cx.step("joined", &format!("`{}` takes the place of {}", host.host.name, host.nodes.join(", ")));
        self.roster.supplied(&host.host);
        (self.fleet.hosts[index], self.fleet.remotes[index]) = (host.host.clone(), Ok(remote.clone()));
        self.record.hosts[index] = host;
        self.write_records(&deployment)?;
        self.parcel = self
            .parcel
            .take()
            .filter(|_| !self.awaited().is_empty())
            .map(|parcel| Parcel { deployment, ..parcel });
        // Following it finds a supervisor that is missing, and tries again.
        if let Err(error) = controller::start(&remote, &self.record.hosts[index], &self.record.run).await {
            self.cx.warn(&error.to_string());
        }
        Ok(index)
    }
}

//! Prepares the hosts for `--resume`: after Ctrl-C, which removes a run from them, and after an upgrade of hcddl.

use super::late::reseat;
use super::{Run, absent, all};
use crate::app::deploy::programs::Installer;
use crate::app::deploy::registration::is_controller;
use crate::app::deploy::supplies;
use crate::app::session::Session;
use anyhow::Context as _;
use hcddl_deploy::deploy::controller::{self, Location, Parcel, Probe, Record, RunFile, roster};
use hcddl_deploy::deploy::{Deployment, bundle, node_file};
use hcddl_plan::plan::Plan;
use hcddl_plan::release;
use hcddl_runtime::record::RunDir;
use std::path::Path;
use std::{fs, io};

/// Whether the run was started with `--local`, which keeps the host's files in the run directory.
pub(super) fn is_local(record: &Record) -> bool {
    matches!(&record.hosts[..], [only] if only.host.local && only.base.ends_with("/local"))
}

/// Points the nodes on this machine at this program and this directory; either may have moved.
pub(super) fn relocate(record: &mut Record, dir: &Path, installer: &Installer<'_>) -> anyhow::Result<()> {
    let is_local = is_local(record);
    for own in record.hosts.iter_mut().filter(|own| is_local || is_controller(&own.host)) {
        own.base = std::path::absolute(dir.join("local"))?.display().to_string();
        own.program = installer.local_program()?;
        own.host.program.iter_mut().for_each(|program| program.clone_from(&own.program));
    }
    Ok(())
}

impl Run<'_> {
    /// Stops what is left of a run of another release, and gives every host this program and the scenario with the defaults of
    /// that release written out. Nodes of different releases do not talk to each other.
    pub(super) async fn upgrade(
        &mut self,
        session: &Session<'_>,
        mut deployment: Deployment,
    ) -> anyhow::Result<()> {
        let former = std::mem::replace(&mut deployment.version, release::VERSION.to_owned());
        let running = self.record.hosts.clone();
        let probes = absent::probe_present(self.cx, &self.fleet).await?;
        self.install_programs(&probes).await?;
        self.cx.step(
            "upgrade",
            &format!("the hosts ran hcddl {former}; all nodes restart with {}", release::describe()),
        );
        let stopped = self.fleet.each(|index, remote| {
            let (host, run) = (running[index].clone(), self.record.run.clone());
            async move { controller::stop(&remote, &host, &run).await }
        });
        all(stopped.await)?;
        let mut files = bundle::common(&deployment, &session.effective()?);
        files.push(supplies::provenance(session));
        let upgraded = self.fleet.each(|index, remote| {
            let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
            let files = files.clone();
            async move { controller::upgrade(&remote, (&host, &run), &files).await }
        });
        all(upgraded.await)?;
        // Written last, so that an upgrade that broke off is repeated.
        self.write_records(&deployment)
    }

    /// Stops and fetches what the hosts still have, pushes the run again with new keys, and starts it.
    pub(super) async fn relaunch(
        &mut self,
        session: &Session<'_>,
        mut deployment: Deployment,
    ) -> anyhow::Result<()> {
        self.collect().await?;
        check_privacy_counts(&session.plan, &self.dir)?;
        release::VERSION.clone_into(&mut deployment.version);
        if is_local(&self.record) && !session.has("deploy.port") {
            let free = hcddl_deploy::transport::free_ports(deployment.nodes.len())?;
            deployment.nodes.iter_mut().zip(free).for_each(|(node, port)| node.port = port);
        }
        let moved = self.take_new_hosts();
        let probes = absent::probe_present(self.cx, &self.fleet).await?;
        let locations = controller::locate(&self.fleet, &probes).await;
        for index in moved {
            self.record.hosts[index].base.clone_from(&locations[index].base);
            reseat(&mut deployment, &self.record.hosts[index], &locations[index].address, |_| false);
        }
        self.install_programs(&probes).await?;
        self.record.detached &= !self.record.cleaned;
        self.record.cleaned = false;
        let mut parcel = supplies::parcel(session, deployment, !self.record.detached, None)?;
        for (host, _) in self.fleet.hosts.iter().zip(&self.fleet.remotes).filter(|(_, remote)| remote.is_ok())
        {
            add_fetched_files(&self.dir, &mut parcel, &host.name)?;
        }
        // Until a host has the new keys, so that a push that broke off is repeated.
        self.roster.outdated = self.fleet.hosts.iter().map(|host| host.name.clone()).collect();
        self.write_records(&parcel.deployment)?;
        let started = self.start(&probes, parcel).await;
        if started.is_err() {
            self.end().await;
        }
        started
    }

    /// Brings the latest state of every reachable or replaced host's nodes into the local run directory.
    async fn collect(&mut self) -> anyhow::Result<()> {
        let collected = self.fleet.each(|index, remote| {
            let (host, run, dir) =
                (self.record.hosts[index].clone(), self.record.run.clone(), self.dir.clone());
            async move {
                let may_have_files = !host.is_vacant() && host.host.name == remote.name;
                if !may_have_files || controller::stop(&remote, &host, &run).await?.is_none() {
                    return Ok(false);
                }
                controller::fetch(&remote, &host, &run, &dir).await.map(|()| true)
            }
        });
        for (index, had_files) in self.of_present(collected.await)?.into_iter().enumerate() {
            match had_files {
                None => continue,
                Some(false) => self.write_off(index)?,
                Some(true) => {}
            }
            self.roster.fetched.insert(self.fleet.hosts[index].name.clone());
        }
        Ok(())
    }

    /// Whether the local run directory has all that a host has written.
    pub(super) fn is_fetched(&self, index: usize) -> bool {
        let host = &self.record.hosts[index];
        self.record.cleaned || host.is_vacant() || self.roster.fetched.contains(&host.host.name)
    }

    /// Checks that a host's nodes can continue without the files on it.
    pub(super) fn check_replaceable(&self, index: usize) -> anyhow::Result<()> {
        if self.is_fetched(index) {
            return Ok(());
        }
        let host = &self.record.hosts[index];
        absent::ids(self.plan, &host.nodes)
            .into_iter()
            .try_for_each(|node| roster::check_replaceable(&self.dir, self.plan, node))
            .with_context(|| format!("the run needs the files that it had on `{}`", host.host.name))
    }

    /// Lets a host's nodes continue without the files on it.
    pub(super) fn write_off(&self, index: usize) -> anyhow::Result<()> {
        self.check_replaceable(index)?;
        if !self.is_fetched(index) {
            let host = &self.record.hosts[index];
            for node in absent::ids(self.plan, &host.nodes) {
                roster::skip_lost_incarnations(&self.dir, self.plan, node)?;
            }
            self.cx.warn(&format!(
                "what `{}` wrote since the last fetch is lost, so the run can be replayed only up to there",
                host.host.name
            ));
        }
        Ok(())
    }

    /// Records the fleet's hosts in their places. Returns the positions of those that need a new address.
    fn take_new_hosts(&mut self) -> Vec<usize> {
        let mut moved = Vec::new();
        for index in 0..self.record.hosts.len() {
            let (is_fetched, is_present) = (self.is_fetched(index), self.fleet.remotes[index].is_ok());
            let (recorded, host) = (&mut self.record.hosts[index], &self.fleet.hosts[index]);
            if recorded.host.name != host.name && !recorded.is_vacant() {
                self.roster.replaced.push(recorded.clone());
            }
            if recorded.host != *host || is_fetched && !is_present {
                (recorded.host, recorded.base) = (host.clone(), String::new());
            }
            moved.extend((recorded.is_vacant() && is_present).then_some(index));
        }
        moved
    }

    /// Gives every host this release's program, and names it in the record.
    async fn install_programs(&mut self, probes: &[Probe]) -> anyhow::Result<()> {
        let recorded = self.record.hosts.iter().zip(probes).map(|(host, probe)| {
            let mut location = Location::of(&host.host, probe);
            location.base.clone_from(&host.base);
            location
        });
        let programs = self.installer.install_all(&self.fleet, &recorded.collect::<Vec<_>>()).await?;
        for (host, program) in self.record.hosts.iter_mut().zip(programs) {
            if let Some(program) = program {
                host.program = program;
            }
        }
        Ok(())
    }

    pub(super) fn write_records(&self, deployment: &Deployment) -> anyhow::Result<()> {
        self.roster
            .write(&self.dir)
            .and_then(|()| self.record.write(&self.dir))
            .with_context(|| format!("cannot write into `{}`", self.dir.display()))?;
        Ok(RunDir::open(&self.dir)?.write(Deployment::FILE, &deployment.to_json())?)
    }
}

/// 0.1.0 did not fetch what clients had spent of their privacy budgets. They must not begin at zero again.
fn check_privacy_counts(plan: &Plan, dir: &Path) -> anyhow::Result<()> {
    let has = |file| plan.nodes.iter().any(|node| dir.join("nodes").join(&node.name).join(file).is_file());
    let has_counts = has(node_file::LEDGER) || has(node_file::SPENT);
    anyhow::ensure!(
        plan.learning.rule.privacy.is_none() || has_counts || !has(node_file::ORDER),
        "`{}` does not record how much of their privacy budgets the clients have spent, so it cannot be resumed; start a new run",
        dir.display()
    );
    Ok(())
}

/// Adds what was fetched of a host's nodes to their files.
pub(super) fn add_fetched_files(dir: &Path, parcel: &mut Parcel, host: &str) -> anyhow::Result<()> {
    for (node, own) in parcel.deployment.nodes.iter().zip(&mut parcel.nodes) {
        let folder = format!("nodes/{}", node.name);
        if node.host == host && dir.join(&folder).exists() {
            read_files(dir, &folder, &mut own.files)
                .with_context(|| format!("cannot read `{}`", dir.join(&folder).display()))?;
        }
    }
    Ok(())
}

/// Adds the files below `dir/path`, named relative to `dir`.
fn read_files(dir: &Path, path: &str, files: &mut Vec<RunFile>) -> io::Result<()> {
    for entry in fs::read_dir(dir.join(path))? {
        let entry = entry?;
        let path = format!("{path}/{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            read_files(dir, &path, files)?;
        } else {
            files.push((path, fs::read(entry.path())?));
        }
    }
    Ok(())
}

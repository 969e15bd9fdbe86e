//! Prepares the hosts for `--resume`: after Ctrl-C, which removes a run from them, and after an upgrade of hcddl.

use super::{Run, all, program_path, programs};
use crate::app::deploy::{Programs, supplies, target};
use crate::app::session::Session;
use anyhow::Context as _;
use hcddl_deploy::deploy::controller::{self, Probe, Record, RunFile};
use hcddl_deploy::deploy::remote::Program;
use hcddl_deploy::deploy::{Deployment, bundle, node_file};
use hcddl_plan::plan::Plan;
use hcddl_plan::release;
use hcddl_runtime::record::RunDir;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

/// Whether the run was started with `--local`, which keeps the host's files in the run directory.
fn is_local(record: &Record) -> bool {
    matches!(&record.hosts[..], [only] if only.host.local && only.base.ends_with("/local"))
}

/// Points a `--local` run at this program and this directory; either may have moved.
pub(super) fn relocate(record: &mut Record, dir: &Path, programs: &Programs) -> io::Result<()> {
    if is_local(record) {
        record.hosts[0].base = std::path::absolute(dir.join("local"))?.display().to_string();
        record.hosts[0].program = programs.own_path()?;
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
        let (probes, programs) = self.choose_programs().await?;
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
        let upgraded =
            self.fleet.each(|index, remote| {
                let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
                let (machine, program, files) =
                    (probes[index].machine.clone(), programs[index].clone(), files.clone());
                async move {
                    controller::upgrade(&remote, (&host, &run), &machine, program.as_deref(), &files).await
                }
            });
        all(upgraded.await)?;
        // Written last, so that an upgrade that broke off is repeated.
        self.write_records(&deployment)
    }

    /// Pushes the run again with the files that were fetched from its nodes, and starts it.
    pub(super) async fn relaunch(
        &mut self,
        session: &Session<'_>,
        mut deployment: Deployment,
    ) -> anyhow::Result<()> {
        check_privacy_counts(&session.plan, &self.dir)?;
        release::VERSION.clone_into(&mut deployment.version);
        if is_local(&self.record) && !session.has("deploy.port") {
            let free = hcddl_deploy::transport::free_ports(deployment.nodes.len())?;
            deployment.nodes.iter_mut().zip(free).for_each(|(node, port)| node.port = port);
        }
        let (probes, programs) = self.choose_programs().await?;
        let mut parcel = supplies::parcel(session, deployment, true, None)?;
        for (node, own) in parcel.deployment.nodes.iter().zip(&mut parcel.nodes) {
            let folder = format!("nodes/{}", node.name);
            read_files(&self.dir, &folder, &mut own.files)
                .with_context(|| format!("cannot read `{}`", self.dir.join(&folder).display()))?;
        }
        (self.record.cleaned, self.record.detached) = (false, false);
        self.write_records(&parcel.deployment)?;
        let started = self.start(&probes, &programs, &parcel).await;
        if started.is_err() {
            self.end().await;
        }
        started
    }

    /// Chooses this release's program for every host, and names it in the record.
    async fn choose_programs(&mut self) -> anyhow::Result<(Vec<Probe>, Vec<Option<Arc<Program>>>)> {
        let probes = target::probe_all(self.cx, &self.fleet).await?;
        let programs = programs(self.programs, is_local(&self.record), &self.record.pool(), &probes)?;
        let own = self.programs.own_path()?;
        for (host, program) in self.record.hosts.iter_mut().zip(&programs) {
            host.program = program_path(&host.host, &host.base, program.as_deref(), &own);
        }
        Ok((probes, programs))
    }

    fn write_records(&self, deployment: &Deployment) -> anyhow::Result<()> {
        self.record
            .write(&self.dir)
            .with_context(|| format!("cannot write into `{}`", self.dir.display()))?;
        Ok(RunDir::open(&self.dir)?.write(Deployment::FILE, &deployment.to_json())?)
    }
}

/// 0.1.0 did not fetch what clients had spent of their privacy budgets. They must not begin at zero again.
fn check_privacy_counts(plan: &Plan, dir: &Path) -> anyhow::Result<()> {
    let has = |file| plan.nodes.iter().any(|node| dir.join("nodes").join(&node.name).join(file).is_file());
    let has_counts = has(node_file::LEDGER) || has(node_file::SPENT);
    anyhow::ensure!(
        plan.learning.rule.privacy.is_none() || has_counts,
        "`{}` does not record how much of their privacy budgets the clients have spent, so it cannot be resumed; start a new run",
        dir.display()
    );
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

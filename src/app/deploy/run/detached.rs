//! A detached run's controller, in a process of its own. It keeps the registration endpoint open, restarts and admits hosts and
//! applies revocations, until the run ends or a command takes over. The results stay on the hosts.

use super::Run;
use crate::app::deploy::programs::Installer;
use crate::app::deploy::reach::{RELAY, Reach};
use crate::app::deploy::{Connection, Programs, block_on, known, supplies};
use crate::app::{Context, Overrides, session};
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::controller::roster::Roster;
use hcddl_deploy::deploy::controller::{Parcel, RunFile};
use hcddl_deploy::deploy::live::Mirror;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::time::sleep;

/// In the run directory. Removing it ends the process.
const MARKER: &str = ".detached";
const LOG: &str = "endpoint.log";
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// What the run directory does not say. It goes through a pipe, since a run's keys are not stored here.
#[derive(Serialize, Deserialize)]
struct Handover {
    /// By path, as long as a host may still come for them.
    keys: Option<BTreeMap<String, Vec<u8>>>,
    by_architecture: Vec<(String, PathBuf)>,
    forks: usize,
    timeout: Duration,
}

fn keys_in(parcel: &mut Parcel) -> impl Iterator<Item = &mut RunFile> {
    let of_nodes = parcel.nodes.iter_mut().flat_map(|node| &mut node.files);
    parcel.common.iter_mut().chain(of_nodes).filter(|(path, _)| path.starts_with("tls/"))
}

impl Run<'_> {
    pub(super) async fn detach(mut self) -> anyhow::Result<()> {
        let handover = Handover {
            keys: self.parcel.as_mut().map(|parcel| keys_in(parcel).map(std::mem::take).collect()),
            by_architecture: self.installer.programs.by_architecture.clone(),
            forks: self.fleet.forks,
            timeout: self.fleet.timeout,
        };
        hcddl_deploy::deploy::agent::systemd::logout_warning()
            .inspect(|warning| self.cx.warn(&format!("on this machine, {warning}")));
        let is_joined = self.reach.is_joined();
        self.fleet.close().await;
        drop(self.reach);
        // It would share the fate of the only host.
        if super::restore::is_local(&self.record) {
            return Ok(());
        }
        let dir = &self.dir;
        std::fs::write(dir.join(MARKER), "")?;
        let mut command = Command::new(self.installer.local_program()?);
        command.args(["deploy", "endpoint"]).arg(dir).process_group(0);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(dir.join(LOG))?)
            .spawn()?;
        child.stdin.take().expect("piped").write_all(&serde_json::to_vec(&handover)?)?;
        while is_joined && !dir.join(RELAY).exists() {
            anyhow::ensure!(
                child.try_wait()?.is_none(),
                "the registration endpoint did not stay open (see `{}`); `hcddl deploy watch` opens it",
                dir.join(LOG).display()
            );
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }
}

pub fn dismiss(dir: &Path) {
    let _ = std::fs::remove_file(dir.join(MARKER));
}

pub fn serve(cx: &Context<'_>, dir: &Path, input: impl Read) -> anyhow::Result<()> {
    let handover = serde_json::from_reader(input)?;
    let dismissed = async {
        while dir.join(MARKER).exists() && !known::read(dir).is_ok_and(|record| record.cleaned) {
            sleep(LOOK_EVERY).await;
        }
    };
    block_on(async {
        tokio::select! {
            served = control(cx, dir, handover) => served,
            () = dismissed => Ok(()),
        }
    })
}

async fn control(cx: &Context<'_>, dir: &Path, handover: Handover) -> anyhow::Result<()> {
    let Handover { keys, by_architecture, forks, timeout } = handover;
    let record = known::read(dir)?;
    let roster = Roster::read(dir)?;
    let session = session::of_run(dir, &Overrides::default(), cx)?;
    let programs = Programs { by_architecture, python: roster.python.clone(), ..Programs::current()? };
    let installer = Installer::new(cx, &programs, Some(&session), false)?;
    let reach = Reach::of_run(cx, &Connection { forks, timeout }, dir, &record).await?;
    let fleet = reach.connect(record.pool()).await?;
    let mut parcel = None;
    if let Some(mut keys) = keys {
        for (path, bytes) in
            keys_in(parcel.insert(supplies::parcel(&session, Deployment::read(dir)?, false, None)?))
        {
            *bytes = keys.remove(path).unwrap_or_default();
        }
    }
    let plan = &session.plan;
    let mut run = Run {
        cx,
        installer,
        plan,
        reach,
        roster,
        parcel,
        dir: dir.to_owned(),
        record,
        fleet,
        interrupt: cx.interrupt(),
        mirror: Mirror::new(dir, plan),
        hold: None,
    };
    run.control(&cx.interrupt(), &|_, _| {}).await?;
    run.reach.until_unused().await;
    run.fleet.close().await;
    Ok(())
}

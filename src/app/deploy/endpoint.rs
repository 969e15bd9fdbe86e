//! Keeps the registration endpoint of a detached run open, in a process of its own. It passes streams on, restarts
//! hosts and applies revocations, until the run ends or a controller takes over.

use super::reach::{RELAY, Reach};
use super::upkeep::Upkeep;
use super::{Connection, block_on, known};
use crate::app::Context;
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::controller::{Following, Mode};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::time::sleep;

/// In the run directory. Removing it ends the process.
const MARKER: &str = ".detached";
const LOG: &str = "endpoint.log";
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The caller must have closed its own endpoint.
pub(super) async fn spawn(program: &str, dir: &Path) -> anyhow::Result<()> {
    std::fs::write(dir.join(MARKER), "")?;
    let mut command = Command::new(program);
    command.args(["deploy", "endpoint"]).arg(dir).process_group(0);
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(std::fs::File::create(dir.join(LOG))?)
        .spawn()?;
    while !dir.join(RELAY).exists() {
        anyhow::ensure!(
            child.try_wait()?.is_none(),
            "the registration endpoint did not stay open (see `{}`); `hcddl deploy watch` opens it",
            dir.join(LOG).display()
        );
        sleep(LOOK_EVERY).await;
    }
    Ok(())
}

pub(super) fn dismiss(dir: &Path) {
    let _ = std::fs::remove_file(dir.join(MARKER));
}

pub fn serve(cx: &Context<'_>, dir: &Path) -> anyhow::Result<()> {
    let serving = async {
        let record = &known::read(dir)?;
        let reach = &Reach::of_run(cx, &Connection::default(), dir, record).await?;
        // Whether a peer can return depends on its algorithm, whose code this process may lack.
        let restarts = Deployment::read(dir)?.settings.restarts;
        let mode =
            if restarts > 0 && record.root.is_some() { Mode::Control { restarts } } else { Mode::Watch };
        let (fleet, mut following) = (&reach.connect(record.pool()).await?, Following::new(record, mode));
        for index in (0..record.hosts.len()).filter(|index| !record.hosts[*index].is_vacant()) {
            following.attach(fleet, record, index, reach.link(fleet, index));
        }
        let (upkeep, interrupt) = (Upkeep { cx, reach, fleet, record, dir }, cx.interrupt());
        tokio::select! {
            _ = following.until_end(&interrupt, |_| {}) => reach.until_unused().await,
            never = upkeep.exclude_revoked() => match never {},
        }
        Ok(())
    };
    let dismissed = async {
        while dir.join(MARKER).exists() && !known::read(dir).is_ok_and(|record| record.cleaned) {
            sleep(LOOK_EVERY).await;
        }
    };
    block_on(async {
        tokio::select! {
            served = serving => served,
            () = dismissed => Ok(()),
        }
    })
}

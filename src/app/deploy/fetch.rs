//! Fetches the results of a run, or its latest model while it is running.

use super::{Deployed, RunOptions, Status, known, results};
use crate::app::{Context, Ending};
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::roster::Roster;
use hcddl_deploy::deploy::controller::{Fleet, Hold, HoldError, HostState, Record};
use hcddl_deploy::deploy::survey::SitesRecord;
use std::path::{Path, PathBuf};

/// Takes what is fetched while a controller is writing into the run directory.
const SNAPSHOT: &str = "snapshot";

pub async fn fetch(options: &RunOptions, cx: &Context<'_>) -> anyhow::Result<Deployed> {
    let run_dir = known::find(&options.run)?;
    let (dir, _hold) = destination(&run_dir, options.take_over)?;
    let record = known::read(&run_dir)?;
    let (mut ending, mut status, mut connected) = (Ending::Done, None, None);
    // Nothing is left on the hosts of a run that was cleaned.
    if !record.cleaned {
        let (_, record, fleet, reach) = known::open(cx, options).await?;
        let hosts = known::asked(&fleet, &record).await;
        let is_running = ask_for_model(cx, &fleet, &record, &hosts, &Deployment::read(&run_dir)?).await;
        ending = known::ending(!known::fetch_all(cx, &fleet, &record, &dir).await.contains(&false));
        connected = Some((fleet, reach));
        status = is_running.then_some(Status { record, hosts });
    } else if dir.join(super::delivery::PENDING).exists() {
        let (_, _, fleet, reach) = known::open(cx, options).await?;
        connected = Some((fleet, reach));
    } else if dir.join(SitesRecord::FILE).exists() && Roster::read(&dir)?.endpoint.is_some() {
        // The next run may have the port by now.
        match known::open(cx, options).await {
            Ok((_, _, fleet, reach)) => connected = Some((fleet, reach)),
            Err(error) => cx.warn(&format!("the sites' copies of the model are not verified: {error:#}")),
        }
    }
    let results = results::gather_so_far(&dir, status.is_some(), cx)?;
    if let Some((fleet, _reach)) = connected {
        super::delivery::to_sites(cx, &fleet, &record, &dir, &results.record).await;
        fleet.close().await;
    }
    // It may have finished meanwhile.
    let status = status.filter(|_| !results.record.end.is_complete());
    hcddl_deploy::deploy::live::settle(&dir, Some(&results.record), status.is_some());
    let _tensorboard = crate::app::tensorboard::follow(cx, &dir, options.tensorboard);
    Ok(Deployed { run: record.run, dir, ending, status, results: Some(results.into()) })
}

/// The run directory, or a run directory of its own below it if a controller holds it.
fn destination(dir: &Path, take_over: bool) -> anyhow::Result<(PathBuf, Hold)> {
    match Hold::take(dir, take_over) {
        Err(HoldError::Held(_)) => {}
        taken => return Ok((dir.to_owned(), taken?)),
    }
    let snapshot = dir.join(SNAPSHOT);
    std::fs::create_dir_all(&snapshot)?;
    let hold = Hold::take(&snapshot, false)?;
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // Without the record, no command takes the copy for the run itself.
        if entry.file_type()?.is_file()
            && !name.starts_with('.')
            && name != hcddl_deploy::deploy::controller::RECORD
        {
            std::fs::copy(entry.path(), snapshot.join(name))?;
        }
    }
    Ok((snapshot, hold))
}

/// Asks the root, or the first peer, to write its current model. Returns whether it is still running.
async fn ask_for_model(
    cx: &Context<'_>,
    fleet: &Fleet,
    record: &Record,
    hosts: &[HostState],
    deployment: &Deployment,
) -> bool {
    let Some(node) = deployment.nodes.first().map(|node| node.name.to_string()) else { return false };
    let runs_it = |host: &HostState| {
        !host.over
            && host
                .status
                .iter()
                .flat_map(|status| &status.nodes)
                .any(|own| own.name == node && own.ended.is_none())
    };
    let Some(index) = hosts.iter().position(runs_it) else { return false };
    if let Ok(remote) = &fleet.remotes[index] {
        let command = Action::Snapshot { node }.command(remote, &record.hosts[index], &record.run);
        if let Err(error) = remote.must("ask for the current model", &command, b"").await {
            cx.warn(&error.to_string());
        }
    }
    true
}

//! Lists, stops and removes the runs on the hosts of an inventory, whose local directories may be lost.

use super::programs::{Installer, concurrently};
use super::{Connection, Hosts, Programs, block_on};
use crate::app::{Context, Usage};
use hcddl_deploy::deploy::controller::contents::{Contents, State};
use hcddl_deploy::deploy::controller::{self, ControlDir};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::remote::{Remote, RemoteError};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Task {
    List,
    Stop,
    Clean { cache: bool },
}

/// A host's name, and what it holds after the task.
pub type Listing = (String, Result<Vec<Contents>, RemoteError>);

/// `run` leaves the other runs alone. Each host is done as soon as it answers.
pub fn perform(
    cx: &Context<'_>,
    hosts: &Hosts,
    connection: &Connection,
    run: Option<&str>,
    task: Task,
) -> anyhow::Result<Vec<Listing>> {
    let pool = hosts.pool()?;
    pool.warnings.iter().for_each(|warning| cx.warn(warning));
    let own_program = || Installer::new(cx, &Programs::current()?, None, true)?.local_program();
    let here = pool.hosts.iter().any(|host| host.local).then(own_program).transpose()?;
    let (control, is_found) = (ControlDir::create()?, std::cell::Cell::new(false));
    let visit = async |host: &Host| {
        let remote = Remote::connect(host, connection.timeout(), control.path()).await?;
        let installed = host.program.as_deref().or(here.as_deref().filter(|_| host.local));
        let mut all = Contents::of(&remote, host, installed).await?;
        for contents in &mut all {
            contents.runs.retain(|own| run.is_none_or(|run| own.run == run));
            is_found.set(is_found.get() || !contents.runs.is_empty());
        }
        if task != Task::List {
            for contents in all.iter().filter(|own| run.is_none() || !own.runs.is_empty()) {
                end(cx, &remote, contents, task).await?;
            }
            all = Contents::of(&remote, host, installed).await?;
        }
        remote.close().await;
        Ok(all)
    };
    let found = block_on(async { Ok(concurrently(pool.hosts.iter().map(&visit), connection.forks).await) })?;
    if let Some(run) = run.filter(|_| !is_found.get() && found.iter().all(Result::is_ok)) {
        return Err(Usage(format!(
            "no host has a run `{run}`; `hcddl deploy status -i INVENTORY` lists their runs"
        ))
        .into());
    }
    Ok(pool.hosts.into_iter().map(|host| host.name).zip(found).collect())
}

async fn end(
    cx: &Context<'_>,
    remote: &Remote,
    Contents { place, runs, .. }: &Contents,
    task: Task,
) -> Result<(), RemoteError> {
    for own in runs {
        // That also removes the entry which would start it at boot.
        if own.state == State::Running || own.state != State::Incomplete && !place.program.is_empty() {
            controller::stop(remote, place, &own.run).await?;
        }
        if matches!(task, Task::Clean { .. }) {
            place.clean(remote, &own.run, false).await?;
            cx.note(&remote.name, &format!("removed `{}`", own.run));
        } else if own.state == State::Running {
            cx.note(&remote.name, &format!("stopped `{}`", own.run));
        }
    }
    if task == (Task::Clean { cache: true }) {
        // No run's name begins with a dot.
        place.clean(remote, ".none", true).await?;
    }
    Ok(())
}

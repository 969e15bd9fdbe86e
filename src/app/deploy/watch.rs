//! Follows a run without controlling it.

use super::run::succeeded;
use super::{Deployed, RunOptions, Status, known};
use crate::app::{Context, Ending, Event, Overrides, session};
use hcddl_deploy::deploy::controller::{End, Following, HostState, Mode, Record};
use hcddl_deploy::deploy::live::Mirror;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub async fn watch(cx: &Context<'_>, options: &RunOptions) -> anyhow::Result<Deployed> {
    let dir = known::find(&options.run)?;
    let _tensorboard = crate::app::tensorboard::follow(cx, &dir, options.tensorboard);
    let mirror =
        session::of_run(&dir, &Overrides::default(), cx).map(|session| Mirror::new(&dir, &session.plan));
    let mirror =
        mirror.inspect_err(|error| cx.warn(&format!("the run directory is not updated: {error:#}"))).ok();
    let (end, status) = loop {
        if known::read(&dir)?.cleaned {
            break (End::Finished, known::status(cx, options).await?);
        }
        if let Some(ended) = follow(cx, options, mirror.as_ref()).await? {
            break ended;
        }
    };
    cx.emit(Event::ProgressEnded);
    let mut supervisors = status.hosts.iter().filter_map(|host| host.status.as_ref());
    let is_complete = supervisors.any(|host| {
        let mut reasons = host.nodes.iter().filter_map(|node| node.progress.as_ref()?.reason.as_ref());
        reasons.any(|reason| reason.is_complete())
    });
    let ending = match end {
        End::Interrupted => Ending::Interrupted,
        _ => known::ending(is_complete && succeeded(&status.record, &status.hosts)),
    };
    Ok(Deployed { run: status.record.run.clone(), dir, ending, status: Some(status), results: None })
}

/// Returns `None` when a controller has changed the run's hosts or removed it from them.
async fn follow(
    cx: &Context<'_>,
    options: &RunOptions,
    mirror: Option<&Arc<Mirror>>,
) -> anyhow::Result<Option<(End, Status)>> {
    let (dir, record, fleet, reach) = known::connect(cx, options).await?;
    let mut following = Following::new(&record, Mode::Watch).with_mirror(mirror.cloned());
    mirror.inspect(|mirror| mirror.take_over(&record));
    let show = |hosts: &[HostState]| {
        mirror.inspect(|mirror| mirror.update(&record, hosts));
        cx.emit(Event::Hosts(&record, hosts));
        mirror.and_then(|mirror| mirror.working()).inspect(|text| cx.emit(Event::Working(text)));
    };
    for (index, host) in record.hosts.iter().enumerate() {
        let link = reach.link(&fleet, index);
        // A device's name is no address for SSH.
        if !host.is_vacant() && (link.is_some() || !reach.is_joined()) {
            following.attach(&fleet, &record, index, link);
        }
    }
    let interrupt = cx.interrupt();
    let upkeep = super::upkeep::Upkeep { cx, reach: &reach, fleet: &fleet, record: &record, dir: &dir };
    let end = tokio::select! {
        never = upkeep.exclude_revoked() => match never {},
        end = following.until_end(&interrupt, show) => Some(end),
        () = changed(&dir, &record) => None,
    };
    let hosts = following.into_states();
    fleet.close().await;
    Ok(end.map(|end| (end, Status { record, hosts })))
}

async fn changed(dir: &Path, record: &Record) {
    while Record::read(dir).is_ok_and(|current| current == *record) {
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

//! Inspects, stops, fetches and cleans runs that were started before.

use super::reach::Reach;
use super::{RunOptions, Status, Stopped};
use crate::app::{Context, Ending, Usage};
use hcddl_deploy::deploy::agent::autostart::Service;
use hcddl_deploy::deploy::agent::status::FILE as STATUS;
use hcddl_deploy::deploy::agent::{AgentStatus, Order};
use hcddl_deploy::deploy::controller::roster::Roster;
use hcddl_deploy::deploy::controller::{self, Closing, Fleet, Hold, HostRecord, HostState, RECORD, Record};
use hcddl_deploy::deploy::remote::{Remote, RemoteError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Marks a run that `hcddl deploy clean` ended. Its fetched files may be older than the hosts' were, so that resuming from them
/// could spend a privacy budget twice.
pub const DISCARDED: &str = "discarded";

/// The local directory of a run: itself, or its name below `runs/`.
pub fn find(run: &Path) -> anyhow::Result<PathBuf> {
    let below = Path::new("runs").join(run);
    match [run.to_owned(), below].into_iter().find(|dir| dir.join(RECORD).is_file()) {
        Some(dir) => Ok(dir),
        None => {
            let run = run.display();
            let text = format!(
                "found no deployed run at `{run}` or `runs/{run}`; name the directory that it was started with; if that is lost, \
                 `status`, `stop` and `clean` take -i INVENTORY"
            );
            Err(Usage(text).into())
        }
    }
}

/// The deployed runs in a folder, the oldest first.
pub fn all_in(folder: &Path) -> Vec<PathBuf> {
    let dirs = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let mut runs = Vec::from_iter(dirs.filter(|dir| dir.join(RECORD).is_file()));
    runs.sort_by_cached_key(|dir| {
        (dir.join("plan.yml").metadata().and_then(|own| own.modified()).ok(), dir.clone())
    });
    runs
}

/// The record of a run.
pub fn read(dir: &Path) -> anyhow::Result<Record> {
    let path = dir.join(RECORD);
    Ok(Record::read(dir).map_err(|error| match error.kind() {
        std::io::ErrorKind::Unsupported => Usage(error.to_string()),
        _ => Usage(format!("`{}` is damaged: {error}", path.display())),
    })?)
}

/// A run with connections to the hosts that answer within the timeout. A device stays registered when it loses power.
pub async fn open(cx: &Context<'_>, options: &RunOptions) -> anyhow::Result<(PathBuf, Record, Fleet, Reach)> {
    let (dir, record, mut fleet, reach) = connect(cx, options).await?;
    let limit = fleet.timeout;
    let answering = fleet.each(|_, remote| async move {
        if remote.is_joined() && tokio::time::timeout(limit, controller::Probe::of(&remote)).await.is_err() {
            return Err(RemoteError::Unreachable {
                host: remote.name,
                problem: format!("no answer within {limit:?}; --timeout waits longer"),
            });
        }
        Ok(remote)
    });
    fleet.remotes = answering.await;
    Ok((dir, record, fleet, reach))
}

/// A run with connections to its hosts, for a command that waits for absent ones.
pub async fn connect(
    cx: &Context<'_>,
    options: &RunOptions,
) -> anyhow::Result<(PathBuf, Record, Fleet, Reach)> {
    let dir = find(&options.run)?;
    let record = read(&dir)?;
    let reach = Reach::of_run(cx, &options.connection, &dir, &record).await?;
    let fleet = reach.connect(record.pool()).await?;
    Ok((dir, record, fleet, reach))
}

/// Does something with each host that has files of the run. A vacant place gives the default.
async fn each_occupied<T, F>(
    fleet: &Fleet,
    record: &Record,
    job: impl Fn(usize, Remote) -> F,
) -> Vec<Result<T, Arc<RemoteError>>>
where
    T: Default + Send + 'static,
    F: Future<Output = Result<T, RemoteError>> + Send + 'static,
{
    let results = fleet.each(|index, remote| {
        let job = (!record.hosts[index].is_vacant()).then(|| job(index, remote));
        async move { if let Some(job) = job { job.await } else { Ok(T::default()) } }
    });
    let results = results.await.into_iter().zip(&record.hosts);
    results.map(|(result, host)| if host.is_vacant() { Ok(T::default()) } else { result }).collect()
}

/// What supervisors had said when their files were fetched.
fn fetched(dir: &Path, record: &Record) -> Vec<HostState> {
    let state = |host: &HostRecord| {
        let text = std::fs::read(dir.join("hosts").join(&host.host.name).join(STATUS)).ok();
        let mut status = text.and_then(|text| serde_json::from_slice::<AgentStatus>(&text).ok());
        status.iter_mut().for_each(|status| status.nodes.retain(|node| host.nodes.contains(&node.name)));
        let problem = status.is_none().then(|| "nothing was fetched from it".to_owned());
        HostState { status, problem, over: true }
    };
    record.hosts.iter().map(state).collect()
}

pub async fn status(cx: &Context<'_>, options: &RunOptions) -> anyhow::Result<Status> {
    let dir = find(&options.run)?;
    let record = read(&dir)?;
    // Nothing is left on the hosts of a run that was fetched and cleaned.
    if record.cleaned {
        return Ok(Status { hosts: fetched(&dir, &record), record });
    }
    let (_, record, fleet, _reach) = open(cx, options).await?;
    let hosts = asked(&fleet, &record).await;
    fleet.close().await;
    Ok(Status { record, hosts })
}

/// Asks every supervisor.
pub async fn asked(fleet: &Fleet, record: &Record) -> Vec<HostState> {
    let asked = each_occupied(fleet, record, |index, remote| {
        let (host, run) = (record.hosts[index].clone(), record.run.clone());
        async move { controller::status(&remote, &host, &run).await }
    });
    let mut states = Vec::new();
    for asked in asked.await {
        states.push(match asked {
            Ok(Some(mut status)) => {
                let own = &record.hosts[states.len()].nodes;
                status.nodes.retain(|node| own.contains(&node.name));
                HostState { over: status.ended.is_some(), status: Some(status), problem: None }
            }
            Ok(None) => {
                HostState { problem: Some("no files of this run".to_owned()), over: true, status: None }
            }
            Err(error) => HostState { problem: Some(error.to_string()), ..HostState::default() },
        });
    }
    states
}

pub async fn stop(cx: &Context<'_>, options: &RunOptions) -> anyhow::Result<Stopped> {
    Service::of_run(&find(&options.run)?).disable()?;
    let (dir, record, fleet, _reach) = open(cx, options).await?;
    let stopped = stop_all(cx, &fleet, &record).await;
    // It would start a host that returns later.
    super::detached::dismiss(&dir);
    fleet.close().await;
    Ok(Stopped { record, ending: ending(stopped.iter().all(Option::is_some)) })
}

pub async fn clean(cx: &Context<'_>, options: &RunOptions, cache: bool) -> anyhow::Result<Stopped> {
    let _hold = Hold::take(&find(&options.run)?, options.take_over)?;
    Service::of_run(&find(&options.run)?).disable()?;
    let (dir, mut record, fleet, reach) = open(cx, options).await?;
    if !record.cleaned {
        hcddl_files::atomic::replace(&dir.join(DISCARDED), b"")?;
    }
    let stopped: Vec<bool> = stop_all(cx, &fleet, &record).await.iter().map(Option::is_some).collect();
    let cleaned = clean_all(cx, &fleet, &record, cache, &stopped).await;
    fleet.close().await;
    clean_replaced(cx, &reach, Record { hosts: Roster::read(&dir)?.replaced, ..record.clone() }, cache)
        .await?;
    let cleaned = cleaned && !stopped.contains(&false);
    if cleaned {
        record.cleaned = true;
        record.write(&dir)?;
        hcddl_deploy::deploy::live::settle(&dir, None, false);
    }
    Ok(Stopped { record, ending: ending(cleaned) })
}

/// These hosts may be gone for good, so a failure is only a warning.
async fn clean_replaced(
    cx: &Context<'_>,
    reach: &Reach,
    replaced: Record,
    cache: bool,
) -> anyhow::Result<()> {
    let fleet = reach.connect(replaced.pool()).await?;
    let stopped: Vec<bool> = stop_all(cx, &fleet, &replaced).await.iter().map(Option::is_some).collect();
    clean_all(cx, &fleet, &replaced, cache, &stopped).await;
    fleet.close().await;
    Ok(())
}

pub fn ending(succeeded: bool) -> Ending {
    if succeeded { Ending::Done } else { Ending::Failed }
}

/// Stops, fetches and cleans, as far as hosts can be reached; what supervisors said last, and whether everything was
/// fetched.
pub async fn end(
    cx: &Context<'_>,
    fleet: &Fleet,
    record: &Record,
    dir: &Path,
) -> (Vec<Option<AgentStatus>>, bool) {
    let stopped = stop_all(cx, fleet, record).await;
    let fetched = fetch_all(cx, fleet, record, dir).await;
    // What could not be fetched stays where it is; what one host keeps does not keep others from being cleaned.
    let ends = stopped.iter().zip(&fetched);
    let may_clean: Vec<bool> = ends
        .map(|(stopped, fetched)| Closing { is_stopped: stopped.is_some(), is_fetched: *fetched }.may_clean())
        .collect();
    // Noted first: after a power cut, `--resume` must know why a host has no files.
    let cleaned = note_fetched(dir, record, &may_clean).is_ok()
        && clean_all(cx, fleet, record, false, &may_clean).await
        && !may_clean.contains(&false);
    let fetched = fetched.into_iter().all(|fetched| fetched);
    let last = stopped.into_iter().map(Option::flatten).collect();
    let mut record = record.clone();
    record.cleaned = cleaned;
    let written = record.write(dir);
    if !cleaned || written.is_err() {
        let dir = dir.display();
        let text = format!(
            "not every host could be cleaned; later: hcddl deploy fetch {dir}; hcddl deploy clean {dir}"
        );
        cx.warn(&text);
    } else if !record
        .hosts
        .iter()
        .any(|host| host.host.local && Path::new(&host.files_dir(&record.run)).exists())
    {
        // What `--local` used as the base directory of this machine.
        let _ = std::fs::remove_dir_all(dir.join("local"));
    }
    (last, fetched)
}

/// Remembers which hosts' files are complete here, so that `--resume` can tell them from lost ones.
fn note_fetched(dir: &Path, record: &Record, which: &[bool]) -> std::io::Result<()> {
    let mut roster = Roster::read(dir)?;
    let fetched = record.hosts.iter().zip(which).filter(|(_, is_fetched)| **is_fetched);
    roster.fetched.extend(fetched.map(|(host, _)| host.host.name.clone()));
    roster.write(dir)
}

/// Gives an order to every supervisor that can be reached.
pub async fn order_all(cx: &Context<'_>, fleet: &Fleet, record: &Record, order: Order) {
    let ordered = each_occupied(fleet, record, |index, remote| {
        let (host, run) = (record.hosts[index].clone(), record.run.clone());
        async move { controller::order(&remote, &host, &run, order).await }
    });
    for problem in ordered.await.into_iter().filter_map(Result::err) {
        cx.warn(&problem.to_string());
    }
}

/// Stops every host; what its supervisor said last, if it has one, for those that could be stopped.
async fn stop_all(cx: &Context<'_>, fleet: &Fleet, record: &Record) -> Vec<Option<Option<AgentStatus>>> {
    let stopped = each_occupied(fleet, record, |index, remote| {
        let (host, run) = (record.hosts[index].clone(), record.run.clone());
        async move { controller::stop(&remote, &host, &run).await }
    });
    let said = |stopped: Result<Option<AgentStatus>, _>| match stopped {
        Ok(last) => Some(last),
        Err(problem) => {
            let problem: Arc<RemoteError> = problem;
            cx.warn(&problem.to_string());
            None
        }
    };
    stopped.await.into_iter().map(said).collect()
}

/// Fetches from every host; from which ones it went well.
pub async fn fetch_all(cx: &Context<'_>, fleet: &Fleet, record: &Record, dir: &Path) -> Vec<bool> {
    let fetched = each_occupied(fleet, record, |index, remote| {
        let (host, run, dir) = (record.hosts[index].clone(), record.run.clone(), dir.to_owned());
        async move { controller::fetch(&remote, &host, &run, &dir).await }
    });
    let said = |fetched: Result<(), _>| said_good(cx, vec![fetched]);
    fetched.await.into_iter().map(said).collect()
}

/// Cleans those hosts that `which` says.
async fn clean_all(cx: &Context<'_>, fleet: &Fleet, record: &Record, cache: bool, which: &[bool]) -> bool {
    let cleaned = each_occupied(fleet, record, |index, remote| {
        let (host, run, wanted) = (record.hosts[index].clone(), record.run.clone(), which[index]);
        async move { if wanted { host.clean(&remote, &run, cache).await } else { Ok(false) } }
    });
    let cleaned = cleaned.await;
    let kept = record.hosts.iter().zip(&cleaned).filter(|(_, kept)| matches!(kept, Ok(true)));
    let places =
        Vec::from_iter(kept.map(|(host, _)| format!("{}:{}", host.host.name, host.files_dir(&record.run))));
    if !places.is_empty() {
        cx.warn(&format!("the files that your code wrote stay on the hosts, in {}", places.join(", ")));
    }
    said_good(cx, cleaned)
}

/// Whether nothing failed; what did is said.
fn said_good<T, E: ToString>(cx: &Context<'_>, results: Vec<Result<T, E>>) -> bool {
    let problems: Vec<E> = results.into_iter().filter_map(Result::err).collect();
    problems.iter().for_each(|problem| cx.warn(&problem.to_string()));
    problems.is_empty()
}

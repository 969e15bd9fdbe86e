//! Training on real hosts, or with processes on this machine.

pub(crate) mod autostart;
mod build;
pub(crate) mod by_inventory;
pub(crate) mod check;
mod delivery;
mod fetch;
mod hosts;
pub(super) mod ignored;
pub(crate) mod known;
pub(crate) mod logs;
mod members;
mod options;
mod peers;
pub(crate) mod programs;
mod reach;
mod registration;
pub(crate) mod render;
mod results;
mod run;
pub(crate) mod supervisor;
mod supplies;
pub(crate) mod survey;
pub(crate) mod target;
mod upkeep;
mod watch;

pub use build::{BuildOptions, build};
pub(crate) use hcddl_deploy::deploy::controller::roster::PythonOptions;
pub use hosts::{Hosts, InventoryOptions, JoinOptions};
pub use options::{Connection, Programs, RunOptions, StartOptions};
#[doc(hidden)]
pub use programs::python::set_python_bridge;
pub(crate) use run::detached;

use crate::app::{Context, Ending, Error};
use hcddl_deploy::deploy::controller::{HostState, Record};
use hcddl_deploy::deploy::gather::Gathered;
use std::path::PathBuf;

/// The result of [`start`], [`resume`] and [`fetch`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Deployed {
    /// The name of the run on its hosts.
    pub run: String,
    /// The local run directory.
    pub dir: PathBuf,
    /// Whether the call did all that was asked.
    pub ending: Ending,
    /// The last state of the hosts, if the call followed the run, or fetched from one that is still running.
    pub status: Option<Status>,
    /// The summary and the warnings about it, if results were fetched.
    pub results: Option<Gathered>,
}

/// The state of a deployment.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The run's name, its hosts and their nodes.
    pub record: Record,
    /// The state of each host, in the order of the record.
    pub hosts: Vec<HostState>,
}

/// The result of [`stop`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Stopped {
    /// The run's name, its hosts and their nodes.
    pub record: Record,
    /// [`Ending::Failed`] if a host did not confirm; a warning names it.
    pub ending: Ending,
}

/// Uploads a scenario, trains, fetches the results and cleans the hosts, like `hcddl deploy run`.
///
/// Cancellation stops the nodes and fetches their state, from which [`resume`] continues.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// use hcddl::app::deploy::{Hosts, InventoryOptions, Programs, StartOptions};
///
/// let hosts = Hosts::Inventory(InventoryOptions::new("hosts.ini"));
/// let programs = Programs::new("/usr/local/bin/hcddl");
/// let options = StartOptions::new(Scenario::file("scenario.yml"), hosts, programs);
/// if let Some(results) = deploy::start(&cx, &options)?.results {
///     println!("accuracy: {:?}", results.summary.accuracy);
/// }
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The scenario or the inventory is invalid, or a host cannot start its nodes.
pub fn start(cx: &Context<'_>, options: &StartOptions) -> Result<Deployed, Error> {
    cx.call(|| block_on(run::start(options, cx)))
}

/// Asks every host for the state of its nodes.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let status = deploy::status(&cx, &deploy::RunOptions::new("runs/first"))?;
/// let is_over = status.hosts.iter().all(|host| host.over);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The directory holds no deployed run. Unreachable hosts are part of the result.
pub fn status(cx: &Context<'_>, options: &RunOptions) -> Result<Status, Error> {
    cx.call(|| block_on(known::status(cx, options)))
}

/// Follows a run to its end without controlling it. Cancellation ends only the watching.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let watched = deploy::watch(&cx, &deploy::RunOptions::new("runs/first"))?;
/// assert_eq!(watched.ending, Ending::Done);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The directory holds no deployed run.
pub fn watch(cx: &Context<'_>, options: &RunOptions) -> Result<Deployed, Error> {
    cx.call(|| block_on(watch::watch(cx, options)))
}

/// Stops a run's nodes. Their files stay on the hosts, for [`fetch`] and [`resume`].
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let stopped = deploy::stop(&cx, &deploy::RunOptions::new("runs/first"))?;
/// assert_eq!(stopped.ending, Ending::Done);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The directory holds no deployed run.
pub fn stop(cx: &Context<'_>, options: &RunOptions) -> Result<Stopped, Error> {
    cx.call(|| block_on(known::stop(cx, options)))
}

/// Copies the nodes' output into the local run directory and summarises it.
///
/// In mid-run this gives the latest model. While a controller is attached, the output goes into `snapshot/` there.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let fetched = deploy::fetch(&cx, &deploy::RunOptions::new("runs/first"))?;
/// let metrics = std::fs::read_to_string(fetched.dir.join("metrics.csv"))?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The directory holds no deployed run.
pub fn fetch(cx: &Context<'_>, options: &RunOptions) -> Result<Deployed, Error> {
    cx.call(|| block_on(fetch::fetch(options, cx)))
}

/// Restarts the stopped nodes of a run, and follows it to its end as [`start`] does.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let programs = deploy::Programs::new("/usr/local/bin/hcddl");
/// let resumed = deploy::resume(&cx, &deploy::RunOptions::new("runs/first"), &programs)?;
/// assert_eq!(resumed.ending, Ending::Done);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The directory holds no deployed run, another controller is attached, the data has changed, or too few hosts are left.
pub fn resume(cx: &Context<'_>, options: &RunOptions, programs: &Programs) -> Result<Deployed, Error> {
    cx.call(|| block_on(run::resume::resume(options, programs, cx)))
}

/// Stops a run and removes its files from the hosts; with `cache`, also the cached executables and data.
pub(crate) fn clean(cx: &Context<'_>, options: &RunOptions, cache: bool) -> anyhow::Result<Stopped> {
    block_on(known::clean(cx, options, cache))
}

fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(work)
}

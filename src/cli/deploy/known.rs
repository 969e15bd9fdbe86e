//! Runs that were started before: `hcddl deploy status`, `watch`, `stop`, `clean`, `fetch`.

use super::args::{KnownArgs, ReachArgs, named_or_latest};
use super::by_inventory::{self, InventoryArgs};
use super::{progress, results};
use crate::app::deploy::by_inventory::Task;
use crate::app::deploy::{self, RunOptions, Status, Stopped};
use crate::cli::terminal::{Terminal, context};
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use hcddl_sim::study::dir::{DEPLOYMENTS, file};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    known: KnownArgs,
    #[command(flatten)]
    hosts: InventoryArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct StopArgs {
    #[command(flatten)]
    known: KnownArgs,
    #[command(flatten)]
    hosts: InventoryArgs,
}

#[derive(Debug, Args)]
pub struct CleanArgs {
    #[command(flatten)]
    known: KnownArgs,
    #[command(flatten)]
    hosts: InventoryArgs,
    /// Also remove cached binaries and data from the hosts
    #[arg(long)]
    cache: bool,
}

#[derive(Debug, Args)]
pub struct WatchArgs {
    /// The local run directory, or its name under runs/ [default: the latest]
    #[arg(value_name = "RUN")]
    run: Option<PathBuf>,
    #[command(flatten)]
    reach: ReachArgs,
}

pub fn watch(args: &WatchArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = RunOptions {
        connection: args.reach.connection(),
        ..RunOptions::new(named_or_latest(args.run.as_ref())?)
    };
    crate::cli::interrupt::announce_as("no longer watching; the run continues");
    let watched = deploy::watch(&Terminal::new(false, true).into_context(registry), &options)?;
    if let Some(Status { record, hosts }) = &watched.status {
        output::screen(&progress::table(record, hosts))?;
    }
    let dir = watched.dir.display();
    if watched.ending == Ending::Failed {
        let next = format!(
            "`hcddl deploy logs {dir}` shows why, and `hcddl deploy run --resume {dir}` continues it"
        );
        output::note("not finished", &format!("the run was stopped or has failed; {next}"));
    }
    Ok(confirm(watched.ending, &format!("the run has finished; next: hcddl deploy fetch {dir}")))
}

pub fn status(args: &StatusArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if let Some(hosts) = args.hosts.hosts() {
        return by_inventory::execute(&hosts, &args.known, Task::List, args.json, registry);
    }
    let status = deploy::status(&context(registry), &args.known.or_latest()?)?;
    let Status { record, hosts } = &status;
    output::result(&if args.json {
        format!("{:#}\n", serde_json::json!({"run": record.run, "hosts": results::hosts_json(&status)}))
    } else {
        format!("{}: {}\n{}", record.run, progress::line(record, hosts), progress::table(record, hosts))
    })?;
    Ok(if hosts.iter().all(|host| host.problem.is_none()) { Ending::Done } else { Ending::Failed })
}

pub fn stop(args: &StopArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if let Some(hosts) = args.hosts.hosts() {
        return by_inventory::execute(&hosts, &args.known, Task::Stop, false, registry);
    }
    let Stopped { record, ending } = deploy::stop(&context(registry), &args.known.named()?)?;
    let text = format!("stopped `{}`; its files are on the hosts until `hcddl deploy clean`", record.run);
    Ok(confirm(ending, &text))
}

pub fn clean(args: &CleanArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if let Some(hosts) = args.hosts.hosts() {
        return by_inventory::execute(
            &hosts,
            &args.known,
            Task::Clean { cache: args.cache },
            false,
            registry,
        );
    }
    let options = args.known.named()?;
    let Some(study) = [options.run.clone(), PathBuf::from("runs").join(&options.run)]
        .into_iter()
        .find(|dir| dir.join(file::STUDY).is_file())
    else {
        return clean_run(&options, args.cache, registry);
    };
    let (mut visited, mut is_clean) = (std::collections::BTreeSet::new(), true);
    // The latest first: it may still need the cached program in order to stop.
    for dir in deploy::known::all_in(&study.join(DEPLOYMENTS)).into_iter().rev() {
        let record = deploy::known::read(&dir)?;
        let has_new_hosts = visited.insert(Vec::from_iter(record.hosts.into_iter().map(|own| own.host.name)));
        if !record.cleaned || args.cache && has_new_hosts {
            is_clean &= clean_run(&args.known.options(dir), args.cache, registry)? == Ending::Done;
        }
    }
    Ok(confirm(
        deploy::known::ending(is_clean),
        &format!("no run of `{}` is left on the hosts", study.display()),
    ))
}

fn clean_run(options: &RunOptions, cache: bool, registry: &Registry) -> anyhow::Result<Ending> {
    let Stopped { record, ending } = deploy::clean(&context(registry), options, cache)?;
    Ok(confirm(
        ending,
        &format!(
            "removed `{}` from {}",
            record.run,
            hcddl_report::terminal::counted(record.hosts.len(), "host")
        ),
    ))
}

pub fn fetch(args: &KnownArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let fetched = deploy::fetch(&context(registry), &args.or_latest()?)?;
    if let (Some(Status { record, hosts }), Some(results)) = (&fetched.status, &fetched.results) {
        results.warnings.iter().for_each(|warning| output::note("warning", warning));
        output::result(&format!("still running: {}\n", progress::line(record, hosts)))?;
        let model = fetched.dir.join(hcddl_runtime::record::rundir::file::MODEL);
        if model.is_file() {
            output::result(&format!("model of version {}: {}\n", results.summary.commits, model.display()))?;
        }
    } else {
        fetched.results.iter().try_for_each(|results| results::show(&fetched.dir, results))?;
    }
    Ok(confirm(fetched.ending, &format!("fetched the available results into `{}`", fetched.dir.display())))
}

fn confirm(ending: Ending, text: &str) -> Ending {
    if ending == Ending::Done {
        output::note("done", text);
    }
    ending
}

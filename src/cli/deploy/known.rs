//! Runs that were started before: `hcddl deploy status`, `stop`, `clean`, `fetch`.

use super::args::KnownArgs;
use super::{progress, results};
use crate::app::deploy::{self, Status, Stopped};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;

#[derive(Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    known: KnownArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct CleanArgs {
    #[command(flatten)]
    known: KnownArgs,
    /// Also remove cached binaries and data from the hosts
    #[arg(long)]
    cache: bool,
}

pub fn status(args: &StatusArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let status = deploy::status(&context(registry), &args.known.options())?;
    let Status { record, hosts } = &status;
    output::result(&if args.json {
        format!("{:#}\n", serde_json::json!({"run": record.run, "hosts": results::hosts_json(&status)}))
    } else {
        format!("{}: {}\n{}", record.run, progress::line(record, hosts), progress::table(record, hosts))
    })?;
    Ok(if hosts.iter().all(|host| host.problem.is_none()) { Ending::Done } else { Ending::Failed })
}

pub fn stop(args: &KnownArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let Stopped { record, ending } = deploy::stop(&context(registry), &args.options())?;
    let text = format!("stopped `{}`; its files are on the hosts until `hcddl deploy clean`", record.run);
    Ok(confirm(ending, &text))
}

pub fn clean(args: &CleanArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let Stopped { record, ending } = deploy::clean(&context(registry), &args.known.options(), args.cache)?;
    Ok(confirm(ending, &format!("removed `{}` from {} hosts", record.run, record.hosts.len())))
}

pub fn fetch(args: &KnownArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let fetched = deploy::fetch(&context(registry), &args.options())?;
    fetched.results.iter().try_for_each(results::show)?;
    Ok(confirm(fetched.ending, &format!("fetched the available results into `{}`", fetched.dir.display())))
}

fn confirm(ending: Ending, text: &str) -> Ending {
    if ending == Ending::Done {
        output::note("done", text);
    }
    ending
}

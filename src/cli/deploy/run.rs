//! `hcddl deploy run`

use super::args::TargetArgs;
use super::{plan, progress, results};
use crate::app::deploy::{self, Hosts, Programs, RunOptions, StartOptions};
use crate::cli::terminal::Terminal;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,
    /// Output directory; must be empty or new [default: runs/<run>]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Restart the stopped nodes of this run and attach to it
    #[arg(long, value_name = "RUN", conflicts_with_all = [
        "file", "from", "out", "detach", "dry_run", "inventory", "local", "seed", "sets", "data_dir", "timing_only", "schedule",
        "inventory_json", "group", "limit", "devices", "user", "private_key"
    ])]
    resume: Option<PathBuf>,
    /// With --resume: stop the run's active controller and take over
    #[arg(long, requires = "resume")]
    take_over: bool,
    /// Return once the run has started and leave it running
    #[arg(long)]
    detach: bool,
    /// Only show the plan, like `hcddl deploy plan`
    #[arg(long)]
    dry_run: bool,
    /// Hide progress and notes
    #[arg(short, long)]
    quiet: bool,
    /// Watch it live in a browser, as with `hcddl view`
    #[arg(long, conflicts_with_all = ["detach", "dry_run"])]
    view: bool,
    /// A program to start for each node instead of hcddl, by its path on the hosts
    #[arg(long, value_name = "PATH", hide = true)]
    node_program: Option<PathBuf>,
    /// Write TensorBoard events to the run directory during the run
    #[arg(long)]
    tensorboard: bool,
}

impl RunArgs {
    pub fn viewed(&self) -> Option<PathBuf> {
        let resumed = || deploy::known::find(self.resume.as_ref()?).ok();
        self.view.then(|| crate::cli::view::served(resumed().as_ref().or(self.out.as_ref())))
    }
}

pub fn execute(args: &RunArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if args.dry_run {
        return plan::execute(&args.target, registry);
    }
    let cx = &Terminal::new(args.quiet, !args.target.json).into_context(registry);
    let programs = Programs { node_program: args.node_program.clone(), ..args.target.programs()? };
    let deployed = if let Some(run) = args.resume.clone() {
        let join = if let Ok(Hosts::Join(join)) = args.target.hosts() { Some(join) } else { None };
        let options = RunOptions {
            run,
            connection: args.target.reach.connection(),
            take_over: args.take_over,
            join,
            tensorboard: args.tensorboard,
        };
        deploy::resume(cx, &options, &programs)?
    } else {
        let options = StartOptions {
            programs,
            out: args.out.clone(),
            detach: args.detach,
            tensorboard: args.tensorboard,
            ..args.target.options()?
        };
        deploy::start(cx, &options)?
    };
    show(args, &deployed)?;
    Ok(deployed.ending)
}

fn show(args: &RunArgs, deployed: &deploy::Deployed) -> anyhow::Result<()> {
    if args.detach && deployed.ending == Ending::Done {
        let dir = deployed.dir.display();
        output::note("started", &format!("`{}`; next: hcddl deploy watch {dir}", deployed.run));
        return output::result(&format!("{dir}\n"));
    }
    if let Some(status) = deployed.status.as_ref().filter(|_| args.target.json) {
        let summary = match &deployed.results {
            Some(results) => Some(hcddl_report::read::run::record(&deployed.dir)?.beside(&results.summary)),
            None => None,
        };
        let all = serde_json::json!({
            "run": deployed.run, "directory": deployed.dir, "hosts": results::hosts_json(status), "summary": summary,
        });
        return output::result(&format!("{all:#}\n"));
    }
    if let Some(results) = &deployed.results {
        results::show(&deployed.dir, results)?;
    }
    deployed
        .status
        .iter()
        .try_for_each(|status| output::result(&progress::table(&status.record, &status.hosts)))
}

//! `hcddl deploy run`

use super::args::TargetArgs;
use super::{plan, progress, results};
use crate::app::Context;
use crate::app::deploy::{self, Hosts, Programs, RunOptions, StartOptions, autostart};
use crate::cli::terminal::Terminal;
use crate::cli::{Ending, Usage, output};
use clap::Args;
use hcddl_deploy::deploy::agent::autostart::Service;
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
        "inventory_json", "group", "limit", "devices", "user", "private_key", "emulate"
    ])]
    resume: Option<PathBuf>,
    /// With --resume: stop the run's active controller and take over
    #[arg(long, requires = "resume")]
    take_over: bool,
    /// Return once the run has started and leave it running
    #[arg(long)]
    detach: bool,
    /// Leave the run to a systemd user service, which resumes it after a reboot; needs --out or --resume
    #[arg(long, conflicts_with_all = ["detach", "dry_run", "view", "json"])]
    autostart: bool,
    /// Stop and remove the service of this run, which can then be resumed
    #[arg(long, value_name = "RUN", exclusive = true)]
    remove_autostart: Option<PathBuf>,
    /// Be the service of --autostart
    #[arg(long, hide = true)]
    as_service: bool,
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
    fn programs(&self) -> anyhow::Result<Programs> {
        Ok(Programs { node_program: self.node_program.clone(), ..self.target.programs()? })
    }

    fn start_options(&self) -> anyhow::Result<StartOptions> {
        Ok(StartOptions {
            programs: self.programs()?,
            out: self.out.clone(),
            detach: self.detach,
            tensorboard: self.tensorboard,
            ..self.target.options()?
        })
    }

    fn resume_options(&self, run: PathBuf) -> RunOptions {
        let join = if let Ok(Hosts::Join(join)) = self.target.hosts() { Some(join) } else { None };
        RunOptions {
            run,
            connection: self.target.reach.connection(),
            take_over: self.take_over,
            join,
            tensorboard: self.tensorboard,
        }
    }

    pub fn viewed(&self) -> Option<PathBuf> {
        let resumed = || deploy::known::find(self.resume.as_ref()?).ok();
        self.view.then(|| crate::cli::view::served(resumed().as_ref().or(self.out.as_ref())))
    }
}

pub fn execute(args: &RunArgs, service_arguments: &[String], registry: &Registry) -> anyhow::Result<Ending> {
    if args.dry_run {
        return plan::execute(&args.target, registry);
    }
    let cx = &Terminal::new(args.quiet, !args.target.json).into_context(registry);
    if let Some(run) = &args.remove_autostart {
        let dir = deploy::known::find(run).unwrap_or(run.clone());
        return autostart::remove(cx, &Service::of_run(&dir)).map(|()| Ending::Done);
    }
    if args.autostart || args.as_service {
        return service(cx, args, service_arguments);
    }
    let deployed = match args.resume.clone() {
        Some(run) => deploy::resume(cx, &args.resume_options(run), &args.programs()?)?,
        None => deploy::start(cx, &args.start_options()?)?,
    };
    show(args, &deployed)?;
    Ok(deployed.ending)
}

/// Installs the service of a run, or is that service.
fn service(cx: &Context<'_>, args: &RunArgs, arguments: &[String]) -> anyhow::Result<Ending> {
    let dir = args.resume.as_deref().map(deploy::known::find).transpose()?.or(args.out.clone());
    let dir = dir
        .ok_or(Usage("--autostart needs --out, where the service finds the run after a reboot".to_owned()))?;
    let start = args.resume.is_none().then(|| args.start_options()).transpose()?;
    if args.autostart {
        if let Some(start) = &start {
            autostart::prepare(cx, start, &dir)?;
        }
        autostart::install(cx, &Service::of_run(&dir), &[arguments, &["--as-service".to_owned()]].concat())?;
        return Ok(Ending::Done);
    }
    if Service::is_trial() {
        return autostart::try_as_service(cx, start.as_ref(), &args.resume_options(dir))
            .map(|()| Ending::Done);
    }
    let deployed = autostart::serve(cx, start.as_ref(), &args.resume_options(dir), &args.programs()?)?;
    show(args, &deployed)?;
    // systemd would restart a service that has failed for good.
    Ok(if Service::of_run(&deployed.dir).is_installed() { deployed.ending } else { Ending::Done })
}

fn show(args: &RunArgs, deployed: &deploy::Deployed) -> anyhow::Result<()> {
    if args.detach && deployed.ending == Ending::Done {
        let dir = deployed.dir.display();
        output::note("started", &format!("`{}`; next: hcddl deploy watch {dir}", deployed.run));
        return output::result(&format!("{dir}\n"));
    }
    if let Some(status) = deployed.status.as_ref().filter(|_| args.target.json) {
        let summary = match &deployed.results {
            Some(_) => Some(hcddl_report::read::run::record(&deployed.dir)?.stored()),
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
        .try_for_each(|status| output::screen(&progress::table(&status.record, &status.hosts)))
}

//! `hcddl deploy run`

mod restore;
mod resume;

use super::args::TargetArgs;
use super::progress::{self, Progress};
use super::target::{self, Target, address};
use super::{known, plan, results, supplies};
use crate::cli::{Ending, Usage, interrupt, output};
use clap::Args;
use hcddl_deploy::deploy::agent::Ended;
use hcddl_deploy::deploy::controller::{
    self, End, Fleet, Hold, HostRecord, HostState, Parcel, Probe, RECORD, Record, follow, random_hex,
};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::remote::Program;
use hcddl_deploy::deploy::{Deployment, placement};
use hcddl_learn::Learner;
use hcddl_plan::measure::metrics::Metric;
use hcddl_plan::measure::outcome::Summary;
use hcddl_plan::registry::Registry;
use hcddl_sim::record::rundir::{RunDir, file, file_name};
use hcddl_sim::record::utc;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Output directory; must be empty or new [default: runs/<run>]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Restart the stopped nodes of this run and attach to it
    #[arg(long, value_name = "RUN", conflicts_with_all = [
        "file", "out", "detach", "dry_run", "inventory", "local", "seed", "sets", "data_dir", "timing_only", "schedule"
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
    /// No table at the end either.
    #[arg(skip)]
    silent: bool,
    /// A program to start for each node instead of hcddl, by its path on the hosts
    #[arg(long, value_name = "PATH", hide = true)]
    node_program: Option<PathBuf>,
}

impl RunArgs {
    /// As `hcddl deploy run --quiet --out OUT`, and without the table at the end.
    pub fn quiet(target: TargetArgs, out: &Path) -> Self {
        Self {
            target,
            out: Some(out.to_owned()),
            resume: None,
            take_over: false,
            detach: false,
            dry_run: false,
            quiet: true,
            silent: true,
            node_program: None,
        }
    }
}

/// A run that is on its way.
struct Run<'a> {
    args: &'a RunArgs,
    dir: PathBuf,
    record: Record,
    fleet: Fleet,
    interrupt: Arc<AtomicBool>,
    /// Nobody else writes into `dir`.
    _hold: Hold,
}

pub async fn execute(args: &RunArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if args.dry_run {
        return plan::execute(&args.target, registry);
    }
    if let Some(dir) = &args.resume {
        return resume::resume(args, dir, registry).await;
    }
    let mut args = args.clone();
    let nodes = |args: &TargetArgs| -> anyhow::Result<usize> {
        Ok(crate::cli::session::load(args.file()?, &args.scenario, registry)?.plan.nodes.len())
    };
    // Devices that came by themselves can be reached as long as this is open.
    let desk = match args.target.join {
        Some(_) if args.detach => {
            let text = "--detach needs hosts that can be reached again; devices of --join come to a controller that waits";
            return Err(Usage(text.to_owned()).into());
        }
        Some(_) => {
            let nodes = nodes(&args.target)?;
            args.target.wait_for_devices(nodes).await?
        }
        None => None,
    };
    let ended = deploy(&args, registry).await;
    drop(desk);
    ended
}

/// Says which settings of `evaluation` only a simulation can follow.
fn warn_of_what_is_left_out(target: &Target, registry: &Registry) {
    let metrics = &target.session.plan.evaluation.metrics;
    let is_of_all = |name: &&String| {
        registry.metrics.get(name).is_ok_and(|row| matches!(row.build, Metric::OfAll(_) | Metric::Clients))
    };
    for name in metrics.iter().filter(is_of_all) {
        output::note(
            "warning",
            &format!("the metric `{name}` is left out: only a simulation sees all nodes"),
        );
    }
    if target.session.plan.evaluation.keep_models {
        output::note(
            "warning",
            "`evaluation.keep_models` has no effect on devices; `hcddl replay RUN_DIR --out DIR` writes the models afterwards",
        );
    }
}

async fn deploy(args: &RunArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let target = Target::load(&args.target, registry)?;
    // What is wrong with data or model is found before anything is pushed.
    let has_data = target.session.plan.deploy.settings.data_on_device.is_none();
    let learner = has_data.then(|| target.session.learner()).transpose()?;
    warn_of_what_is_left_out(&target, registry);
    let interrupt = interrupt::flag();
    let reach = &args.target.reach;
    let (hosts, forks) = (target.hosts.clone(), usize::from(reach.forks));
    let fleet = match args.target.join {
        Some(_) => Fleet::joined(hosts, &args.target.joined, reach.timeout(), forks)?,
        None => Fleet::connect(hosts, reach.timeout(), forks).await?,
    };
    let mut probes = target::probe_all(&fleet).await?;
    if args.target.join.is_some() {
        // Where somebody reached its shell tells nothing about where it came here from.
        probes.iter_mut().for_each(|probe| probe.own_address = None);
    }
    let programs = programs(args, args.target.local, &target.hosts, &probes)?;
    let (dir, record, parcel) = prepare(args, &target, learner, &probes, &programs)?;
    let hold = Hold::take(&dir, false)?;
    let run = Run { args, dir, record, fleet, interrupt, _hold: hold };
    let started = run.start(&probes, &programs, &parcel).await;
    if let Err(error) = started {
        run.end().await;
        run.fleet.close().await;
        // What is left somewhere is found by the record here.
        if known::read(&run.dir)?.cleaned {
            results::clear_unless_begun(&run.dir)?;
        }
        return if run.interrupt.load(Ordering::SeqCst) { Ok(Ending::Interrupted) } else { Err(error) };
    }
    if args.detach {
        let name = run.dir.display();
        output::note("started", &format!("`{0}`; next: hcddl deploy status {name}", run.record.run));
        output::result(&format!("{name}\n"))?;
        run.fleet.close().await;
        return Ok(Ending::Done);
    }
    run.follow(registry).await
}

/// The program for each host; `None` where this very file can be used, or the host has one.
fn programs(
    args: &RunArgs,
    is_local: bool,
    hosts: &[Host],
    probes: &[Probe],
) -> anyhow::Result<Vec<Option<Arc<Program>>>> {
    let binaries = args.target.binaries()?;
    let mut read: BTreeMap<PathBuf, Arc<Program>> = BTreeMap::new();
    let mut programs = Vec::new();
    for (host, probe) in hosts.iter().zip(probes) {
        if is_local || host.program.is_some() {
            programs.push(None);
            continue;
        }
        let path = binaries.choose(&host.name, probe).map_err(Usage)?;
        if !read.contains_key(&path) {
            let bytes =
                std::fs::read(&path).map_err(|error| Usage(format!("{}: {error}", path.display())))?;
            read.insert(path.clone(), Arc::new(Program::new(bytes)));
        }
        programs.push(read.get(&path).cloned());
    }
    Ok(programs)
}

/// Where a host finds its program: as the inventory says, where it is pushed to, or `own`.
fn program_path(host: &Host, base: &str, pushed: Option<&Program>, own: &str) -> String {
    let pushed = pushed.map(|program| format!("{base}/bin/{}/hcddl", program.hash()));
    host.program.clone().or(pushed).unwrap_or_else(|| own.to_owned())
}

/// Names the run and makes its local directory, complete but for the results.
fn prepare(
    args: &RunArgs,
    target: &Target<'_>,
    learner: Option<Arc<dyn Learner>>,
    probes: &[Probe],
    programs: &[Option<Arc<Program>>],
) -> anyhow::Result<(PathBuf, Record, Parcel)> {
    let plan = &target.session.plan;
    let stamp = utc::stamp(SystemTime::now());
    let run = format!("{stamp}-{}-{}", file_name(&plan.name), random_hex(3)?);
    let addresses: Vec<_> =
        target.hosts.iter().zip(probes).map(|(host, probe)| address(host, probe)).collect();
    let deployment = placement::deployment(&run, plan, &target.seats, &target.hosts, &addresses);
    // Absolute, since hosts of this machine are told of paths below it.
    let out = std::path::absolute(args.out.clone().unwrap_or(Path::new("runs").join(&run)))?;
    let dir = RunDir::create(Some(&out), &plan.name)?;
    let own = hcddl_files::program()?.display().to_string();
    let hosts =
        target.hosts.iter().zip(probes).zip(programs).enumerate().map(|(index, ((host, probe), program))| {
            let base = match args.target.local {
                true => dir.join("local").display().to_string(),
                false => format!("{}/.hcddl", probe.home.trim_end_matches('/')),
            };
            let program = program_path(host, &base, program.as_deref(), &own);
            HostRecord { host: host.clone(), base, program, nodes: target.nodes_of(index) }
        });
    let record = Record {
        run,
        root: plan.nodes.first().filter(|node| node.neighbours.is_empty()).map(|node| node.name.to_string()),
        rounds: plan.stop.rounds,
        lease: plan.deploy.settings.lease.0,
        detached: args.detach,
        cleaned: false,
        hosts: hosts.collect(),
    };
    dir.write(file::PLAN, &target.session.effective()?)?;
    target.session.record(&dir, learner.as_deref())?;
    // The parcel holds the data once more.
    drop(learner);
    let scenario = std::path::absolute(args.target.file()?)?;
    controller::checkout::record(scenario.parent().unwrap_or(Path::new("/")), dir.path())?;
    dir.write(Deployment::FILE, &deployment.to_json())?;
    record
        .write(dir.path())
        .map_err(|error| anyhow::anyhow!("cannot write `{}`: {error}", dir.join(RECORD).display()))?;
    let parcel = supplies::parcel(&target.session, deployment, !args.detach, args.node_program.clone())?;
    Ok((dir.path().to_owned(), record, parcel))
}

impl Run<'_> {
    fn note(&self, kind: &str, text: &str) {
        if !self.args.quiet {
            output::note(kind, text);
        }
    }

    /// Brings everything to all hosts, and only then starts anything.
    async fn start(
        &self,
        probes: &[Probe],
        programs: &[Option<Arc<Program>>],
        parcel: &Parcel,
    ) -> anyhow::Result<()> {
        let parcel = Arc::new(parcel.clone());
        let launched = self.fleet.each(|index, remote| {
            let (host, machine) = (self.record.hosts[index].clone(), probes[index].machine.clone());
            let (program, parcel, stop) =
                (programs[index].clone(), Arc::clone(&parcel), Arc::clone(&self.interrupt));
            async move {
                if stop.load(Ordering::SeqCst) {
                    return Err(remote.failed("begin", "interrupted".to_owned()));
                }
                controller::launch(&remote, &host, &machine, program.as_deref(), &parcel).await
            }
        });
        let launched = all(launched.await)?;
        let pushed = launched.iter().filter(|launched| launched.program).count();
        let data: usize = launched.iter().map(|launched| launched.data).sum();
        let text =
            format!("{} hosts ready; program pushed to {pushed}, {data} data files pushed", launched.len());
        self.note("pushed", &text);
        let started = self.fleet.each(|index, remote| {
            let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
            async move { controller::start(&remote, &host, &run).await }
        });
        let started = all(started.await)?;
        for (host, started) in self.record.hosts.iter().zip(started) {
            if let Err(other) = started {
                let (host, run) = (&host.host.name, &self.record.run);
                anyhow::bail!(
                    "`{host}` is taken by the run `{other}`, so `{run}` was not started; wait for it, or end it: hcddl \
                     deploy stop {other} (or its directory, if `--out` named one)"
                );
            }
        }
        Ok(())
    }

    async fn follow(mut self, registry: &Registry) -> anyhow::Result<Ending> {
        let ended = self.follow_and_end(registry).await;
        self.fleet.close().await;
        ended
    }

    async fn follow_and_end(&mut self, registry: &Registry) -> anyhow::Result<Ending> {
        let (end, states) = {
            let mut progress = Progress::new(&self.record, self.args.quiet || self.args.target.json);
            let followed = follow(&self.fleet, &self.record, &self.interrupt, &mut progress).await;
            progress.clear();
            followed
        };
        // Devices that came by themselves are reached only as long as they are connected: there the run ends.
        if let End::RootLost(how) = &end
            && self.args.target.join.is_none()
        {
            // The others wait for it; they need no controller for that.
            known::order_all(&self.fleet, &self.record, hcddl_deploy::deploy::agent::Order::Detach).await;
            self.record.detached = true;
            self.record.write(&self.dir)?;
            let root = self.record.root.clone().unwrap_or_default();
            let dir = self.dir.display();
            output::note(
                "error",
                &format!(
                    "`{root}` is lost ({how}); the other nodes wait for it: `hcddl deploy run --resume {dir}` starts it \
                     again from its last checkpoint, `hcddl deploy clean {dir}` ends the run"
                ),
            );
            return Ok(Ending::Failed);
        }
        if end == End::Interrupted {
            self.note("interrupted", "stopping the nodes and fetching what there is");
        }
        let by_others = states.iter().find_map(|state| match state.status.as_ref()?.ended {
            Some(Ended::Stopped) => Some("from elsewhere"),
            Some(Ended::LeaseExpired) => {
                Some("since this controller was silent for longer than `deploy.lease`")
            }
            _ => None,
        });
        let by_others = by_others.filter(|_| end != End::Interrupted);
        let (stopped, fetched) = if let Some(why) = by_others {
            let text = format!("{why}: its files stay on the hosts, for `--resume` or `hcddl deploy clean`");
            self.note("stopped", &text);
            (
                vec![None; states.len()],
                known::fetch_all(&self.fleet, &self.record, &self.dir).await.into_iter().all(|f| f),
            )
        } else {
            self.end().await
        };
        // What a supervisor said when it ended is newer than what was followed.
        let states: Vec<HostState> = states
            .into_iter()
            .zip(stopped)
            .map(|(state, last)| HostState { status: last.or(state.status), ..state })
            .collect();
        // Stand-ins leave no results.
        let real = self.args.node_program.is_none();
        let gathered = real.then(|| results::gather(&self.dir, registry)).transpose()?;
        self.report(&states, gathered.as_ref().map(|gathered| &gathered.summary))?;
        // A node without a result may never have trained: that must not look like a good run.
        let complete = gathered.as_ref().is_none_or(|gathered| gathered.nodes.iter().all(Option::is_some));
        let stalled = gathered.as_ref().is_some_and(|gathered| gathered.summary.reason.problem().is_some());
        if let Some(gathered) = gathered.filter(|_| !self.args.target.json && !self.args.silent) {
            results::show(&gathered)?;
        }
        Ok(match end {
            End::Interrupted => Ending::Interrupted,
            _ if stalled || by_others.is_some() => Ending::Failed,
            _ if succeeded(&self.record, &states) && complete && fetched => Ending::Done,
            _ => Ending::Failed,
        })
    }

    fn report(&self, states: &[HostState], summary: Option<&Summary>) -> anyhow::Result<()> {
        self.note("run directory", &self.dir.display().to_string());
        if self.args.silent {
            return Ok(());
        }
        if self.args.target.json {
            let hosts = states.iter().zip(&self.record.hosts);
            let hosts = hosts.map(|(state, host)| {
                serde_json::json!({"host": host.host.name, "state": state.status, "problem": state.problem})
            });
            let all = serde_json::json!({
                "run": self.record.run, "directory": self.dir, "hosts": hosts.collect::<Vec<_>>(),
                "summary": summary,
            });
            return output::result(&format!("{all:#}\n"));
        }
        output::result(&progress::table(&self.record, states))
    }

    /// Stops everything, fetches what there is, and leaves nothing on the hosts but programs and data. What cannot be
    /// done is said; it stops nothing else. The last words of supervisors, and whether everything was fetched.
    async fn end(&self) -> (Vec<Option<hcddl_deploy::deploy::agent::AgentStatus>>, bool) {
        known::end(&self.fleet, &self.record, &self.dir).await
    }
}

/// All results, or the errors of all hosts as one.
fn all<T>(results: Vec<Result<T, Arc<hcddl_deploy::deploy::remote::RemoteError>>>) -> anyhow::Result<Vec<T>> {
    let problems: Vec<String> =
        results.iter().filter_map(|r| r.as_ref().err()).map(ToString::to_string).collect();
    if !problems.is_empty() {
        anyhow::bail!("{}", problems.join("\nerror: "));
    }
    Ok(results.into_iter().flatten().collect())
}

/// A tree has done well when its root has, peers when all have.
fn succeeded(record: &Record, states: &[HostState]) -> bool {
    let mut nodes = states.iter().filter_map(|state| state.status.as_ref()).flat_map(|status| &status.nodes);
    let expected: usize = record.hosts.iter().map(|host| host.nodes.len()).sum();
    match &record.root {
        Some(root) => nodes.any(|node| node.name == *root && node.succeeded()),
        None => nodes.filter(|node| node.succeeded()).count() == expected,
    }
}

//! Starts a deployment and follows it to its end.

mod absent;
pub(crate) mod detached;
mod first_commit;
mod follow;
mod late;
mod restore;
pub(super) mod resume;

use super::programs::Installer;
use super::reach::Reach;
use super::target::Target;
use super::{Deployed, StartOptions, known, registration, results, supplies};
use crate::app::{Context, Ending, Usage};
use hcddl_deploy::deploy::controller::roster::Roster;
use hcddl_deploy::deploy::controller::{
    self, Fleet, Hold, HostRecord, HostState, Location, Parcel, Probe, RECORD, Record, random_hex,
};
use hcddl_deploy::deploy::live::Mirror;
use hcddl_deploy::deploy::remote::RemoteError;
use hcddl_deploy::deploy::{Deployment, placement};
use hcddl_learn::Learner;
use hcddl_plan::measure::metrics::Metric;
use hcddl_plan::plan::Plan;
use hcddl_report::terminal::counted;
use hcddl_report::terminal::seconds;
use hcddl_runtime::record::rundir::{RunDir, file, file_name};
use hcddl_runtime::record::utc;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Instant, SystemTime};

/// A run that is on its way.
struct Run<'a> {
    cx: &'a Context<'a>,
    installer: Installer<'a>,
    plan: &'a Plan,
    reach: Reach,
    roster: Roster,
    /// The run's files and keys, as long as a host may still come for them.
    parcel: Option<Parcel>,
    dir: PathBuf,
    record: Record,
    fleet: Fleet,
    interrupt: Arc<AtomicBool>,
    mirror: Arc<Mirror>,
    /// Nobody else writes into `dir`. A detached run leaves it to `fetch` and `watch`.
    hold: Option<Hold>,
}

pub async fn start(options: &StartOptions, cx: &Context<'_>) -> anyhow::Result<Deployed> {
    let mut options = options.clone();
    let (reach, roster) = registration::open(cx, &mut options).await?;
    deploy(&options, reach, roster, cx).await
}

/// Says which settings of `evaluation` only a simulation can follow.
fn warn_of_what_is_left_out(target: &Target, cx: &Context<'_>) {
    let metrics = &target.session.plan.evaluation.metrics;
    let is_of_all = |name: &&String| {
        cx.registry.metrics.get(name).is_ok_and(|row| matches!(row.build, Metric::OfAll(_) | Metric::Clients))
    };
    for name in metrics.iter().filter(is_of_all) {
        cx.warn(&format!("the metric `{name}` is left out: only a simulation sees all nodes"));
    }
    let plan = &target.session.plan;
    if plan.evaluation.baselines && plan.learning.sites.is_none() {
        cx.warn(
            "`evaluation.baselines` has no effect on devices without `sites`; simulate the run to get them",
        );
    }
    if plan.target().is_some() && plan.peers.is_some() && plan.learning.sites.is_some() {
        cx.warn("the first peer that reaches the target on its own test samples ends the run");
    }
    if target.session.plan.evaluation.keep_models {
        cx.warn(
            "`evaluation.keep_models` has no effect on devices; `hcddl replay RUN_DIR --out DIR` writes the models afterwards",
        );
    }
}

async fn deploy(
    options: &StartOptions,
    mut reach: Reach,
    mut roster: Roster,
    cx: &Context<'_>,
) -> anyhow::Result<Deployed> {
    let began = Instant::now();
    let mut target = Target::load(options, cx)?;
    if !absent::can_rejoin(cx, &target.session.plan)? {
        let settings = &mut target.session.plan.deploy.settings;
        if settings.autostart.is_some() {
            let text =
                "`deploy.autostart` cannot work: the peers of this algorithm cannot restart; remove it";
            return Err(Usage(text.to_owned()).into());
        }
        settings.restarts = 0;
    }
    // What is wrong with data or model is found before anything is pushed.
    let has_data = !target.session.plan.deploy.settings.has_data_on_hosts();
    let learner = has_data.then(|| target.session.learner()).transpose()?;
    warn_of_what_is_left_out(&target, cx);
    let installer = Installer::new(cx, &options.programs, Some(&target.session), options.hosts.is_local())?;
    target.use_own_program(&installer)?;
    roster.python = options.programs.python.clone();
    let interrupt = cx.interrupt();
    let mut fleet = reach.connect(target.hosts.clone()).await?;
    if !reach.is_joined() {
        roster.spares = absent::unused(options.hosts.pool()?.hosts, &target.hosts);
    }
    let plan = &target.session.plan;
    for index in absent::of(&fleet) {
        absent::replace(cx, (&reach, &mut fleet), plan, index, &roster.spares).await;
    }
    target.hosts.clone_from(&fleet.hosts);
    let needs_all = plan.reads_local_data() && plan.deploy.settings.min_workers.is_none();
    if let Some(Err(error)) = fleet.remotes.iter().find(|remote| remote.is_err() && needs_all) {
        anyhow::bail!(
            "{error}; with `deploy.data: local`, every host must answer before the run starts, unless `deploy.min_workers` is set"
        );
    }
    super::members::name_outsiders(cx, &reach, &target.session.plan, |name| {
        target.hosts.iter().any(|host| host.name == name)
    })
    .await;
    absent::check(cx, &fleet, plan, |host| target.nodes_of(host))?;
    let probes = absent::probe_present(cx, &fleet).await?;
    let locations = controller::locate(&fleet, &probes).await;
    for (host, location) in target.hosts.iter().zip(&locations) {
        location.remark.iter().for_each(|remark| cx.note(&host.name, remark));
    }
    let programs = installer.install_all(&fleet, &locations).await?;
    super::survey::before_run(&target, &fleet, &programs).await?;
    // Until all are supplied, so that `--resume` repeats a push that broke off.
    roster.outdated = target.hosts.iter().map(|host| host.name.clone()).collect();
    roster.fetched.clone_from(&roster.outdated);
    let (dir, record, parcel) = prepare(options, &target, &roster, learner, &locations, &programs)?;
    let hold = Hold::take(&dir, false)?;
    reach.share(&dir)?;
    let mut run = Run {
        cx,
        installer,
        plan,
        reach,
        roster,
        parcel: None,
        mirror: Mirror::new(&dir, plan),
        dir,
        record,
        fleet,
        interrupt,
        hold: Some(hold),
    };
    run.mirror.start(&run.record);
    let started = run.start(&probes, parcel).await;
    if let Err(error) = started {
        run.end().await;
        run.mirror.finish(None);
        let interrupted = run.result(Ending::Interrupted);
        run.fleet.close().await;
        // What is left somewhere is found by the record here.
        if known::read(&run.dir)?.cleaned {
            results::clear_unless_begun(&run.dir)?;
        }
        return if run.interrupt.load(Ordering::SeqCst) { Ok(interrupted) } else { Err(error) };
    }
    let pushed = began.elapsed().as_secs_f64();
    let _tensorboard = crate::app::tensorboard::follow(cx, &run.dir, options.tensorboard);
    if let Some(states) = run.stall_at_start().await? {
        let deployment = Deployment::read(&run.dir)?;
        return Err(run.abandon(plan, &deployment, &states).await);
    }
    if options.detach {
        let detached = run.result(Ending::Done);
        run.detach().await?;
        return Ok(detached);
    }
    let deployed = run.follow().await?;
    if let Some(gathered) = &deployed.results {
        let rest = (began.elapsed().as_secs_f64() - pushed - gathered.summary.wall_time_s).max(0.0);
        cx.step(
            "besides training",
            &format!(
                "{} to connect and push, and {} to start the nodes and fetch the results",
                seconds(pushed),
                seconds(rest)
            ),
        );
    }
    Ok(deployed)
}

/// Names the run and makes its local directory, complete but for the results.
fn prepare(
    options: &StartOptions,
    target: &Target<'_>,
    roster: &Roster,
    learner: Option<Arc<dyn Learner>>,
    locations: &[Location],
    programs: &[Option<String>],
) -> anyhow::Result<(PathBuf, Record, Parcel)> {
    let plan = &target.session.plan;
    let stamp = utc::stamp(SystemTime::now());
    let run = format!("{stamp}-{}-{}", file_name(&plan.name), random_hex(3)?);
    let addresses: Vec<_> = locations.iter().map(|location| location.address.clone()).collect();
    let deployment = placement::deployment(&run, plan, &target.seats, &target.hosts, &addresses);
    // Absolute, since hosts of this machine are told of paths below it.
    let out = std::path::absolute(options.out.clone().unwrap_or(Path::new("runs").join(&run)))?;
    let dir = RunDir::create(Some(&out), &plan.name)?;
    let hosts = target.hosts.iter().zip(locations).zip(programs).enumerate().map(
        |(index, ((host, location), program))| {
            let base = match options.hosts.is_local() || registration::is_controller(host) {
                true => dir.join("local").display().to_string(),
                // It could not be reached, so its place is vacant.
                false if location.probe.home.is_empty() => String::new(),
                false => location.base.clone(),
            };
            let program = program.clone().unwrap_or_default();
            HostRecord { host: host.clone(), base, program, nodes: target.nodes_of(index) }
        },
    );
    let record = Record {
        run,
        root: plan.nodes.first().filter(|node| node.neighbours.is_empty()).map(|node| node.name.to_string()),
        rounds: plan.stop.rounds,
        lease: plan.deploy.settings.lease.0,
        detached: options.detach,
        cleaned: false,
        hosts: hosts.collect(),
    };
    roster.write(dir.path())?;
    dir.write(file::PLAN, &target.session.effective()?)?;
    target.session.record(&dir, learner.as_deref())?;
    // The parcel holds the data once more.
    drop(learner);
    let scenario = std::path::absolute(options.scenario.path())?;
    controller::checkout::record(scenario.parent().unwrap_or(Path::new("/")), dir.path())?;
    dir.write(Deployment::FILE, &deployment.to_json())?;
    record
        .write(dir.path())
        .map_err(|error| anyhow::anyhow!("cannot write `{}`: {error}", dir.join(RECORD).display()))?;
    let parcel = supplies::parcel(
        &target.session,
        deployment,
        !options.detach,
        options.programs.node_program.clone(),
    )?;
    Ok((dir.path().to_owned(), record, parcel))
}

impl Run<'_> {
    fn result(&self, ending: Ending) -> Deployed {
        Deployed { run: self.record.run.clone(), dir: self.dir.clone(), ending, status: None, results: None }
    }

    /// Brings everything to all hosts, and only then starts anything.
    async fn start(&mut self, probes: &[Probe], parcel: Parcel) -> anyhow::Result<()> {
        self.parcel = (!absent::of(&self.fleet).is_empty()).then(|| parcel.clone());
        let parcel = Arc::new(parcel);
        let launched = self.fleet.each(|index, remote| {
            let (host, machine) = (self.record.hosts[index].clone(), probes[index].machine.clone());
            let (parcel, stop) = (Arc::clone(&parcel), Arc::clone(&self.interrupt));
            async move {
                if stop.load(Ordering::SeqCst) {
                    return Err(remote.failed("begin", "interrupted".to_owned()));
                }
                controller::launch(&remote, &host, &machine, None, &parcel).await
            }
        });
        let launched: Vec<_> = self.of_present(launched.await)?.into_iter().flatten().collect();
        let pushed = self.installer.finish();
        let data: usize = launched.iter().map(|launched| launched.data).sum();
        let text = format!(
            "{} ready; program pushed to {pushed}, {} pushed",
            counted(launched.len(), "host"),
            counted(data, "data file")
        );
        self.cx.step("pushed", &text);
        for (host, _) in self.fleet.hosts.iter().zip(&self.fleet.remotes).filter(|(_, remote)| remote.is_ok())
        {
            self.roster.supplied(host);
        }
        self.roster.write(&self.dir)?;
        let started = self.fleet.each(|index, remote| {
            let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
            async move { controller::start(&remote, &host, &run).await }
        });
        let started = self.of_present(started.await)?;
        for (host, started) in self.record.hosts.iter().zip(started) {
            if let Some(Err(other)) = started {
                let (host, run) = (&host.host.name, &self.record.run);
                anyhow::bail!(
                    "`{host}` is in use by the run `{other}`, so `{run}` was not started; wait for it, or end it: hcddl \
                     deploy stop {other} -i INVENTORY (or, in the place of both, its directory)"
                );
            }
        }
        Ok(())
    }

    /// The results of the hosts that could be reached, or their errors as one.
    fn of_present<T>(&self, results: Vec<Result<T, Arc<RemoteError>>>) -> anyhow::Result<Vec<Option<T>>> {
        let results = results.into_iter().zip(&self.fleet.remotes);
        all(results
            .map(|(result, remote)| if remote.is_ok() { result.map(Some) } else { Ok(None) })
            .collect())
    }
}

/// All results, or the errors of all hosts as one.
fn all<T>(results: Vec<Result<T, Arc<RemoteError>>>) -> anyhow::Result<Vec<T>> {
    let problems: Vec<String> =
        results.iter().filter_map(|r| r.as_ref().err()).map(ToString::to_string).collect();
    if !problems.is_empty() {
        anyhow::bail!("{}", problems.join("\nerror: "));
    }
    Ok(results.into_iter().flatten().collect())
}

/// A tree has done well when its root has, peers when all have.
pub(super) fn succeeded(record: &Record, states: &[HostState]) -> bool {
    let mut nodes = states.iter().filter_map(|state| state.status.as_ref()).flat_map(|status| &status.nodes);
    let expected: usize =
        record.hosts.iter().filter(|host| !host.is_vacant()).map(|host| host.nodes.len()).sum();
    match &record.root {
        Some(root) => nodes.any(|node| node.name == *root && node.succeeded()),
        None => nodes.filter(|node| node.succeeded()).count() == expected,
    }
}

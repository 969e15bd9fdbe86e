//! Starts a deployment and follows it to its end.

mod first_commit;
mod restore;
pub(super) mod resume;

use super::target::{self, Target};
use super::{Deployed, Hosts, Programs, StartOptions, Status, known, results, supplies};
use crate::app::{Context, Ending, Event, Usage, session};
use hcddl_deploy::deploy::agent::Ended;
use hcddl_deploy::deploy::controller::{
    self, End, Fleet, Hold, HostRecord, HostState, Location, Parcel, Probe, RECORD, Record, random_hex,
};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::remote::Program;
use hcddl_deploy::deploy::{Deployment, placement};
use hcddl_learn::Learner;
use hcddl_plan::measure::metrics::Metric;
use hcddl_runtime::record::rundir::{RunDir, file, file_name};
use hcddl_runtime::record::utc;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

/// A run that is on its way.
struct Run<'a> {
    cx: &'a Context<'a>,
    programs: &'a Programs,
    /// Whether the devices registered themselves.
    is_joined: bool,
    dir: PathBuf,
    record: Record,
    fleet: Fleet,
    interrupt: Arc<AtomicBool>,
    /// Nobody else writes into `dir`.
    _hold: Hold,
}

/// Turns the states of hosts into events.
struct HostEvents<'a>(&'a Context<'a>, &'a Record);

impl controller::Follower for HostEvents<'_> {
    fn changed(&mut self, hosts: &[HostState]) {
        self.0.emit(Event::Hosts(self.1, hosts));
    }
}

pub async fn start(options: &StartOptions, cx: &Context<'_>) -> anyhow::Result<Deployed> {
    let mut options = options.clone();
    // Registered devices can be reached as long as this is open.
    let _endpoint = match &mut options.hosts {
        Hosts::Join(_) if options.detach => {
            let text =
                "--detach cannot be combined with --join: registered devices need a running controller";
            return Err(Usage(text.to_owned()).into());
        }
        Hosts::Join(join) => {
            let nodes = session::load(&options.scenario, &options.overrides, cx)?.plan.nodes.len();
            Some(join.wait_for_devices(cx, nodes).await?)
        }
        _ => None,
    };
    deploy(&options, cx).await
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
    if plan.stop.target_accuracy.is_some() && plan.peers.is_some() && plan.learning.sites.is_some() {
        cx.warn(
            "the first peer that reaches `training.target_accuracy` on its own test samples ends the run",
        );
    }
    if target.session.plan.evaluation.keep_models {
        cx.warn(
            "`evaluation.keep_models` has no effect on devices; `hcddl replay RUN_DIR --out DIR` writes the models afterwards",
        );
    }
}

async fn deploy(options: &StartOptions, cx: &Context<'_>) -> anyhow::Result<Deployed> {
    let target = Target::load(options, cx)?;
    // What is wrong with data or model is found before anything is pushed.
    let has_data = target.session.plan.deploy.settings.data_on_device.is_none();
    let learner = has_data.then(|| target.session.learner()).transpose()?;
    warn_of_what_is_left_out(&target, cx);
    let interrupt = cx.interrupt();
    let (connection, hosts) = (&options.connection, target.hosts.clone());
    let is_joined = matches!(options.hosts, Hosts::Join(_));
    let fleet = match &options.hosts {
        Hosts::Join(join) => Fleet::joined(hosts, &join.joined, connection.timeout(), connection.forks)?,
        _ => connection.connect(hosts).await?,
    };
    let mut probes = target::probe_all(cx, &fleet).await?;
    if is_joined {
        // Where somebody reached its shell tells nothing about where it came here from.
        probes.iter_mut().for_each(|probe| probe.own_address = None);
    }
    let programs = programs(&options.programs, options.hosts.is_local(), &target.hosts, &probes)?;
    let locations = controller::locate(&fleet, &probes).await;
    for (host, location) in target.hosts.iter().zip(&locations) {
        location.remark.iter().for_each(|remark| cx.note(&host.name, remark));
    }
    let (dir, record, parcel) = prepare(options, &target, learner, &locations, &programs)?;
    let hold = Hold::take(&dir, false)?;
    let run = Run { cx, programs: &options.programs, is_joined, dir, record, fleet, interrupt, _hold: hold };
    let started = run.start(&probes, &programs, &parcel).await;
    if let Err(error) = started {
        run.end().await;
        let interrupted = run.result(Ending::Interrupted);
        run.fleet.close().await;
        // What is left somewhere is found by the record here.
        if known::read(&run.dir)?.cleaned {
            results::clear_unless_begun(&run.dir)?;
        }
        return if run.interrupt.load(Ordering::SeqCst) { Ok(interrupted) } else { Err(error) };
    }
    if let Some(states) = run.stall_at_start(&target.session.plan).await {
        return Err(run.abandon(&target.session.plan, &parcel.deployment, &states).await);
    }
    if options.detach {
        let detached = run.result(Ending::Done);
        run.fleet.close().await;
        return Ok(detached);
    }
    run.follow().await
}

/// The program for each host; `None` where this very file can be used, or the host has one.
pub(super) fn programs(
    given: &Programs,
    is_local: bool,
    hosts: &[Host],
    probes: &[Probe],
) -> anyhow::Result<Vec<Option<Arc<Program>>>> {
    let binaries = given.binaries()?;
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
pub(super) fn program_path(host: &Host, base: &str, pushed: Option<&Program>, own: &str) -> String {
    let pushed = pushed.map(|program| format!("{base}/bin/{}/hcddl", program.hash()));
    host.program.clone().or(pushed).unwrap_or_else(|| own.to_owned())
}

/// Names the run and makes its local directory, complete but for the results.
fn prepare(
    options: &StartOptions,
    target: &Target<'_>,
    learner: Option<Arc<dyn Learner>>,
    locations: &[Location],
    programs: &[Option<Arc<Program>>],
) -> anyhow::Result<(PathBuf, Record, Parcel)> {
    let plan = &target.session.plan;
    let stamp = utc::stamp(SystemTime::now());
    let run = format!("{stamp}-{}-{}", file_name(&plan.name), random_hex(3)?);
    let addresses: Vec<_> = locations.iter().map(|location| location.address.clone()).collect();
    let deployment = placement::deployment(&run, plan, &target.seats, &target.hosts, &addresses);
    // Absolute, since hosts of this machine are told of paths below it.
    let out = std::path::absolute(options.out.clone().unwrap_or(Path::new("runs").join(&run)))?;
    let dir = RunDir::create(Some(&out), &plan.name)?;
    let own = options.programs.own_path()?;
    let hosts = target.hosts.iter().zip(locations).zip(programs).enumerate().map(
        |(index, ((host, location), program))| {
            let base = match options.hosts.is_local() {
                true => dir.join("local").display().to_string(),
                false => location.base.clone(),
            };
            let program = program_path(host, &base, program.as_deref(), &own);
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
        self.cx.step("pushed", &text);
        let started = self.fleet.each(|index, remote| {
            let (host, run) = (self.record.hosts[index].clone(), self.record.run.clone());
            async move { controller::start(&remote, &host, &run).await }
        });
        let started = all(started.await)?;
        for (host, started) in self.record.hosts.iter().zip(started) {
            if let Err(other) = started {
                let (host, run) = (&host.host.name, &self.record.run);
                anyhow::bail!(
                    "`{host}` is in use by the run `{other}`, so `{run}` was not started; wait for it, or end it: hcddl \
                     deploy stop {other} (or its directory, if `--out` named one)"
                );
            }
        }
        Ok(())
    }

    async fn follow(mut self) -> anyhow::Result<Deployed> {
        let ended = self.follow_and_end().await;
        self.fleet.close().await;
        ended
    }

    async fn follow_and_end(&mut self) -> anyhow::Result<Deployed> {
        let mut events = HostEvents(self.cx, &self.record);
        let (end, states) = controller::follow(&self.fleet, &self.record, &self.interrupt, &mut events).await;
        self.cx.emit(Event::ProgressEnded);
        // Devices that came by themselves are reached only as long as they are connected: there the run ends.
        if let End::RootLost(how) = &end
            && !self.is_joined
        {
            // The others wait for it; they need no controller for that.
            known::order_all(self.cx, &self.fleet, &self.record, hcddl_deploy::deploy::agent::Order::Detach)
                .await;
            self.record.detached = true;
            self.record.write(&self.dir)?;
            let root = self.record.root.clone().unwrap_or_default();
            let dir = self.dir.display();
            self.cx.problem(
                &format!(
                    "`{root}` is lost ({how}); the other nodes wait for it: `hcddl deploy run --resume {dir}` starts it \
                     again from its last checkpoint, `hcddl deploy clean {dir}` ends the run"
                ),
            );
            return Ok(self.result(Ending::Failed));
        }
        if end == End::Interrupted {
            self.cx.step("interrupted", "stopping the nodes and fetching the results so far");
        }
        let by_others = states.iter().find_map(|state| match state.status.as_ref()?.ended {
            Some(Ended::Stopped) => Some("by another command"),
            Some(Ended::LeaseExpired) => {
                Some("because this controller sent no heartbeat for longer than `deploy.lease`")
            }
            _ => None,
        });
        let by_others = by_others.filter(|_| end != End::Interrupted);
        let (stopped, fetched) = if let Some(why) = by_others {
            let text = format!("{why}: its files stay on the hosts, for `--resume` or `hcddl deploy clean`");
            self.cx.step("stopped", &text);
            (
                vec![None; states.len()],
                known::fetch_all(self.cx, &self.fleet, &self.record, &self.dir).await.into_iter().all(|f| f),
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
        let real = self.programs.node_program.is_none();
        let gathered = real.then(|| results::gather(&self.dir, self.cx)).transpose()?;
        self.cx.step("run directory", &self.dir.display().to_string());
        // A node without a result may never have trained: that must not look like a good run.
        let complete = gathered.as_ref().is_none_or(|gathered| gathered.nodes.iter().all(Option::is_some));
        let stalled = gathered.as_ref().is_some_and(|gathered| gathered.summary.reason.problem().is_some());
        let ending = match end {
            End::Interrupted => Ending::Interrupted,
            _ if stalled || by_others.is_some() => Ending::Failed,
            _ if succeeded(&self.record, &states) && complete && fetched => Ending::Done,
            _ => Ending::Failed,
        };
        let status = Some(Status { record: self.record.clone(), hosts: states });
        Ok(Deployed { status, results: gathered, ..self.result(ending) })
    }

    /// Stops everything, fetches what there is, and leaves nothing on the hosts but programs and data. What cannot be
    /// done is said; it stops nothing else. The last words of supervisors, and whether everything was fetched.
    async fn end(&self) -> (Vec<Option<hcddl_deploy::deploy::agent::AgentStatus>>, bool) {
        known::end(self.cx, &self.fleet, &self.record, &self.dir).await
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

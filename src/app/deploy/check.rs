//! Checks that hosts are ready for a deployment, by rehearsing its start.

use super::programs::{Destination, Installer, concurrently};
use super::survey::Survey;
use super::target::Target;
use super::{StartOptions, block_on, registration, supplies};
use crate::app::Context;
use hcddl_deploy::deploy::agent::{sample, systemd};
use hcddl_deploy::deploy::controller::check::{Findings, judge};
use hcddl_deploy::deploy::controller::rehearsal::Rehearsal;
use hcddl_deploy::deploy::controller::{self, Fleet, HostRecord, Location, Parcel, Probe, each, random_hex};
use hcddl_deploy::deploy::node::rehearsal::{self, Report};
use hcddl_deploy::deploy::placement;
use hcddl_deploy::deploy::remote::Remote;
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_plan::plan::{Plan, Role};
use hcddl_report::memory::Memory;
use std::path::Path;
use std::sync::Arc;

/// The findings for each host of the target.
pub fn check<'a>(
    cx: &'a Context<'a>,
    mut options: StartOptions,
) -> anyhow::Result<(Target<'a>, Vec<Findings>)> {
    block_on(async {
        let (reach, _) = registration::open(cx, &mut options).await?;
        let mut loaded = Target::load(&options, cx)?;
        let installer =
            Installer::new(cx, &options.programs, Some(&loaded.session), options.hosts.is_local())?;
        loaded.use_own_program(&installer)?;
        let (target, options) = (&loaded, &options);
        let fleet = reach.connect(target.hosts.clone()).await?;
        super::members::name_outsiders(cx, &reach, &target.session.plan, |name| {
            target.hosts.iter().any(|host| host.name == name)
        })
        .await;
        let mut check = Check::inspect(target, options, &fleet).await?;
        // Pushed samples are measured before anything is installed. Other parcels depend on the survey.
        let parcel = target.session.plan.pushes_samples().then(|| check.parcel()).transpose()?;
        let ready = check.install(&installer).await;
        let paths: Vec<_> = ready.iter().map(|host| Some(host.as_ref()?.program.clone())).collect();
        if Survey::run(target, &fleet, &paths).await?.add_to(&mut check.found) {
            let parcel = parcel.map_or_else(|| check.parcel(), Ok)?;
            check.rehearse(&ready, Arc::new(parcel)).await;
        }
        judge_controller(cx);
        let found = check.found;
        fleet.close().await;
        Ok((loaded, found))
    })
}

/// The controller needs most while it holds the samples of all hosts, as it just has.
fn judge_controller(cx: &Context<'_>) {
    let own = std::process::id();
    if let Some(free) = sample::available_memory() {
        let [needed, free] =
            [sample::peak_of(own), free + sample::memory_of(own)].map(|bytes| bytes / 1_000_000);
        let text = format!("needs about {needed} MB of memory, of {free} MB that are free");
        if 10 * needed > 9 * free {
            cx.warn(&format!("the controller {text}; keep the data on the hosts with `deploy.data`, or use a larger machine"));
        } else {
            cx.note("controller", &text);
        }
    }
    systemd::logout_warning().inspect(|warning| cx.warn(&format!("on this machine, {warning}")));
}

/// A host with a problem is left out of the later steps.
struct Check<'a> {
    target: &'a Target<'a>,
    fleet: &'a Fleet,
    locations: Vec<Location>,
    found: Vec<Findings>,
}

impl<'a> Check<'a> {
    async fn inspect(
        target: &'a Target<'a>,
        options: &StartOptions,
        fleet: &'a Fleet,
    ) -> anyhow::Result<Self> {
        let binaries = options.programs.binaries()?;
        let probed = fleet.each(|_, remote| async move { Probe::of(&remote).await }).await;
        let probes: Vec<Probe> = probed.iter().map(|probe| probe.clone().unwrap_or_default()).collect();
        let mut locations = controller::locate(fleet, &probes).await;
        if let Some(own) =
            target.hosts.iter().position(|host| options.hosts.is_local() || registration::is_controller(host))
        {
            locations[own].base = fleet.control.path().display().to_string();
        }
        let found =
            target.hosts.iter().zip(&locations).zip(probed).map(|((host, location), probed)| match probed {
                Ok(_) => {
                    // A missing program is found when it is installed.
                    let mut findings = judge(&host.name, true, &location.probe, &binaries);
                    findings.facts.extend(location.remark.clone());
                    findings
                }
                Err(error) => Findings { problems: vec![error.to_string()], ..Findings::default() },
            });
        Ok(Self { target, fleet, found: found.collect(), locations })
    }

    /// The files of a run. Samples bypass the hosts' cache, so that a check leaves none behind.
    fn parcel(&mut self) -> anyhow::Result<Parcel> {
        let Target { session, hosts, seats, .. } = self.target;
        let addresses: Vec<_> = self.locations.iter().map(|location| location.address.clone()).collect();
        let run = format!("check-{}", random_hex(6)?);
        let deployment = placement::deployment(&run, &session.plan, seats, hosts, &addresses);
        let mut parcel = supplies::parcel(session, deployment, false, None)?;
        let mut sizes = vec![0; hosts.len()];
        for ((own, node), seat) in parcel.nodes.iter_mut().zip(&session.plan.nodes).zip(seats) {
            if let Some((_, bytes)) =
                own.data.take_if(|_| !self.fleet.remotes[seat.host].as_ref().is_ok_and(Remote::is_restricted))
            {
                sizes[seat.host] += bytes.len() as u64;
                own.files.push((format!("data/{}.bin", node.name), Arc::unwrap_or_clone(bytes)));
            }
        }
        for ((findings, location), size) in self.found.iter_mut().zip(&self.locations).zip(sizes) {
            if let Some(free) = location.probe.free_bytes.filter(|free| *free < size) {
                let (size, free) = (size.div_ceil(1_000_000), free / 1_000_000);
                findings.problems.push(format!("its samples need {size} MB of disk, and {free} MB are free"));
            }
        }
        Ok(parcel)
    }

    /// Pushes the program, once for hosts that see the same files. Returns the hosts on which it runs.
    async fn install(&mut self, installer: &Installer<'_>) -> Vec<Option<HostRecord>> {
        let jobs =
            self.locations.iter().enumerate().map(|(index, location)| {
                let to = Destination::of(self.fleet, index, location)
                    .filter(|_| self.found[index].problems.is_empty());
                async move {
                    Some(installer.install(Destination { volume: location.volume.as_deref(), ..to? }).await)
                }
            });
        let installed = concurrently(jobs, self.fleet.forks).await;
        let mut ready = vec![None; installed.len()];
        for (index, (installed, location)) in installed.into_iter().zip(&self.locations).enumerate() {
            match installed {
                Some(Ok(program)) => {
                    let (host, nodes) = (self.target.hosts[index].clone(), self.target.nodes_of(index));
                    ready[index] = Some(HostRecord { host, base: location.base.clone(), program, nodes });
                }
                Some(Err(error)) => {
                    self.found[index].problems.extend(location.remark.clone());
                    self.found[index].problems.push(format!("{error:#}"));
                }
                None => {}
            }
        }
        ready
    }

    async fn rehearse(&mut self, ready: &[Option<HostRecord>], parcel: Arc<Parcel>) {
        let started = self.fleet.each(|index, remote| {
            let (host, parcel) = (ready[index].clone(), Arc::clone(&parcel));
            async move {
                let Some(host) = host else { return Ok(None) };
                Ok(Some(Rehearsal::start(&remote, &host, &parcel).await))
            }
        });
        let mut running = Vec::new();
        for (index, started) in started.await.into_iter().enumerate() {
            match started.ok().flatten() {
                Some(Ok((rehearsal, report))) => {
                    running.push((index, rehearsal, report.problems.is_empty()));
                    self.add(index, report);
                }
                Some(Err(error)) => self.found[index].problems.push(error.to_string()),
                None => {}
            }
        }
        let listening = running.iter().filter(|(.., is_good)| *is_good);
        let listening = listening
            .map(|(index, ..)| self.target.hosts[*index].name.as_str())
            .collect::<Vec<_>>()
            .join(" ");
        let dialling = running.into_iter().map(|(index, mut rehearsal, is_good)| {
            let listening = listening.clone();
            async move {
                let report = if is_good { rehearsal.dial(&listening).await } else { Report::default() };
                (index, rehearsal, report)
            }
        });
        let mut closing = Vec::new();
        for (index, rehearsal, report) in each(dialling.collect(), self.fleet.forks).await {
            self.add(index, report);
            closing.push(rehearsal.close());
        }
        each(closing, self.fleet.forks).await;
    }

    fn add(&mut self, host: usize, report: Report) {
        self.found[host].facts.extend(report.facts);
        self.found[host].problems.extend(report.problems);
    }
}

/// The host's end of a check. It follows the controller's `lines`, and answers through `say`.
pub fn serve(
    cx: &Context<'_>,
    (dir, host): (&Path, &str),
    lines: impl IntoIterator<Item = String>,
    say: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let registry = cx.registry;
    let estimate = |plan: &Plan, learner: &dyn Learner, node: NodeId| -> anyhow::Result<u64> {
        let memory = Memory::of(plan, learner, registry)?;
        Ok(if matches!(plan.nodes[node.index()].role, Role::Worker | Role::Peer) {
            memory.trainer
        } else {
            memory.server
        })
    };
    let (rehearsal, mut report) = rehearsal::Rehearsal::open(dir, host, registry, &estimate)?;
    report.facts.extend(systemd::logout_warning());
    say(&report.line())?;
    for listening in lines {
        say(&rehearsal.dial(&listening.split(' ').collect::<Vec<_>>()).line())?;
    }
    Ok(())
}

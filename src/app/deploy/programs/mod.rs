//! Gives each host a program that runs on it.

pub(super) mod catalogue;
pub(crate) mod python;
mod uploads;

use super::{Connection, Hosts, Programs, PythonOptions, block_on};
use crate::app::session::Session;
use crate::app::{Context, Usage};
use catalogue::{Candidates, Catalogue};
use futures_util::{StreamExt, stream};
use hcddl_deploy::deploy::controller::binary::{Platform, build_step};
use hcddl_deploy::deploy::controller::{ControlDir, Fleet, Location, Probe, locate};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::remote::{Output, Remote, quote};
use hcddl_domain::text::{in_cell, visible};
use hcddl_plan::release;
use std::time::Duration;
use uploads::Uploads;

/// A host that is to get a program.
#[derive(Clone, Copy)]
pub(super) struct Destination<'a> {
    pub remote: &'a Remote,
    pub host: &'a Host,
    pub probe: &'a Probe,
    pub base: &'a str,
    /// Hosts that name the same volume share one copy.
    pub volume: Option<&'a str>,
}

impl<'a> Destination<'a> {
    /// `None` if the host cannot be reached.
    pub fn of(fleet: &'a Fleet, index: usize, location: &'a Location) -> Option<Self> {
        let (remote, host) = (fleet.remotes[index].as_ref().ok()?, &fleet.hosts[index]);
        Some(Self { remote, host, probe: &location.probe, base: &location.base, volume: None })
    }
}

enum Method {
    /// The controller's own program, or that of a device that chooses for itself.
    Ready(String),
    /// `hcddl_program`.
    Installed(String),
    Push(Platform, Candidates),
    Python(python::Setup),
}

pub(super) struct Installer<'a> {
    cx: &'a Context<'a>,
    pub programs: &'a Programs,
    is_local: bool,
    modules: Vec<String>,
    catalogue: Catalogue,
    scratch: ControlDir,
    uploads: Uploads,
}

impl<'a> Installer<'a> {
    /// Without a `session`, the hosts get no Python components.
    pub fn new(
        cx: &'a Context<'a>,
        programs: &'a Programs,
        session: Option<&Session<'_>>,
        is_local: bool,
    ) -> anyhow::Result<Self> {
        let modules = session.map(python::modules).transpose()?.unwrap_or_default();
        if programs.python != PythonOptions::default() && (modules.is_empty() || is_local) {
            let text = "--python, --requirements, --wheel and --ship set up Python components on hosts; use the `hcddl` \
                        that pip installs, name your modules in HCDDL_PYTHON, and pass -i or --join";
            return Err(Usage(text.to_owned()).into());
        }
        let (catalogue, scratch) = (Catalogue::new(programs)?, ControlDir::create()?);
        Ok(Self { cx, programs, is_local, modules, catalogue, scratch, uploads: Uploads::default() })
    }

    /// The program for processes on this machine.
    pub fn local_program(&self) -> anyhow::Result<String> {
        if python::is_interpreter(&self.programs.own)
            && let Some(launcher) = python::local_launcher(&self.modules)?
        {
            return Ok(launcher);
        }
        Ok(self.programs.own_path()?)
    }

    /// Returns the path of a program that has started on the host.
    pub async fn install(&self, to: Destination<'_>) -> anyhow::Result<String> {
        self.apply(to, self.choose(to).await?).await
    }

    /// Installs on all hosts that can be reached. Nothing is pushed if there is no program for one of them.
    pub async fn install_all(
        &self,
        fleet: &Fleet,
        locations: &[Location],
    ) -> anyhow::Result<Vec<Option<String>>> {
        let choosing = locations.iter().enumerate().map(|(index, location)| async move {
            let Some(to) = Destination::of(fleet, index, location) else { return Ok(None) };
            Ok(Some((to, self.choose(to).await?)))
        });
        let chosen = all(concurrently(choosing, fleet.forks).await)?;
        let applying = chosen.into_iter().map(|chosen| async move {
            let Some((to, method)) = chosen else { return Ok(None) };
            self.apply(to, method).await.map(Some)
        });
        // pip may take many minutes.
        let cancelled = async {
            loop {
                self.cx.check_cancelled()?;
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        tokio::select! {
            paths = concurrently(applying, fleet.forks) => all(paths),
            error = cancelled => error,
        }
    }

    /// Frees the programs' memory. Returns the number of hosts to which something was pushed.
    pub fn finish(&self) -> usize {
        self.uploads.finish()
    }

    async fn choose(
        &self,
        Destination { remote, host, probe, base, .. }: Destination<'_>,
    ) -> anyhow::Result<Method> {
        match host.program.clone() {
            _ if self.is_local => return Ok(Method::Ready(self.local_program()?)),
            Some(own) if remote.is_joined() => {
                if !self.modules.is_empty() {
                    self.cx.note(&host.name, "it runs with --own-program, so it gets no Python modules");
                }
                return Ok(Method::Ready(own));
            }
            Some(installed) if self.modules.is_empty() => return Ok(Method::Installed(installed)),
            None if probe.system != "Linux" => {
                return Err(
                    Usage(format!("`{}` runs {}; devices need Linux", host.name, probe.system)).into()
                );
            }
            _ => {}
        }
        let platform = Platform::of(remote, &probe.machine).await?;
        if !self.modules.is_empty() {
            let (what, to) =
                ((&self.modules[..], &self.programs.python), (host, base, platform.architectures()[0]));
            let setup = python::setup(what, to, self.scratch.path())?;
            return Ok(Method::Python(setup.expect("only Python names modules")));
        }
        let candidates = self.catalogue.candidates(&platform);
        if !candidates.paths.is_empty() {
            Ok(Method::Push(platform, candidates))
        } else if host.local && probe.machine == std::env::consts::ARCH && candidates.rejected.is_empty() {
            Ok(Method::Ready(self.local_program()?))
        } else {
            Err(Usage(no_program(host, &platform, &candidates.rejected)).into())
        }
    }

    async fn apply(&self, to: Destination<'_>, method: Method) -> anyhow::Result<String> {
        let (path, advice) = match method {
            Method::Ready(path) => return Ok(path),
            Method::Push(platform, candidates) => {
                return self.push_first_that_runs(to, &platform, candidates).await;
            }
            Method::Installed(path) => {
                (path, "correct `hcddl_program`, or remove it to have a program pushed")
            }
            Method::Python(setup) => (
                self.set_up_python(to, &setup).await?,
                "--requirements installs packages there, and --ship adds files",
            ),
        };
        match self.try_program(to.remote, &path).await {
            Ok(()) => Ok(path),
            Err(why) => Err(to.remote.failed("run hcddl there", format!("`{path}` {why}; {advice}")).into()),
        }
    }

    /// Only a trial shows whether the host has the libraries that a program needs.
    async fn push_first_that_runs(
        &self,
        to: Destination<'_>,
        platform: &Platform,
        Candidates { paths, mut rejected }: Candidates,
    ) -> anyhow::Result<String> {
        for path in paths {
            let pushed = self.uploads.push_program(to.remote, &path, (to.base, to.volume)).await?;
            if let Err(why) = self.try_program(to.remote, &pushed).await {
                rejected.push(format!("`{}` {why}", path.display()));
                continue;
            }
            if !rejected.is_empty() {
                self.cx.note(&to.host.name, &format!("{}; using `{}`", rejected.join("; "), path.display()));
            }
            return Ok(pushed);
        }
        anyhow::bail!(no_program(to.host, platform, &rejected))
    }

    async fn set_up_python(&self, to: Destination<'_>, setup: &python::Setup) -> anyhow::Result<String> {
        if self.programs.python.requirements.is_some() {
            match to.host.program {
                Some(_) => {
                    self.cx.note(&to.host.name, "it has `hcddl_program`, so --requirements does not apply")
                }
                None => self.cx.step(&to.host.name, "preparing the virtual environment, unless it is cached"),
            }
        }
        for (from, path) in &setup.files {
            self.uploads.push(to.remote, from, path).await?;
        }
        let output = to.remote.run("set up Python", &setup.script, b"").await?;
        if output.code != Some(0) {
            return Err(to.remote.failed("set up Python", visible(&output.stderr)).into());
        }
        Ok(last_line(&String::from_utf8_lossy(&output.stdout)).to_owned())
    }

    /// Checks that a program starts and has this version.
    async fn try_program(&self, remote: &Remote, path: &str) -> anyhow::Result<()> {
        // SSH would report a signal or a missing loader as a failure of its own.
        let script = format!("{} --version || exit 1", quote(path));
        let output = remote.run("run hcddl there", &script, b"").await?;
        anyhow::ensure!(
            output.code == Some(0),
            "does not start there: {}",
            in_cell(last_line(&output.stderr), 500)
        );
        let said = in_cell(last_line(&String::from_utf8_lossy(&output.stdout)), 100);
        let (version, commit) = said.split_once(" (").unwrap_or((&said, ""));
        let own = release::describe();
        anyhow::ensure!(
            version.strip_prefix("hcddl ") == Some(release::VERSION),
            "is `{said}`, and the controller `hcddl {own}`"
        );
        if !commit.is_empty() && release::commit().is_some_and(|own| !commit.starts_with(own)) {
            self.cx.warn(&format!(
                "`{}` runs {said}, and the controller {own}; `hcddl deploy build ARCH` builds a matching program",
                remote.name
            ));
        }
        Ok(())
    }
}

fn last_line(text: &str) -> &str {
    text.trim().lines().next_back().unwrap_or("no output")
}

fn no_program(host: &Host, platform: &Platform, rejected: &[String]) -> String {
    let reasons: String = rejected.iter().flat_map(|reason| [reason, "; "]).collect();
    let architectures = platform.architectures();
    let wanted = architectures.iter().rfind(|name| super::build::ARCHITECTURES.contains(name));
    let step = build_step(wanted.unwrap_or(&architectures[0]));
    format!("`{}` is {platform}, and there is no program for it; {reasons}{step}", host.name)
}

/// Runs jobs that borrow, `forks` at a time. Returns their results in order.
pub(super) async fn concurrently<F: Future>(jobs: impl Iterator<Item = F>, forks: usize) -> Vec<F::Output> {
    stream::iter(jobs).buffered(forks.max(1)).collect().await
}

/// All results, or the errors of all hosts as one.
fn all<T>(results: Vec<anyhow::Result<T>>) -> anyhow::Result<Vec<T>> {
    let errors = || results.iter().filter_map(|result| result.as_ref().err());
    let mut lines: Vec<String> = errors().map(|error| format!("{error:#}")).collect();
    lines.dedup();
    let text = lines.join("\nerror: ");
    if errors().any(|error| error.is::<Usage>()) {
        return Err(Usage(text).into());
    }
    anyhow::ensure!(lines.is_empty(), text);
    results.into_iter().collect()
}

/// Installs hcddl on every host and runs it with `arguments`. Returns each host's name and output.
pub(crate) fn run_on_hosts(
    cx: &Context<'_>,
    hosts: &Hosts,
    programs: &Programs,
    connection: &Connection,
    arguments: &[&str],
) -> anyhow::Result<Vec<(String, anyhow::Result<Output>)>> {
    let pool = hosts.pool()?;
    pool.warnings.iter().for_each(|warning| cx.warn(warning));
    let installer = Installer::new(cx, programs, None, hosts.is_local())?;
    let arguments = arguments.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ");
    block_on(async {
        let fleet = connection.connect(pool.hosts).await?;
        let probed = fleet.each(|_, remote| async move { Probe::of(&remote).await }).await;
        let probes: Vec<Probe> = probed.iter().map(|probe| probe.clone().unwrap_or_default()).collect();
        let locations = locate(&fleet, &probes).await;
        let run = async |index: usize| -> anyhow::Result<Output> {
            probed[index].clone()?;
            let to = Destination::of(&fleet, index, &locations[index]).expect("it has answered");
            let script = format!("{} {arguments}", quote(&installer.install(to).await?));
            Ok(to.remote.run("run hcddl there", &script, b"").await?)
        };
        let outputs = concurrently((0..probes.len()).map(&run), fleet.forks).await;
        let named = fleet.hosts.iter().map(|host| host.name.clone()).zip(outputs).collect();
        fleet.close().await;
        Ok(named)
    })
}

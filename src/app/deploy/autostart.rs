//! `--autostart`: a site or a controller as a systemd service.

use super::programs::Installer;
use super::{Deployed, Hosts, Programs, RunOptions, StartOptions, delivery, known, members, results};
use crate::app::{Context, Ending, Overrides, Usage, session};
use anyhow::Context as _;
use hcddl_deploy::deploy::agent::autostart::Service;
use hcddl_deploy::deploy::controller::RECORD;
use hcddl_deploy::deploy::join::Token;
use hcddl_runtime::record::RunDir;
use std::path::Path;
use std::time::{Duration, Instant};

/// Between two attempts to reach the sites that were away at the end.
const RETRY: Duration = Duration::from_secs(5);

/// Installs a service that runs this program with these arguments.
pub fn install(cx: &Context<'_>, service: &Service, arguments: &[String]) -> anyhow::Result<()> {
    let program = Installer::new(cx, &Programs::current()?, None, true)?.local_program()?;
    service.install(&[&[program], arguments].concat()).context("--autostart")?;
    let name = service.name();
    cx.note(
        "started",
        &format!("the service {name}, which also starts at boot; its log: journalctl --user-unit {name} -f"),
    );
    Ok(())
}

pub fn remove(cx: &Context<'_>, service: &Service) -> anyhow::Result<()> {
    if !service.is_installed() {
        return Err(Usage(
            "--remove-autostart: this user has no such service; a run removes its own when it ends"
                .to_owned(),
        )
        .into());
    }
    service.remove().context("--remove-autostart")?;
    cx.note("removed", &format!("the service {}", service.name()));
    Ok(())
}

/// Finds mistakes while the user is still there.
pub fn prepare(cx: &Context<'_>, options: &StartOptions, dir: &Path) -> anyhow::Result<()> {
    let mut session = session::load(&options.scenario, &options.overrides, cx)?;
    if options.scenario.path() == Path::new("-") {
        return Err(
            Usage("--autostart: a service has no standard input; name a scenario file".to_owned()).into()
        );
    }
    match &options.hosts {
        Hosts::Join(join) => {
            Token::read(&join.token, "controller")?;
            members::place(&mut session)?;
        }
        _ => drop(super::target::Target::load(options, cx)?),
    }
    RunDir::create(Some(dir), &session.plan.name)?;
    Ok(())
}

/// Checks, in a service's own environment, that it can read its scenario and reach its hosts.
pub fn try_as_service(
    cx: &Context<'_>,
    start: Option<&StartOptions>,
    run: &RunOptions,
) -> anyhow::Result<()> {
    let (hosts, plan) = match start {
        Some(options @ StartOptions { hosts: Hosts::Join(join), .. }) => {
            prepare(cx, options, &run.run)?;
            return super::block_on(super::reach::Reach::open(
                &run.connection,
                Some(&(join.address, join.token.clone())),
            ))
            .map(drop);
        }
        Some(options) => {
            super::target::Target::load(options, cx).map(|target| (target.hosts, target.session.plan))?
        }
        None => {
            let is_joined =
                hcddl_deploy::deploy::controller::roster::Roster::read(&run.run)?.endpoint.is_some();
            (
                if is_joined { Vec::new() } else { known::read(&run.run)?.pool() },
                session::of_run(&run.run, &Overrides::default(), cx)?.plan,
            )
        }
    };
    super::block_on(async {
        let fleet = run.connection.connect(hosts.into_iter().filter(|host| !host.local).collect()).await?;
        let problems = Vec::from_iter(
            fleet.remotes.iter().filter_map(|remote| Some(remote.as_ref().err()?.to_string())),
        );
        let may_be_absent = (start.is_none() || plan.deploy.settings.min_workers.is_some())
            && problems.len() < fleet.hosts.len();
        fleet.close().await;
        anyhow::ensure!(
            problems.is_empty() || may_be_absent,
            "{}\nA service does not have your SSH agent; give it a key without a passphrase by --private-key",
            problems.join("\n")
        );
        Ok(())
    })
}

/// What a controller's service does at each start. It begins or resumes the run, and disables itself when nothing is left to do.
pub fn serve(
    cx: &Context<'_>,
    start: Option<&StartOptions>,
    run: &RunOptions,
    programs: &Programs,
) -> anyhow::Result<Deployed> {
    let dir = &run.run;
    let mut deployed = match start.filter(|_| !dir.join(RECORD).exists()) {
        Some(options) => {
            // The roster is a run's first file, so without it the directory's content is not ours.
            if ["roster.json", ".roster.json.part"].iter().any(|name| dir.join(name).exists()) {
                results::clear_unless_begun(dir)?;
            }
            super::start(cx, options)
        }
        None => super::resume(cx, run, programs),
    }
    .map_err(|error| error.0)?;
    let can_go_on = deployed.results.as_ref().is_none_or(|own| {
        let end = hcddl_plan::measure::record::RunRecord::of(&own.summary, true).end;
        end.is_resumable() || own.nodes[0].is_none() && !end.is_complete()
    });
    if deployed.ending == Ending::Interrupted || can_go_on {
        return Ok(deployed);
    }
    let service = Service::of_run(dir);
    let patience =
        session::of_run(dir, &Overrides::default(), cx)?.plan.extension().max_pause.unwrap_or_default();
    let deadline = Instant::now() + Duration::from_nanos(patience.0);
    while (dir.join(delivery::PENDING).exists() || !known::read(dir)?.cleaned)
        && service.is_installed()
        && Instant::now() < deadline
    {
        cx.note("waiting", "for the hosts that were away at the end, for up to `deploy.max_pause`");
        std::thread::sleep(RETRY);
        cx.check_cancelled()?;
        deployed = super::resume(cx, run, programs).map_err(|error| error.0)?;
    }
    service.disable()?;
    Ok(deployed)
}

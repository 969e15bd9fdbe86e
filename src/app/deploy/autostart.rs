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

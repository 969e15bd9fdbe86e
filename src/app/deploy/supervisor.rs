//! Starts and contacts the supervisor on a host. Each of these runs in a process of its own.

use crate::app::Context;
use anyhow::Context as _;
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::agent::lock::Lock;
use hcddl_deploy::deploy::agent::status::FILE as STATUS;
use hcddl_deploy::deploy::agent::{
    Agent, AgentError, AgentStatus, Ended, LOG, autostart, kill_left, kill_supervisor, sample, socket,
};
use hcddl_domain::text::in_line;
use std::fs::OpenOptions;
use std::io::{BufRead, BufReader, ErrorKind};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Starts the supervisor. Returns the line `started`, or `held <run>` when a run is on this host.
pub fn spawn(dir: &Path) -> anyhow::Result<String> {
    if let Some(kind) = Deployment::read(dir)?.settings.autostart {
        autostart::install(kind, dir).context("`deploy.autostart`")?;
    }
    let status = AgentStatus::read(dir)?;
    if !status.is_supervised(dir) && !kill_left(dir, &status).is_empty() {
        // The nodes of a killed supervisor hold its lock until they are gone.
        let is_free = || !hcddl_files::lock::is_held(&Lock::path(dir));
        wait_until(Duration::from_secs(5), is_free);
    }
    let log = OpenOptions::new().create(true).append(true).open(dir.join(LOG))?;
    let mut child = Command::new(hcddl_files::program()?)
        .args(["agent", "--daemon"])
        .arg(dir)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(log.try_clone()?)
        .spawn()?;
    let mut said = String::new();
    // It keeps its end of the pipe, so there is a line to wait for, and no end of the file.
    BufReader::new(child.stdout.take().expect("piped")).read_line(&mut said)?;
    if said.is_empty() {
        let log = std::fs::read_to_string(dir.join(LOG)).unwrap_or_default();
        anyhow::bail!("the supervisor did not start: {}", log.lines().last().unwrap_or("its log is empty"));
    }
    Ok(said)
}

fn wait_until(patience: Duration, holds: impl Fn() -> bool) {
    let begun = Instant::now();
    while !holds() && begun.elapsed() < patience {
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Supervises a run again after a reboot, unless it has ended.
pub fn boot(dir: &Path) -> anyhow::Result<()> {
    let (deployment, host) = (Deployment::read(dir)?, AgentStatus::read(dir)?.host);
    // Neither cron nor a user service waits for the network. The host may also have a new address.
    wait_until(Duration::from_secs(60), || {
        let mut own = deployment.nodes.iter().filter(|node| node.host == host);
        own.all(|node| std::net::UdpSocket::bind((node.bind.as_str(), 0)).is_ok())
    });
    if AgentStatus::read(dir)?.ended.is_some() {
        return Ok(());
    }
    supervise(dir, |_| Ok(()))
}

/// The supervisor: a session of its own, so that the end of the SSH session does not end it.
pub fn supervise(dir: &Path, announce: impl Fn(&str) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let _ = rustix::process::setsid();
    runtime()?.block_on(async {
        let agent = match Agent::open(dir) {
            Err(AgentError::Held(run)) => {
                return announce(&format!("held {run}\n"));
            }
            opened => opened?,
        };
        announce("started\n")?;
        agent.run().await?;
        Ok(())
    })
}

/// Why a supervisor is not there that has not ended as it should, as far as that can be seen.
fn why_gone(dir: &Path) -> String {
    if sample::disk_is_full(dir) {
        return format!("its supervisor is gone, and the disk of `{}` is full", dir.display());
    }
    let written = std::fs::metadata(dir.join(STATUS)).and_then(|file| file.modified());
    let age = written.ok().and_then(|written| written.elapsed().ok());
    if let (Some(age), Some(up)) = (age, sample::uptime())
        && up < age
    {
        return "its supervisor is gone: the host was restarted".to_owned();
    }
    let log = std::fs::read_to_string(dir.join(LOG)).unwrap_or_default();
    let last = log.lines().last().map_or(String::new(), |line| format!("; last log line: {}", in_line(line)));
    format!("its supervisor is gone: its process was killed{last}")
}

/// What a controller wants from the supervisor.
pub enum Request<'a> {
    Stop,
    /// An empty order only asks for the state.
    Order(&'a str),
    Relay(tokio::io::Stdin, tokio::io::Stdout),
}

pub struct Reply {
    pub text: String,
    /// The cause, if the supervisor has died.
    pub gone: Option<String>,
}

/// Enters the run's directory and passes a request to its supervisor.
pub fn ask(cx: &Context<'_>, dir: &Path, request: Request<'_>) -> anyhow::Result<Reply> {
    let dir = std::fs::canonicalize(dir)?;
    std::env::set_current_dir(&dir)?;
    let runtime = runtime()?;
    let reply = runtime.block_on(talk(cx, &dir, request));
    // A read of standard input may still be pending.
    runtime.shutdown_background();
    reply
}

async fn stop(cx: &Context<'_>, dir: &Path) -> anyhow::Result<Reply> {
    let stopped = socket::stop().await;
    let mut status = AgentStatus::read(dir)?;
    match stopped {
        Err(error) if error.kind() == ErrorKind::TimedOut => {
            if kill_supervisor(dir, &status) {
                cx.note("killed", &format!("the supervisor: {error}"));
            }
        }
        stopped => drop(stopped?),
    }
    for node in kill_left(dir, &status) {
        cx.note("killed", &format!("`{node}`, which outlived its supervisor"));
    }
    if status.ended.is_none() {
        // Otherwise a controller would take this for a crash, and restart it. A full disk must not prevent a stop.
        status.ended = Some(Ended::Stopped);
        for node in status.nodes.iter_mut().filter(|node| node.ended.is_none()) {
            (node.pid, node.ended) = (None, Some("stopped without its supervisor".to_owned()));
        }
        let _ = status.write(dir);
        // The lock file still names the run.
        if let Ok(lock) = Lock::take(&Lock::path(dir), &status.run) {
            lock.release();
        }
    }
    if let Some(kind) = Deployment::read(dir).ok().and_then(|deployment| deployment.settings.autostart) {
        autostart::remove(kind, dir).context("cannot remove the entry of `deploy.autostart`")?;
    }
    Ok(Reply { text: status.line(), gone: None })
}

async fn talk(cx: &Context<'_>, dir: &Path, request: Request<'_>) -> anyhow::Result<Reply> {
    let talked = match request {
        Request::Stop => return stop(cx, dir).await,
        Request::Order(order) => socket::say(order).await,
        Request::Relay(input, output) => socket::pipe(input, output).await.map(|()| String::new()),
    };
    let error = match talked {
        Ok(text) => return Ok(Reply { text, gone: None }),
        Err(error) => error,
    };
    let status = AgentStatus::read(dir)?;
    if status.ended.is_none() && status.is_supervised(dir) {
        // The controller asks again.
        anyhow::bail!("the supervisor does not answer: {error}");
    }
    Ok(Reply { text: status.line(), gone: status.ended.is_none().then(|| why_gone(dir)) })
}

//! Runs a study as Ray tasks, through a driver process in Python that needs nothing but Ray.

use super::{NodeOptions, RETRIES, Sink, Work, bundle, lines_of, tail};
use crate::app::{Context, Usage};
use anyhow::{Context as _, bail};
use hcddl_sim::study::entry::Entry;
use serde::Deserialize;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::Write;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tempfile::TempDir;

/// The first one is the program.
const SCRIPTS: [(&str, &str); 4] = [
    ("hcddl_driver.py", include_str!("hcddl_driver.py")),
    ("hcddl_archive.py", include_str!("hcddl_archive.py")),
    ("hcddl_connect.py", include_str!("hcddl_connect.py")),
    ("hcddl_tasks.py", include_str!("hcddl_tasks.py")),
];
const LOG: &str = "driver.log";

/// Options of [`Engine::Ray`](super::Engine::Ray). Clones share one connection, which closes when the last is dropped.
#[derive(Clone, Debug, Default, Deserialize)]
#[non_exhaustive]
pub struct RayOptions {
    /// `auto`, `HOST:PORT` or `ray://HOST:PORT`. Default: `RAY_ADDRESS`, or else a new local instance.
    pub address: Option<String>,
    /// The Python that has Ray. Default: `python3`.
    pub python: Option<PathBuf>,
    /// Files and folders to send besides those that the scenarios name.
    pub ship: Vec<PathBuf>,
    /// What a run needs on a node.
    pub node: NodeOptions,
    #[serde(skip)]
    pub(crate) idle: Arc<Mutex<Option<Driver>>>,
}

impl RayOptions {
    pub(super) fn check(&self) -> Result<(), Usage> {
        match self.ship.iter().find(|path| !path.exists()) {
            Some(path) => Err(Usage(format!("--ship: `{}` does not exist", path.display()))),
            None => self.node.check(true),
        }
    }
}

pub(super) fn run(
    cx: &Context<'_>,
    options: &RayOptions,
    work: &Work<'_>,
    sink: &mut Sink<'_>,
) -> anyhow::Result<()> {
    let folder = temporary_folder()?;
    let needs = bundle::create(work, &options.node, bundle::Files::Sent, folder.path())?;
    let python = options.python.clone().or(needs.python).unwrap_or_else(|| "python3".into());
    let target = (python, options.address.clone());
    let idle = || options.idle.lock().unwrap_or_else(PoisonError::into_inner);
    let reused = idle().take().filter(|driver| driver.target == target);
    let driver = reused.map_or_else(|| Driver::start(target), Ok)?;
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let request = json!({
        "launcher": text(&folder.path().join(bundle::LAUNCHER)),
        "cwd": text(&std::env::current_dir()?),
        "files": needs.files.iter().chain(&options.ship).map(|path| text(path)).collect::<Vec<_>>(),
        "out": text(work.dir),
        "runs": work.runs,
        "parallel": work.parallel,
        "cpus": options.node.cpus_per_run,
        "gpus": options.node.gpus_per_run,
        "retries": RETRIES,
    });
    driver.follow(cx, &request, sink)?;
    if !cx.token.is_cancelled() {
        *idle() = Some(driver);
    }
    Ok(())
}

fn temporary_folder() -> anyhow::Result<TempDir> {
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    tempfile::Builder::new()
        .prefix("hcddl-")
        .permissions(private)
        .tempdir()
        .context("cannot create a temporary folder")
}

/// A line from the driver.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Message {
    Step(String),
    Warning(String),
    /// The worker's own JSON, so that Python touches no number.
    Finished(String),
    /// A run whose retries are used up.
    Lost(u64, String),
    Invalid(String),
    Error(String),
    Done,
}

/// The driver process. It cancels its tasks and exits when the socket closes, even if this process is killed.
#[derive(Debug)]
pub(crate) struct Driver {
    /// Its interpreter and the cluster's address.
    target: (PathBuf, Option<String>),
    process: Child,
    socket: UnixStream,
    messages: Receiver<String>,
    folder: TempDir,
}

impl Driver {
    fn start(target: (PathBuf, Option<String>)) -> anyhow::Result<Self> {
        let (python, address) = &target;
        let folder = temporary_folder()?;
        SCRIPTS.iter().try_for_each(|(name, text)| fs::write(folder.path().join(name), text))?;
        let log = File::create(folder.path().join(LOG))?;
        let (socket, theirs) = UnixStream::pair()?;
        let messages = lines_of(socket.try_clone()?, || {});
        let mut command = Command::new(python);
        command.arg(folder.path().join(SCRIPTS[0].0)).args(address);
        // In a group of its own, Ctrl-C does not kill it before it has cancelled the tasks.
        command.stdin(OwnedFd::from(theirs)).stdout(log.try_clone()?).stderr(log).process_group(0);
        let process = command.spawn().map_err(|error| {
            Usage(format!(
                "cannot start `{}`: {error}; name a Python that has Ray with --python",
                python.display()
            ))
        })?;
        Ok(Self { target, process, socket, messages, folder })
    }

    fn follow(&self, cx: &Context<'_>, request: &Value, sink: &mut Sink<'_>) -> anyhow::Result<()> {
        // If the driver has already exited, its message or its log says why.
        let _ = (&self.socket).write_all(format!("{request}\n").as_bytes());
        loop {
            if cx.token.is_cancelled() {
                let _ = self.socket.shutdown(Shutdown::Write);
            }
            let line = match self.messages.recv_timeout(Duration::from_millis(100)) {
                Ok(line) => line,
                Err(RecvTimeoutError::Timeout) => continue,
                Err(RecvTimeoutError::Disconnected) if cx.token.is_cancelled() => return Ok(()),
                Err(RecvTimeoutError::Disconnected) => bail!(
                    "the connection to Ray ended; check the cluster with `ray status`, and repeat the command to \
                     continue\n{}",
                    tail(&self.folder.path().join(LOG))
                ),
            };
            match serde_json::from_slice(line.as_bytes())? {
                Message::Step(text) => cx.step("ray", &text),
                Message::Warning(text) => cx.warn(&text),
                Message::Finished(json) => sink(serde_json::from_slice(json.as_bytes())?)?,
                Message::Lost(run, why) => sink(Entry::failed(run, why))?,
                Message::Invalid(text) => bail!(Usage(text)),
                Message::Error(text) => bail!(text),
                Message::Done => return Ok(()),
            }
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let _ = self.socket.shutdown(Shutdown::Write);
        let _ = self.process.wait();
    }
}

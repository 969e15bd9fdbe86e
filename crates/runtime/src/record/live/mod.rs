//! The folder `live/`, from which other processes follow a run. `docs/formats.md` describes its files.
//!
//! No result depends on it, so a failure to write it is a warning.

mod history;
mod monitor;
mod status;
mod tail;

pub use history::{Frame, History, Incident};
pub use monitor::Monitor;
pub use status::{Kind, State, Status};
pub use tail::{CsvTail, Tail, evaluations};

use super::rundir::file;
use hcddl_files::atomic;
use hcddl_files::lock::Lock;
use hcddl_files::volatile::{self, VolatileFile};
use hcddl_plan::plan::{Plan, Role};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

/// The folder's name in a run directory.
pub const FOLDER: &str = "live";
/// Wall-clock time between two updates.
pub const INTERVAL: Duration = Duration::from_millis(500);
const HISTORY: &str = "history.json";
/// Larger runs show only their totals and curves.
const NODES_MAX: usize = 100_000;
const LINKS_MAX: usize = 20_000;
/// The write rate that a large file may take; flash storage wears out.
const BYTES_PER_MS: usize = 50;

/// The file with a run's latest evaluations. A deployment has its own only after a fetch.
#[must_use]
pub fn metrics_path(run: &Path) -> PathBuf {
    let mirrored = run.join(FOLDER).join(file::METRICS);
    if mirrored.is_file() { mirrored } else { run.join(file::METRICS) }
}

/// The present date in Unix seconds.
#[must_use]
pub fn unix_s() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

/// The only writer of a folder. The run counts as running until this is dropped.
#[derive(Debug)]
pub struct Live {
    folder: PathBuf,
    _lock: Lock,
    pub status: Status,
    pub history: History,
    /// The state that remains when this is dropped.
    pub final_state: State,
    next_writes: BTreeMap<&'static str, Instant>,
    has_warned: bool,
    /// Of a deployment, whose controller may run on an SD card for weeks: each file, and the news at its last write.
    volatile: Option<BTreeMap<&'static str, (VolatileFile, u64)>>,
    /// Counts the frames that differ from the one before in more than their time.
    news: u64,
    last_frame: Frame,
}

impl Live {
    /// Creates or continues a folder. Returns `None` if it cannot be written, or has another writer for longer than `patience`.
    #[must_use]
    pub fn open(folder: &Path, name: &str, kind: Kind, patience: Duration) -> Option<Self> {
        // A Python component may change the working directory.
        let folder = std::path::absolute(folder).ok()?;
        let lock = lock(&folder, patience).inspect_err(|error| warn(&folder, error)).ok()??;
        let status = read(&folder.join(status::FILE)).unwrap_or_else(|| Status::new(name, kind));
        Some(Self {
            status: Status { state: State::Running, ..status },
            history: read(&folder.join(HISTORY)).unwrap_or_default(),
            folder,
            _lock: lock,
            final_state: State::Ended,
            next_writes: BTreeMap::new(),
            has_warned: false,
            volatile: matches!(kind, Kind::Deployment).then(BTreeMap::new),
            news: 0,
            last_frame: Frame::default(),
        })
    }

    /// Writes the topology and the first status.
    pub fn describe(&mut self, plan: &Plan) {
        if plan.nodes.len() <= NODES_MAX {
            self.write("nodes.json", &Nodes::of(plan));
        }
        self.status.rounds = plan.stop.rounds;
        self.write_status();
    }

    /// Writes the status and the present frame, and the history if it is due.
    pub fn publish(&mut self, frame: &Frame) {
        (self.status.time_s, self.status.commits) = (frame.time_s, frame.commits);
        if frame.commits != self.last_frame.commits || frame.states != self.last_frame.states {
            self.news += 1;
            self.last_frame.clone_from(frame);
        }
        if self.history.take_urgency() || self.is_due(HISTORY) {
            self.write_history();
        }
        self.write_frame(frame);
        self.write_status();
    }

    pub fn write_frame(&mut self, frame: &Frame) {
        self.replace("now.json", frame.to_json().as_bytes());
    }

    pub fn write_status(&mut self) {
        self.status.updated_unix_s = unix_s();
        self.replace(status::FILE, &json(&self.status));
    }

    fn write_history(&mut self) {
        self.replace(HISTORY, self.history.to_json().as_bytes());
        // Readers bridge the gap with the present frame.
        self.next_writes.entry(HISTORY).and_modify(|next| *next += 4 * INTERVAL);
    }

    /// Whether a file may be rewritten, given its size.
    #[must_use]
    pub fn is_due(&self, name: &str) -> bool {
        self.next_writes.get(name).is_none_or(|next| *next <= Instant::now())
    }

    pub fn write(&mut self, name: &'static str, value: &impl Serialize) {
        self.replace(name, &json(value));
    }

    pub fn replace(&mut self, name: &'static str, bytes: &[u8]) {
        let pause = Duration::from_millis((bytes.len() / BYTES_PER_MS).min(10_000) as u64);
        self.next_writes.insert(name, Instant::now() + pause);
        let path = self.path(name);
        let written = match &mut self.volatile {
            Some(files) => {
                let (file, seen) = files.entry(name).or_insert_with(|| (VolatileFile::new(path), 0));
                file.write(bytes, std::mem::replace(seen, self.news) != self.news)
            }
            None => atomic::refresh(&path, bytes),
        };
        self.check(written);
    }

    /// What an earlier writer left in a file, unless it is damaged.
    #[must_use]
    pub fn read<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        read(&self.path(name))
    }

    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Warns of the first failure.
    pub fn check<T>(&mut self, result: Result<T, impl Display>) -> Option<T> {
        if let Err(error) = &result
            && !std::mem::replace(&mut self.has_warned, true)
        {
            warn(&self.folder, error);
        }
        result.ok()
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        // Everything reaches the disk before the lock is released.
        self.volatile = None;
        if self.folder.is_dir() {
            self.write_history();
            self.status.state = self.final_state;
            self.write_status();
        }
    }
}

fn lock(folder: &Path, patience: Duration) -> io::Result<Option<Lock>> {
    fs::create_dir_all(folder)?;
    let started = Instant::now();
    loop {
        match Lock::try_take(&folder.join(status::LOCK))? {
            // Readers hold it for a moment.
            None if started.elapsed() < patience => std::thread::sleep(Duration::from_millis(5)),
            lock => return Ok(lock),
        }
    }
}

fn warn(folder: &Path, error: &dyn Display) {
    tracing::warn!("cannot update `{}`, so the run cannot be watched: {error}", folder.display());
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain data")
}

fn read<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&volatile::read(path).ok()?).ok()
}

#[derive(Serialize)]
struct Nodes<'a> {
    names: Vec<&'a str>,
    roles: String,
    parents: Vec<Option<u32>>,
    links: Vec<[u32; 2]>,
}

impl<'a> Nodes<'a> {
    fn of(plan: &'a Plan) -> Self {
        let letter = |role| match role {
            Role::Server(_) | Role::Part(_) => 's',
            Role::Worker => 'w',
            Role::Peer => 'p',
        };
        let peers = plan.nodes.iter().zip(0u32..).filter(|(node, _)| node.role == Role::Peer);
        let links = peers.flat_map(|(node, a)| node.neighbours.iter().map(move |b| [a, b.node.0]));
        Self {
            names: plan.nodes.iter().map(|node| node.name.as_str()).collect(),
            roles: plan.nodes.iter().map(|node| letter(node.role)).collect(),
            parents: plan.nodes.iter().map(|node| node.parent.map(|parent| parent.0)).collect(),
            links: links.filter(|[a, b]| a < b).take(LINKS_MAX).collect(),
        }
    }
}

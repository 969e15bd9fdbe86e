//! Executes the runs of a study on this machine, on Ray or on Slurm, or deploys them on `devices`.
//!
//! The submitting process loads every scenario and writes a `bundle`. The engine starts a `worker` on each node, which
//! turns run numbers into results. Only the submitting process writes the study's tables.

mod bundle;
pub(super) mod devices;
mod paths;
mod ray;
mod slurm;
pub(crate) mod worker;

pub use devices::DeviceOptions;
pub use ray::RayOptions;
pub use slurm::SlurmOptions;

pub(super) use slurm::has_jobs as has_slurm_jobs;

use crate::app::{Context, Error, Usage};
use hcddl_sim::study::entry::Entry;
use hcddl_sim::study::{Study, queue};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};

/// How often a run is repeated after its worker has died.
const RETRIES: u32 = 3;

/// Where the runs of a study are executed. Simulated results are the same everywhere.
///
/// ```
/// use hcddl::app::{Engine, SlurmOptions, StudyOptions};
///
/// let mut slurm = SlurmOptions::default();
/// slurm.sbatch.push("--time=2:00:00".to_owned());
/// let mut options = StudyOptions::new("study.yml");
/// options.engine = Engine::Slurm(slurm);
/// ```
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Engine {
    /// On threads of this process.
    #[default]
    Local,
    /// As Ray tasks.
    Ray(RayOptions),
    /// As a Slurm job array.
    Slurm(SlurmOptions),
    /// As deployments, one after another, whose times are measured.
    Devices(Box<DeviceOptions>),
}

/// What a run needs on a cluster's node.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct NodeOptions {
    /// The CPUs that a run requests, and its number of threads. Default: 1.
    pub cpus_per_run: usize,
    /// The GPUs that a run requests. Ray accepts a fraction of one.
    pub gpus_per_run: f64,
    /// The `hcddl` program, or your own that calls `cli::main_with`. A node without this path looks for the file's name in
    /// its `PATH`. Default: `hcddl`.
    pub program: Option<PathBuf>,
}

impl Default for NodeOptions {
    fn default() -> Self {
        Self { cpus_per_run: 1, gpus_per_run: 0.0, program: None }
    }
}

impl NodeOptions {
    fn check(&self, shares_gpus: bool) -> Result<(), Usage> {
        let (cpus, gpus) = (self.cpus_per_run, self.gpus_per_run);
        if !(1..=1024).contains(&cpus) {
            return Err(Usage(format!("--cpus-per-run: expected 1 to 1024, found {cpus}")));
        }
        let is_whole = (0.0..=1024.0).contains(&gpus) && gpus.fract() == 0.0;
        if is_whole || shares_gpus && (0.001..1.0).contains(&gpus) {
            return Ok(());
        }
        let allowed = "a whole number from 0 to 1024, or on Ray a fraction from 0.001 to 1";
        Err(Usage(format!("--gpus-per-run: expected {allowed}, found {gpus}")))
    }
}

/// The runs that a study still lacks.
pub(super) struct Work<'a> {
    pub study: &'a Study<'a>,
    /// The study's directory.
    pub dir: &'a Path,
    pub runs: Vec<u64>,
    /// The maximum number of runs at a time; 0 leaves it to the engine.
    pub parallel: usize,
    /// The files and folders that its datasets read.
    pub data: BTreeSet<PathBuf>,
}

/// Receives each run as it ends.
type Sink<'a> = dyn FnMut(Entry) -> anyhow::Result<()> + 'a;

impl Engine {
    /// Reads the `on` argument of the Python package.
    #[doc(hidden)]
    pub fn from_json(text: &str) -> Result<Self, Error> {
        let engine = text.parse().and_then(serde_json::from_value);
        engine.map_err(|error| Error(Usage(format!("`on`: {error}")).into()))
    }

    pub(super) fn check(&self) -> Result<(), Usage> {
        match self {
            Self::Local | Self::Devices(_) => Ok(()),
            Self::Ray(options) => options.check(),
            Self::Slurm(options) => options.check(),
        }
    }

    /// Returns when every run has ended or the call is cancelled.
    pub(super) fn run(
        &self,
        cx: &Context<'_>,
        mut work: Work<'_>,
        sink: &mut Sink<'_>,
    ) -> anyhow::Result<()> {
        if work.runs.is_empty() {
            return Ok(());
        }
        if !matches!(self, Self::Slurm(_)) && slurm::has_jobs(work.dir) {
            cx.warn("this study has Slurm jobs, whose runs are now repeated; `--on slurm` attaches to them instead");
        }
        // A worker keeps its last learner, so runs that share one should follow each other.
        work.runs.sort_by_cached_key(|run| (work.study.learner_key(&work.study.cell(*run)), *run));
        match self {
            Self::Local => queue::entries(work.study, work.runs, work.parallel, &cx.token.0, sink),
            Self::Devices(options) => devices::run(cx, options, work, sink),
            Self::Ray(options) => ray::run(cx, options, &work, sink),
            Self::Slurm(options) => slurm::run(cx, options, &work, sink),
        }
    }
}

/// Reads lines on another thread, which calls `closed` when the stream ends.
fn lines_of(stream: impl Read + Send + 'static, closed: impl FnOnce() + Send + 'static) -> Receiver<String> {
    let (send, lines) = channel();
    std::thread::spawn(move || {
        let _ = BufReader::new(stream).lines().map_while(Result::ok).try_for_each(|line| send.send(line));
        closed();
    });
    lines
}

/// The end of a log, for an error message; empty if it cannot be read.
fn tail(log: &Path) -> String {
    const BYTES: u64 = 3000;
    let mut bytes = Vec::new();
    let _ = std::fs::File::open(log).and_then(|mut file| {
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(BYTES)))?;
        file.read_to_end(&mut bytes)
    });
    String::from_utf8_lossy(&bytes).trim().to_owned()
}

//! The directory of a run.

use super::commits::Commits;
use super::csv::Csv;
use super::meter::Meter;
use super::peers::{Graph, Maps};
use super::timeline::Timeline;
use hcddl_domain::error::UserError;
use hcddl_learn::invert::Inversion;
use hcddl_plan::measure::outcome::Summary;
#[doc(hidden)]
pub use hcddl_plan::measure::record::RunRecord;
use hcddl_runtime::record::rundir::file;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Everything that a run left behind.
#[derive(Clone, Debug)]
pub struct Run {
    /// Its directory.
    pub dir: PathBuf,
    /// The end of it.
    pub summary: Summary,
    /// Evaluations: version, virtual_time_s, accuracy, loss and other metrics.
    pub metrics: Csv,
    /// In the order in which they happened.
    pub commits: Commits,
    /// What each node did when; `None` when it was not recorded.
    pub timeline: Option<Timeline>,
    /// An episode that the final model has played; empty where there is none.
    pub episode: Csv,
    /// What was found in updates that somebody has read, by worker and version.
    pub inversions: Vec<(String, Inversion)>,
    /// The scenario as it was run.
    pub plan: String,
    /// repeat.json; null when it is missing.
    pub repeat: Value,
    /// Whether it ran on real devices.
    pub deployed: bool,
    /// What was measured of its devices; empty tables of a simulation.
    pub measured: Measured,
    /// The graph of its peers, and what robots have learned of a building: whoever has read the scenario knows them.
    pub graph: Option<Graph>,
    /// See `graph`.
    pub maps: Option<Maps>,
}

/// What a deployed run has beside what a simulation has.
#[derive(Clone, Debug, Default)]
pub struct Measured {
    /// How each node's clock was aligned.
    pub clocks: Csv,
    /// What crossed each link.
    pub links: Csv,
    /// Energy and load of each host.
    pub hosts: Csv,
    /// Load of each node.
    pub nodes: Csv,
    /// Readings of a meter that were given afterwards.
    pub meter: Option<Meter>,
}

impl Measured {
    fn read(dir: &Path) -> Result<Self, UserError> {
        let read = |name: &str| Csv::read_if_there(&dir.join(name));
        Ok(Self {
            clocks: read("clocks.csv")?,
            links: read("links.csv")?,
            hosts: read("hosts.csv")?,
            nodes: read("nodes.csv")?,
            meter: None,
        })
    }
}

const NEXT_STEP: &str = "the run has not ended: let it finish, or continue it with `hcddl sim --resume`";

/// Files of `hcddl attack dlg` begin so, then come worker and version.
pub const INVERSION: &str = "inversion-";

fn inversions(dir: &Path) -> Result<Vec<(String, Inversion)>, UserError> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let named = |name: String| Some(name.strip_prefix(INVERSION)?.strip_suffix(".json")?.to_owned());
    let mut names: Vec<String> =
        entries.filter_map(|entry| named(entry.file_name().into_string().ok()?)).collect();
    names.sort();
    let read = |name: String| {
        let found = super::json(&dir.join(format!("{INVERSION}{name}.json")), "make it again, or remove it")?;
        Ok((name, found))
    };
    names.into_iter().map(read).collect()
}

/// The record of a run's directory of any release.
#[doc(hidden)]
pub fn record(dir: &Path) -> Result<RunRecord, UserError> {
    let path = dir.join(file::SUMMARY);
    RunRecord::read(&super::json(&path, NEXT_STEP)?, dir.join("deployment.json").is_file()).map_err(|error| {
        UserError::in_file(
            &path.display().to_string(),
            format!("is damaged: {error}"),
            "restore it from a copy",
        )
    })
}

impl Run {
    /// A run that has not ended, or that a program built by hand, has only its summary.
    pub(crate) fn record(&self) -> RunRecord {
        let stored = record(&self.dir).ok().filter(|_| self.unfinished().is_none());
        stored.unwrap_or_else(|| RunRecord::of(&self.summary, self.deployed))
    }

    /// Reads the directory of a run that has ended.
    ///
    /// # Errors
    /// [`UserError`] when a file is missing or damaged.
    pub fn read(dir: &Path) -> Result<Self, UserError> {
        super::check_format(dir)?;
        let timeline = dir.join(file::TIMELINE);
        let repeat = dir.join(file::REPEAT);
        Ok(Self {
            dir: dir.to_owned(),
            summary: super::json(&dir.join(file::SUMMARY), NEXT_STEP)?,
            metrics: Csv::read(&dir.join(file::METRICS), NEXT_STEP)?,
            commits: Commits::read(&dir.join(file::COMMITS), NEXT_STEP)?,
            timeline: if timeline.is_file() { Some(Timeline::read(&timeline)?) } else { None },
            episode: Csv::read_if_there(&dir.join(file::EPISODE))?,
            inversions: inversions(dir)?,
            plan: super::text(&dir.join(file::PLAN), NEXT_STEP)?,
            repeat: if repeat.is_file() { super::json(&repeat, NEXT_STEP)? } else { Value::Null },
            deployed: dir.join("deployment.json").is_file(),
            measured: Measured::read(dir)?,
            graph: None,
            maps: None,
        })
    }

    /// Takes the readings of an external meter for the run's energy.
    ///
    /// # Errors
    /// As [`Meter::read`].
    pub fn take_meter(&mut self, path: &Path) -> Result<(), UserError> {
        let clocks = &self.measured.clocks;
        let began =
            clocks.find("date_s").and_then(|column| clocks.texts(column).find_map(|date| date.parse().ok()));
        let meter = Meter::read(path, began, self.record().time_s.unwrap_or(0.0))?;
        self.summary.energy_j = meter.total();
        self.summary.energy_by_host_j = meter
            .joules
            .iter()
            .filter(|(host, _)| !host.is_empty())
            .map(|(host, joules)| (host.clone(), *joules))
            .collect();
        self.measured.meter = Some(meter);
        Ok(())
    }

    /// What its time is called: `virtual time` or `time`.
    #[must_use]
    pub fn time_label(&self) -> &'static str {
        if self.deployed { "time" } else { "virtual time" }
    }

    /// A metric against another column: pairs of which both are known.
    ///
    /// # Errors
    /// [`UserError`] when a field is not a number.
    pub fn curve(&self, x: &str, y: &str) -> Result<Vec<(f64, f64)>, UserError> {
        let (Some(x), Some(y)) = (self.metrics.find(x), self.metrics.find(y)) else { return Ok(Vec::new()) };
        let mut points = Vec::new();
        for row in 0..self.metrics.len() {
            if let (Some(x), Some(y)) = (self.metrics.number(row, x)?, self.metrics.number(row, y)?) {
                points.push((x, y));
            }
        }
        Ok(points)
    }

    /// As [`Commits::root`].
    #[must_use]
    pub fn root(&self) -> Option<&str> {
        self.commits.root()
    }
}

//! All that a search has tried, and the directory that keeps it.

use super::rules::Rules;
use super::space::{Point, Space};
use super::task::{Changes, Task};
use super::{Budget, Objective, TuneOptions};
use crate::app::Usage;
use anyhow::Context as _;
use hcddl_domain::digest::of_bytes;
use hcddl_domain::math;
use hcddl_files::lock::Lock;
use hcddl_plan::measure::outcome::TimeSplit;
use hcddl_plan::release;
use hcddl_sim::study::trial::Trial;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub const FILE: &str = "tune.json";
const FORMAT: u64 = 1;
/// The candidate that is the user's own scenario.
pub const BASELINE: usize = 0;

/// tune.json.
#[derive(Serialize, Deserialize)]
pub struct State {
    format: u64,
    hcddl: String,
    /// A digest of each input that must not change.
    inputs: BTreeMap<String, String>,
    #[serde(default = "Rules::former")]
    pub rules: Rules,
    pub candidates: Vec<Candidate>,
    pub stages: Vec<Stage>,
}

#[derive(Serialize, Deserialize)]
pub struct Candidate {
    pub point: Option<Point>,
    pub changes: Changes,
    /// Of the resulting scenario, which other changes may also lead to.
    pub digest: String,
}

/// One study: some candidates, each with the same seeds.
#[derive(Serialize, Deserialize)]
pub struct Stage {
    pub phase: Phase,
    /// Whether it tunes plain FedAvg.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_plain: bool,
    pub candidates: Vec<usize>,
    pub seeds: Vec<u64>,
    pub trial: Trial,
    /// The budget of the call that planned it.
    pub budget: Budget,
    pub wall_time_s: f64,
    pub is_done: bool,
    pub runs: Vec<Run>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// One run of the user's scenario, which sets the scale.
    Baseline,
    /// A rung of successive halving.
    Rung(usize),
    /// The finalists on fresh seeds.
    Final,
    /// The scenario, the winner and the best plain candidate on test data. It decides nothing.
    Test,
}

#[derive(Serialize, Deserialize)]
pub struct Run {
    pub candidate: usize,
    pub seed: u64,
    pub reached: bool,
    /// Seconds, joules and bytes at the target, or else at the end.
    pub costs: [f64; 3],
    /// The same when the run was over, which includes holding the target and learning that it was reached.
    #[serde(default, skip_serializing_if = "is_default")]
    pub totals: Option<[f64; 3]>,
    /// Seconds from the target's commit until its evaluation is known. Before the test, the time includes them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lag_s: f64,
    /// The best value of the target's metric, negated if lower is better.
    #[serde(rename = "best_accuracy")]
    pub best_score: f64,
    /// It reached the target before every site had contributed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub leaves_out_sites: bool,
    /// After the search only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteRun>,
    pub commits: u64,
    pub steps: u64,
    /// For samples and for clients; 0 without differential privacy.
    pub epsilons: [f64; 2],
    /// By kind of node, after the search only.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub time_split: BTreeMap<String, TimeSplit>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Serialize, Deserialize)]
pub struct SiteRun {
    pub name: String,
    pub updates: u64,
    pub score: Option<f64>,
}

impl Run {
    /// The `best_score` of a run without one. JSON has no infinity.
    pub const NO_SCORE: f64 = -1e300;

    pub fn cost(&self, objective: Objective) -> f64 {
        self.costs[objective as usize]
    }

    pub fn log_cost(&self, objective: Objective) -> f64 {
        math::ln(self.cost(objective).max(1e-12))
    }
}

impl Stage {
    pub fn spent(&self, budget: Budget) -> f64 {
        if matches!(budget, Budget::Time(_)) { self.wall_time_s } else { self.steps() }
    }

    pub fn runs_of(&self, candidate: usize) -> Vec<&Run> {
        self.runs.iter().filter(|run| run.candidate == candidate).collect()
    }

    pub fn is_search(&self) -> bool {
        matches!(self.phase, Phase::Baseline | Phase::Rung(_))
    }

    pub fn steps(&self) -> f64 {
        self.runs.iter().map(|run| run.steps).sum::<u64>() as f64
    }
}

impl State {
    /// In the unit of the budget.
    pub fn spent(&self, budget: Budget) -> f64 {
        self.stages.iter().map(|stage| stage.spent(budget)).sum()
    }

    pub fn baseline(&self) -> Option<&Run> {
        self.stages.first()?.runs.first()
    }

    /// The runs of each candidate during the search.
    pub fn searched(&self) -> Vec<Vec<&Run>> {
        let mut runs = vec![Vec::new(); self.candidates.len()];
        for run in self.stages.iter().filter(|stage| stage.is_search()).flat_map(|stage| &stage.runs) {
            runs[run.candidate].push(run);
        }
        runs
    }

    pub fn last_final(&self) -> Option<&Stage> {
        self.stages.iter().rfind(|stage| stage.phase == Phase::Final)
    }

    /// Whether all indices are in range, as they are unless the file was edited.
    fn is_consistent(&self, space: &Space) -> bool {
        let fits = |point: &Point| {
            point.len() == space.dimensions.len()
                && point.iter().zip(&space.dimensions).all(|(level, it)| *level < it.levels.len())
        };
        let is_whole = |stage: &Stage| {
            let mut named = stage.candidates.iter().chain(stage.runs.iter().map(|run| &run.candidate));
            !stage.seeds.is_empty() && named.all(|candidate| *candidate < self.candidates.len())
        };
        !self.candidates.is_empty()
            && self.candidates.iter().flat_map(|it| &it.point).all(fits)
            && self.stages.iter().all(is_whole)
    }
}

/// The output directory, locked as long as this lives.
pub struct Store {
    pub dir: PathBuf,
    _lock: Lock,
    lap_start: Cell<Instant>,
}

impl Store {
    pub fn open(task: &Task<'_>, space: &Space, options: &TuneOptions) -> anyhow::Result<(Self, State)> {
        let dir = super::task::directory(&task.plan, options);
        let refuse = |problem: &str| {
            Usage(format!("`{}` {problem}; name another directory with --out", dir.display()))
        };
        fs::create_dir_all(&dir).map_err(|error| refuse(&format!("cannot be created: {error}")))?;
        let is_visible = |entry: fs::DirEntry| !entry.file_name().to_string_lossy().starts_with('.');
        if !dir.join(FILE).exists() && fs::read_dir(&dir)?.flatten().any(is_visible) {
            return Err(refuse("is not empty and holds no search").into());
        }
        let lock = Lock::try_take(&dir.join(".lock"))
            .map_err(|error| refuse(&format!("cannot be written: {error}")))?;
        let lock = lock.ok_or_else(|| refuse("is being written to by another process"))?;
        let store = Self { dir: dir.clone(), _lock: lock, lap_start: Cell::new(Instant::now()) };
        let inputs = inputs(task, space, options);
        let digest = task.digest(&Changes::new())?;
        let state = read(&dir.join(FILE))?.unwrap_or_else(|| State {
            format: FORMAT,
            hcddl: release::describe(),
            inputs: inputs.clone(),
            rules: task.rules,
            candidates: vec![Candidate { point: space.origin(), changes: Changes::new(), digest }],
            stages: Vec::new(),
        });
        if let Some((name, _)) = inputs.iter().find(|(name, digest)| state.inputs.get(*name) != Some(digest))
        {
            return Err(refuse(&format!("holds a search with a different {name}")).into());
        }
        if !state.rules.fit(options) {
            return Err(refuse("holds a search with a different --hold or --allow-unused-sites").into());
        }
        if !state.is_consistent(space) {
            return Err(refuse(&format!("has a damaged {FILE}")).into());
        }
        store.save(&state)?;
        store.write("scenario.yml", &task.text)?;
        Ok((store, state))
    }

    /// The time since the last call, so that the work between two studies counts too.
    pub fn lap(&self) -> Duration {
        self.lap_start.replace(Instant::now()).elapsed()
    }

    pub fn save(&self, state: &State) -> anyhow::Result<()> {
        self.write(FILE, &serde_json::to_string(state)?).map(drop)
    }

    pub fn write(&self, name: &str, text: &str) -> anyhow::Result<PathBuf> {
        let path = self.dir.join(name);
        fs::create_dir_all(path.parent().unwrap_or(&self.dir))
            .and_then(|()| hcddl_files::atomic::replace(&path, text.as_bytes()))
            .with_context(|| format!("cannot write `{}`", path.display()))?;
        Ok(path)
    }
}

fn inputs(task: &Task<'_>, space: &Space, options: &TuneOptions) -> BTreeMap<String, String> {
    let mut scenario = task.scenario.clone();
    // The fingerprints identify the data, wherever they are.
    if let Some(keys) = scenario.as_object_mut() {
        keys.shift_remove("data_dir");
    }
    let inputs = [
        ("scenario", scenario.to_string()),
        ("set of data or weights", json!(task.fingerprints).to_string()),
        ("space", space.identity()),
        ("objective", options.minimize.name().to_owned()),
        ("seed", options.seed.to_string()),
    ];
    inputs.map(|(name, text)| (name.to_owned(), of_bytes(text.as_bytes()).to_string())).into()
}

fn read(path: &Path) -> anyhow::Result<Option<State>> {
    if !path.exists() {
        return Ok(None);
    }
    let bytes = fs::read(path).with_context(|| format!("cannot read `{}`", path.display()))?;
    let damaged = |error: serde_json::Error| {
        Usage(format!("`{}` is damaged: {error}; name another directory with --out", path.display()))
    };
    let value: Value = serde_json::from_slice(&bytes).map_err(damaged)?;
    release::check_format(path, value["format"].as_u64().unwrap_or(0), FORMAT, value["hcddl"].as_str())?;
    Ok(Some(serde_json::from_value(value).map_err(damaged)?))
}

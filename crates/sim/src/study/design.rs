//! The design of a study: how many runs there are, and the plan of each.

mod check;
pub(super) mod continued;
pub(super) mod growth;
#[doc(hidden)]
pub mod stage;

use super::StudyError;
use super::axis::{Axis, Level};
use super::file::{Keep, SeedsFile, StudyWritten};
use super::models::Pins;
use super::options::Options;
use super::outline::Outline;
use super::trial::Trial;
use hcddl_domain::behaviour::{Behaviour, Legacy};
use hcddl_domain::error::UserError;
use hcddl_domain::{NodeId, Seeds};
use hcddl_learn::{Learner, Split};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::defaults::Defaults;
use hcddl_plan::scenario::{self, Written};
use hcddl_runtime::record::provenance::{Inputs, Provenance};
use serde_json::{Value, json};
use stage::{Grid, Stage, Variant};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A checked study: runs are numbered from 0, the first axis changes slowest, then data, init and interleaving seeds.
pub struct Study<'a> {
    /// Its name.
    pub name: String,
    /// What it answers.
    pub question: Option<String>,
    /// What is varied.
    pub axes: Vec<Axis>,
    /// The seeds of every level combination.
    pub seeds: SeedsFile,
    /// Test accuracy whose time is measured.
    pub target_accuracy: Option<f64>,
    /// What is kept of every run.
    pub keep: Vec<Keep>,
    /// Whether no run computes gradients.
    pub timing_only: bool,
    /// Runs in all.
    pub runs: u64,
    /// What the runs are a function of, as 32 hexadecimal digits; that of another study differs.
    pub digest: String,
    /// What the reader should know, each a sentence.
    pub warnings: Vec<String>,
    /// What was read.
    pub written: StudyWritten,
    #[doc(hidden)]
    pub outline: Outline,
    variant: Variant,
    tuned: Vec<Axis>,
    own_options: Option<Options>,
    /// For each level combination, the digest of its scenario.
    combinations: Vec<String>,
    /// For each level combination, which learner it needs for a data seed.
    classes: Vec<u32>,
    /// For each level combination, the default of `evaluation.every` in per cent.
    growths: Vec<Option<f64>>,
    /// The classes whose frozen weights depend on the init seed too.
    seeded: BTreeSet<u32>,
    /// Defaults and data of each level combination, with the first seeds.
    inputs: Vec<Inputs>,
    /// For each level combination, the defaults that have changed since the study began; empty if none has.
    restored: Vec<Defaults>,
    /// A setting that breaks privacy. It is refused unless an earlier release began the study.
    refusal: Option<UserError>,
    provenance: Provenance,
    /// Where runs in progress are shown.
    pub(super) live: std::sync::OnceLock<std::path::PathBuf>,
    pub(super) rows: super::rows::FixedRows,
    trial: Option<Trial>,
    models: Pins,
    /// The estimate for the largest run, with its data.
    memory_bytes: u64,
    registry: &'a Registry,
}

/// What is different between runs.
#[derive(Clone, Debug, PartialEq)]
pub struct Cell<'a> {
    /// Number of the level combination.
    pub combination: u64,
    /// The level of each axis.
    pub levels: Vec<&'a Level>,
    /// The seeds.
    pub seeds: Seeds,
}

/// How a study is meant to be run.
#[derive(Clone, Copy, Debug)]
pub struct StudyOptions {
    /// Compute no gradients.
    pub timing_only: bool,
    /// More runs than this are refused.
    pub runs_max: u64,
}

/// More runs than this are refused unless asked for.
pub const RUNS_MAX: u64 = 10_000;

/// More classes than this have no character of their own.
pub const CLASSES_MAX: usize = 64;

impl<'a> Study<'a> {
    /// Checks a study: every level combination is resolved, and its data and model are made for the first seeds.
    ///
    /// # Errors
    /// The first mistake, with its place; too many runs.
    pub fn new(
        written: StudyWritten,
        options: StudyOptions,
        registry: &'a Registry,
    ) -> Result<Self, StudyError> {
        Self::with_models(written, options, registry, Pins::default(), Variant::default())
    }

    fn with_models(
        written: StudyWritten,
        options: StudyOptions,
        registry: &'a Registry,
        models: Pins,
        variant: Variant,
    ) -> Result<Self, StudyError> {
        let Grid { axes, tuned, own_options, seeds, trial, outline } = Grid::new(&written, &variant)?;
        let file = &written.file;
        if let Some(target) = file.target_accuracy
            && !(target > 0.0 && target <= 1.0)
        {
            let message = format!("`{target}` is out of bounds");
            let next = if target <= 100.0 { "write 90 % as 0.9" } else { "" };
            return Err(written.source.error("target_accuracy", message, "above 0, up to 1", next).into());
        }
        let levels: Vec<u64> = axes.iter().map(|axis| axis.levels.len() as u64).collect();
        let seed_counts = [&seeds.data, &seeds.init, &seeds.interleaving].map(|list| list.0.len() as u64);
        let runs = levels.iter().chain(&seed_counts).try_fold(1u64, |runs, count| runs.checked_mul(*count));
        let runs = runs.filter(|runs| *runs <= options.runs_max);
        let runs = runs.ok_or_else(|| too_many(&levels, &seed_counts, options.runs_max))?;
        let mut study = Self {
            name: written.name(),
            models,
            memory_bytes: 0,
            question: file.question.clone(),
            axes,
            seeds,
            tuned,
            own_options,
            combinations: Vec::new(),
            outline,
            variant,
            target_accuracy: file.target_accuracy,
            keep: file.keep.clone(),
            timing_only: options.timing_only,
            runs,
            digest: String::new(),
            warnings: Vec::new(),
            classes: Vec::new(),
            growths: Vec::new(),
            seeded: BTreeSet::new(),
            inputs: Vec::new(),
            restored: Vec::new(),
            refusal: None,
            live: std::sync::OnceLock::new(),
            provenance: Provenance::current(),
            trial,
            rows: Default::default(),
            written,
            registry,
        };
        study.check_combinations()?;
        Ok(study)
    }

    /// Runs of each level combination.
    #[must_use]
    pub fn runs_of_combination(&self) -> u64 {
        let SeedsFile { data, init, interleaving } = &self.seeds;
        [data, init, interleaving].iter().map(|list| list.0.len() as u64).product()
    }

    /// What run `number` is.
    #[must_use]
    pub fn cell(&self, number: u64) -> Cell<'_> {
        let mut rest = number;
        let mut take = |count: usize| {
            let index = (rest % count as u64) as usize;
            rest /= count as u64;
            index
        };
        let interleaving = self.seeds.interleaving.0[take(self.seeds.interleaving.0.len())];
        let init = self.seeds.init.0[take(self.seeds.init.0.len())];
        let data = self.seeds.data.0[take(self.seeds.data.0.len())];
        let mut levels: Vec<&Level> =
            self.axes.iter().rev().map(|axis| &axis.levels[take(axis.levels.len())]).collect();
        levels.reverse();
        levels.extend(self.chosen_levels(number));
        let combination = number / self.runs_of_combination();
        self.put_own_options(combination, &mut levels);
        let seeds = if self.trial.is_some() || self.outline.has_repeats {
            Seeds::all(data)
        } else {
            Seeds { data, init, interleaving }
        };
        Cell { combination, levels, seeds }
    }

    /// Set in the studies of `hcddl tune`.
    #[doc(hidden)]
    #[must_use]
    pub fn trial(&self) -> Option<Trial> {
        self.trial
    }

    /// The estimated memory of the largest run, with its data.
    #[doc(hidden)]
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    /// Which learner a run needs: runs of the same one can share it.
    #[must_use]
    pub fn learner_key(&self, cell: &Cell<'_>) -> (u32, u64) {
        let (class, Seeds { data, init, .. }) = (self.classes[cell.combination as usize], cell.seeds);
        let both = || hcddl_domain::Stream::new(data, "learner", init, 0).word();
        (class, if self.seeded.contains(&class) { both() } else { data })
    }

    /// The scenario of a cell.
    ///
    /// # Errors
    /// What the scenario's reader refuses, with the level that it comes from.
    pub fn scenario(&self, cell: &Cell<'_>) -> Result<Written, UserError> {
        let mut written = self.pinned(cell)?;
        if let Some(Some(percent)) = self.growths.get(cell.combination as usize) {
            written.evaluate_by_growth(*percent);
        }
        Ok(written)
    }

    fn pinned(&self, cell: &Cell<'_>) -> Result<Written, UserError> {
        let mut written = self.unpinned(cell)?;
        self.models.apply(&mut written);
        Ok(written)
    }

    fn unpinned(&self, cell: &Cell<'_>) -> Result<Written, UserError> {
        let study = &self.written.source;
        let written = self.written.base.with(|source, value| {
            source.apply_sets(value, &self.written.sets)?;
            for level in &cell.levels {
                let line = study.line(&level.path);
                for (path, new) in &level.sets {
                    source.put(value, path, new.clone(), (&study.file, line))?;
                }
            }
            // Here and not later: what files are laid in may depend on them, as the ways of robots do.
            if let Some(map) = value.as_object_mut() {
                let Seeds { data, init, interleaving } = cell.seeds;
                map.shift_remove("seed");
                let hardware = map.get("seeds").and_then(|seeds| seeds.get("hardware")).cloned();
                map.insert(
                    "seeds".into(),
                    json!({"data": data, "init": init, "interleaving": interleaving, "hardware": hardware}),
                );
            }
            Ok(())
        });
        let mut written = written.map_err(|error| self.at(cell, error))?;
        written.keep_custom_names(self.registry);
        written.file.timing_only |= self.timing_only;
        if Behaviour::of(self.provenance.revision()).has(Legacy::UncalibratedNoise) {
            written.fix_noise();
        }
        let training = &mut written.file.training;
        let can_stop = (training.rounds.is_some() || training.max_time.is_some())
            && !written.source.has("training.target");
        if matches!(self.variant.stage, Stage::Tuning { .. }) && can_stop {
            // A candidate is judged by its time to the target, so the rest of its run is of no use.
            training.target_accuracy = training.target_accuracy.or(self.written.file.target_accuracy);
        }
        Ok(written)
    }

    /// The plan of a cell.
    ///
    /// # Errors
    /// What the scenario refuses, with the level that it comes from.
    pub fn plan_of(&self, cell: &Cell<'_>, written: &Written) -> Result<Plan, UserError> {
        self.resolve(cell, &mut written.clone())
    }

    fn resolve(&self, cell: &Cell<'_>, written: &mut Written) -> Result<Plan, UserError> {
        let plan = match self.restored.get(cell.combination as usize) {
            Some(defaults) => defaults.resolve(written, self.registry).map(|(plan, _)| plan),
            None => scenario::resolve(written, self.registry),
        };
        plan.map_err(|error| self.at(cell, error))
    }

    /// The tables that a scenario can name.
    #[must_use]
    pub fn registry(&self) -> &'a Registry {
        self.registry
    }

    /// Adds the levels to an error of a scenario.
    fn at(&self, cell: &Cell<'_>, error: UserError) -> UserError {
        let levels = self.levels(cell);
        let inline = self.written.file.scenario.is_object() && error.file == self.written.source.file;
        let from_level = inline && {
            let sets = cell.levels.iter().flat_map(|level| &level.sets);
            sets.clone().any(|(key, _)| error.path == *key || error.path.starts_with(&format!("{key}.")))
        };
        let path = if inline && !from_level && !error.path.is_empty() {
            format!("scenario.{}", error.path)
        } else {
            error.path
        };
        let message =
            if levels.is_empty() { error.message } else { format!("{} (at {levels})", error.message) };
        UserError { path, message, ..error }
    }

    /// The levels of a cell: `network.lan.latency=1ms, problem=sync`.
    #[must_use]
    pub fn levels(&self, cell: &Cell<'_>) -> String {
        let pairs = self.axes.iter().zip(&cell.levels);
        pairs.map(|(axis, level)| format!("{}={}", axis.name, level.label)).collect::<Vec<_>>().join(", ")
    }

    /// Names and labels, as study.json has them.
    #[must_use]
    pub fn axes_json(&self) -> Value {
        let labels = |axis: &Axis| axis.levels.iter().map(|level| level.label.clone()).collect::<Vec<_>>();
        self.axes.iter().map(|axis| json!({ "name": axis.name, "levels": labels(axis) })).collect()
    }
}

fn too_many(levels: &[u64], seeds: &[u64], limit: u64) -> StudyError {
    let factors: Vec<String> = levels.iter().chain(seeds).map(u64::to_string).collect();
    let runs: u128 = levels.iter().chain(seeds).map(|count| u128::from(*count)).fold(1, u128::saturating_mul);
    StudyError::TooMany(format!(
        "this study makes {runs} runs ({}), more than {limit}; leave out levels or seeds (`--set seeds.data=2`), or ask \
         for them with `--max-runs {runs}`",
        factors.join(" x ")
    ))
}

/// The classes that a model gives the test samples, one character each: `0` to `9`, `A` to `Z`, `a` to `z`, `-`, `_`.
#[must_use]
pub fn predictions(learner: &Arc<dyn Learner>, model: &[f32]) -> String {
    const DIGITS: &[u8; CLASSES_MAX] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_";
    let parts =
        (0..learner.eval_parts(Split::Test)).flat_map(|part| learner.predict(model, Split::Test, part));
    parts.map(|class| char::from(DIGITS[class as usize % CLASSES_MAX])).collect()
}

/// The names of nodes that train or send updates, in order.
#[must_use]
pub fn contributors(plan: &Plan) -> Vec<NodeId> {
    let ids = (0..plan.nodes.len() as u32).map(NodeId);
    ids.filter(|id| plan.nodes[id.index()].shard.is_some() || plan.nodes[id.index()].parent.is_some())
        .collect()
}

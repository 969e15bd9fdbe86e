//! From a file to a finished run: the one place where the commands meet scenario, learning and simulation.

mod recorded;
mod sites;

pub use recorded::{of_run, of_study};

use crate::app::{Context, Overrides, Scenario};
use hcddl_domain::OptionError;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_learn::environment::Body;
use hcddl_learn::split::Holdings;
use hcddl_plan::measure::outcome::{Observer, SimOptions};
use hcddl_plan::plan::Plan;
use hcddl_plan::scenario::file::ScenarioFile;
use hcddl_plan::scenario::load::Base;
use hcddl_plan::scenario::{self, Written};
use hcddl_runtime::record::provenance::Provenance;
use hcddl_runtime::run::RunError;
use hcddl_sim::sim::Simulated;
use hcddl_sim::sim::checkpoint::Checkpoint;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

/// A checked scenario and what it was made from.
pub struct Session<'a> {
    /// What it means.
    pub plan: Plan,
    pub(in crate::app) written: Written,
    provenance: Provenance,
    /// The name and bytes of the file with what the hosts said about their data.
    pub surveyed: OnceLock<(String, Vec<u8>)>,
    cx: &'a Context<'a>,
}

/// Reads and checks a scenario.
///
/// # Errors
/// The first mistake, with its place.
pub fn load<'a>(
    scenario: &Scenario,
    overrides: &Overrides,
    cx: &'a Context<'a>,
) -> Result<Session<'a>, UserError> {
    of(&scenario.read()?, overrides, cx)
}

/// As [`load`], for a scenario that was read.
///
/// # Errors
/// As [`load`].
pub fn of<'a>(base: &Base, overrides: &Overrides, cx: &'a Context<'a>) -> Result<Session<'a>, UserError> {
    let mut written = written(base, overrides, cx)?;
    // Mistakes in the scenario are reported before a download begins.
    let mut plan = scenario::resolve(&written, cx.registry)?;
    let mut announced = std::collections::BTreeSet::new();
    let mut announce = |file: &str, _: u64, size: Option<u64>| {
        if announced.insert(file.to_owned()) {
            let size = size.map(|size| format!(" ({})", hcddl_report::terminal::bytes(size)));
            cx.note("download", &format!("{file}{}", size.unwrap_or_default()));
        }
    };
    if written.pin_model(&mut announce)? {
        plan = scenario::resolve(&written, cx.registry)?;
    }
    Ok(Session { plan, written, provenance: Provenance::current(), surveyed: OnceLock::new(), cx })
}

/// One run of a study.
pub fn of_study_run<'a>(
    study: &hcddl_sim::study::Study<'_>,
    run: u64,
    cx: &'a Context<'a>,
) -> Result<Session<'a>, UserError> {
    let cell = study.cell(run);
    let written = study.scenario(&cell)?;
    let plan = study.plan_of(&cell, &written)?;
    Ok(Session { plan, written, provenance: Provenance::current(), surveyed: OnceLock::new(), cx })
}

/// A scenario with the options of the command line applied.
fn written(base: &Base, overrides: &Overrides, cx: &Context<'_>) -> Result<Written, UserError> {
    let mut written = base.with(|source, value| source.apply_sets(value, &sets(overrides)))?;
    if let Some(seed) = overrides.seed {
        written.file.seed = Some(seed);
        let set = |key: &str| {
            overrides
                .sets
                .iter()
                .any(|set| set.starts_with(&format!("seeds.{key}=")) || set.starts_with("seeds="))
        };
        let seeds = &mut written.file.seeds;
        for (key, own) in
            [("data", &mut seeds.data), ("init", &mut seeds.init), ("interleaving", &mut seeds.interleaving)]
        {
            own.take_if(|_| !set(key));
        }
    }
    if let Some(dir) = &overrides.data_dir {
        written.file.data_dir = Some(dir.clone());
    }
    written.file.timing_only |= overrides.timing_only;
    if let Some(schedule) = &overrides.schedule {
        scenario::load::load_schedule(&mut written, schedule)?;
    }
    written.keep_custom_names(cx.registry);
    Ok(written)
}

/// The options that change a scenario, as `--set` has them: what a topology takes from the data depends on these.
fn sets(overrides: &Overrides) -> Vec<String> {
    let quoted = |path: &Path| Value::from(path.display().to_string()).to_string();
    let dir = overrides.data_dir.as_ref().and_then(|dir| std::path::absolute(dir).ok());
    let dir = dir.map(|dir| format!("data_dir={}", quoted(&dir)));
    let seed = overrides.seed.map(|seed| [format!("seed={seed}"), "seeds={}".to_owned()]);
    seed.into_iter().flatten().chain(overrides.sets.iter().cloned()).chain(dir).collect()
}

impl Session<'_> {
    /// The scenario that repeats this run from any folder: options applied, a topology file written into it,
    /// paths absolute.
    ///
    /// # Errors
    /// When the working directory is gone.
    pub fn effective(&self) -> anyhow::Result<String> {
        let mut file = self.written.file.clone();
        if let Some((topology, _)) = &self.written.topology {
            file.topology = topology.clone().into();
        }
        let absolute = |path: Option<PathBuf>| path.map(std::path::absolute).transpose();
        file.data_dir = absolute(file.data_dir)?;
        file.training.init_from = absolute(file.training.init_from)?;
        file.schedule = absolute(file.schedule)?;
        file.name = Some(self.plan.name.clone());
        let bare = json!({ "topology": file.topology, "model": file.model });
        let defaults: ScenarioFile = serde_json::from_value(bare)?;
        let mut value = self.written.whole(&file);
        leave_out_defaults(&mut value, &serde_json::to_value(&defaults)?, &|path| self.has(path));
        Ok(hcddl_yaml::block::block(&value))
    }

    /// Whether the scenario or the command line sets a key.
    pub fn has(&self, path: &str) -> bool {
        self.written.source.has(path)
    }

    /// Names the scenario with its options ([`Written::digest`]).
    pub fn digest(&self) -> String {
        self.written.digest()
    }

    /// The error of an option below a key path, with the place where that is written.
    pub fn option_error(&self, path: &str, error: OptionError) -> UserError {
        self.written.source.option_error(path, error)
    }

    /// Refuses a command that cannot apply to a Flower app.
    pub fn refuse_app(&self, command: &str, next_step: &str) -> Result<(), UserError> {
        let message = format!("`{command}` does not apply to a Flower app");
        self.plan
            .flower()
            .map_or(Ok(()), |_| Err(self.written.source.error("flower", message, "", next_step)))
    }

    /// The dataset with the preprocessing that a pretrained model brings.
    pub fn dataset(&self) -> Result<hcddl_learn::data::Request, UserError> {
        self.plan.dataset().map_err(|mut error| self.option_error(&std::mem::take(&mut error.key), error))
    }

    /// Reads the data and builds the model; what is unlikely about them is said.
    ///
    /// # Errors
    /// A missing or damaged file, too few samples, with the key concerned.
    pub fn learner(&self) -> Result<Arc<dyn Learner>, UserError> {
        let learner = self.written.learner(&self.plan, self.cx.registry)?;
        learner.notes().iter().for_each(|note| self.cx.warn(note));
        self.warn_about(learner.as_ref());
        Ok(learner)
    }

    /// Warns of the settings that a learner's data cannot serve.
    pub fn warn_about(&self, learner: &dyn Learner) {
        self.written.evaluation_warnings(&self.plan, learner).iter().for_each(|text| self.cx.warn(text));
    }

    /// Those about the scenario and its data.
    fn warnings(&self, learner: Option<&dyn Learner>) -> Vec<String> {
        let of_data = learner
            .into_iter()
            .flat_map(|learner| [learner.notes(), self.written.evaluation_warnings(&self.plan, learner)]);
        self.plan.warnings.iter().cloned().chain(of_data.flatten()).collect()
    }

    /// The warnings with which the run began.
    pub(in crate::app) fn first_warnings(&self, learner: Option<&dyn Learner>) -> Vec<String> {
        let recorded = &self.provenance.warnings;
        if recorded.is_empty() { self.warnings(learner) } else { recorded.clone() }
    }

    /// As [`Session::learner`], but refuses a simulation that cannot fit in memory.
    pub fn learner_to_simulate(&self) -> Result<Arc<dyn Learner>, UserError> {
        let learner = self.learner()?;
        hcddl_plan::footprint::ensure_simulation(&self.plan, learner.as_ref(), self.cx.registry)
            .map_err(|error| self.option_error("model", error))?;
        hcddl_report::fit::warnings(&self.plan, learner.as_ref(), self.cx.registry)
            .iter()
            .for_each(|text| self.cx.warn(text));
        Ok(learner)
    }

    /// Reads the data and deals them out.
    ///
    /// # Errors
    /// As [`Session::learner`].
    pub fn holdings(&self) -> Result<Holdings, UserError> {
        let holdings = self.written.holdings(&self.plan, self.cx.registry)?;
        holdings.data.notes.iter().for_each(|note| self.cx.warn(note));
        Ok(holdings)
    }

    /// Runs the plan to its end, or until `interrupt` is raised; from a checkpoint if there is one.
    ///
    /// # Errors
    /// [`RunError`].
    pub fn run(
        &self,
        learner: Arc<dyn Learner>,
        options: &SimOptions,
        observer: &mut dyn Observer,
        interrupt: Arc<AtomicBool>,
        resume: Option<Checkpoint>,
    ) -> Result<Simulated, RunError> {
        let warnings = match resume {
            Some(_) => self.first_warnings(Some(learner.as_ref())),
            None => self.warnings(Some(learner.as_ref())),
        };
        let mut ran = hcddl_sim::sim::record(
            &self.plan,
            self.cx.registry,
            learner,
            options,
            observer,
            interrupt,
            resume,
        )?;
        ran.record.replace_scenario_warnings(warnings);
        Ok(ran)
    }
}

/// Removes the sections, and the keys of sections, that say what is said without them: a default written out
/// would be warned about where it has no effect. What the user wrote stays: `optimizer: sgd` is the default, and yet it keeps
/// a policy from bringing its own.
fn leave_out_defaults(value: &mut Value, defaults: &Value, is_written: &dyn Fn(&str) -> bool) {
    let (Some(value), Some(defaults)) = (value.as_object_mut(), defaults.as_object()) else { return };
    value.retain(|key, value| {
        if matches!(key.as_str(), "topology" | "model") {
            return true;
        }
        if let (Some(section), Some(Value::Object(defaults))) = (value.as_object_mut(), defaults.get(key)) {
            section.retain(|inner, value| {
                defaults.get(inner) != Some(value) || is_written(&format!("{key}.{inner}"))
            });
        }
        defaults.get(key) != Some(value) || is_written(key)
    });
}

/// An episode as CSV, a row for each body at each step.
pub fn episode(steps: &[Vec<Body>]) -> String {
    let mut text = "step,body,name,x,y,radius\n".to_owned();
    for (step, bodies) in steps.iter().enumerate() {
        for (i, Body { name, at: [x, y], radius }) in bodies.iter().enumerate() {
            text += &format!("{step},{i},{name},{x:.4},{y:.4},{radius}\n");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_differs_from_the_defaults_is_kept() {
        let mut value = json!({
            "name": "x", "topology": "flat(2)", "timing_only": false, "data": "mnist",
            "training": {"rounds": 5, "batch": 32, "optimizer": {"lr": 0.5, "momentum": 0.0}},
            "evaluation": {"every": 10},
            "devices": {"default": "pc"},
        });
        let defaults = json!({
            "name": null, "topology": "flat(2)", "timing_only": false, "data": "digits",
            "training": {"rounds": null, "batch": 32, "optimizer": {"lr": 0.1, "momentum": 0.0}},
            "evaluation": {"every": 10},
            "devices": {"default": "pc"},
        });
        leave_out_defaults(&mut value, &defaults, &|path| "devices.default".starts_with(path));
        let kept = json!({
            "name": "x", "topology": "flat(2)", "data": "mnist",
            "training": {"rounds": 5, "optimizer": {"lr": 0.5, "momentum": 0.0}},
            "evaluation": {},
            "devices": {"default": "pc"},
        });
        assert_eq!(value, kept);
    }
}

//! From a builder to a plan, and from a summary to what it failed to do.

use crate::sim::{Change, Scenario, Sim};
use crate::{Failure, UserError};
use hcddl_domain::Seeds;
use hcddl_learn::Learner;
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::{Expect, Plan};
use hcddl_plan::scenario::load::{Base, set_schedule};
use hcddl_plan::scenario::{self, Source};
use hcddl_plan::{footprint, verdict};
use hcddl_sim::explore::Variation;
use hcddl_sim::many::caught;
use serde_json::Value;
use std::path::Path;
use std::sync::{Arc, Once};

pub(crate) struct Loaded {
    /// False for the scenarios of `Laws`, whose findings say nothing about the policy.
    pub(crate) is_users: bool,
    pub(crate) plan: Plan,
    pub(crate) learner: Arc<dyn Learner>,
    pub(crate) warnings: Vec<String>,
    pub(crate) variation: Option<Variation>,
    seed: Option<u64>,
}

impl Loaded {
    pub(crate) fn failure(&self, reasons: Vec<String>, schedule: Option<String>) -> Failure {
        let seeds = self.plan.seeds;
        let seed = self.seed.or((seeds == Seeds::all(seeds.data)).then_some(seeds.data));
        Failure {
            scenario: self.plan.name.clone(),
            reasons,
            seed,
            schedule,
            events: Vec::new(),
            setup: None,
            finding: Default::default(),
        }
    }
}

impl Change {
    fn assignment(&self, scenario: &Value) -> String {
        match self {
            Self::Set(key, value) => format!("{key}={value}"),
            Self::Append(key, item) => match key.split('.').fold(scenario, |value, key| &value[key]) {
                Value::Null => format!("{key}=[{item}]"),
                Value::Array(items) => {
                    let earlier: String = items.iter().map(|item| format!("{item}, ")).collect();
                    format!("{key}=[{earlier}{item}]")
                }
                // The scenario's own mistake is kept, to be reported.
                other => format!("{key}={other}"),
            },
        }
    }
}

impl Sim {
    pub(crate) fn load(&self, seed: Option<u64>, schedule: Option<&str>) -> Result<Loaded, UserError> {
        self.advise_on_profile();
        // A test has no flags.
        self.resolve(seed, schedule).map_err(|error| match error.file.strip_prefix("--set ") {
            Some(change) => UserError { file: format!("the test's change {change}"), ..error },
            None => error,
        })
    }

    fn resolve(&self, seed: Option<u64>, schedule: Option<&str>) -> Result<Loaded, UserError> {
        let base = match &self.scenario {
            Scenario::File(path) => Base::read(path)?,
            Scenario::Yaml(text) => {
                let (source, value) = Source::read("scenario", text)?;
                Base::inline(source, value, Path::new(""), "scenario")
            }
        };
        let set = |key: &str, value: String| Change::Set(key.to_owned(), value);
        let (first, last) =
            seed.map(|seed| (set("seeds", "{}".to_owned()), set("seed", seed.to_string()))).unzip();
        let mut written = base.with(|source, value| {
            first.iter().chain(&self.changes).chain(&last).try_for_each(|change| {
                let assignment = change.assignment(value);
                source.apply_sets(value, &[assignment])
            })
        })?;
        let mut variation = None;
        if let Some(text) = schedule {
            let (source, mut value) = Source::read("the schedule", text)?;
            if let Some(keys) = value.as_object_mut() {
                variation = keys.remove("variation").map(|value| source.typed(value)).transpose()?;
                keys.entry("scenario").or_insert(base.name().into());
            }
            set_schedule(&mut written, source, value)?;
        }
        written.keep_custom_names(&self.registry);
        let plan = scenario::resolve(&written, &self.registry)?;
        let learner = written.learner(&plan, &self.registry)?;
        footprint::ensure_simulation(&plan, learner.as_ref(), &self.registry)
            .map_err(|error| written.source.option_error("model", error))?;
        Ok(Loaded {
            is_users: true,
            warnings: [
                plan.warnings.clone(),
                learner.notes(),
                written.evaluation_warnings(&plan, learner.as_ref()),
            ]
            .concat(),
            plan,
            learner,
            variation,
            seed,
        })
    }

    fn advise_on_profile(&self) {
        static ADVISED: Once = Once::new();
        if !hcddl_learn::kernels::IS_OPTIMISED {
            ADVISED.call_once(|| {
                (self.warn)(concat!(
                    "hcddl's kernels are not optimised, so training is slow; add to your workspace's Cargo.toml:\n\n",
                    include_str!("profile.toml")
                ));
            });
        }
    }

    /// A host keeps one exception for all its runs, so these must not overlap.
    pub(crate) fn threads(&self) -> usize {
        usize::from(self.registry.host.is_some())
    }

    pub(crate) fn failures(&self, expect: &Expect, record: &RunRecord) -> Vec<String> {
        let summary = &record.summary();
        let own = self.conditions.iter().filter_map(|(description, holds)| match caught(|| holds(summary)) {
            Ok(true) => None,
            Ok(false) => Some(format!("not true: {description}")),
            Err(panic) => Some(format!("not true: {description}: {panic}")),
        });
        verdict::unmet(expect, record).into_iter().chain(own).collect()
    }
}

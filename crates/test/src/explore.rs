//! Runs a test under many interleavings, or under one that failed.

use crate::load::Loaded;
use crate::{Error, Sim, Summary, UserError};
use hcddl_domain::OptionError;
use hcddl_plan::plan::Expect;
use hcddl_plan::plan::schedule::{self, Schedule};
use hcddl_sim::explore::attempt::Setup;
use hcddl_sim::explore::laws::Breach;
use hcddl_sim::explore::{Checked, EXPECT, ExploreOptions, Reach, explore_checked};
use hcddl_sim::run::RunError;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A search in which every schedule passed.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Exploration {
    /// The schedules that were tried, besides the scenario's own.
    pub schedules: usize,
    /// The longest run in virtual seconds.
    pub virtual_time_s_max: f64,
    /// The lowest final accuracy, if the model has one.
    pub accuracy_min: Option<f64>,
    /// The largest staleness of a committed update.
    pub staleness_max: u64,
}

impl Sim {
    /// Runs the scenario under this many schedules of delays, on all cores. Each run must keep the invariants of
    /// `hcddl explore` and meet every expectation but `trace_digest`.
    ///
    /// # Errors
    /// The first failure, with its schedule shrunk to the delays that it needs. Also if no delay can vary.
    pub fn explore(&self, schedules: usize) -> Result<Exploration, Error> {
        let reach = self.max_delay.as_deref().map_or(Ok(Reach::default()), str::parse);
        let reach =
            reach.map_err(|error: OptionError| UserError::in_file("max_delay", error.to_string(), ""))?;
        let loaded = self.load(self.seed, None)?;
        if !loaded.plan.injections.is_empty() {
            (self.warn)("delays from `injections` are the same in every schedule; vary them with `seeds`");
        }
        let (seed, threads) = (loaded.plan.seeds.interleaving, self.threads());
        let options = ExploreOptions { schedules, seed, reach, threads, ..ExploreOptions::default() };
        let found = self.checked(&loaded, |runs| explore_checked(runs, &options, &mut |_| {}))?;
        if let Some(finding) = found.findings.first() {
            return Err(failure(&loaded, &finding.breach, &finding.schedule));
        }
        let all = || found.tried.iter().chain([&found.base]);
        if all().map(|tried| &tried.trace_digest).collect::<BTreeSet<_>>().len() == 1 {
            let message = format!(
                "none of {schedules} schedules differs from the scenario's own, so no other order was tested"
            );
            return Err(UserError::in_file(
                "explore",
                message,
                "give `latency` a distribution, or set `max_delay` to x3",
            )
            .into());
        }
        Ok(Exploration {
            schedules: found.tried.len(),
            virtual_time_s_max: all().map(|tried| tried.virtual_time_s).fold(0.0, f64::max),
            accuracy_min: all().filter_map(|tried| tried.accuracy).reduce(f64::min),
            staleness_max: all().map(|tried| tried.staleness_max).fold(0, u64::max),
        })
    }

    /// Runs the scenario under the schedule of a [`Failure`](crate::Failure), with the checks of [`Sim::explore`].
    ///
    /// # Errors
    /// The schedule does not fit the scenario, or the run fails.
    pub fn replay(&self, schedule: &str) -> Result<Summary, Error> {
        let loaded = self.load(self.seed, Some(schedule))?;
        let schedule = loaded.plan.schedule.clone().unwrap_or_default();
        let attempt = self.checked(&loaded, |runs| runs.replay(&schedule))?;
        match attempt.breach {
            Some(breach) => Err(failure(&loaded, &breach, &schedule)),
            None => Ok(attempt.summary.expect("only a panic leaves no summary, and that is a violation")),
        }
    }

    fn checked<T>(
        &self,
        loaded: &Loaded,
        work: impl FnOnce(Checked<'_>) -> Result<T, RunError>,
    ) -> Result<T, Error> {
        loaded.warnings.iter().for_each(|text| (self.warn)(text));
        let setup = Setup {
            plan: &loaded.plan,
            registry: &self.registry,
            learner: Arc::clone(&loaded.learner),
            interrupt: Arc::clone(&self.interrupt),
            events_max: u64::MAX,
        };
        // Every schedule has a trace of its own.
        let expect = Expect { trace_digest: None, ..loaded.plan.expect.clone() };
        work(Checked::new(setup, &|summary| self.failures(&expect, summary))).map_err(Error::of_simulator)
    }
}

fn failure(loaded: &Loaded, breach: &Breach, schedule: &Schedule) -> Error {
    let reason = match breach.law {
        EXPECT => breach.what.clone(),
        invariant => format!("the invariant `{invariant}` is violated at {}: {}", breach.at, breach.what),
    };
    let decisions: Vec<String> =
        schedule.decisions.iter().map(|one| format!("{{{}}}", schedule::line(one, &loaded.plan))).collect();
    loaded.failure(vec![reason], Some(format!("decisions: [{}]", decisions.join(", "))))
}

//! Runs a test under many interleavings, or under one that failed.

use crate::error::SearchDetails;
use crate::load::Loaded;
use crate::{Error, Failure, Sim, Summary, UserError};
use hcddl_domain::OptionError;
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::measure::review::FindingKind;
use hcddl_plan::plan::Expect;
use hcddl_plan::plan::schedule::{self, Schedule};
use hcddl_sim::explore::attempt::Setup;
use hcddl_sim::explore::laws::Breach;
use hcddl_sim::explore::{
    Checked, EXPECT, ExploreOptions, Finding, Reach, Variation, enumerate, explore_checked, report,
};
use hcddl_sim::run::RunError;
use std::collections::BTreeMap;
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
    /// The largest staleness of an update that the root committed.
    pub staleness_max: u64,
    /// The same for each tier, by its name.
    pub staleness_max_by_tier: BTreeMap<String, u64>,
    /// The orders of arrival that were enumerated besides the schedules.
    pub orders: usize,
    /// They are all orders of so many first updates.
    pub arrivals: usize,
}

/// How much a search may do.
#[derive(Clone, Copy)]
pub(crate) struct Budget {
    pub(crate) schedules: usize,
    pub(crate) orders: usize,
    pub(crate) shrinks: u64,
    pub(crate) events: u64,
    pub(crate) decisions: usize,
}

impl Budget {
    fn of(schedules: usize) -> Self {
        Self {
            schedules,
            orders: schedules,
            shrinks: ExploreOptions::default().shrink_max,
            events: u64::MAX,
            decisions: usize::MAX,
        }
    }
}

/// The limit of delays in a scenario whose times are all constant.
const CONSTANT_REACH: Reach = Reach::Factor(3.0);

impl Sim {
    /// Runs the scenario under this many schedules of delays, on all cores. Each run must keep the invariants of
    /// `hcddl explore` and meet every expectation but `trace_digest`. With few nodes, as many runs again enumerate the orders
    /// in which the first updates can arrive, and check only the invariants.
    ///
    /// # Errors
    /// The first failure, with its schedule shrunk to the delays that it needs. Also if there is no other order.
    pub fn explore(&self, schedules: usize) -> Result<Exploration, Error> {
        let (found, varies) = self.search(&self.load(self.seed, None)?, Budget::of(schedules))?;
        if !varies && found.orders <= 1 {
            let message = format!(
                "none of {schedules} schedules differs from the scenario's own, so no other order was tested"
            );
            return Err(UserError::in_file("explore", message, "give `latency` a distribution").into());
        }
        Ok(found)
    }

    /// Also returns whether any schedule differed from the scenario's own.
    pub(crate) fn search(&self, loaded: &Loaded, budget: Budget) -> Result<(Exploration, bool), Error> {
        let reach = self.max_delay.as_deref().map_or(Ok(Reach::default()), str::parse);
        let mut options = ExploreOptions {
            schedules: budget.schedules,
            seed: loaded.plan.seeds.interleaving,
            reach: reach
                .map_err(|error: OptionError| UserError::in_file("max_delay", error.to_string(), ""))?,
            threads: self.threads(),
            shrink_max: budget.shrinks,
            ..ExploreOptions::default()
        };
        self.checked(loaded, budget, |runs| {
            let mut found = explore_checked(runs.clone(), &options, &mut |_| {})?;
            let is_constant = budget.schedules > 0
                && found.tried.iter().all(|tried| tried.trace_digest == found.base.trace_digest);
            if is_constant && found.findings.is_empty() && self.max_delay.is_none() {
                options.reach = CONSTANT_REACH;
                found = explore_checked(runs.clone(), &options, &mut |_| {})?;
            }
            if let Some(finding) = found.findings.first() {
                let seed = found.tried.last().map_or(0, |tried| tried.seed);
                return told(loaded, runs, finding, runs.variation_of(seed, options.reach)).map(Err);
            }
            let orders = enumerate(runs, budget.orders, budget.shrinks)?;
            if let Some(finding) = &orders.finding {
                return told(loaded, runs, finding, Some(Variation::Order)).map(Err);
            }
            let mut remarks = runs.remarks();
            if loaded.is_users {
                let unfired = remarks.unfired.failures();
                if !unfired.is_empty() {
                    return Ok(Err(loaded.failure(unfired, None).into()));
                }
                let own = remarks.findings.take().into_iter().flatten();
                remarks.warnings.extend(
                    own.filter(|finding| finding.kind != FindingKind::Scenario).map(|finding| finding.text),
                );
            }
            let all = || found.tried.iter().chain([&found.base]);
            let exploration = Exploration {
                schedules: found.tried.len(),
                virtual_time_s_max: all().map(|tried| tried.virtual_time_s).fold(0.0, f64::max),
                accuracy_min: all().filter_map(|tried| tried.accuracy).reduce(f64::min),
                staleness_max: all().map(|tried| tried.staleness_max).fold(0, u64::max),
                staleness_max_by_tier: remarks.staleness_max.clone(),
                orders: orders.runs,
                arrivals: orders.arrivals,
            };
            Ok(Ok((exploration, all().any(|tried| tried.trace_digest != found.base.trace_digest))))
        })?
    }

    /// Runs the scenario under the schedule of a [`Failure`](crate::Failure), with the checks of [`Sim::explore`].
    ///
    /// # Errors
    /// The schedule does not fit the scenario, or the run fails.
    pub fn replay(&self, schedule: &str) -> Result<Summary, Error> {
        let loaded = self.load(self.seed, Some(schedule))?;
        let schedule = loaded.plan.schedule.clone().unwrap_or_default();
        let (attempt, events) = self
            .checked(&loaded, Budget::of(0), |runs| runs.varied(loaded.variation).replay(&schedule, false))?;
        match attempt.breach {
            Some(breach) => {
                Err(Failure { events, ..failure(&loaded, &breach, &schedule, loaded.variation) }.into())
            }
            None => Ok(attempt.summary.expect("only a panic leaves no summary, and that is a violation")),
        }
    }

    pub(crate) fn checked<T>(
        &self,
        loaded: &Loaded,
        budget: Budget,
        work: impl FnOnce(&Checked<'_>) -> Result<T, RunError>,
    ) -> Result<T, Error> {
        loaded.warnings.iter().for_each(|text| (self.warn)(text));
        let setup = Setup {
            plan: &loaded.plan,
            registry: &self.registry,
            learner: Arc::clone(&loaded.learner),
            interrupt: Arc::clone(&self.interrupt),
            events_max: budget.events,
        };
        // Every schedule has a trace of its own.
        let expect = Expect { trace_digest: None, ..loaded.plan.expect.clone() };
        let failures = |record: &RunRecord| self.failures(&expect, record);
        let mut runs = Checked::new(setup, &failures);
        runs.decisions_max = budget.decisions;
        let result = work(&runs);
        runs.remarks().warnings.iter().for_each(|text| (self.warn)(text));
        result.map_err(Error::of_simulator)
    }
}

/// A finding with the events that led to it.
fn told(
    loaded: &Loaded,
    runs: &Checked<'_>,
    finding: &Finding,
    variation: Option<Variation>,
) -> Result<Error, RunError> {
    let (_, events) = runs.varied(variation).replay(&finding.schedule, true)?;
    let failure = failure(loaded, &finding.breach, &finding.schedule, variation);
    Ok(Failure { events, finding: SearchDetails(report::finding_json(finding)), ..failure }.into())
}

fn failure(loaded: &Loaded, breach: &Breach, schedule: &Schedule, variation: Option<Variation>) -> Failure {
    let reason = match breach.law {
        EXPECT => breach.what.clone(),
        invariant => format!("the invariant `{invariant}` is violated at {}: {}", breach.at, breach.what),
    };
    let decisions: Vec<String> =
        schedule.decisions.iter().map(|one| format!("{{{}}}", schedule::line(one, &loaded.plan))).collect();
    let decisions = format!("decisions: [{}]", decisions.join(", "));
    let text = match variation {
        None => decisions,
        Some(Variation::Order) => format!("{{variation: order, {decisions}}}"),
        Some(Variation::Injections { seed, stretch }) => {
            format!("{{variation: {{injections: {{seed: {seed}, stretch: {stretch}}}}}, {decisions}}}")
        }
    };
    loaded.failure(vec![reason], Some(text))
}

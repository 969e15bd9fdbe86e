//! Holds the runs of a search to a test's own expectations, and their policies to the invariants of the journal.

use super::attempt::{Attempt, NO_PANIC, Recording, Setup};
use super::journal::{ANSWERED, Idle, Journal, RESUMES};
use super::laws::{Breach, World};
use super::{Reach, Variation, story};
use hcddl_domain::quiet::QuietPanics;
use hcddl_domain::{Span, Time};
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::measure::review::{Finding, Unfired};
use hcddl_plan::plan::schedule::Schedule;
use hcddl_plan::plan::{Plan, StopPlan};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::rules::director::{Director, ScheduleDirector};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The name under which a failed expectation is reported.
pub const EXPECT: &str = "expect";

/// A run with so many times the events of the scenario's own never ends; short ones may have more.
const EVENTS_FACTOR: u64 = 50;
const EVENTS_LEAST: u64 = 200_000;

/// In commits for each client of a server: how long a client is idle before a longer run follows it, and how long there
/// before it counts as forgotten. Uniform selection passes it over that long with a probability of e^-20.
const TURNS_TO_SUSPECT: u64 = 2;
const TURNS_TO_CONFIRM: u64 = 20;

/// What the runs of a test have shown besides violations.
#[derive(Debug, Default)]
pub struct Remarks {
    pub warnings: BTreeSet<String>,
    pub first_timer: Option<Span>,
    /// Those of the first run, which is the scenario's own.
    pub findings: Option<Vec<Finding>>,
    pub unfired: Unfired,
    /// By the name of the tier.
    pub staleness_max: BTreeMap<String, u64>,
}

impl Remarks {
    fn add_run(&mut self, record: &RunRecord) {
        self.findings.get_or_insert_with(|| record.findings.clone());
        if record.end.is_complete() {
            self.unfired.add_run(&record.findings);
        }
        for tier in &record.participation.tiers {
            let largest = self.staleness_max.entry(tier.name.clone()).or_default();
            *largest = tier.staleness.max.max(*largest);
        }
    }
}

type Failures<'a> = &'a (dyn Fn(&RunRecord) -> Vec<String> + Sync);

/// A [`Setup`] with expectations.
#[derive(Clone)]
pub struct Checked<'a> {
    pub(super) setup: Setup<'a>,
    failures: Option<Failures<'a>>,
    variation: Option<Variation>,
    remarks: Arc<Mutex<Remarks>>,
    /// A schedule that delays every job beyond a policy's deadline for ever would show nothing about the policy.
    pub decisions_max: usize,
}

impl<'a> From<&Setup<'a>> for Checked<'a> {
    fn from(setup: &Setup<'a>) -> Self {
        Self {
            setup: setup.clone(),
            failures: None,
            variation: None,
            remarks: Arc::default(),
            decisions_max: usize::MAX,
        }
    }
}

impl<'a> Checked<'a> {
    /// `failures` says what a finished run failed to do. If the registry has a host, runs must not overlap.
    #[must_use]
    pub fn new(setup: Setup<'a>, failures: Failures<'a>) -> Self {
        Self { failures: Some(failures), ..Self::from(&setup) }
    }

    #[must_use]
    pub fn varied(&self, variation: Option<Variation>) -> Self {
        Self { variation, ..self.clone() }
    }

    /// What a test varies in the schedule with this seed. The scenario's own run has the seed 0.
    #[must_use]
    pub fn variation_of(&self, seed: u64, reach: Reach) -> Option<Variation> {
        let stretch = if let Reach::Factor(factor) = reach { factor } else { 1.0 };
        let varies = seed != 0 && self.failures.is_some() && !self.setup.plan.injections.is_empty();
        varies.then_some(Variation::Injections { seed: seed as u32, stretch })
    }

    pub fn remarks(&self) -> MutexGuard<'_, Remarks> {
        self.remarks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a failing run may be cut short. A test's would then miss its expectations, even with the bug mended.
    pub(super) fn may_shorten(&self) -> bool {
        self.failures.is_none() && self.setup.plan.peers.is_none()
    }

    /// A panic is a finding, and is not printed a hundred times while its schedule is shrunk.
    pub(super) fn attempt(&self, director: &mut dyn Director) -> Result<Attempt, RunError> {
        let _quiet = QuietPanics::begin();
        match self.failures {
            Some(_) => self.test(director, true, &mut Journal::default()),
            None => {
                let (attempt, record) = self.setup.attempt_with(director, true, None)?;
                if let Some(record) = record {
                    self.remarks().add_run(&record);
                }
                Ok(attempt)
            }
        }
    }

    pub(super) fn limit_events(&mut self, usual: &Attempt) {
        let events = usual.summary.as_ref().map_or(0, |summary| summary.events);
        self.setup.events_max =
            self.setup.events_max.min(EVENTS_LEAST.max(events.saturating_mul(EVENTS_FACTOR)));
    }

    pub(super) fn play_quietly(&self, schedule: &Schedule, stops: bool) -> Result<Attempt, RunError> {
        let _quiet = QuietPanics::begin();
        match self.failures {
            Some(_) => self.test(&mut ScheduleDirector::new(schedule), stops, &mut Journal::default()),
            None => self.setup.play(schedule, stops),
        }
    }

    /// Plays a finding again, and tells the events before its violation. The unchanged scenario runs first, to show when a
    /// run counts as endless.
    ///
    /// # Errors
    /// As [`Setup::play`].
    pub fn replay(mut self, schedule: &Schedule, is_quiet: bool) -> Result<(Attempt, Vec<String>), RunError> {
        self.limit_events(&self.play_quietly(&Schedule::default(), true)?);
        let _quiet = is_quiet.then(QuietPanics::begin);
        let mut journal = Journal::default();
        journal.kept = Some(Vec::new());
        let attempt = self.test(&mut ScheduleDirector::new(schedule), true, &mut journal)?;
        let mut steps = journal.kept.take().unwrap_or_default();
        let idle = match attempt.breach.as_ref().map(|breach| breach.law) {
            Some(ANSWERED) => journal
                .idle_for(TURNS_TO_SUSPECT)
                .inspect(|idle| steps.truncate(idle.step + 3))
                .map(|idle| idle.server),
            Some("goes on") => journal.stuck_server(),
            _ => None,
        };
        let server = idle.or(steps.last().map(|(_, step)| step.server));
        Ok((attempt, server.map(|server| story::lines(self.world(), &steps, server)).unwrap_or_default()))
    }

    fn world(&self) -> World<'a> {
        World { plan: self.setup.plan, registry: self.setup.registry }
    }

    fn plan(&self, journal: &Journal) -> Plan {
        let mut plan = self.setup.plan.clone();
        self.variation.into_iter().for_each(|variation| variation.apply(&mut plan));
        plan.evaluation.extension.policy_steps = Some(journal.unread.clone());
        plan
    }

    fn test(
        &self,
        director: &mut dyn Director,
        stops: bool,
        journal: &mut Journal,
    ) -> Result<Attempt, RunError> {
        let mut director = Recording::new(Box::new(director));
        let plan = self.plan(journal);
        let (mut attempt, record) =
            Setup { plan: &plan, ..self.setup.clone() }.attempt_with(&mut director, stops, Some(journal))?;
        self.remarks().first_timer = journal.first_timer;
        self.remarks().warnings.append(&mut journal.warnings);
        let Some((summary, record)) = attempt.summary.as_ref().zip(record) else {
            return Ok(attempt);
        };
        // An enumerated order has other times than the scenario.
        if self.variation != Some(Variation::Order) {
            self.remarks().add_run(&record);
        }
        // One more nanosecond: the decisions up to this time are kept, and seconds are rounded.
        let at = Time::ZERO + Span::from_seconds(record.time_s.unwrap_or(0.0)) + Span(1);
        let breach = |law, what| Breach { law, what, at, commits: summary.commits, events: summary.events };
        let is_whole = attempt.breach.is_none() && record.end != hcddl_protocol::node::end::End::Interrupted;
        if let Some(failures) = self.failures.filter(|_| is_whole && self.variation != Some(Variation::Order))
        {
            let failed = failures(&record);
            attempt.breach = (!failed.is_empty()).then(|| breach(EXPECT, failed.join("; ")));
        }
        // An exception is the cause of whatever else went wrong.
        if let Some(problem) = self.setup.registry.take_problem() {
            attempt.breach = Some(match attempt.breach {
                Some(Breach { law: RESUMES, .. }) => breach(
                    RESUMES,
                    format!(
                        "only a copy resumed from a checkpoint fails, so its state is shared or not saved: {problem}"
                    ),
                ),
                _ => breach(NO_PANIC, problem),
            });
        }
        if let Some(idle) =
            journal.idle_for(TURNS_TO_SUSPECT).filter(|_| is_whole && attempt.breach.is_none())
        {
            attempt.breach = self
                .forgotten(idle, &director.schedule(at), summary.commits)?
                .map(|what| breach(ANSWERED, what));
        }
        Ok(attempt)
    }

    /// Goes on with a run to see whether an idle client is only waiting for its turn.
    fn forgotten(&self, idle: Idle, schedule: &Schedule, commits: u64) -> Result<Option<String>, RunError> {
        let warning = "a live client never gets work again, which is right only if the selection means it";
        if idle.may_be_meant && self.remarks().warnings.contains(warning) {
            return Ok(None);
        }
        let mut journal = Journal::default();
        journal.awaited = Some(idle);
        let mut plan = self.plan(&journal);
        let more = 2 * TURNS_TO_CONFIRM * plan.nodes[idle.server.index()].children.len() as u64;
        plan.stop = StopPlan { rounds: Some(commits + more), time: None, target_accuracy: None };
        plan.evaluation.extension.target = None;
        Setup { plan: &plan, ..self.setup.clone() }.attempt_with(
            &mut ScheduleDirector::new(schedule),
            true,
            Some(&mut journal),
        )?;
        // What fails beyond the test's own end is not its finding.
        if self.setup.registry.take_problem().is_some() || journal.idle_for(TURNS_TO_CONFIRM) != Some(idle) {
            return Ok(None);
        }
        if idle.may_be_meant {
            self.remarks().warnings.insert(warning.to_owned());
            return Ok(None);
        }
        let [server, client] = [idle.server, idle.client].map(|node| self.world().name(node));
        Ok(Some(format!(
            "{server} never replies to {client} again, which is alive and idle; if that is meant, set the policy's \
             `selects_clients` (in Rust, `Claims::impatient`)"
        )))
    }
}

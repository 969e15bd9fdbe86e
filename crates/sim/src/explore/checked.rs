//! Holds the runs of a search to a test's own expectations, besides the invariants.

use super::attempt::{Attempt, NO_PANIC, Setup};
use super::laws::Breach;
use crate::many::QuietPanics;
use hcddl_domain::{Span, Time};
use hcddl_plan::measure::outcome::Summary;
use hcddl_plan::plan::schedule::Schedule;
use hcddl_protocol::node::Reason;
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::rules::director::Director;

/// The name under which a failed expectation is reported.
pub const EXPECT: &str = "expect";

/// A run with so many times the events of the scenario's own never ends; short ones may have more.
const EVENTS_FACTOR: u64 = 50;
const EVENTS_LEAST: u64 = 200_000;

type Failures<'a> = &'a (dyn Fn(&Summary) -> Vec<String> + Sync);

/// A [`Setup`] with expectations.
#[derive(Clone)]
pub struct Checked<'a> {
    pub(super) setup: Setup<'a>,
    failures: Option<Failures<'a>>,
}

impl<'a> From<&Setup<'a>> for Checked<'a> {
    fn from(setup: &Setup<'a>) -> Self {
        Self { setup: setup.clone(), failures: None }
    }
}

impl<'a> Checked<'a> {
    /// `failures` says what a finished run failed to do. If the registry has a host, runs must not overlap.
    #[must_use]
    pub fn new(setup: Setup<'a>, failures: Failures<'a>) -> Self {
        Self { setup, failures: Some(failures) }
    }

    /// Whether a failing run may be cut short. A test's would then miss its expectations, even with the bug mended.
    pub(super) fn may_shorten(&self) -> bool {
        self.failures.is_none() && self.setup.plan.peers.is_none()
    }

    /// A panic is a finding, and is not printed a hundred times while its schedule is shrunk.
    pub(super) fn attempt(&self, director: &mut dyn Director) -> Result<Attempt, RunError> {
        let _quiet = QuietPanics::new();
        Ok(self.judged(self.setup.attempt(director, true)?))
    }

    pub(super) fn limit_events(&mut self, usual: &Attempt) {
        let events = usual.summary.as_ref().map_or(0, |summary| summary.events);
        self.setup.events_max =
            self.setup.events_max.min(EVENTS_LEAST.max(events.saturating_mul(EVENTS_FACTOR)));
    }

    pub(super) fn play_quietly(&self, schedule: &Schedule, stops: bool) -> Result<Attempt, RunError> {
        let _quiet = QuietPanics::new();
        Ok(self.judged(self.setup.play(schedule, stops)?))
    }

    /// Plays a finding again. The unchanged scenario runs first, to show when a run counts as endless.
    ///
    /// # Errors
    /// As [`Setup::play`].
    pub fn replay(mut self, schedule: &Schedule) -> Result<Attempt, RunError> {
        self.limit_events(&self.play_quietly(&Schedule::default(), true)?);
        Ok(self.judged(self.setup.play(schedule, true)?))
    }

    fn judged(&self, mut attempt: Attempt) -> Attempt {
        let (Some(failures), Some(summary)) = (self.failures, &attempt.summary) else { return attempt };
        // One more nanosecond: the decisions up to this time are kept, and seconds are rounded.
        let at = Time::ZERO + Span::from_seconds(summary.virtual_time_s) + Span(1);
        let breach = |law, what| Breach { law, what, at, commits: summary.commits, events: summary.events };
        if attempt.breach.is_none() && summary.reason != Reason::Interrupted {
            let failed = failures(summary);
            attempt.breach = (!failed.is_empty()).then(|| breach(EXPECT, failed.join("; ")));
        }
        // An exception is the cause of whatever else went wrong.
        if let Some(problem) = self.setup.registry.take_problem() {
            attempt.breach = Some(breach(NO_PANIC, problem));
        }
        attempt
    }
}

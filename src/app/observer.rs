//! Progress and warnings of calls.

use crate::app::{Context, SimulatedRun};
use hcddl_deploy::deploy::controller::{HostState, Record};
use hcddl_plan::measure::outcome::{self, CommitRow, EvaluationRow, TimelineSpan};
use hcddl_plan::plan::Plan;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use tracing::Subscriber;
use tracing::field::Field;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::{Layer, layer};

/// Receives the progress and warnings of calls. Closures that take an [`Event`] implement it.
///
/// The call waits for its observer, so hand slow work to another thread.
pub trait Observer: Send + Sync {
    /// Handles one event.
    fn on(&self, event: Event<'_>);

    /// Whether simulations send [`Event::Progress`], [`Event::Commit`] and [`Event::Evaluation`], which costs a little time.
    /// Those of pretrained models always do.
    fn wants_progress(&self) -> bool {
        true
    }
}

impl<F: Fn(Event<'_>) + Send + Sync> Observer for F {
    fn on(&self, event: Event<'_>) {
        self(event);
    }
}

/// What an [`Observer`] receives. Texts are for people, and their wording may change.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// Something may be wrong. If the program has a `tracing` subscriber, the engine's own warnings go there instead.
    Warning(&'a str),
    /// A warning about the settings of a study or a search, which `--quiet` hides.
    Advice(&'a str),
    /// A host has failed, and the call will not succeed.
    Problem(&'a str),
    /// Information that the user should see.
    Note {
        /// A label of a word or two.
        topic: &'a str,
        /// The message.
        text: &'a str,
    },
    /// A routine step, which `--quiet` hides.
    Step {
        /// A label of a word or two.
        topic: &'a str,
        /// The message.
        text: &'a str,
    },
    /// Work begins that saves its state when it is cancelled. The command line starts to handle Ctrl-C here.
    Cancellable,
    /// The scenario of this name is next, in a file that holds several.
    NextScenario(&'a str),
    /// A simulation of this plan starts to write into this directory.
    SimulationStarted(&'a Plan, &'a Path),
    /// The position of a simulation; sent very often.
    Progress(&'a outcome::Progress),
    /// What long jobs are doing, such as `worker1 step 3/20`; sent a few times a second.
    Working(&'a str),
    /// A simulated node has committed a model.
    Commit(&'a CommitRow),
    /// A simulated model has been evaluated.
    Evaluation(&'a EvaluationRow),
    /// A simulation has ended, and its files are written.
    SimulationEnded(&'a SimulatedRun),
    /// A study starts or continues.
    #[non_exhaustive]
    StudyStarted {
        /// The number of its runs.
        runs: u64,
        /// How many of them were done before.
        done: u64,
    },
    /// A run of a study has ended.
    #[non_exhaustive]
    StudyRunEnded {
        /// Its number.
        run: u64,
        /// How many runs have failed in this call.
        failed: usize,
    },
    /// A search over this many schedules starts.
    #[doc(hidden)]
    SearchStarted(usize),
    /// A search has tried another schedule.
    #[doc(hidden)]
    ScheduleTried,
    /// The latest state of a deployment's hosts, in the order of its record.
    Hosts(&'a Record, &'a [HostState]),
    /// No more progress follows for the current work, so a progress bar can be removed.
    ProgressEnded,
}

/// Turns the simulator's reports into events.
pub(super) struct Relay<'a>(pub &'a Context<'a>);

impl outcome::Observer for Relay<'_> {
    fn commit(&mut self, row: &CommitRow) {
        self.0.emit(Event::Commit(row));
    }

    fn evaluation(&mut self, row: &EvaluationRow) {
        self.0.emit(Event::Evaluation(row));
    }

    fn progress(&mut self, progress: &outcome::Progress) {
        self.0.emit(Event::Progress(progress));
    }

    fn working(&mut self, text: &str) {
        self.0.emit(Event::Working(text));
    }

    fn span(&mut self, _: &TimelineSpan) {}

    fn wants_spans(&self) -> bool {
        false
    }
}

/// Sends the warnings that `work` logs on this thread to an observer.
pub(crate) fn forward_logged_warnings<T>(observer: Arc<dyn Observer>, work: impl FnOnce() -> T) -> T {
    let warnings = Warnings(observer).with_filter(LevelFilter::WARN);
    tracing::subscriber::with_default(
        layer::SubscriberExt::with(
            layer::SubscriberExt::with(tracing_subscriber::registry(), warnings),
            super::log::listener(),
        ),
        work,
    )
}

struct Warnings(Arc<dyn Observer>);

impl<S: Subscriber> Layer<S> for Warnings {
    fn on_event(&self, event: &tracing::Event<'_>, _: layer::Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            if field.name() == "message" {
                self.0.on(Event::Warning(&format!("{value:?}")));
            }
        });
    }
}

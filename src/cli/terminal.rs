//! The observer of the command line: notes and progress bars on stderr.

use crate::app::{Context, Event, Observer};
use crate::cli::deploy::Progress;
use crate::cli::slow_build::{self, Reminder};
use crate::cli::{interrupt, output};
use hcddl_plan::measure::outcome::Observer as _;
use hcddl_plan::registry::Registry;
use hcddl_report::progress::{Bar, Runs};
use indicatif::{ProgressBar, ProgressStyle};
use std::io::IsTerminal;
use std::sync::{Arc, Mutex, Once, OnceLock, PoisonError};
use std::time::{Duration, Instant};

const LINE_EVERY: Duration = Duration::from_secs(5);

/// The context of a command that has no `--quiet`.
pub fn context(registry: &Registry) -> Context<'_> {
    Terminal::new(false, true).into_context(registry)
}

/// Shows events on stderr.
pub struct Terminal {
    quiet: bool,
    bars: Bars,
    reminder: OnceLock<Reminder>,
    deployed: Once,
}

impl Terminal {
    pub fn new(quiet: bool, progress: bool) -> Self {
        Self { quiet, bars: Bars::new(progress && !quiet), reminder: OnceLock::new(), deployed: Once::new() }
    }

    fn name_the_build(&self, event: Event<'_>) {
        match event {
            Event::SimulationStarted(..) | Event::StudyStarted { .. } | Event::SearchStarted(_) => {
                self.reminder.get_or_init(Reminder::start);
            }
            Event::Hosts(..) => self.deployed.call_once(slow_build::note_measurement),
            _ => {}
        }
    }

    pub fn into_context(self, registry: &Registry) -> Context<'_> {
        Context::new(registry).with_observer(Arc::new(self)).with_cancel_token(interrupt::flag().into())
    }
}

impl Observer for Terminal {
    fn on(&self, event: Event<'_>) {
        if slow_build::IS_SLOW && !self.quiet {
            self.name_the_build(event);
        }
        match event {
            Event::Advice(_) | Event::Step { .. } if self.quiet => {}
            Event::Warning(text) | Event::Advice(text) => output::note("warning", text),
            Event::Problem(text) => output::note("error", text),
            Event::Note { topic, text } | Event::Step { topic, text } => output::note(topic, text),
            Event::Cancellable => interrupt::listen(),
            _ => self.bars.on(event),
        }
    }

    fn wants_progress(&self) -> bool {
        self.bars.wants_progress()
    }
}

/// Draws progress on stderr and ignores all other events.
pub struct Bars {
    enabled: bool,
    shown: Mutex<Option<Shown>>,
}

enum Shown {
    Simulation(Bar),
    /// Without a terminal, a line now and then for long jobs: when the last was due, and the commits so far.
    Lines(Instant, u64),
    Study(Runs),
    Search(ProgressBar),
    Deployment(Progress),
}

impl Bars {
    /// Draws nothing unless `enabled`.
    #[must_use]
    pub fn new(enabled: bool) -> Self {
        Self { enabled, shown: Mutex::default() }
    }

    fn start(&self, event: Event<'_>) -> Option<Shown> {
        match event {
            // Without a terminal, only deployments and long jobs show progress, as lines.
            Event::Hosts(record, _) if self.enabled => Some(Shown::Deployment(Progress::new(record))),
            Event::Working(_) if self.enabled && !self.wants_progress() => {
                Some(Shown::Lines(Instant::now(), 0))
            }
            _ if !self.wants_progress() => None,
            Event::SimulationStarted(plan, _) => Some(Shown::Simulation(Bar::new(plan))),
            Event::StudyStarted { runs, done } => Some(Shown::Study(Runs::new(runs, done))),
            Event::SearchStarted(schedules) => Some(Shown::Search(search_bar(schedules))),
            _ => None,
        }
    }
}

impl Observer for Bars {
    fn on(&self, event: Event<'_>) {
        let mut shown = self.shown.lock().unwrap_or_else(PoisonError::into_inner);
        if shown.is_none() {
            *shown = self.start(event);
        }
        match (event, shown.as_mut()) {
            (Event::Progress(progress), Some(Shown::Simulation(bar))) => bar.progress(progress),
            (Event::Evaluation(row), Some(Shown::Simulation(bar))) => bar.evaluation(row),
            (Event::StudyRunEnded { failed, .. }, Some(Shown::Study(bar))) => bar.done(failed),
            (Event::Working(text), Some(Shown::Simulation(bar))) => bar.working(text),
            (Event::Working(text), Some(Shown::Deployment(bar))) => text.clone_into(&mut bar.working),
            (Event::Progress(progress), Some(Shown::Lines(_, commits))) => *commits = progress.commits,
            (Event::Working(text), Some(Shown::Lines(said, commits))) if said.elapsed() >= LINE_EVERY => {
                output::note("progress", &format!("version {commits}, {text}"));
                *said = Instant::now();
            }
            (Event::ScheduleTried, Some(Shown::Search(bar))) => bar.inc(1),
            (Event::Hosts(record, hosts), Some(Shown::Deployment(bar))) => bar.changed(record, hosts),
            (Event::ProgressEnded, _) => *shown = None,
            _ => {}
        }
    }

    fn wants_progress(&self) -> bool {
        // A bar would tear the lines of a trace.
        self.enabled && std::io::stderr().is_terminal() && !hcddl_protocol::node::trace::is_on()
    }
}

impl Drop for Shown {
    fn drop(&mut self) {
        match self {
            Self::Simulation(bar) => bar.clear(),
            Self::Lines(..) => {}
            Self::Study(bar) => bar.clear(),
            Self::Search(bar) => bar.finish_and_clear(),
            Self::Deployment(bar) => bar.clear(),
        }
    }
}

fn search_bar(schedules: usize) -> ProgressBar {
    let bar = ProgressBar::new(schedules as u64);
    let template = "{elapsed} [{bar:24}] {pos}/{len} schedules, {eta} left";
    match ProgressStyle::with_template(template) {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

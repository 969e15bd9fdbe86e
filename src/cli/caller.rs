//! Commands for another program (`python/`) instead of a terminal: what they print, ask for and are interrupted by goes to
//! their caller. A command runs on the thread that it is called on.

use super::{Ending, perform};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::load;
use std::cell::RefCell;
use std::ffi::OsString;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tracing::field::Field;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

/// What a command has said.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Said {
    /// What it would have written to stdout.
    pub results: String,
    /// What it would have written to stderr: a kind, as `warning`, and a sentence.
    pub notes: Vec<(String, String)>,
}

/// Whoever runs a command here.
struct Caller {
    said: Said,
    interrupt: Arc<AtomicBool>,
}

thread_local! {
    static CALLER: RefCell<Option<Caller>> = const { RefCell::new(None) };
}

/// Does what a command line says (program name first). `input` is what it reads where it is told to read `-`; `interrupt`
/// does what Ctrl-C does.
///
/// # Errors
/// What the program would print as its error: a [`hcddl_core::error::UserError`] for a mistake with a place.
pub fn command(
    arguments: impl IntoIterator<Item = OsString>,
    input: Option<String>,
    interrupt: Arc<AtomicBool>,
    registry: &Registry,
) -> (anyhow::Result<Ending>, Said) {
    CALLER.set(Some(Caller { said: Said::default(), interrupt }));
    let log = tracing_subscriber::registry().with(Warnings.with_filter(LevelFilter::WARN));
    let done = match super::help::parse(arguments) {
        Err(error) => Err(error.into()),
        Ok(cli) => {
            tracing::subscriber::with_default(log, || load::with_input(input, || perform(cli, registry)))
        }
    };
    (done, CALLER.take().map(|caller| caller.said).unwrap_or_default())
}

/// What the log would have of this thread: warnings of a run under way.
struct Warnings;

impl<S: Subscriber> Layer<S> for Warnings {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            if field.name() == "message" {
                note("warning", &format!("{value:?}"));
            }
        });
    }
}

/// Tells the caller, if there is one.
fn tell(what: impl FnOnce(&mut Said)) -> bool {
    CALLER.with_borrow_mut(|caller| caller.as_mut().map(|caller| what(&mut caller.said)).is_some())
}

pub(super) fn result(text: &str) -> bool {
    tell(|said| said.results.push_str(text))
}

pub(super) fn note(kind: &str, text: &str) -> bool {
    tell(|said| said.notes.push((kind.to_owned(), text.to_owned())))
}

pub(super) fn interrupt() -> Option<Arc<AtomicBool>> {
    CALLER.with_borrow(|caller| caller.as_ref().map(|caller| Arc::clone(&caller.interrupt)))
}

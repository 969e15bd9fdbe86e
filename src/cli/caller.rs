//! Runs a command line for `hcddl.command` in Python, on the calling thread, and captures its output.

use crate::app::observer::forward_logged_warnings;
use crate::cli::terminal::Terminal;
use crate::cli::{Ending, perform};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::load;
use std::cell::RefCell;
use std::ffi::OsString;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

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
/// What the program would print as its error: a [`hcddl_domain::error::UserError`] for a mistake with a place.
pub fn command(
    arguments: impl IntoIterator<Item = OsString>,
    input: Option<String>,
    interrupt: Arc<AtomicBool>,
    registry: &Registry,
) -> (anyhow::Result<Ending>, Said) {
    CALLER.set(Some(Caller { said: Said::default(), interrupt }));
    let terminal = Arc::new(Terminal::new(false, false));
    let done = match super::help::parse(arguments) {
        Err(error) => Err(error.into()),
        Ok(cli) => forward_logged_warnings(terminal, || load::with_input(input, || perform(cli, registry))),
    };
    (done, CALLER.take().map(|caller| caller.said).unwrap_or_default())
}

pub(super) fn is_there() -> bool {
    tell(|_| ())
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

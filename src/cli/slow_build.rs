//! A development build says so where its speed could be taken for hcddl's.

use crate::cli::output;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

pub const IS_SLOW: bool = cfg!(debug_assertions);
pub const REMEDY: &str = "use `cargo run --release` or `cargo install --locked --path .`";

/// Below this, a release build would save less time than it takes to read about it.
const LONG_RUN: Duration = Duration::from_secs(10);

/// Prints one note during a long run. Dropping it earlier cancels the note.
pub struct Reminder {
    _cancel: Sender<()>,
}

impl Reminder {
    pub fn start() -> Self {
        let (cancel, cancelled) = channel();
        // Without a terminal, a run sends no events that could carry the clock. If no thread can start, only advice is lost.
        let _ = std::thread::Builder::new().spawn(move || {
            if cancelled.recv_timeout(LONG_RUN) == Err(RecvTimeoutError::Timeout) {
                output::note(
                    "note",
                    &format!("this is a development build, which is slow; for long runs, {REMEDY}"),
                );
            }
        });
        Self { _cancel: cancel }
    }
}

/// Comes before anything is timed, however briefly: comparisons and later simulations will rely on those times.
pub fn note_measurement() {
    if IS_SLOW {
        output::note(
            "note",
            &format!("this is a development build, so times measured with it are too long; {REMEDY}"),
        );
    }
}

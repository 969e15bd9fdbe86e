//! Ctrl-C: the first asks the run to end well, the second ends the program.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once, OnceLock};

/// Exit code of an interrupted run: 128 plus the number of SIGINT, as shells have it.
pub const EXIT_INTERRUPTED: u8 = 130;

/// The flag that the first Ctrl-C (or SIGTERM) raises; the second one exits at once. One for the whole program: a command
/// may make several runs.
pub(super) fn flag() -> Arc<AtomicBool> {
    super::caller::interrupt().unwrap_or_else(raised)
}

/// Starts to handle Ctrl-C, unless another program runs the command. Until then it ends the process.
pub(super) fn listen() {
    static HEARD: Once = Once::new();
    if super::caller::interrupt().is_none() {
        HEARD.call_once(install);
    }
}

/// The same flag, before any command listens to Ctrl-C: whoever raises it ends the run.
pub fn raised() -> Arc<AtomicBool> {
    static FLAG: OnceLock<Arc<AtomicBool>> = OnceLock::new();
    Arc::clone(FLAG.get_or_init(Arc::default))
}

static NOTE: OnceLock<&str> = OnceLock::new();

/// Replaces the note that Ctrl-C prints, for a command that stops no training.
pub(super) fn announce_as(note: &'static str) {
    NOTE.get_or_init(|| note);
}

static KEEPS_HANGUP: AtomicBool = AtomicBool::new(false);

/// Keeps a closed terminal from counting as Ctrl-C, for a command whose jobs should outlive a lost SSH connection.
pub(super) fn leave_hangup_alone() {
    KEEPS_HANGUP.store(true, Ordering::SeqCst);
}

fn install() {
    // SAFETY: the dispositions are "ignore" and the one that the process already had.
    let set_hangup = |disposition| unsafe { libc::signal(libc::SIGHUP, disposition) };
    // `nohup` starts a program with the signal ignored.
    let hangup = Some(set_hangup(libc::SIG_IGN))
        .filter(|before| *before == libc::SIG_IGN || KEEPS_HANGUP.load(Ordering::SeqCst));
    let raised = raised();
    let installed = ctrlc::set_handler(move || {
        if raised.swap(true, Ordering::SeqCst) {
            std::process::exit(i32::from(EXIT_INTERRUPTED));
        }
        super::output::note(
            "interrupted",
            NOTE.get().unwrap_or(
                &"finishing running work and saving results; press Ctrl-C again to stop immediately",
            ),
        );
    });
    if let Some(disposition) = hangup {
        set_hangup(disposition);
    }
    if let Err(error) = installed {
        tracing::warn!("Ctrl-C will end the program without writing a summary: {error}");
    }
}

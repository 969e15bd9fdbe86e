//! Copies of this process for the runs of a study. An interpreter runs one thread at a time, so a policy in Python gains nothing
//! from threads.
//!
//! A copy reports only runs that went well. The others are repeated in this process, where the user sees their effects.

use super::entry::Entry;
use hcddl_plan::registry::Host;
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const INTERRUPT_POLL: Duration = Duration::from_millis(100);

pub(super) struct Fork {
    stream: BufReader<UnixStream>,
    /// Ends the process when it is dropped.
    _process: Box<dyn Send>,
}

impl Fork {
    pub fn start(
        host: &dyn Host,
        scenarios: &[String],
        run: &(dyn Fn(u64) -> Option<Entry> + Sync),
    ) -> Option<Self> {
        let (ours, theirs) = UnixStream::pair().ok()?;
        ours.set_read_timeout(Some(INTERRUPT_POLL)).ok()?;
        let ours = std::sync::Mutex::new(Some(ours));
        let serve = |has_effects: &dyn Fn() -> bool| {
            // Otherwise the copy would outlive a study that is killed.
            drop(ours.lock().map(|mut inherited| inherited.take()));
            BufReader::new(&theirs).lines().try_for_each(|line| {
                let finished = run(line.ok()?.parse().ok()?).filter(|_| !has_effects())?;
                (&theirs).write_all((serde_json::to_string(&finished).ok()? + "\n").as_bytes()).ok()
            });
        };
        Some(Self {
            _process: host.fork(scenarios, &serve)?,
            stream: BufReader::new(ours.into_inner().ok()??),
        })
    }

    /// `None` if the copy has ended, or the study was interrupted.
    pub fn run(&mut self, number: u64, interrupt: &AtomicBool) -> Option<Entry> {
        self.stream.get_mut().write_all(format!("{number}\n").as_bytes()).ok()?;
        let mut line = Vec::new();
        while let Err(error) = self.stream.read_until(b'\n', &mut line) {
            if error.kind() != ErrorKind::WouldBlock || interrupt.load(Ordering::SeqCst) {
                return None;
            }
        }
        serde_json::from_slice(&line).ok()
    }
}

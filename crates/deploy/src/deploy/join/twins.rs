//! Tells a device that has restarted from two machines that share its token.

use std::time::{Duration, Instant};

/// A device that has not been connected for so long gives way.
const ABSENCE: Duration = Duration::from_secs(20);

/// The processes that have registered under one name, by their random numbers.
#[derive(Debug, Default)]
pub(super) struct Claims {
    current: String,
    displaced: Option<String>,
    rival: Option<String>,
    pub seen: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Claim {
    Same,
    New,
    /// The process that a new one displaced is still there, and gets its place back.
    Regained,
    Refused,
}

impl Claims {
    pub fn judge(&self, process: &str) -> Claim {
        let is = |other: &Option<String>| other.as_deref() == Some(process);
        match process {
            // Devices of 0.2.0 have no number.
            "" => Claim::New,
            _ if process == self.current => Claim::Same,
            _ if is(&self.displaced) => Claim::Regained,
            _ if is(&self.rival) && self.seen.is_some_and(|seen| seen.elapsed() < ABSENCE) => Claim::Refused,
            _ => Claim::New,
        }
    }

    pub fn sends_heartbeats(&self) -> bool {
        self.current.len() >= 2 * super::frame::PROCESS_BYTES
    }

    pub fn accept(&mut self, process: &str) {
        let claim = self.judge(process);
        let before = Some(std::mem::replace(&mut self.current, process.to_owned()));
        match claim {
            Claim::New => self.displaced = before,
            Claim::Regained => (self.displaced, self.rival) = (None, before),
            Claim::Same | Claim::Refused => {}
        }
        self.seen = Some(Instant::now());
    }
}

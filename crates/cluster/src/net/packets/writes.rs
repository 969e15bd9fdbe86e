//! In which order messages that begin at the same moment reach their lines.
//!
//! A program writes them on several threads, so they do not simply follow each other. Microseconds decide that, and it lasts: who is
//! first meets no queue, stays in slow start, and keeps a larger window than the others for many seconds.

use super::Packets;
use crate::net::Slot;
use hcddl_domain::Stream;
use smallvec::SmallVec;

/// Segments of one write: the 64 KiB that TLS hands to the kernel at a time.
const WRITE: u64 = 45;
/// How often another message has the next write, and how often two have it side by side. Counted in runs of `hcddl deploy` on two
/// cores (docs/fidelity.md).
const OVERTAKEN: f64 = 1.0 / 3.0;
const SIDE_BY_SIDE: f64 = 0.1;

impl Packets {
    /// Sends what their windows allow of the messages that have just begun.
    pub(super) fn write(&mut self) {
        let mut draws = Stream::new(self.seed, "writes", self.scheduled, 0);
        while !self.writing.is_empty() {
            let others = self.writing.len() - 1;
            if others > 0 && draws.uniform() < OVERTAKEN {
                let other = self.writing.swap_remove_back(1 + (draws.uniform() * others as f64) as usize);
                self.writing.push_front(other.expect("there are so many"));
            }
            let threads = if others > 0 && draws.uniform() < SIDE_BY_SIDE { 2 } else { 1 };
            let mut turn: SmallVec<[Slot; 2]> = self.writing.drain(..threads).collect();
            let mut written = 0;
            while written < WRITE * threads as u64 && !turn.is_empty() {
                turn.retain(|slot| {
                    let segments = self.send_buffer(*slot);
                    written += segments;
                    segments > 0
                });
            }
            turn.into_iter().rev().for_each(|slot| self.writing.push_front(slot));
        }
    }
}

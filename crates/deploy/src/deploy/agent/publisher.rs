//! Publishes a supervisor's status: always on its socket, and sparingly on the disk.

use super::status::{AgentStatus, FILE};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::sync::watch;

pub(super) struct Publisher<'a> {
    dir: &'a Path,
    clients: watch::Sender<String>,
    begun: Instant,
    written_at: Instant,
    /// What was written last, without the figures that change all the time.
    written: AgentStatus,
}

impl<'a> Publisher<'a> {
    pub fn new(dir: &'a Path, clients: watch::Sender<String>) -> Self {
        let now = Instant::now();
        Self { dir, clients, begun: now, written_at: now, written: AgentStatus::default() }
    }

    /// Each write is synchronised and wears flash storage, so mere progress is written less often as the run grows old.
    pub fn publish(&mut self, status: &AgentStatus) {
        let mut state = status.clone();
        state.nodes.iter_mut().for_each(|node| (node.progress, node.memory_bytes) = (None, 0));
        let interval = (self.begun.elapsed() / 50).min(Duration::from_secs(60));
        if state != self.written || self.written_at.elapsed() >= interval {
            write(status, self.dir);
            (self.written, self.written_at) = (state, Instant::now());
        }
        self.clients.send_replace(status.line());
    }
}

/// A full disk must not end a run: the controller still gets its lines.
pub(super) fn write(status: &AgentStatus, dir: &Path) {
    if let Err(error) = status.write(dir) {
        tracing::warn!("{FILE}: {error}");
    }
}

//! Publishes a supervisor's status: always on its socket, and sparingly on the disk.

use super::status::{AgentStatus, FILE};
use crate::deploy::NodeProgress;
use hcddl_files::volatile::WriteSchedule;
use std::path::Path;
use tokio::sync::watch;

pub(super) struct Publisher<'a> {
    dir: &'a Path,
    clients: watch::Sender<String>,
    schedule: WriteSchedule,
    progress: Vec<NodeProgress>,
    /// What was written last, without the figures that change all the time.
    written: AgentStatus,
}

impl<'a> Publisher<'a> {
    pub fn new(dir: &'a Path, clients: watch::Sender<String>) -> Self {
        Self {
            dir,
            clients,
            schedule: WriteSchedule::default(),
            progress: Vec::new(),
            written: AgentStatus::default(),
        }
    }

    /// Each write is synchronised and wears flash storage, so mere progress is written less often as the run grows old.
    pub fn publish(&mut self, status: &AgentStatus) {
        let mut state = status.clone();
        state.nodes.iter_mut().for_each(|node| (node.progress, node.memory_bytes) = (None, 0));
        let progress =
            status.nodes.iter().flat_map(|node| &node.progress).map(NodeProgress::without_clocks).collect();
        let before = std::mem::replace(&mut self.progress, progress);
        if self.schedule.is_due(before != self.progress) || state != self.written {
            write(status, self.dir);
            self.written = state;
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

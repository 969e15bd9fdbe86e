//! A pretrained model's evaluation can take minutes, so neither a checkpoint nor Ctrl-C waits for it.

use super::{Probe, ProbeState, Row};
use crate::run::pool::Pool;
use hcddl_domain::{NodeId, Params, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What an evaluation is computed from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Unfinished {
    pub row: Row,
    pub models: BTreeMap<NodeId, Params>,
    pub charged: Vec<NodeId>,
}

impl Probe<'_> {
    /// The state for a checkpoint, with the evaluations that were not collected.
    pub fn save(&self) -> ProbeState {
        ProbeState {
            unfinished: self.running.iter().map(|one| one.asked.clone()).collect(),
            ..self.state.clone()
        }
    }

    /// Continues from [`Probe::save`].
    pub fn load(&mut self, state: ProbeState, pool: &mut Pool) {
        self.state = state;
        std::mem::take(&mut self.state.unfinished).into_iter().for_each(|asked| self.compute(pool, asked));
    }

    /// Whether an evaluation can be computed again later. That of clients' own models cannot: they change meanwhile.
    pub fn can_postpone(&self) -> bool {
        !self.asks_clients
    }

    /// Ends without further evaluations. Scores remain only if they are those of the last version.
    pub fn abandon(&mut self, last: Version) {
        if !(self.running.is_empty() && self.state.awaited.is_empty() && self.has_evaluated(last)) {
            self.state.last.clear();
            self.state.summary = None;
        }
        self.running.clear();
    }
}

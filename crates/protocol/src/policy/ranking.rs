//! A number for each child, of which the least and the greatest are found without a walk over all.

use hcddl_domain::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Children in order of their numbers, then of their ids.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Ranking {
    numbers: BTreeMap<NodeId, u64>,
    order: BTreeSet<(u64, NodeId)>,
}

impl Ranking {
    pub(super) fn get(&self, child: NodeId) -> Option<u64> {
        self.numbers.get(&child).copied()
    }

    pub(super) fn insert(&mut self, child: NodeId, number: u64) {
        self.remove(child);
        self.numbers.insert(child, number);
        self.order.insert((number, child));
    }

    pub(super) fn remove(&mut self, child: NodeId) {
        if let Some(number) = self.numbers.remove(&child) {
            self.order.remove(&(number, child));
        }
    }

    pub(super) fn least(&self) -> Option<(u64, NodeId)> {
        self.order.first().copied()
    }

    pub(super) fn greatest(&self) -> Option<(u64, NodeId)> {
        self.order.last().copied()
    }
}

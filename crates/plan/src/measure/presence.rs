//! Which of the root's children could have been chosen for a commit: how well clients hide among each other depends on it.

use crate::plan::Plan;
use hcddl_domain::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Who is there, where the root's fold keeps its children private; of other plans nothing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Presence {
    /// The greatest share of those who were there that had a part in a commit.
    pub most_chosen: f64,
    /// The fewest that were there at a time since the last commit: who came after the choice could not be chosen.
    fewest: usize,
    away: BTreeSet<NodeId>,
    /// The root's children; follows from the plan.
    #[serde(skip)]
    children: Vec<NodeId>,
}

impl Presence {
    /// Of a plan whose run begins.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let later = plan.nodes.iter().enumerate().filter(|(_, node)| node.joins_later);
        let away = later.map(|(i, _)| NodeId(i as u32)).collect();
        let mut presence = Self { away, ..Self::default() }.reopened(plan);
        presence.fewest = presence.count();
        presence
    }

    /// The same when it was saved.
    #[must_use]
    pub fn reopened(mut self, plan: &Plan) -> Self {
        let root = plan.nodes.first().filter(|root| root.parent.is_none());
        let tier = root.and_then(|root| root.role.tier());
        let hides = tier.is_some_and(|tier| plan.tiers[tier].private.is_some());
        self.children = root.filter(|_| hides).map(|root| root.children.clone()).unwrap_or_default();
        self
    }

    fn count(&self) -> usize {
        self.children.iter().filter(|child| !self.away.contains(child)).count()
    }

    /// A node is lost to the others, or there again.
    pub fn set_away(&mut self, node: NodeId, away: bool) {
        if self.children.is_empty() {
            return;
        }
        if away {
            self.away.insert(node)
        } else {
            self.away.remove(&node)
        };
        self.fewest = self.fewest.min(self.count());
    }

    /// Everybody is there: a deployed node hears of those who are not.
    pub fn all_there(&mut self) {
        self.away.clear();
        self.fewest = self.children.len();
    }

    /// The root has made a commit of updates of these.
    pub fn committed(&mut self, contributors: impl Iterator<Item = NodeId>) {
        if self.children.is_empty() {
            return;
        }
        let now = self.count();
        let there = std::mem::replace(&mut self.fewest, now).min(now);
        let chosen = contributors.collect::<BTreeSet<_>>().len() as f64 / there.max(1) as f64;
        self.most_chosen = self.most_chosen.max(chosen.min(1.0));
    }
}

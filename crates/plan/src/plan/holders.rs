//! Several servers for the root's model: who they are, and who holds what.

use super::{NodePlan, Plan, Role};
use hcddl_domain::{NodeId, Version};
use hcddl_protocol::node::parts::{Cut, Wanted};

impl Plan {
    /// The servers that hold the root's model together, the root first; just the root where it holds all of it, nobody among
    /// peers.
    pub fn holders(&self) -> impl Iterator<Item = NodeId> + '_ {
        let holds = |node: &NodePlan| match node.role {
            Role::Server(_) => node.parent.is_none(),
            Role::Part(_) => true,
            Role::Worker | Role::Peer => false,
        };
        // They are the first nodes.
        (0..).map(NodeId).zip(&self.nodes).take_while(move |(_, node)| holds(node)).map(|(id, _)| id)
    }

    /// Whether a server's state has to survive it: nobody else has its model, or what its children count on.
    #[must_use]
    pub fn is_durable(&self, id: NodeId) -> bool {
        let remembers = |tier: usize| self.tiers[tier].remembers;
        self.holders().any(|holder| holder == id) || self.nodes[id.index()].role.tier().is_some_and(remembers)
    }

    /// Whether a deployed node keeps checkpoints: also a peer, since all of them may be stopped at the same time.
    #[must_use]
    pub fn keeps_checkpoints(&self, id: NodeId) -> bool {
        self.is_durable(id) || self.nodes[id.index()].role == Role::Peer
    }

    /// Whether workers that compute slice by slice exchange these with several servers, and not with one each.
    #[must_use]
    pub fn slices_at_holders(&self) -> bool {
        let is_worker = |node: &NodePlan| node.role == Role::Worker && node.parent == Some(NodeId(0));
        self.learning.overlap && self.holders().nth(1).is_some() && self.nodes.iter().any(is_worker)
    }

    /// Who holds which part of a model with these tensors, if several servers do.
    #[must_use]
    pub fn cut(&self, tensors: &[(String, Vec<usize>)]) -> Option<Cut> {
        let servers = self.holders().count();
        let tier = self.nodes.first()?.role.tier()?;
        (servers > 1).then(|| match self.slices_at_holders() {
            true => Cut::in_order(tensors, servers),
            false => Cut::new(tensors, servers, self.tiers[tier].whole_below),
        })
    }

    /// The number of a codec for the part of a model that a server holds: after all codecs for whole models come those of the
    /// first part, then of the next one.
    #[must_use]
    pub fn codec_of(&self, codec: u16, part: usize) -> u16 {
        ((part + 1) * self.codecs.len()) as u16 + codec
    }

    /// Of which versions the whole model is wanted, where several servers hold it.
    #[must_use]
    pub fn wanted(&self) -> Wanted {
        let last = self.stop.rounds;
        let also = last.filter(|_| self.evaluation.before_round).map(|last| last.saturating_sub(1));
        // Which version is the last one of a run that ends otherwise is not known before: one of its last ten is wanted, and each
        // that is evaluated.
        let every = match self.evaluation.every {
            0 if self.stop.time.is_some() => 1,
            0 => 10,
            every => (2..=10).rev().find(|part| every.is_multiple_of(*part)).unwrap_or(every),
        };
        Wanted { every, also, last }
    }

    /// The newest version up to this one of which somebody has the whole model.
    #[must_use]
    pub fn last_whole(&self, version: Version) -> Version {
        (0..=version.0).rev().map(Version).find(|version| self.is_whole(*version)).unwrap_or(Version(0))
    }

    /// Whether anybody has the whole model of a version of the root.
    #[must_use]
    pub fn is_whole(&self, version: Version) -> bool {
        self.holders().nth(1).is_none() || self.wanted().is_wanted(version)
    }

    /// Whether a node takes what another one sends up: it is its parent, or holds a part of its parent's model.
    #[must_use]
    pub fn is_above(&self, upper: NodeId, lower: NodeId) -> bool {
        let (above, below) = (&self.nodes[upper.index()], &self.nodes[lower.index()]);
        let shares = |role| matches!(role, Role::Part(_));
        below.parent == Some(upper)
            || shares(above.role) && !shares(below.role) && below.parent == above.parent
    }
}

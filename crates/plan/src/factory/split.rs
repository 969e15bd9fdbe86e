//! Nodes of networks that are split.

use super::{Begin, Factory, RESTART_EPOCHS};
use crate::plan::NodePlan;
use hcddl_domain::NodeId;
use hcddl_protocol::node::split::{self, Split, SplitState};
use hcddl_protocol::node::{Node, NodeState};
use hcddl_protocol::policy::fold::Weighted;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Factory<'_> {
    /// A server or a client of a network that is split.
    pub(super) fn split(
        &self,
        id: NodeId,
        plan: &NodePlan,
        begin: Begin,
        life: u32,
        down: &BTreeSet<NodeId>,
    ) -> Box<dyn Node> {
        let Some(parent) = plan.parent else {
            return self.split_server(plan, begin, down);
        };
        let first_batch = u64::from(life) * RESTART_EPOCHS * self.learner.batches_per_epoch(id);
        let config = split::ClientConfig { parent, steps: self.steps(id), first_batch };
        let state = match begin {
            Begin::Continue(NodeState::Split(state)) => match *state {
                SplitState::Client(state) => Some(state),
                _ => None,
            },
            _ => None,
        };
        Box::new(split::Client::new(config, state))
    }

    fn split_server(&self, plan: &NodePlan, begin: Begin, down: &BTreeSet<NodeId>) -> Box<dyn Node> {
        let config = split::ServerConfig {
            clients: plan.children.clone(),
            absent: plan.children.iter().copied().filter(|client| down.contains(client)).collect(),
            fronts: self.learner.halves().map_or_else(|| vec![0], |sizes| sizes.fronts),
            last: self.learner.halves().and_then(|sizes| sizes.last).map(|last| last.cost.params),
            rounds: self.plan.stop.rounds,
            counting: self.held(&plan.children),
        };
        let (state, restarts) = match begin {
            Begin::Continue(NodeState::Split(state)) => (Some(*state), false),
            Begin::Restart(Some(NodeState::Split(state))) => (Some(*state), true),
            _ => (None, false),
        };
        let init = &self.init;
        match (self.plan.learning.split, state) {
            (Some(Split::Together(_)), state) => {
                let rule = Arc::new(Weighted);
                match state {
                    Some(SplitState::Together(state)) if restarts => {
                        Box::new(split::Together::restarted(config, rule, state))
                    }
                    Some(SplitState::Together(state)) => {
                        Box::new(split::Together::new(config, rule, init, Some(state)))
                    }
                    _ => Box::new(split::Together::new(config, rule, init, None)),
                }
            }
            (Some(Split::Columns), state) => match state {
                Some(SplitState::Columns(state)) if restarts => {
                    Box::new(split::Columns::restarted(config, state))
                }
                Some(SplitState::Columns(state)) => Box::new(split::Columns::new(config, init, Some(state))),
                _ => Box::new(split::Columns::new(config, init, None)),
            },
            (_, Some(SplitState::Server(state))) if restarts => {
                Box::new(split::Server::restarted(config, state))
            }
            (_, Some(SplitState::Server(state))) => Box::new(split::Server::new(config, init, Some(state))),
            _ => Box::new(split::Server::new(config, init, None)),
        }
    }
}

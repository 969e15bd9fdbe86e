//! Both ways to call nodes as one type, so that the event loop is compiled once for them.

use hcddl_domain::NodeId;
use hcddl_plan::measure::outcome::RunnerKind;
use hcddl_protocol::node::{Actions, Cx, Event, Node, NodeState, Purpose};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::actors::Actors;
use hcddl_runtime::run::carrier::{Direct, Runner};

pub(super) enum AnyRunner {
    Direct(Direct),
    Actors(Actors),
}

impl AnyRunner {
    pub fn new(kind: RunnerKind, nodes: usize) -> Self {
        if kind.has_actors(nodes) { Self::Actors(Actors::default()) } else { Self::Direct(Direct::default()) }
    }
}

impl Runner for AnyRunner {
    #[inline]
    fn hand(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match self {
            Self::Direct(runner) => runner.hand(cx, event, out),
            Self::Actors(runner) => runner.hand(cx, event, out),
        }
    }

    async fn answer(&mut self, out: &mut Actions) -> Result<(), RunError> {
        match self {
            Self::Direct(_) => Ok(()),
            Self::Actors(runner) => runner.answer(out).await,
        }
    }

    async fn place(&mut self, id: NodeId, node: Box<dyn Node>) -> Result<(), RunError> {
        match self {
            Self::Direct(runner) => runner.place(id, node).await,
            Self::Actors(runner) => runner.place(id, node).await,
        }
    }

    async fn remove(&mut self, id: NodeId) {
        match self {
            Self::Direct(runner) => runner.remove(id).await,
            Self::Actors(runner) => runner.remove(id).await,
        }
    }

    async fn state(&mut self, id: NodeId, purpose: Purpose) -> Result<Option<NodeState>, RunError> {
        match self {
            Self::Direct(runner) => runner.state(id, purpose).await,
            Self::Actors(runner) => runner.state(id, purpose).await,
        }
    }

    #[inline]
    fn prefetch_place(&self, id: NodeId) {
        if let Self::Direct(runner) = self {
            runner.prefetch_place(id);
        }
    }

    #[inline]
    fn prefetch(&self, id: NodeId) {
        if let Self::Direct(runner) = self {
            runner.prefetch(id);
        }
    }

    #[inline]
    fn prefetch_for(&self, id: NodeId, from: NodeId) {
        if let Self::Direct(runner) = self {
            runner.prefetch_for(id, from);
        }
    }
}

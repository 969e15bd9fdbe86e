//! One ractor actor around one node. It keeps the node, hands it events and passes its effects on; it decides
//! nothing.

use crate::run::RunError;
use crate::run::carrier::Runner;
use hcddl_domain::NodeId;
use hcddl_protocol::node::{Actions, Cx, Event, Node, NodeState, Purpose};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// What the actor of a node is asked.
#[allow(
    clippy::large_enum_variant,
    reason = "nearly all calls are the large one: a box would cost each an allocation"
)]
pub enum Call {
    /// Handle this event; the buffer comes back with the effects.
    Handle(Cx, Event, Actions),
    /// Say everything you know.
    State(Purpose),
}

// It never leaves its process.
impl ractor::Message for Call {}

/// What it answers.
pub enum Answer {
    Actions(Actions),
    State(Box<NodeState>),
    /// The actor is gone.
    Gone,
}

/// The actor around one node.
struct NodeActor {
    answers: UnboundedSender<Answer>,
}

/// Reports the end of its actor, even when that is a panic.
struct Guarded {
    node: Box<dyn Node>,
    answers: UnboundedSender<Answer>,
}

impl Drop for Guarded {
    fn drop(&mut self) {
        // The receiver is gone when the whole run ends.
        let _ = self.answers.send(Answer::Gone);
    }
}

impl Actor for NodeActor {
    type Msg = Call;
    type State = Guarded;
    type Arguments = Box<dyn Node>;

    async fn pre_start(&self, _: ActorRef<Call>, node: Box<dyn Node>) -> Result<Guarded, ActorProcessingErr> {
        Ok(Guarded { node, answers: self.answers.clone() })
    }

    async fn handle(
        &self,
        _: ActorRef<Call>,
        call: Call,
        state: &mut Guarded,
    ) -> Result<(), ActorProcessingErr> {
        let answer = match call {
            Call::Handle(cx, event, mut effects) => {
                state.node.act(&cx, event, &mut effects);
                Answer::Actions(effects)
            }
            Call::State(purpose) => Answer::State(Box::new(state.node.state(purpose))),
        };
        self.answers.send(answer)?;
        Ok(())
    }
}

/// Carries each node in an actor of its own; the conductor talks to one at a time.
pub struct Actors {
    actors: Vec<Option<ActorRef<Call>>>,
    answers: UnboundedReceiver<Answer>,
    sender: UnboundedSender<Answer>,
    /// Whose answer is due, and whether the call has reached its mailbox.
    asked: Option<(NodeId, bool)>,
}

impl Default for Actors {
    /// No actors yet.
    fn default() -> Self {
        let (sender, answers) = unbounded_channel();
        Self { actors: Vec::new(), answers, sender, asked: None }
    }
}

impl Actors {
    fn ask(&mut self, id: NodeId, call: Call) {
        let actor = self.actors.get(id.index()).and_then(Option::as_ref);
        self.asked = actor.map(|actor| (id, actor.cast(call).is_ok()));
    }

    /// Nothing where there was no node to ask.
    async fn hear(&mut self) -> Result<Option<Answer>, RunError> {
        let Some((id, is_reached)) = self.asked.take() else { return Ok(None) };
        if !is_reached {
            return Err(RunError::ActorDied(id));
        }
        match self.answers.recv().await {
            Some(Answer::Gone) | None => Err(RunError::ActorDied(id)),
            answer => Ok(answer),
        }
    }
}

impl Runner for Actors {
    fn hand(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        self.ask(cx.me, Call::Handle(*cx, event, std::mem::take(out)));
    }

    async fn answer(&mut self, out: &mut Actions) -> Result<(), RunError> {
        if let Some(Answer::Actions(effects)) = self.hear().await? {
            *out = effects;
        }
        Ok(())
    }

    async fn place(&mut self, id: NodeId, node: Box<dyn Node>) -> Result<(), RunError> {
        if self.actors.len() <= id.index() {
            self.actors.resize_with(id.index() + 1, || None);
        }
        // Names are process-wide in ractor, and several runs may share the process: none is given.
        let around = NodeActor { answers: self.sender.clone() };
        let (actor, _) = Actor::spawn(None, around, node).await.map_err(|_| RunError::ActorDied(id))?;
        self.actors[id.index()] = Some(actor);
        Ok(())
    }

    async fn remove(&mut self, id: NodeId) {
        if let Some(Some(actor)) = self.actors.get_mut(id.index()).map(Option::take) {
            actor.kill();
            // Its guard says when it is gone.
            let _ = self.answers.recv().await;
        }
    }

    async fn state(&mut self, id: NodeId, purpose: Purpose) -> Result<Option<NodeState>, RunError> {
        self.ask(id, Call::State(purpose));
        match self.hear().await? {
            Some(Answer::State(state)) => Ok(Some(*state)),
            _ => Ok(None),
        }
    }
}

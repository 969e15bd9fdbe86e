//! Nodes: pure state machines. An actor carries each one; `sim` and `deploy` differ only in what happens
//! between a node's effect and another node's event.
//!
//! A node never awaits, reads a clock, draws global randomness or touches the world. One call handles one
//! event to its end.

mod action;
pub mod backward;
pub mod bond;
mod collection;
#[doc(hidden)]
pub mod end;
#[doc(hidden)]
pub mod evaluation;
#[doc(hidden)]
pub mod job;
pub mod kinds;
pub mod lossy;
pub mod parts;
pub mod peer;
mod reason;
pub mod relay;
#[doc(hidden)]
pub mod released;
pub mod reliable;
pub mod secure;
pub mod server;
pub mod split;
#[doc(hidden)]
pub mod trace;
#[cfg(test)]
pub(crate) mod transcript;
pub mod uplink;
pub mod work;
pub mod worker;

#[doc(hidden)]
pub use action::{Action, Actions, Pause, Warning};
#[doc(hidden)]
pub use end::End;
use hcddl_domain::{JobId, Message, NodeId, Params, Seeds, Span, Strange, Stream, Time, Token, Version};
pub use reason::Reason;
use serde::{Deserialize, Serialize};
pub use work::{Fold, FoldInput, Folded, OptState, Outcome, Train, Trained, Work};

/// One participant of a training run: a server of any tier, a worker, a peer.
pub trait Node: Send {
    /// Handles one event to its end.
    fn on(&mut self, cx: &Cx, event: Event, out: &mut Effects);
    /// What carriers call. Built-in nodes implement this, and derive [`Node::on`] from it.
    #[doc(hidden)]
    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Effects::default();
        self.on(cx, event, &mut effects);
        out.0.extend(effects.0.into_iter().map(|effect| released::action(effect, cx.me)));
    }
    /// Everything the node knows, so that a checkpoint or a restart can build it again.
    fn save(&self) -> NodeState;
    /// What carriers call in the place of [`Node::save`].
    #[doc(hidden)]
    fn state(&self, _purpose: Purpose) -> NodeState {
        self.save()
    }
    /// A hint that a message of this node will come soon, for nodes that keep much in other places of memory.
    fn prefetch(&self, _from: NodeId) {}
}

/// Why a node is asked for its state.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Checkpoint,
    /// It is only read, so a policy need not encode its own, which may be many models.
    Inspection,
}

/// Names the jobs of a node, one after the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Jobs(u64);

impl Jobs {
    /// A name that no job of this node has had.
    pub fn fresh(&mut self) -> JobId {
        self.0 += 1;
        JobId(self.0)
    }
}

/// What a node may know besides the event.
#[derive(Clone, Copy, Debug)]
pub struct Cx {
    /// The moment of this event.
    pub now: Time,
    /// This node.
    pub me: NodeId,
    /// The run's seeds, from which the node names its own streams.
    pub seeds: Seeds,
}

impl Cx {
    /// This node's own stream for a purpose: draws of other nodes never shift it.
    #[must_use]
    pub fn stream(&self, purpose: &str, counter: u64) -> Stream {
        Stream::new(self.seeds.interleaving, purpose, u64::from(self.me.0), counter)
    }
}

/// Something that happened to a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Event {
    /// The run starts (or the node does, after a restart).
    Start,
    /// A message arrived.
    Received {
        /// Who sent it.
        from: NodeId,
        /// What it says.
        message: Message,
    },
    /// A job that the node started has ended.
    Done {
        /// Which.
        job: JobId,
        /// Its result.
        outcome: Outcome,
    },
    /// A timer that the node set has run down.
    Timer(Token),
    /// A node that this one talks to is there (again), after the detection delay.
    Up(NodeId),
    /// A node that this one talks to is lost, after the detection delay.
    Down(NodeId),
    /// The connection to a node broke and is there again, before anybody counted it as lost: what was on its way
    /// may be gone. Only reliable delivery looks at it.
    Reconnected(NodeId),
    /// The run must end.
    Stop(Reason),
}

/// Something that a node wants done.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Start a job: anything that costs time.
    Run {
        /// The node's own name for it.
        job: JobId,
        /// What to compute.
        work: Work,
    },
    /// Give a job up. With `keep_partial` a training job ends with the steps it has finished; a worker's first finishes its current one.
    Cancel {
        /// Which.
        job: JobId,
        /// The job as it was begun, if `Done` is still to come, with the finished steps. The node that wants this keeps
        /// the description: a carrier would have to keep that of every job.
        keep_partial: Option<Box<Train>>,
    },
    /// Send a message.
    Send {
        /// To whom.
        to: NodeId,
        /// What.
        message: Message,
    },
    /// Wake me after a while.
    SetTimer {
        /// How long.
        after: Span,
        /// The node's own name for it.
        token: Token,
    },
    /// Forget a timer.
    ClearTimer(Token),
    /// Declare a new version of my model.
    Commit(Commit),
    /// An update was dropped by the policy.
    Dropped {
        /// Who sent it.
        from: NodeId,
        /// Why.
        why: crate::policy::Why,
    },
    /// Something is strange about what another node has sent.
    Noticed {
        /// Who sent it.
        from: NodeId,
        /// What.
        what: Strange,
    },
    /// Add to a named counter of the run.
    Record(Metric),
    /// The run is over (the root server, or every peer).
    Finish(Reason),
}

/// The effects of one event, in order.
#[derive(Debug, Default)]
pub struct Effects(pub Vec<Effect>);

impl Effects {
    /// Adds one effect.
    pub fn push(&mut self, effect: Effect) {
        self.0.push(effect);
    }

    /// Adds a send.
    pub fn send(&mut self, to: NodeId, message: Message) {
        self.0.push(Effect::Send { to, message });
    }

    /// Adds a job.
    pub fn run(&mut self, job: JobId, work: Work) {
        self.0.push(Effect::Run { job, work });
    }
}

/// A new version of a model and where it came from: staleness, lineage and critical path follow from it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Commit {
    /// The new version (a server) or the finished round (a peer).
    pub version: Version,
    /// Who contributed.
    pub contributors: Vec<Contribution>,
    /// The new model.
    pub model: Params,
}

impl Commit {
    /// The commits between the model that a contribution started from and this one.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn staleness(&self, contribution: &Contribution) -> u64 {
        self.version.0.saturating_sub(1).saturating_sub(contribution.base.0)
    }
}

/// One update within a commit.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Contribution {
    /// Who sent it.
    pub node: NodeId,
    /// The version that it was based on. Its staleness is the version before the commit minus this.
    pub base: Version,
    /// Its weight in the fold, after normalisation.
    pub weight: f32,
    /// Training samples behind it.
    pub samples: u64,
    /// Mean training loss; NaN when unknown.
    pub loss: f32,
}

/// A named number that is added to the run's counter of that name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Metric {
    /// Its name: an open set, shown in the summary.
    pub name: std::borrow::Cow<'static, str>,
    /// What is added.
    pub value: f64,
}

/// Everything a node knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeState {
    /// A worker.
    Worker(Box<worker::WorkerState>),
    /// A server of any tier.
    Server(Box<server::ServerState>),
    /// A node with reliable delivery around it.
    Reliable(Box<(reliable::ReliableState, NodeState)>),
    /// A peer: the state of its algorithm.
    Peer(Box<peer::PeerState>),
    /// A node kind of a user's crate, encoded as it likes.
    Custom(Vec<u8>),
    /// A node with secure aggregation around it.
    Secure(Box<(secure::SecureState, NodeState)>),
    /// A server or a client of a network that is split.
    Split(Box<split::SplitState>),
    /// The first of several servers that hold a model together, or a child of theirs.
    Parts(Box<(parts::PartsState, NodeState)>),
    /// Another one of these servers.
    Holder(Box<parts::HolderState>),
    /// A worker that computes slice by slice.
    Layered(Box<parts::LayeredState>),
    /// A server whose children pass its models on, or such a child.
    Relay(Box<(relay::RelayState, NodeState)>),
    /// A node whose updates, or those of its children, travel in pieces.
    Lossy(Box<(lossy::LossyState, NodeState)>),
    /// A server whose workers compute slice by slice.
    Sliced(Box<(parts::SlicerState, NodeState)>),
}

impl NodeState {
    /// The model of a server or peer. `None` for other nodes, and for a root that shares its model with other servers.
    #[doc(hidden)]
    #[must_use]
    pub fn model(&self) -> Option<Params> {
        match self {
            Self::Server(server) => Some(server.model()),
            Self::Holder(holder) => Some(holder.model()),
            Self::Split(split) => split.model(),
            Self::Peer(peer) => peer::Memory::of((**peer).clone()).map(|memory| memory.model),
            Self::Parts(both) if matches!(both.0, parts::PartsState::Lead(_)) => None,
            Self::Parts(both) => both.1.model(),
            Self::Reliable(both) => both.1.model(),
            Self::Secure(both) => both.1.model(),
            Self::Relay(both) => both.1.model(),
            Self::Lossy(both) => both.1.model(),
            Self::Sliced(both) => both.1.model(),
            Self::Worker(_) | Self::Layered(_) | Self::Custom(_) => None,
        }
    }

    /// The server that aggregates, within any wrappers.
    #[doc(hidden)]
    #[must_use]
    pub fn server(&self) -> Option<&server::ServerState> {
        match self {
            Self::Server(server) => Some(server),
            Self::Reliable(both) => both.1.server(),
            Self::Parts(both) => both.1.server(),
            Self::Secure(both) => both.1.server(),
            Self::Relay(both) => both.1.server(),
            Self::Lossy(both) => both.1.server(),
            Self::Sliced(both) => both.1.server(),
            _ => None,
        }
    }

    fn version(&self) -> Option<Version> {
        self.server().map(server::ServerState::version)
    }

    /// Updates that the node has and that are neither folded nor dropped yet.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        match self {
            Self::Server(server) => server.waiting(),
            Self::Reliable(both) => {
                let unread = both.0.evaluation.as_ref().map_or(0, |state| state.unread_updates());
                unread + both.0.early(&kinds::UPDATE) + both.1.waiting()
            }
            Self::Secure(both) => both.0.waiting() + both.1.waiting(),
            Self::Parts(both) => both.0.waiting() + both.1.waiting(),
            Self::Relay(both) => both.1.waiting(),
            Self::Lossy(both) => both.0.waiting() + both.1.waiting(),
            Self::Sliced(both) => both.0.waiting() + both.1.waiting(),
            Self::Worker(_) | Self::Peer(_) | Self::Custom(_) => 0,
            Self::Split(_) | Self::Holder(_) | Self::Layered(_) => 0,
        }
    }
}

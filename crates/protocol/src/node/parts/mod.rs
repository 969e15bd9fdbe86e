//! Several servers for one model: each holds a part of it, so that no single network card has to carry whole models of all
//! children (key slicing of MXNet's parameter servers, in GeoMX "MultiGPS").
//!
//! The first server is a plain one, whose model is its part: its policy decides for all. What it decides [`Lead`], a node around
//! it, passes on, and each [`Holder`] does the same with its part. So the weights are those that one server would have, whoever
//! holds what. [`Divided`] around each child cuts updates into parts and puts models together; what is inside knows one server.
//! Of a version that is to be evaluated or kept the holders send their parts to the first server.
//!
//! | message | from | says |
//! |---|---|---|
//! | `decided` | first server | which updates are folded, and who gets the new model |
//! | `part_model` | holder | its part of a model; the first server's comes as `assign` |
//! | `part_update` | child | the part of an update for a holder; the first server's comes as `update` |
//! | `part` | holder to the first server | its part of a version that is wanted as a whole |
//! | `part_got` | server | to a child that computes slice by slice: its part has come |
//!
//! [`Layered`] is a worker that needs no whole models: where the servers hold layers, it computes slice by slice. [`Slicer`] lets one server
//! have such workers.
//!
//! A holder that is lost keeps its part: children wait until it is there again and goes on from its last durable version, with all that
//! was decided meanwhile. An
//! update whose part got lost with a connection is folded without it, which is counted (`missing_parts`).

mod child;
mod cut;
mod holder;
mod layered;
mod lead;
mod slicer;
#[cfg(test)]
mod tests;

use crate::policy::fold::Sender;
use hcddl_domain::{Coded, Data, Head, Kind, Message, NodeId, Progress, Task, Version};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub use child::{ChildConfig, ChildState, Divided};
pub use cut::Cut;
pub use holder::{Holder, HolderConfig, HolderState};
pub use layered::{Layered, LayeredConfig, LayeredState};
pub use lead::{Lead, LeadState};
pub use slicer::{Slicer, SlicerState};

const DECIDED: Kind = Kind::new("decided");
const PART_MODEL: Kind = Kind::new("part_model");
pub(super) const PART_UPDATE: Kind = Kind::new("part_update");
const PART: Kind = Kind::new("part");
const GOT: Kind = Kind::new("part_got");

/// Jobs of the nodes around others have this bit.
const JOB_BIT: u64 = 1 << 61;

/// Of which versions the whole model is wanted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// Of every one that this divides; 0 for none.
    pub every: u64,
    /// Of this one too.
    pub also: Option<u64>,
    /// The last of the run.
    pub last: Option<u64>,
}

impl Wanted {
    /// Whether it is wanted of this version. After the last one all are: a server that was lost may be behind.
    #[must_use]
    pub fn is_wanted(&self, Version(version): Version) -> bool {
        self.every > 0 && version.is_multiple_of(self.every)
            || self.also == Some(version)
            || self.last.is_some_and(|last| version >= last)
    }
}

/// What the first server has decided.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Decision {
    /// The first server starts with this version, and nothing from before counts.
    Start(Version),
    /// The two had lost each other. What follows begins at this version; some of it may be done already.
    GoOn(Version),
    /// These updates make this version.
    Fold(Version, Vec<Chosen>),
    /// A child gets the model of now; the head is that of the first server's part.
    Give(NodeId, Head),
}

/// An update that is folded.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Chosen {
    from: Sender,
    weight: f64,
    samples: u64,
    steps: u64,
}

/// Decisions as a message. Between devices of one run, whose program is the same.
fn decided(decisions: &[Decision]) -> Message {
    let payload = serde_json::to_vec(decisions).expect("plain data");
    let bytes = payload.len() as u64;
    let coded = Coded { codec: "json".into(), len: 0, bytes, payload: Some(Arc::new(payload)) };
    Message::with(DECIDED, Head::default(), "decisions", Data::Coded(coded))
}

/// What it says; nothing if it is none.
fn decisions(message: &Message) -> Vec<Decision> {
    match message.bodies.first().map(|body| &body.data) {
        Some(Data::Coded(Coded { payload: Some(payload), .. })) => {
            serde_json::from_slice(payload).unwrap_or_default()
        }
        _ => Vec::new(),
    }
}

/// Which gift of a model to a child a message belongs to: parts of one have the same. It grows, also over losses, for these
/// begin a new era.
fn gift(head: &Head) -> (u32, u64) {
    (Task::from(head.detail).era.0, head.base.0)
}

/// Names an update among those of its sender: era and number. The parts of one have the same, and it grows, also over losses.
///
/// The version that it is based on does not name it: a child may send several that are based on one version, and a local server may
/// go back to an older one.
pub(crate) fn update_name(head: &Head) -> (u32, u64) {
    // Servers read the root version of models only; around a child it becomes the number.
    (Progress::from(head.detail).era.0, head.root.0)
}

/// What the nodes around the first server and around children know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum PartsState {
    /// Around a child.
    Child(ChildState),
    /// Around the first server.
    Lead(LeadState),
}

impl PartsState {
    /// Updates in versions that the first server has not declared yet.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        match self {
            Self::Lead(state) => state.waiting(),
            Self::Child(_) => 0,
        }
    }

    /// What is left of it when its node starts again: what was under way is not.
    #[must_use]
    pub fn after_restart(self) -> Self {
        match self {
            Self::Child(state) => Self::Child(state.after_restart()),
            Self::Lead(state) => Self::Lead(state.after_restart()),
        }
    }
}

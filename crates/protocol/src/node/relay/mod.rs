//! Children that help each other, so that their server's line need not carry one tensor for each of them: the overlay scheduler of
//! TSEngine (Zhou et al.: TSEngine, IEEE TNSM 2021; GeoMX's `van.cc`). They pass models on, and add up their updates.
//!
//! [`Source`] around the server hands a new model to one child after the other, and tells who has it already to whom to pass it on. It
//! knows how fast each way was: each child gets the model from whom it will have it first, and those first on whom others
//! depend (the "earliest completing edge first" with look-ahead of Bhat, Raghavendra, Prasanna: Efficient collective communication in
//! distributed heterogeneous systems, ICDCS 1999). GeoMX draws lots in the place of that, and lets whoever is idle serve somebody, however
//! slow that way. [`Hop`] around each child passes models on; what is inside knows its server alone. A way that fails costs time only: the server then
//! gives the model itself.
//!
//! | message | from | says |
//! |---|---|---|
//! | `relay_give` | server | pass the model on to this child |
//! | `relay_got` | child | the model has come |
//! | `relay_cannot` | child | it will not come to that child from here |
//! | `relay_again` | child | this was its last model when it heard that the server is back |
//!
//! [`Merger`] around each child holds its update back and tells [`Collector`] around the server, which lets one child at a time bring what
//! it holds, and the others pass theirs to each other meanwhile. To the server the mean of a sum is the update of each whose update is in
//! it. If one of these is lost, all others bring their own.
//!
//! | message | from | says |
//! |---|---|---|
//! | `merge_holds` | child | it has an update |
//! | `merge_bring` | server | bring what you hold |
//! | `merge_pass` | server | pass it to this child |
//! | `merge_part` | child to child | a sum |
//! | `merge_done` | child | what that one has passed is in the sum |
//! | `merge_cannot` | child | that one is out of reach |
//! | `merge_own` | server | the sum that your update is in is lost: bring your own |
//! | `merge_sum` | child | what it holds |
//!
//! Children trust each other: one that lies can pass on another model, and spoil a sum.

mod collector;
mod hop;
mod merger;
mod source;
#[cfg(test)]
mod tests;
mod ways;

use hcddl_domain::{Head, Kind, Message, NodeId, Task};
use serde::{Deserialize, Serialize};

pub use collector::{Collector, CollectorState};
pub use hop::{Hop, HopState};
pub use merger::{Merger, MergerState};
pub use source::{Source, SourceState};

const GIVE: Kind = Kind::new("relay_give");
const GOT: Kind = Kind::new("relay_got");
const CANNOT: Kind = Kind::new("relay_cannot");
const AGAIN: Kind = Kind::new("relay_again");
const HOLDS: Kind = Kind::new("merge_holds");
const BRING: Kind = Kind::new("merge_bring");
const PASS: Kind = Kind::new("merge_pass");
const PART: Kind = Kind::new("merge_part");
const MERGED: Kind = Kind::new("merge_done");
const CANNOT_MERGE: Kind = Kind::new("merge_cannot");
const OWN: Kind = Kind::new("merge_own");
const SUM: Kind = Kind::new("merge_sum");

/// Everything that the nodes around a server and its children know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RelayState {
    /// Around the server.
    Source(SourceState),
    /// Around a child.
    Hop(HopState),
    /// Around the server, for updates.
    Collector(CollectorState),
    /// Around a child, for updates.
    Merger(MergerState),
}

/// Which gift a head is about. It grows for each child, also over losses, for these begin a new era.
fn gift(head: &Head) -> (u32, u64) {
    (Task::from(head.detail).era.0, head.base.0)
}

/// A message about a gift to a child; its number stands where no model has one.
fn about(kind: Kind, head: Head, child: NodeId) -> Message {
    Message::control(kind, Head { samples: child.0.into(), loss: 0.0, ..head })
}

fn child_of(head: &Head) -> NodeId {
    NodeId(u32::try_from(head.samples).unwrap_or(u32::MAX))
}

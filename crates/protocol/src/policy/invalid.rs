//! What can be wrong with a policy's decision.

use hcddl_domain::{NodeId, UpdateId};

#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub enum InvalidDecision {
    #[error("update {} is not pending; name only the updates in `pending`", .0.0)]
    NotPending(UpdateId),
    #[error("update {} is named twice; aggregate or drop it once", .0.0)]
    NamedTwice(UpdateId),
    #[error("this server has no child {}; take the IDs from `children`", .0.0)]
    UnknownClient(NodeId),
    #[error(
        "it sends values to a client that cannot read them; a worker needs the policy's `client`, and a local server \
         a policy of your own, with `traffic: broadcast` and one global server"
    )]
    UnreadValues,
    #[error("it collects running jobs, but has not set `collects`")]
    UnpreparedCollection,
    #[error("it pushes at the root, which has no parent; ask for `is_root` first")]
    PushAtRoot,
    #[error("it pushes, but has not set `decides_pushes`")]
    UnpreparedPush,
    #[error("it pushes values that the parent's policy cannot read")]
    UnreadPush,
    #[error("child {} is busy, so its new job waits for the running one; cancel it, or wait for its update", .0.0)]
    Busy(NodeId),
    #[error("update {} has the weight {}; give it a finite one, or drop it", .0.0, .1)]
    Weight(UpdateId, f32),
    #[error("this server has no child {} to collect from; take the IDs from `children`", .0.0)]
    UnknownCollected(NodeId),
    #[error("the values for child {} are not sent; reply to it in the same verdict", .0.0)]
    ValuesWithoutReply(NodeId),
}

impl InvalidDecision {
    /// Whether it draws only a warning, because released programs may do this.
    #[must_use]
    pub fn is_tolerated(&self) -> bool {
        matches!(
            self,
            Self::Busy(_) | Self::Weight(..) | Self::UnknownCollected(_) | Self::ValuesWithoutReply(_)
        )
    }
}

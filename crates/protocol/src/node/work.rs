//! Work: everything that costs time. A job is a pure function of its description, so it can be cancelled
//! with partial credit, run again or replayed.

use super::job::Evaluate;
use hcddl_domain::{Data, Params};
use serde::{Deserialize, Serialize};

pub use super::secure::{Mask, Pieces, Unmask};
pub use crate::policy::fold::Fold;
pub use hcddl_domain::work::{
    FoldInput, Folded, HalfMade, HalfStep, OptState, SliceMade, SliceStep, SliceWay, Train, Trained,
    UpdateKind,
};

/// A job's description.
#[derive(Clone, Debug, PartialEq)]
pub enum Work {
    /// Gradient steps on the node's own shard.
    Train(Train),
    /// A server's (or a collective's) arithmetic over tensors.
    Fold(Box<Fold>),
    /// Compress a tensor.
    Encode {
        /// The plain tensor.
        tensor: Params,
        /// What earlier encodings left over (error feedback), if the codec keeps it.
        residual: Option<Params>,
        /// Which codec: index into the plan's codecs.
        codec: u16,
        /// Names the random stream of a randomised codec.
        counter: u64,
    },
    /// Decompress a tensor.
    Decode {
        /// The coded tensor.
        data: Data,
        /// Which codec: index into the plan's codecs.
        codec: u16,
    },
    /// Hide an update, as whole numbers under masks.
    Mask(Box<Mask>),
    /// Cut a mask into pieces for others, or add up theirs.
    Pieces(Box<Pieces>),
    /// The mean of hidden updates.
    Unmask(Box<Unmask>),
    /// A part of a gradient step of a network that is split.
    Half(Box<HalfStep>),
    /// A part of a gradient step that is made slice by slice.
    Slice(Box<SliceStep>),
}

impl Work {
    /// Its name on a timeline.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Work::Train(_) => "train",
            Work::Fold(_) => "fold",
            Work::Encode { .. } if super::released::is_evaluation(self) => Evaluate::LABEL,
            Work::Encode { .. } => "encode",
            Work::Decode { .. } => "decode",
            Work::Mask(_) => "mask",
            Work::Pieces(_) => "mask",
            Work::Unmask(_) => "unmask",
            Work::Half(step) => match **step {
                HalfStep::Forward { .. } => "forward",
                HalfStep::Middle { .. } | HalfStep::Between { .. } => "middle",
                HalfStep::Last { .. } => "last",
                HalfStep::Backward { .. } => "backward",
            },
            Work::Slice(step) => match step.way {
                SliceWay::Forward => "forward",
                SliceWay::Turn | SliceWay::Back(..) => "backward",
            },
        }
    }
}

/// A job's result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Outcome {
    /// Of [`Work::Train`].
    Trained(Trained),
    /// Of [`Work::Fold`].
    Folded(Box<Folded>),
    /// Of [`Work::Encode`]: the coded tensor and what it left over; of [`Work::Mask`] the masked one, and one as long as
    /// values were cut; of [`Work::Pieces`] bytes.
    Encoded {
        /// What travels.
        data: Data,
        /// Error feedback for the next time.
        residual: Option<Params>,
    },
    /// Of [`Work::Decode`] and [`Work::Unmask`].
    Decoded(Params),
    /// The job failed (a NaN loss, an empty shard); says why.
    Failed(String),
    /// Of [`Work::Half`]; the last part of a step is [`Outcome::Trained`].
    Half(Box<HalfMade>),
    /// Of [`Work::Slice`], but for the last part of a step.
    Slice(Box<SliceMade>),
}

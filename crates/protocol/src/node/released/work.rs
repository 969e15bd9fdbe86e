//! An evaluation as a [`Work`]: an encoding with a reserved codec.

use crate::node::Work;
use crate::node::job::{Evaluate, JobSpec};
use hcddl_domain::{Params, Version};

const MODEL: u16 = u16::MAX;
const BASELINE: u16 = u16::MAX - 1;
const FIRST_RESERVED_CODEC: u16 = BASELINE;

pub(in crate::node) fn is_evaluation(work: &Work) -> bool {
    matches!(work, Work::Encode { codec: FIRST_RESERVED_CODEC.., .. })
}

impl From<Work> for JobSpec {
    #[inline]
    fn from(work: Work) -> Self {
        match work {
            Work::Encode { tensor, codec: codec @ FIRST_RESERVED_CODEC.., counter, .. } => {
                Self::Evaluate(Evaluate {
                    version: Version(counter),
                    is_baseline: codec != MODEL,
                    model: (codec == MODEL || !tensor.is_empty()).then_some(tensor),
                })
            }
            work => Self::Work(work),
        }
    }
}

impl From<Evaluate> for Work {
    fn from(Evaluate { version, is_baseline, model }: Evaluate) -> Self {
        let codec = if is_baseline { BASELINE } else { MODEL };
        Self::Encode { tensor: model.unwrap_or(Params::absent(0)), residual: None, codec, counter: version.0 }
    }
}

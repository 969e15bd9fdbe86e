//! A site's evaluation as a job. [`Work`] is closed, so the job encodes a model as a report, with a reserved codec.

use crate::node::Work;
use hcddl_domain::{Params, Version};

const MODEL: u16 = u16::MAX;
const BASELINE: u16 = u16::MAX - 1;

/// Its outcome is `Outcome::Encoded` with the report, which is empty if the site does not answer.
#[derive(Clone, Debug)]
pub struct Evaluate {
    pub version: Version,
    /// `None` for the model that the site trains alone, for as long as that version took.
    pub model: Option<Params>,
}

impl Evaluate {
    pub const LABEL: &'static str = "evaluate";

    #[inline]
    #[must_use]
    pub fn of(work: &Work) -> Option<Self> {
        let Work::Encode { tensor, codec: codec @ BASELINE.., counter, .. } = work else { return None };
        Some(Self { version: Version(*counter), model: (*codec == MODEL).then(|| tensor.clone()) })
    }
}

impl From<Evaluate> for Work {
    fn from(Evaluate { version, model }: Evaluate) -> Self {
        let codec = if model.is_some() { MODEL } else { BASELINE };
        Self::Encode { tensor: model.unwrap_or(Params::absent(0)), residual: None, codec, counter: version.0 }
    }
}

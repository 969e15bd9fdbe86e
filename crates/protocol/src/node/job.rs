//! A job as a carrier runs it.

use super::{Train, Work};
use hcddl_domain::{Params, Version};
use std::borrow::Cow;

#[derive(Clone, Debug)]
pub enum JobSpec {
    Work(Work),
    Evaluate(Evaluate),
}

/// A site's evaluation. Its outcome is `Outcome::Encoded` with the report, which is empty if the site does not answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Evaluate {
    pub version: Version,
    /// Whether the site trains a model alone, for as long as that version took, and reports on that one.
    pub is_baseline: bool,
    /// A baseline may have the federated model to compare itself with.
    pub model: Option<Params>,
}

impl Evaluate {
    pub const LABEL: &'static str = "evaluate";
}

impl JobSpec {
    #[inline]
    #[must_use]
    pub fn training(&self) -> Option<&Train> {
        if let Self::Work(Work::Train(job)) = self { Some(job) } else { None }
    }

    /// Its name on a timeline.
    #[inline]
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::Work(work) => work.label(),
            Self::Evaluate(_) => Evaluate::LABEL,
        }
    }

    /// For released interfaces that take a [`Work`].
    #[inline]
    #[must_use]
    pub fn encoded(&self) -> Cow<'_, Work> {
        match self {
            Self::Work(work) => Cow::Borrowed(work),
            Self::Evaluate(job) => Cow::Owned(job.clone().into()),
        }
    }
}

//! Why a run ends. Readers match on [`End`] without a wildcard, so a new variant stops the build until each handles it.
//!
//! The closed [`Reason`] is its encoding in messages, files and released interfaces.

use super::Reason;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum End {
    Rounds,
    Target,
    /// By `evaluation.patience`. Only the evaluation's details tell it from [`End::Rounds`] in a summary.
    EarlyStopping,
    TimeLimit,
    PrivacyBudget,
    Interrupted,
    PauseExpired {
        cause: String,
        /// A local server's end reaches the root as a failure.
        #[serde(skip)]
        is_relayed: bool,
    },
    ParentLost {
        parent: String,
    },
    ResultsUnwritten {
        node: String,
        cause: String,
    },
    Stalled {
        cause: String,
    },
    Failed {
        cause: String,
        /// Whether the training itself failed, with a loss or weights that are not finite.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_diverged: bool,
    },
}

impl End {
    /// A failure other than divergence.
    #[must_use]
    pub fn failed(cause: String) -> Self {
        Self::Failed { cause, has_diverged: false }
    }

    /// Whether the run has come to an end that its scenario sets.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        Reason::from(self.clone()).is_complete()
    }

    /// What kept training from going on, unless that was the scenario or the user.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        Reason::from(self.clone()).problem().map(str::to_owned)
    }

    /// Whether a deployment that ended so can be continued.
    #[must_use]
    pub fn is_resumable(&self) -> bool {
        match self {
            Self::Interrupted | Self::PauseExpired { .. } => true,
            Self::Rounds
            | Self::Target
            | Self::EarlyStopping
            | Self::TimeLimit
            | Self::PrivacyBudget
            | Self::ParentLost { .. }
            | Self::ResultsUnwritten { .. }
            | Self::Stalled { .. }
            | Self::Failed { .. } => false,
        }
    }
}

/// As the end of a sentence that starts with "ended".
impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rounds => write!(f, "after the configured rounds"),
            Self::Target => write!(f, "at the target accuracy"),
            Self::EarlyStopping => write!(f, "early, without a new best on the validation set"),
            Self::TimeLimit => write!(f, "at the limit of virtual time"),
            Self::PrivacyBudget => write!(f, "at the privacy budget"),
            Self::Interrupted => write!(f, "early: interrupted"),
            Self::PauseExpired { cause, .. } => {
                write!(f, "early: the pause exceeded `deploy.max_pause`: {cause}")
            }
            Self::ParentLost { parent } => write!(f, "early: {parent} has been lost for an hour"),
            Self::ResultsUnwritten { node, cause } => {
                write!(f, "early: {node} cannot write its results: {cause}")
            }
            Self::Stalled { cause } | Self::Failed { cause, .. } => write!(f, "early: {cause}"),
        }
    }
}

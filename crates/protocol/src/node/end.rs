//! Why a run ends. Readers match on [`End`] without a wildcard, so a new variant stops the build until each handles it.
//!
//! The closed [`Reason`] is its encoding in messages, files and released interfaces.

use super::Reason;
use hcddl_domain::work::DIVERGED;
use serde::{Deserialize, Serialize};
use std::fmt;

// Stored reasons mark the newer ends by these texts, so they are part of the format and must never be reworded.
const PAUSE_EXPIRED: &str = "the pause exceeded `deploy.max_pause`: ";
const PARENT_LOST: &str = " has been lost for an hour";
const UNWRITTEN: &str = " cannot write its results: ";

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

impl From<End> for Reason {
    fn from(end: End) -> Self {
        match end {
            End::Rounds | End::EarlyStopping => Self::Rounds,
            End::Target => Self::Target,
            End::TimeLimit => Self::TimeLimit,
            End::PrivacyBudget => Self::Privacy,
            End::Interrupted => Self::Interrupted,
            End::PauseExpired { cause, is_relayed: true } => Self::Failed(format!("{PAUSE_EXPIRED}{cause}")),
            End::PauseExpired { cause, .. } => Self::Stalled(format!("{PAUSE_EXPIRED}{cause}")),
            End::ParentLost { parent } => Self::Failed(format!("{parent}{PARENT_LOST}")),
            End::ResultsUnwritten { node, cause } => Self::Failed(format!("{node}{UNWRITTEN}{cause}")),
            End::Stalled { cause } => Self::Stalled(cause),
            End::Failed { cause, .. } => Self::Failed(cause),
        }
    }
}

impl From<&Reason> for End {
    fn from(reason: &Reason) -> Self {
        match reason {
            Reason::Rounds => Self::Rounds,
            Reason::Target => Self::Target,
            Reason::TimeLimit => Self::TimeLimit,
            Reason::Privacy => Self::PrivacyBudget,
            Reason::Interrupted => Self::Interrupted,
            Reason::Stalled(text) | Reason::Failed(text) => {
                if let Some(cause) = text.strip_prefix(PAUSE_EXPIRED) {
                    Self::PauseExpired {
                        cause: cause.to_owned(),
                        is_relayed: matches!(reason, Reason::Failed(_)),
                    }
                } else if let Some(parent) = text.strip_suffix(PARENT_LOST) {
                    Self::ParentLost { parent: parent.to_owned() }
                } else if let Some((node, cause)) = text.split_once(UNWRITTEN) {
                    Self::ResultsUnwritten { node: node.to_owned(), cause: cause.to_owned() }
                } else if matches!(reason, Reason::Stalled(_)) {
                    Self::Stalled { cause: text.clone() }
                } else {
                    Self::Failed { cause: text.clone(), has_diverged: text.contains(DIVERGED) }
                }
            }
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
            Self::PauseExpired { cause, .. } => write!(f, "early: {PAUSE_EXPIRED}{cause}"),
            Self::ParentLost { parent } => write!(f, "early: {parent}{PARENT_LOST}"),
            Self::ResultsUnwritten { node, cause } => write!(f, "early: {node}{UNWRITTEN}{cause}"),
            Self::Stalled { cause } | Self::Failed { cause, .. } => write!(f, "early: {cause}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reasons_of_0_3_0_keep_their_meaning() {
        let text = str::to_owned;
        for (reason, end) in [
            (
                Reason::Stalled(text("the pause exceeded `deploy.max_pause`: x")),
                End::PauseExpired { cause: text("x"), is_relayed: false },
            ),
            (Reason::Failed(text("a has been lost for an hour")), End::ParentLost { parent: text("a") }),
            (
                Reason::Failed(text("a cannot write its results: x")),
                End::ResultsUnwritten { node: text("a"), cause: text("x") },
            ),
            (Reason::Stalled(text("x")), End::Stalled { cause: text("x") }),
        ] {
            assert_eq!(End::from(&reason), end);
            assert_eq!(Reason::from(end), reason);
        }
    }
}

//! An [`End`] as a [`Reason`].

use crate::node::{End, Reason};
use hcddl_domain::work::DIVERGED;

// Stored reasons mark the newer ends by these texts, so they are part of the format and must never be reworded.
const PAUSE_EXPIRED: &str = "the pause exceeded `deploy.max_pause`: ";
const PARENT_LOST: &str = " has been lost for an hour";
const UNWRITTEN: &str = " cannot write its results: ";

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

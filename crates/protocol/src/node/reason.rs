//! The released form of a run's end. A new way to end goes into [`End`].

use super::end::End;
use serde::{Deserialize, Serialize};

/// Why a run ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The configured number of rounds or commits is done.
    Rounds,
    /// The target accuracy is reached.
    Target,
    /// The virtual time limit is reached.
    TimeLimit,
    /// Another training job would cost more privacy than the scenario allows.
    Privacy,
    /// Somebody pressed Ctrl-C.
    Interrupted,
    /// Nothing more can happen: everybody waits for somebody; says for whom.
    Stalled(String),
    /// Something went wrong: a job failed, or a node got what it cannot work with; says what.
    Failed(String),
}

/// What a stop that was read from a log says: its text is not kept there.
const TOLD: &str = "told to stop";

impl Reason {
    /// Whether the run has come to an end that its scenario sets, so that nothing is left to resume.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        match self {
            Reason::Rounds | Reason::Target | Reason::TimeLimit | Reason::Privacy => true,
            Reason::Interrupted | Reason::Stalled(_) | Reason::Failed(_) => false,
        }
    }

    /// What kept training from going on to its end; `None` of an end as configured, or by the user's wish.
    #[must_use]
    pub fn problem(&self) -> Option<&str> {
        match self {
            Reason::Stalled(why) | Reason::Failed(why) => Some(why),
            Reason::Rounds | Reason::Target | Reason::TimeLimit | Reason::Privacy | Reason::Interrupted => {
                None
            }
        }
    }

    /// As a cell of a table.
    #[must_use]
    pub fn label(&self) -> &str {
        match self {
            Reason::Rounds => "rounds",
            Reason::Target => "target",
            Reason::TimeLimit => "time limit",
            Reason::Privacy => "privacy budget",
            Reason::Interrupted => "interrupted",
            Reason::Stalled(why) | Reason::Failed(why) => why,
        }
    }

    /// Its number in order logs; numbers are never given anew.
    #[must_use]
    pub fn code(&self) -> u64 {
        match self {
            Reason::Rounds => 0,
            Reason::Target => 1,
            Reason::TimeLimit => 2,
            Reason::Interrupted => 3,
            Reason::Stalled(_) => 4,
            Reason::Failed(_) => 5,
            Reason::Privacy => 6,
        }
    }

    /// The reverse of [`Reason::code`].
    #[must_use]
    pub fn from_code(code: u64) -> Option<Self> {
        Some(match code {
            0 => Reason::Rounds,
            1 => Reason::Target,
            2 => Reason::TimeLimit,
            3 => Reason::Interrupted,
            4 => Reason::Stalled(TOLD.to_owned()),
            5 => Reason::Failed(TOLD.to_owned()),
            6 => Reason::Privacy,
            _ => return None,
        })
    }

    /// Reads a reason, also as text, as results and progress files had it before it was data.
    ///
    /// # Errors
    /// What is neither.
    pub fn read<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Self>, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Either {
            Now(Reason),
            Before(Option<String>),
        }
        Ok(match Either::deserialize(from)? {
            Either::Now(reason) => Some(reason),
            Either::Before(text) => match text.as_deref() {
                None | Some("") => None,
                Some("rounds") => Some(Reason::Rounds),
                Some("target") => Some(Reason::Target),
                Some("timelimit") => Some(Reason::TimeLimit),
                Some("interrupted") => Some(Reason::Interrupted),
                Some(why) => Some(Reason::Failed(why.to_owned())),
            },
        })
    }
}

/// As the end of a sentence that starts with "ended".
impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        End::from(self).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Deserialize)]
    struct File {
        #[serde(default, deserialize_with = "Reason::read")]
        reason: Option<Reason>,
    }

    /// Files of before say it in words; a reason that was written is read as it was.
    #[test]
    fn reasons_are_read_as_data_and_as_words() {
        let read = |text: &str| serde_json::from_str::<File>(text).unwrap().reason;
        let failed = |why: &str| Some(Reason::Failed(why.to_owned()));
        for (text, expected) in [
            ("{}", None),
            (r#"{"reason": null}"#, None),
            (r#"{"reason": ""}"#, None),
            (r#"{"reason": "rounds"}"#, Some(Reason::Rounds)),
            (r#"{"reason": "timelimit"}"#, Some(Reason::TimeLimit)),
            (r#"{"reason": "worker2 is gone"}"#, failed("worker2 is gone")),
        ] {
            assert_eq!(read(text), expected, "{text}");
        }
        let all = [Reason::Rounds, Reason::Target, Reason::TimeLimit, Reason::Interrupted];
        for reason in all.into_iter().chain(failed("why")).chain([Reason::Stalled("why".to_owned())]) {
            let text = serde_json::json!({ "reason": reason }).to_string();
            assert_eq!(read(&text), Some(reason), "{text}");
        }
    }

    /// serde's error lists the variants, so a new reason cannot be forgotten here.
    #[test]
    fn every_reason_is_read_back_from_its_code() {
        let error = serde_json::from_str::<Reason>("\"?\"").unwrap_err().to_string();
        let variants = error.split('`').skip(3).step_by(2).count() as u64;
        let read: Vec<u64> = (0..100).filter_map(Reason::from_code).map(|reason| reason.code()).collect();
        assert_eq!(read, (0..variants).collect::<Vec<_>>(), "{error}");
    }
}

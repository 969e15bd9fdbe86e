//! The state of a run, as every reader derives it.

use hcddl_domain::error::UserError;
use hcddl_protocol::node::end::End;
pub use hcddl_runtime::record::live::State as Writer;
use hcddl_runtime::record::live::Status;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Running,
    Finished,
    Interrupted,
    Failed,
    Killed,
    /// A deployment that no controller follows.
    Detached,
    /// It has no result, and no file says whether it still runs.
    #[default]
    Unfinished,
    /// Its files cannot be read.
    Damaged,
}

/// The status in a `live` folder, and the state of the process that wrote it.
///
/// # Errors
/// The status is from a newer release.
pub fn writer(live: &Path) -> Result<(Value, Option<Writer>), UserError> {
    let status = Status::read_json(live)?;
    let writer = Writer::deserialize(&status["state"]).ok();
    Ok((status, writer))
}

impl State {
    /// From a run's writer, and the end in its summary.
    #[must_use]
    pub fn of(writer: Option<Writer>, end: Option<&End>) -> Self {
        match (writer, end) {
            // Any summary of these is from before a resume.
            (Some(Writer::Running), _) => Self::Running,
            (Some(Writer::Killed), _) => Self::Killed,
            (
                _,
                Some(End::Rounds | End::Target | End::EarlyStopping | End::TimeLimit | End::PrivacyBudget),
            ) => Self::Finished,
            // Its summary may be that of a `deploy fetch` in mid-run.
            (Some(Writer::Detached), _) => Self::Detached,
            (_, Some(End::Interrupted)) => Self::Interrupted,
            (
                _,
                Some(
                    End::PauseExpired { .. }
                    | End::ParentLost { .. }
                    | End::ResultsUnwritten { .. }
                    | End::Stalled { .. }
                    | End::Failed { .. },
                ),
            )
            | (Some(Writer::Ended), None) => Self::Failed,
            (None, None) => Self::Unfinished,
        }
    }
}

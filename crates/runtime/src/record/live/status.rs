//! `status.json`: where a run stands, and whether its process is alive.

use super::unix_s;
use hcddl_domain::error::UserError;
use hcddl_files::lock;
use hcddl_plan::measure::outcome::EvaluationRow;
use hcddl_plan::release;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;

pub(super) const FILE: &str = "status.json";
pub(super) const LOCK: &str = "lock";
const FORMAT: u64 = 1;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    #[default]
    Simulation,
    Deployment,
    Study,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    #[default]
    Running,
    /// Never stored: the file says `running`, and no process holds the lock.
    Killed,
    Ended,
    /// A deployment that no command follows.
    Detached,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Status {
    pub format: u64,
    pub name: String,
    pub kind: Kind,
    pub state: State,
    pub started_unix_s: f64,
    pub updated_unix_s: f64,
    pub rounds: Option<u64>,
    pub time_s: f64,
    pub commits: u64,
    pub updates: u64,
    pub bytes: u64,
    pub energy_j: Option<f64>,
    pub accuracy: Option<f64>,
    pub loss: Option<f64>,
}

impl Status {
    pub(super) fn new(name: &str, kind: Kind) -> Self {
        Self { format: FORMAT, name: name.to_owned(), kind, started_unix_s: unix_s(), ..Self::default() }
    }

    pub fn evaluated(&mut self, row: &EvaluationRow) {
        (self.accuracy, self.loss) = (row.values.get("accuracy").copied(), row.values.get("loss").copied());
    }

    /// Reads the status in a `live` folder. A file that is missing or damaged, as after a power cut, gives `None`.
    ///
    /// # Errors
    /// The file is from a newer release.
    pub fn read(folder: &Path) -> Result<Option<Self>, UserError> {
        Ok(serde_json::from_value(Self::read_json(folder)?).ok())
    }

    /// The same without a check of its fields.
    ///
    /// # Errors
    /// As [`Status::read`].
    pub fn read_json(folder: &Path) -> Result<Value, UserError> {
        let path = folder.join(FILE);
        let (has_writer, bytes) = lock::is_held_during(&folder.join(LOCK), || {
            hcddl_files::volatile::read(&path).unwrap_or_default()
        });
        let mut value: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        release::check_format(&path, value["format"].as_u64().unwrap_or(FORMAT), FORMAT, None)?;
        if value["state"] == "running" && !has_writer {
            value["state"] = "killed".into();
        }
        Ok(value)
    }
}

//! What a table's reader must know of the rest of the scenario: the model, and the model file that training starts from.

use crate::dataset::table::read::snapshot::Snapshot;
use crate::dataset::table::schema::{TableSchema, is_default};
use hcddl_domain::Choice;
use hcddl_domain::behaviour::Behaviour;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// It travels to the sites with the dataset's other options.
const OPTION: &str = "needs of the model";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ModelNeeds {
    #[serde(rename = "is_former")]
    pub behaviour: Behaviour,
    pub has_embeddings: bool,
    /// The schema of `training.init_from`.
    pub inherited: Option<TableSchema>,
    /// The model reads the window of a log as one row.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_dense: bool,
    /// A copy of the model trains on all rows of a log.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refits: bool,
    /// The rows that a run began with, for each site.
    #[serde(default, skip_serializing_if = "is_default")]
    pub snapshots: Vec<Snapshot>,
}

impl ModelNeeds {
    pub fn put(self, data: &mut Choice) {
        data.options.extend((self != Self::default()).then(|| (OPTION.to_owned(), json!(self))));
    }

    pub fn take(data: &mut Choice) -> Self {
        data.options.shift_remove(OPTION).and_then(|value| Self::deserialize(value).ok()).unwrap_or_default()
    }
}

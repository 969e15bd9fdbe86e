//! What a run asks of its dataset, besides the options that the user wrote.

use super::documents::TextModel;
use super::table::{Snapshot, TableSchema};
use crate::protection::Protection;
use hcddl_domain::Choice;
use hcddl_domain::behaviour::Behaviour;
use serde::{Deserialize, Serialize};

/// Everything that decides how files become samples. A controller sends it to the sites.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Request {
    /// The dataset and its options.
    pub choice: Choice,
    pub protection: Option<Protection>,
    pub needs: ModelNeeds,
    /// It holds contents and no paths, so that a site can be asked about its text before the model is pushed to it.
    pub text_model: Option<TextModel>,
}

impl Request {
    /// The request of a run that is new, and whose model needs nothing of the dataset.
    #[must_use]
    pub fn new(choice: &Choice) -> Self {
        let mut choice = choice.clone();
        let protection = Protection::take(&mut choice);
        Self { choice, protection, ..Self::default() }
    }

    /// Whether each record, group or owner must be read and placed without regard to the others.
    #[must_use]
    pub fn isolates_units(&self) -> bool {
        self.protection.is_some_and(Protection::isolates_units)
    }
}

/// What a reader must know of the rest of the scenario: the model, and the model file that training starts from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ModelNeeds {
    pub behaviour: Behaviour,
    pub has_embeddings: bool,
    /// The schema of `training.init_from`.
    pub inherited: Option<TableSchema>,
    /// The model reads the window of a log as one row.
    pub is_dense: bool,
    /// A copy of the model trains on all rows of a log.
    pub refits: bool,
    /// The rows that a run began with, for each site.
    pub snapshots: Vec<Snapshot>,
}

/// What a run fixed when it began, so that it reads the same samples when it continues. A new run has the default.
#[derive(Clone, Debug, Default)]
pub struct RunStart {
    pub behaviour: Behaviour,
    /// The rows of each site's files.
    pub snapshots: Vec<Snapshot>,
}

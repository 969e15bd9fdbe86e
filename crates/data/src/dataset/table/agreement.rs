//! The schema that the sites agreed on, and what became of each column.

use super::TableSchema;
use crate::dataset::DataSet;
use serde::{Deserialize, Serialize};

/// A schema, and how it was reached.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Agreement {
    /// The preprocessing that every site applies.
    pub schema: TableSchema,
    /// What became of each file and column.
    pub decisions: Vec<Decision>,
    /// The decisions that the user should check.
    pub warnings: Vec<String>,
}

impl Agreement {
    /// A dataset with this schema and no samples, for processes that hold none.
    #[must_use]
    pub fn empty_set(&self) -> DataSet {
        DataSet { notes: self.warnings.clone(), ..self.schema.empty_set() }
            .with_table(self.schema.clone(), self.decisions.clone())
    }
}

/// What became of a file or a column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The file or column.
    pub subject: String,
    /// The decision in words.
    pub text: String,
}

impl Decision {
    #[doc(hidden)]
    #[must_use]
    pub fn column(name: &str, text: String) -> Self {
        Self { subject: format!("column {}", hcddl_domain::text::in_line(name)), text }
    }
}

//! What those who deal samples out may know of them.

use super::{Owners, Samples};
use hcddl_domain::OptionError;

/// Where samples stood when they were read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Places {
    /// How many were read.
    pub read: usize,
    /// The place of each one that is left.
    pub of: Vec<u32>,
}

/// What a partitioner may look at.
#[derive(Clone, Copy, Debug)]
pub struct Overview<'a> {
    /// Number of samples.
    pub len: usize,
    classes: Option<&'a [u16]>,
    owners: Option<&'a Owners>,
    /// Where each one stands in its source, if that is not the order here.
    pub places: Option<&'a Places>,
}

impl<'a> Overview<'a> {
    /// Of samples that have a class each.
    #[must_use]
    pub fn of_classes(classes: &'a [u16]) -> Self {
        Self { len: classes.len(), classes: Some(classes), owners: None, places: None }
    }

    /// Of samples of which only the number is known.
    #[must_use]
    pub fn of_len(len: usize) -> Self {
        Self { len, classes: None, owners: None, places: None }
    }

    /// The same, with who the samples come from.
    #[must_use]
    pub fn with_owners(self, owners: &'a Owners) -> Self {
        Self { owners: Some(owners), ..self }
    }

    /// Class of each sample.
    ///
    /// # Errors
    /// When samples have none.
    pub fn classes(&self) -> Result<&'a [u16], OptionError> {
        self.classes.ok_or_else(|| {
            let message = "this partitioner needs one class label per sample, which this dataset lacks";
            OptionError::new("", message, "iid, or natural where samples have owners")
        })
    }

    /// Owner of each sample.
    ///
    /// # Errors
    /// When that is unknown.
    pub fn owners(&self) -> Result<&'a Owners, OptionError> {
        self.owners.ok_or_else(|| {
            let message = "this partitioner groups samples by owner, but these samples have no owners";
            OptionError::new("", message, "iid, dirichlet or another one")
        })
    }
}

impl Samples {
    /// What a partitioner may look at.
    #[must_use]
    pub fn overview(&self) -> Overview<'_> {
        Overview { len: self.len(), classes: self.classes(), owners: self.owners(), places: self.places() }
    }
}

//! Converts between [`Holdings`] and the file that is pushed to a device ([`hcddl_data::portion`]).

use super::columns;
use super::plan::LearningPlan;
use super::split::{Holdings, pipeline};
use super::tables::LearnError;
use hcddl_data::Partitioned;
use hcddl_data::portion::Portion as Stored;
use hcddl_domain::{OptionError, Tables};
use hcddl_files::bytes::BytesError;
use serde::{Deserialize, Serialize};

/// The part of a dataset that one device needs.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Portion(Stored);

impl Portion {
    /// What a device with these shards needs.
    #[must_use]
    pub fn of(holdings: &Holdings, shards: &[u32], evaluates: bool) -> Self {
        let Holdings { data, shards: partition, held, sizes, .. } = holdings;
        Self(Stored::of(data, partition, held, sizes, shards, evaluates))
    }

    /// What one of so many devices knows that have other features of the same samples, and the first one what should come out: the
    /// values of others are 0.
    #[must_use]
    pub fn known_to(mut self, party: usize, parties: usize) -> Self {
        let known = columns::known(self.0.shape().row_len(), parties, party);
        self.0.keep_features(&known, party == 0);
        self
    }

    /// The bytes of its file.
    ///
    /// # Errors
    /// [`BytesError`] never in practice: it is plain data.
    pub fn to_bytes(&self) -> Result<Vec<u8>, BytesError> {
        self.0.to_bytes()
    }

    /// As [`Portion::from_bytes`], for a file of `len` bytes.
    #[doc(hidden)]
    pub fn read(file: &mut dyn std::io::Read, len: u64) -> Result<Self, String> {
        Stored::read(file, len).map(Self)
    }

    /// Reads its file.
    ///
    /// # Errors
    /// A message that says what is wrong with the bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, String> {
        Stored::from_bytes(bytes).map(Self)
    }

    /// The holdings of a device, with the changes of images that the plan asks for.
    ///
    /// # Errors
    /// [`LearnError`] when the plan has another number of shards, or changes that do not suit the data.
    pub fn holdings(self, plan: &LearningPlan, tables: &dyn Tables) -> Result<Holdings, LearnError> {
        let Partitioned { data, shards, held, sizes } = self.0.into_partitioned();
        let augment = pipeline(&plan.data, &data.shape, tables).map_err(|e| LearnError::at("data", e))?;
        if shards.len() != plan.shards || sizes.len() != plan.shards {
            let message = format!("the data pushed has {} shards, the plan {}", shards.len(), plan.shards);
            return Err(LearnError::at("data", OptionError::new("", message, "data made for this scenario")));
        }
        Ok(Holdings { data, augment, shards, held, sizes })
    }
}

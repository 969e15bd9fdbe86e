//! The part of a data set that one device needs: the samples of its own shards, and the test and validation sets if
//! it evaluates. It travels to the device as one file, and training on it gives the same bits as training on the
//! whole: batches, orders and changes of images are named by shard and position, never by a sample's place in the
//! whole set.

use super::columns;
use super::data::{Average, DataSet, Order, Samples};
use super::model::DataShape;
use super::plan::LearningPlan;
use super::split::{Holdings, pipeline};
use super::tables::LearnError;
use hcddl_core::domain::{OptionError, Tables};
use hcddl_files::bytes;
use serde::{Deserialize, Serialize};

/// Format of the file, in its first four bytes. The encoding is positional: a new stored field of [`DataSet`] or [`Samples`]
/// needs a new format, and a reader for this one.
const PORTION_VERSION: u32 = 3;

/// See the module.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Portion {
    version: u32,
    data: DataSet,
    /// For each shard of the run its samples among `data.train`; none for the shards of others.
    shards: Vec<Vec<u32>>,
    /// Samples on each shard of the run: servers choose and weigh their children by them.
    sizes: Vec<u32>,
}

/// The layout of format 1.
#[derive(Deserialize)]
struct Format1 {
    _version: u32,
    shape: DataShape,
    train: Samples,
    validation: Option<Samples>,
    test: Samples,
    order: Order,
    average: Average,
    shards: Vec<Vec<u32>>,
}

impl Format1 {
    /// The shards of other devices get the size 0, which a server takes for unknown.
    fn migrate(self) -> Portion {
        let Self { shape, train, validation, test, order, average, shards, .. } = self;
        let data = DataSet { validation, order, average, ..DataSet::new(shape, train, test) };
        let sizes = shards.iter().map(|shard| shard.len() as u32).collect();
        Portion { version: PORTION_VERSION, data, shards, sizes }
    }
}

impl Portion {
    /// What a device with these shards needs.
    #[must_use]
    pub fn of(holdings: &Holdings, shards: &[u32], evaluates: bool) -> Self {
        let whole = &holdings.data;
        let mut wanted = Vec::new();
        let mut own = vec![Vec::new(); holdings.shards.len()];
        for shard in shards {
            let samples = &holdings.shards[*shard as usize];
            let first = wanted.len() as u32;
            own[*shard as usize] = (first..first + samples.len() as u32).collect();
            wanted.extend_from_slice(samples);
        }
        let for_evaluation =
            |samples: &Samples| if evaluates { samples.clone() } else { samples.select(&[]) };
        let data = DataSet {
            train: whole.train.select(&wanted),
            test: for_evaluation(&whole.test),
            validation: whole.validation.as_ref().map(for_evaluation),
            ..whole.clone_without_samples()
        };
        Self { version: PORTION_VERSION, data, shards: own, sizes: holdings.sizes.clone() }
    }

    /// What one of so many devices knows that have other features of the same samples, and the first one what should come out: the
    /// values of others are 0.
    #[must_use]
    pub fn known_to(mut self, party: usize, parties: usize) -> Self {
        let known = columns::known(self.data.shape.row_len(), parties, party);
        self.data.train.blind(&known, party == 0);
        self
    }

    /// The bytes of its file.
    ///
    /// # Errors
    /// [`bytes::BytesError`] never in practice: it is plain data.
    pub fn to_bytes(&self) -> Result<Vec<u8>, bytes::BytesError> {
        bytes::to_bytes(self)
    }

    /// Reads its file.
    ///
    /// # Errors
    /// A message that says what is wrong with the bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, String> {
        let limit = bytes.len() as u64;
        let read = match bytes.first_chunk().copied().map(u32::from_le_bytes) {
            Some(1) => bytes::from_bytes(bytes, limit).map(Format1::migrate),
            Some(PORTION_VERSION) | None => bytes::from_bytes(bytes, limit),
            Some(format) => {
                return Err(format!(
                    "has format {format}, and hcddl {} reads formats 1 and {PORTION_VERSION}: it is from a newer release or \
                     damaged; upgrade hcddl on this host, or deploy again",
                    env!("CARGO_PKG_VERSION")
                ));
            }
        };
        read.map_err(|error| format!("is not a data portion: {error}"))
    }

    /// The holdings of a device, with the changes of images that the plan asks for.
    ///
    /// # Errors
    /// [`LearnError`] when the plan has another number of shards, or changes that do not suit the data.
    pub fn holdings(self, plan: &LearningPlan, tables: &dyn Tables) -> Result<Holdings, LearnError> {
        let augment =
            pipeline(&plan.data, &self.data.shape, tables).map_err(|e| LearnError::at("data", e))?;
        if self.shards.len() != plan.shards || self.sizes.len() != plan.shards {
            let message =
                format!("the data pushed has {} shards, the plan {}", self.shards.len(), plan.shards);
            return Err(LearnError::at("data", OptionError::new("", message, "data made for this scenario")));
        }
        Ok(Holdings { data: self.data, augment, shards: self.shards, held: Vec::new(), sizes: self.sizes })
    }
}

//! The part of a data set that one device needs: the samples of its own shards, and the test and validation sets if
//! it evaluates. It travels to the device as one file, and training on it gives the same bits as training on the
//! whole: batches, orders and changes of images are named by shard and position, never by a sample's place in the
//! whole set.

use super::dataset::{Average, DataSet, Order, Samples};
use super::shape::DataShape;
use super::source::Partitioned;
use hcddl_files::bytes;
use serde::{Deserialize, Serialize};
use std::ops::Range;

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
    /// What a device with these `shards` of a partition needs.
    #[must_use]
    pub fn of(
        whole: &DataSet,
        partition: &[Vec<u32>],
        sizes: &[u32],
        shards: &[u32],
        evaluates: bool,
    ) -> Self {
        let mut wanted = Vec::new();
        let mut own = vec![Vec::new(); partition.len()];
        for shard in shards {
            let samples = &partition[*shard as usize];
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
        Self { version: PORTION_VERSION, data, shards: own, sizes: sizes.to_vec() }
    }

    /// The shape of its samples.
    #[must_use]
    pub fn shape(&self) -> DataShape {
        self.data.shape
    }

    /// Zeroes all other features of the training samples, and their labels unless `labelled`.
    pub fn keep_features(&mut self, features: &Range<usize>, labelled: bool) {
        self.data.train.blind(features, labelled);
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

    /// The shards of the run, of which only this device's have samples.
    #[must_use]
    pub fn into_partitioned(self) -> Partitioned {
        Partitioned { data: self.data, shards: self.shards, held: Vec::new(), sizes: self.sizes }
    }
}

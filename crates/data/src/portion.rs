//! The part of a data set that one device needs: the samples of its own shards, and the test and validation sets if
//! it evaluates. It travels to the device as one file, and training on it gives the same bits as training on the
//! whole: batches, orders and changes of images are named by shard and position, never by a sample's place in the
//! whole set.

use super::dataset::account::{Account, Unit};
use super::dataset::table::TableSchema;
use super::dataset::unit::Units;
use super::dataset::{Average, DataSet, Names, Order, Samples, Windows};
use super::shape::DataShape;
use super::source::Partitioned;
use hcddl_files::bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::io::{BufRead, BufReader, Read};
use std::ops::Range;

/// Format of the file, in its first four bytes. The encoding is positional: a new stored field of [`DataSet`] or [`Samples`]
/// needs a new format, and a reader for this one.
const PORTION_VERSION: u32 = 4;
/// The same, followed by the windows of each split of a log, and then by those of a refit.
const WINDOWS_VERSION: u32 = 5;

/// See the module.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Portion {
    version: u32,
    data: DataSet,
    /// For each shard of the run its samples among `data.train`; none for the shards of others.
    shards: Vec<Vec<u32>>,
    /// Samples on each shard of the run: servers choose and weigh their children by them.
    sizes: Vec<u32>,
    /// For each shard its own samples among `data.test`; empty if nothing is held out.
    held: Vec<Vec<u32>>,
    #[serde(serialize_with = "to_json", deserialize_with = "from_json")]
    metadata: Metadata,
}

/// What the samples stand for. It is stored as JSON, so that it can grow without a new format.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Metadata {
    names: Names,
    table: Option<TableSchema>,
    /// A model file records it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_chats: bool,
    /// Of the training, test and validation samples.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    units: Vec<Option<Units>>,
    /// Of the test samples.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    blocks: Vec<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resize: Option<super::dataset::resize::Resize>,
}

/// The layout of format 3.
#[derive(Deserialize)]
struct Format3 {
    _version: u32,
    data: DataSet,
    shards: Vec<Vec<u32>>,
    sizes: Vec<u32>,
}

impl Format3 {
    fn migrate(self) -> Portion {
        let Self { data, shards, sizes, .. } = self;
        Portion {
            version: PORTION_VERSION,
            data,
            shards,
            sizes,
            held: Vec::new(),
            metadata: Metadata::default(),
        }
    }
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
        Format3 { _version: 3, data, shards, sizes }.migrate()
    }
}

impl Portion {
    /// What a device with these `shards` of a partition needs.
    #[must_use]
    pub fn of(
        whole: &DataSet,
        partition: &[Vec<u32>],
        held: &[Vec<u32>],
        sizes: &[u32],
        shards: &[u32],
        evaluates: bool,
    ) -> Self {
        let (train, own) = extract(&whole.train, partition, shards);
        let (test, held) =
            if evaluates { (whole.test.clone(), held.to_vec()) } else { extract(&whole.test, held, shards) };
        let for_evaluation = |samples: &Samples| {
            if evaluates {
                samples.clone()
            } else {
                samples.select(&samples.of_sites(shards).unwrap_or_default())
            }
        };
        let validation = whole.validation.as_ref().map(for_evaluation);
        let data = DataSet { train, test, validation, ..whole.clone_without_samples() };
        // Only a node that writes a model file needs the vocabulary.
        let tokens = if evaluates { whole.names.tokens.clone() } else { Vec::new() };
        let names = Names { classes: whole.names.classes.clone(), tokens };
        let splits = [&data.train, &data.test].into_iter().chain(&data.validation);
        let units = splits
            .filter(|_| whole.train.private_keys().is_some())
            .map(|samples| samples.units.clone())
            .collect();
        let metadata = Metadata {
            names,
            table: whole.table_schema().cloned(),
            has_chats: whole.account().is_some_and(Account::has_chats),
            units,
            blocks: data.test.blocks.clone(),
            resize: whole.train.resize,
        };
        let version = if data.train.windows.is_some() { WINDOWS_VERSION } else { PORTION_VERSION };
        Self { version, data, shards: own, sizes: sizes.to_vec(), held, metadata }
    }

    /// The shape of its samples.
    #[must_use]
    pub fn shape(&self) -> DataShape {
        self.data.shape
    }

    /// Zeroes all other features of the samples, and their labels unless `labelled`.
    pub fn keep_features(&mut self, features: &Range<usize>, labelled: bool) {
        self.data.train.blind(features, labelled);
        self.data.test.blind(features, labelled);
    }

    /// The bytes of its file.
    ///
    /// # Errors
    /// [`bytes::BytesError`] never in practice: it is plain data.
    pub fn to_bytes(&self) -> Result<Vec<u8>, bytes::BytesError> {
        let splits = [&self.data.train, &self.data.test].into_iter().chain(&self.data.validation);
        let refit = self.data.train.windows().and_then(|windows| windows.refit.as_deref());
        let windows: Vec<Windows> =
            splits.filter_map(Samples::windows).chain(refit).map(Windows::compacted).collect();
        if windows.is_empty() { bytes::to_bytes(self) } else { bytes::to_bytes(&(self, windows)) }
    }

    fn with_windows((mut portion, windows): (Self, Vec<Windows>)) -> Self {
        let DataSet { train, test, validation, .. } = &mut portion.data;
        let mut windows = windows.into_iter().map(Box::new);
        [&mut *train, test]
            .into_iter()
            .chain(validation)
            .for_each(|samples| samples.windows = windows.next());
        train.windows.iter_mut().for_each(|own| own.refit = windows.next());
        portion
    }

    /// Reads its file.
    ///
    /// # Errors
    /// A message that says what is wrong with the bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, String> {
        Self::read(&mut &*bytes, bytes.len() as u64)
    }

    /// The same without holding the file's `limit` bytes beside its samples.
    #[doc(hidden)]
    pub fn read(file: &mut dyn Read, limit: u64) -> Result<Self, String> {
        let mut bytes = BufReader::with_capacity(1 << 16, file);
        let read = match bytes
            .fill_buf()
            .map_err(|error| format!("cannot be read: {error}"))?
            .first_chunk()
            .copied()
            .map(u32::from_le_bytes)
        {
            Some(1) => bytes::from_reader(bytes, limit).map(Format1::migrate),
            Some(3) => bytes::from_reader(bytes, limit).map(Format3::migrate),
            Some(PORTION_VERSION) | None => bytes::from_reader(bytes, limit),
            Some(WINDOWS_VERSION) => bytes::from_reader(bytes, limit).map(Self::with_windows),
            Some(format) => {
                return Err(format!(
                    "has format {format}, and hcddl {} reads formats 1, 3, 4 and {WINDOWS_VERSION}: it is from a newer release or \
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
        let Self { mut data, shards, sizes, held, metadata, .. } = self;
        (data.names, data.test.blocks) = (metadata.names, metadata.blocks);
        let splits = [&mut data.train, &mut data.test].into_iter().chain(&mut data.validation);
        splits.zip(metadata.units).for_each(|(samples, units)| samples.units = units);
        [&mut data.train, &mut data.test]
            .into_iter()
            .chain(&mut data.validation)
            .for_each(|samples| samples.resize = metadata.resize);
        if metadata.has_chats {
            let mut account = Account::default();
            account.count(Unit::Chats, 0, 0);
            data = data.with_account(Some(account));
        }
        if let Some(schema) = metadata.table {
            data = data.with_table(schema, Vec::new());
        }
        Partitioned { data, shards, held, sizes }
    }
}

/// The samples of some `shards` of a partition, and the partition of just these samples.
fn extract(samples: &Samples, partition: &[Vec<u32>], shards: &[u32]) -> (Samples, Vec<Vec<u32>>) {
    let mut wanted = Vec::new();
    let mut own = vec![Vec::new(); partition.len()];
    for shard in shards {
        let Some(indexes) = partition.get(*shard as usize) else { continue };
        let first = wanted.len() as u32;
        own[*shard as usize] = (first..first + indexes.len() as u32).collect();
        wanted.extend_from_slice(indexes);
    }
    (samples.select(&wanted), own)
}

fn to_json<S: Serializer>(metadata: &Metadata, serializer: S) -> Result<S::Ok, S::Error> {
    serde_json::to_string(metadata).map_err(serde::ser::Error::custom)?.serialize(serializer)
}

fn from_json<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Metadata, D::Error> {
    serde_json::from_str(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

//! Data sets, one file each.

#[doc(hidden)]
pub mod account;
#[doc(hidden)]
pub mod at_sites;
#[doc(hidden)]
pub mod blank;
mod blobs;
mod cifar;
mod conllu;
mod csv;
#[doc(hidden)]
pub mod declaration;
mod digits;
#[doc(hidden)]
pub mod documents;
#[doc(hidden)]
pub mod files;
#[doc(hidden)]
pub mod folders;
#[doc(hidden)]
pub mod holdout;
mod idx;
#[doc(hidden)]
pub mod images;
mod leaf;
pub mod lidar;
#[doc(hidden)]
pub mod located;
pub(crate) mod look;
mod normalise;
mod npz;
mod overview;
#[doc(hidden)]
pub mod raw;
#[doc(hidden)]
pub mod readers;
mod request;
pub(crate) mod resize;
#[doc(hidden)]
pub mod samples;
mod sources;
mod synthetic;
pub mod table;
mod text;
mod tff;
#[doc(hidden)]
pub mod unit;

#[doc(hidden)]
pub use account::Account;
#[doc(hidden)]
pub use declaration::Abilities;
pub(crate) use files::of_set;
pub use normalise::{Normalise, Scale};
pub use overview::{Overview, Places};
#[doc(hidden)]
pub use request::{ModelNeeds, Request, RunStart};
#[doc(hidden)]
pub use samples::windows::{Forecast, Windows};
pub use samples::{Features, Labels, Owners, Samples};
pub use sources::{File, Source, source, sources};

use crate::augment::Augment;
use crate::shape::DataShape;
use hcddl_domain::{Choice, OptionError, Options, Pick, Pluggable, Stream, Table, Tables, options};
use resize::resizable;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// What a data set may depend on besides its options.
#[derive(Clone, Debug, Default)]
pub struct DataContext {
    /// Where files are looked for.
    pub data_dir: Option<PathBuf>,
    /// The run's data seed, for generated data.
    pub seed: u64,
}

/// Reads or makes a data set.
pub type BuildData = fn(&Choice, &dyn Tables, &DataContext) -> Result<DataSet, OptionError>;

impl Pluggable for DataSet {
    type Build = BuildData;
    const KIND: &'static str = "dataset";
    const LIST: &'static str = "data";
    const COMMON: Option<Options> = Some(options::<DataOptions>);
}

/// Options of every data set besides its own.
#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(default)]
#[doc(hidden)]
pub struct DataOptions {
    /// Maximum number of training samples, taken from the start.
    pub limit_train: Option<usize>,
    /// Maximum number of test samples, taken from the start.
    pub limit_test: Option<usize>,
    /// Class imbalance: the size ratio of the first class to the last, in both the training and the test set. Sizes decay
    /// exponentially in between. The first samples of each class are kept.
    pub long_tail: Option<f64>,
    /// Fraction of the training samples held out for validation, chosen with the data seed.
    pub validation: Option<f64>,
    /// Data augmentation of the training images.
    pub augment: Vec<Pick<dyn Augment>>,
    #[serde(skip)]
    pub protection: Option<crate::protection::Protection>,
    /// A site that is too small for a validation set has none.
    #[serde(skip)]
    pub is_site: bool,
    #[serde(skip)]
    pub behaviour: hcddl_domain::behaviour::Behaviour,
}

/// All data sets.
#[must_use]
pub fn table() -> Table<BuildData> {
    Table::new::<DataSet>(vec![
        resizable!(digits::row()),
        resizable!(idx::mnist()),
        resizable!(idx::fashion_mnist()),
        resizable!(idx::emnist()),
        resizable!(cifar::cifar10()),
        resizable!(cifar::cifar100()),
        resizable!(tff::fed_cifar100()),
        conllu::ud_english_ewt(),
        conllu::row(),
        resizable!(leaf::femnist()),
        leaf::shakespeare(),
        resizable!(leaf::row()),
        text::tinyshakespeare(),
        text::row(),
        declaration::added_row::<documents::DocumentReader>("documents"),
        csv::occupancy(),
        csv::susy(),
        declaration::added_row::<table::TableReader>("table"),
        csv::row(),
        resizable!(npz::row()),
        folders::cinic10(),
        folders::DECLARATION.row,
        lidar::row(),
        synthetic::row(),
        blobs::row(),
        resizable!(blank::row()),
    ])
}

/// A data set in memory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DataSet {
    /// What its samples look like.
    pub shape: DataShape,
    /// Samples to train on.
    pub train: Samples,
    /// Samples to choose the best model by, if any.
    pub validation: Option<Samples>,
    /// Samples to evaluate on.
    pub test: Samples,
    /// How an epoch goes through a shard.
    pub order: Order,
    /// What the mean of an evaluation is taken over.
    pub average: Average,
    /// What the reader decided or doubts, each a sentence for the user.
    pub notes: Vec<String>,
    /// What its numbers stand for. Devices that are sent their samples need not know.
    #[serde(skip)]
    pub names: Names,
}

/// What the numbers of classes and tokens stand for, in their order; empty where they stand for themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names {
    /// Of classes: a model's output for each.
    pub classes: Vec<String>,
    /// Of tokens: what an embedding has a row for.
    pub tokens: Vec<String>,
}

impl Names {
    /// Whether nothing has a name.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.classes.is_empty() && self.tokens.is_empty()
    }

    /// Padding, what is not known, and then these.
    fn of_tokens<'a>(known: impl Iterator<Item = &'a str>) -> Vec<String> {
        ["<padding>", "<unknown>"].into_iter().chain(known).map(str::to_owned).collect()
    }
}

impl DataSet {
    /// Samples to train and to evaluate on, shuffled each epoch, every sample counting alike.
    #[must_use]
    pub fn new(shape: DataShape, train: Samples, test: Samples) -> Self {
        Self {
            shape,
            train,
            validation: None,
            test,
            order: Order::Shuffled,
            average: Average::Rows,
            notes: Vec::new(),
            names: Names::default(),
        }
    }

    /// The same without any samples.
    #[must_use]
    pub fn clone_without_samples(&self) -> Self {
        let none = self.train.select(&[]);
        Self { order: self.order, average: self.average, ..Self::new(self.shape, none.clone(), none) }
    }
}

/// How an epoch goes through a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// In a new random order each time.
    Shuffled,
    /// The same, but within pools of 100 batches samples are sorted by length, so that a batch needs little
    /// padding; batches come in random order (torchtext's BucketIterator).
    Bucketed,
    /// An epoch is a window of so many samples in their own order, shuffled within; each starts `step` samples
    /// after the one before, and after the last whole one comes the first (DiNNO's online data).
    Windows {
        /// Samples of a window.
        len: usize,
        /// Samples from the start of a window to that of the next.
        step: usize,
    },
}

/// What the mean of an evaluation is taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Average {
    /// All rows that count.
    Rows,
    /// Batches in order of length, of the size of the training batches: the mean of their means, as several
    /// systems report it.
    Batches,
}

/// Options of an image dataset.
#[derive(Clone, Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ImageOptions {
    /// Pixel normalisation: `unit` (0 to 1), a mean and standard deviation such as `[0.13, 0.31]`, or `per_pixel`.
    pub normalise: Normalise,
}

/// A shuffled order of `len` samples, from a stream of this name.
#[doc(hidden)]
#[must_use]
pub fn shuffled(len: usize, seed: u64, purpose: &str) -> Vec<u32> {
    let mut order: Vec<u32> = (0..len as u32).collect();
    Stream::new(seed, purpose, 0, 0).shuffle(&mut order);
    order
}

//! One node's data.

use crate::batch::Batch;
use crate::dataset::{DataSet, Names, Order, Samples};
use crate::order::{OrderCache, bucketed, shuffled};
use crate::shape::DataShape;
use hcddl_domain::Stream;
use hcddl_kernels::Isa;
use std::ops::Range;
use std::sync::Arc;

/// The samples of one node. They are addressed by position, so training does not depend on whether they are stored in a
/// dataset of their own or in one that many sources share.
///
/// ```
/// use hcddl_data::dataset::{DataSet, Samples};
/// use hcddl_data::{DataSource, shape::DataShape};
///
/// let train = Samples::from_floats(vec![0.0, 0.1, 1.0, 1.1], vec![0, 1], 2);
/// let test = Samples::from_floats(vec![0.9, 1.0], vec![1], 2);
/// let source = DataSource::new(DataSet::new(DataShape::features(2, 2), train, test));
/// assert_eq!((source.size(), source.schema().shape.row_len()), (2, 2));
/// ```
#[derive(Debug)]
pub struct DataSource {
    data: Arc<DataSet>,
    /// `local_size` indexes into `data.train`, then indexes into `data.test`. One list saves memory with many nodes.
    indexes: Box<[u32]>,
    local_size: u32,
    size: u32,
    orders: OrderCache,
}

/// What sources must agree on to train one model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Schema<'a> {
    /// Inputs and outputs of a sample.
    pub shape: DataShape,
    /// Names of the classes and tokens; empty if unknown.
    pub names: &'a Names,
    /// How an epoch goes through the samples.
    pub order: Order,
}

impl DataSource {
    /// A source with all training and test samples of a dataset.
    #[must_use]
    pub fn new(data: impl Into<Arc<DataSet>>) -> Self {
        let data: Arc<DataSet> = data.into();
        let (train, test) = (data.train.indexes(), data.test.indexes());
        let size = data.train.size_of(&train);
        Self::part(data, train, &test, size)
    }

    /// A source whose `size` training samples another process holds. Only the schema of `data` is used.
    #[must_use]
    pub fn remote(data: Arc<DataSet>, size: u32) -> Self {
        Self::part(data, Vec::new(), &[], size)
    }

    /// A source with the training samples of all these; `None` unless one dataset stores them all.
    #[must_use]
    pub fn pooled(sources: &[Self]) -> Option<Self> {
        let data = &sources.first()?.data;
        let train: Vec<u32> = sources.iter().flat_map(Self::train_indexes).copied().collect();
        let size = train.len() as u32;
        let is_here = |source: &Self| Arc::ptr_eq(&source.data, data) && source.local_size == source.size;
        sources.iter().all(is_here).then(|| Self::part(Arc::clone(data), train, &[], size))
    }

    fn part(data: Arc<DataSet>, mut train: Vec<u32>, test: &[u32], size: u32) -> Self {
        let local_size = train.len() as u32;
        if let Some(keys) = data.train.private_keys() {
            // The samples of a unit are then adjacent.
            train.sort_by_key(|index| keys[*index as usize]);
        }
        train.reserve_exact(test.len());
        train.extend_from_slice(test);
        Self { data, indexes: train.into(), local_size, size, orders: OrderCache::default() }
    }

    /// Number of training samples, also if another process holds them: servers weight their clients by it. Under DP-SGD it
    /// counts records, or groups of them.
    #[must_use]
    #[inline]
    pub fn size(&self) -> usize {
        self.size as usize
    }

    /// Number of training samples that this process can read: all or none.
    #[must_use]
    #[inline]
    pub fn local_size(&self) -> usize {
        self.local_size as usize
    }

    /// The positions of the samples in each of the [`DataSource::size`] units that DP-SGD protects.
    #[doc(hidden)]
    pub fn units(&self) -> impl Iterator<Item = Range<u32>> {
        let keys = self.data.train.private_keys();
        let units = self
            .train_indexes()
            .chunk_by(move |a, b| keys.is_some_and(|keys| keys[*a as usize] == keys[*b as usize]));
        units.scan(0, |end, unit| Some(std::mem::replace(end, *end + unit.len() as u32)..*end))
    }

    /// The length of the sequence at a position, or 1.
    #[doc(hidden)]
    #[must_use]
    pub fn steps(&self, position: u32) -> usize {
        self.data.train.steps(self.indexes[position as usize] as usize)
    }

    /// What its samples look like.
    #[must_use]
    #[inline]
    pub fn schema(&self) -> Schema<'_> {
        Schema { shape: self.data.shape, names: &self.data.names, order: self.data.order }
    }

    /// The index of each training sample in the dataset that stores it.
    #[must_use]
    #[inline]
    pub fn train_indexes(&self) -> &[u32] {
        &self.indexes[..self.local_size()]
    }

    /// The index of each of its own test samples in the dataset that stores it.
    #[must_use]
    pub fn test_indexes(&self) -> &[u32] {
        &self.indexes[self.local_size()..]
    }

    /// The samples to evaluate this node on, as a split and indexes into it: its test samples, or its training samples if it
    /// has none.
    #[must_use]
    pub fn evaluation(&self) -> (&Samples, &[u32]) {
        match self.indexes.split_at(self.local_size()) {
            (train, []) => (&self.data.train, train),
            (_, test) => (&self.data.test, test),
        }
    }

    /// Fills a batch with the training samples at these positions.
    ///
    /// # Panics
    /// If a position is not below [`DataSource::local_size`].
    pub fn gather(&self, isa: Isa, positions: impl ExactSizeIterator<Item = usize> + Clone, to: &mut Batch) {
        let indexes = self.train_indexes();
        self.data.train.gather(isa, positions.map(|position| indexes[position] as usize), to);
    }

    /// The same with the windows that a refitted model trains on instead.
    #[doc(hidden)]
    pub fn gather_refit(&self, positions: impl Iterator<Item = usize>, to: &mut Batch) {
        let indexes = Vec::from_iter(positions.map(|position| self.train_indexes()[position] as usize));
        self.data.train.windows().inspect(|windows| windows.gather_refit(&indexes, to));
    }

    /// Positions in the order of an epoch. The last `cached` orders are reused, so `batch` and `stream` must be the same in
    /// all calls for one epoch.
    #[must_use]
    #[inline]
    pub fn epoch_order(
        &self,
        epoch: u64,
        batch: usize,
        cached: usize,
        stream: impl FnOnce() -> Stream,
    ) -> Arc<[u32]> {
        self.orders.get(epoch, cached, || self.shuffle(epoch, batch, &mut stream()))
    }

    fn shuffle(&self, epoch: u64, batch: usize, stream: &mut Stream) -> Vec<u32> {
        let steps = |position: &u32| self.steps(*position);
        match self.data.order {
            Order::Shuffled => shuffled(0..self.local_size, stream),
            Order::Bucketed => bucketed(shuffled(0..self.local_size, stream), batch, steps, stream),
            Order::Windows { len, step } => {
                let window = len.min(self.local_size());
                let windows = (self.local_size() - window) / step + 1;
                let start = (epoch % windows as u64) as u32 * step as u32;
                shuffled(start..start + window as u32, stream)
            }
        }
    }
}

/// A dataset whose samples are assigned to shards.
#[derive(Debug)]
pub struct Partitioned {
    /// The dataset.
    pub data: DataSet,
    /// Indexes of each shard's training samples; none if another process holds the shard.
    pub shards: Vec<Vec<u32>>,
    /// Indexes of each shard's test samples; empty if nothing is held out.
    pub held: Vec<Vec<u32>>,
    /// Number of training samples of each shard, wherever it is.
    pub sizes: Vec<u32>,
}

impl Partitioned {
    /// The dataset, and a source for each shard. No sample is copied.
    #[must_use]
    pub fn into_sources(self) -> (Arc<DataSet>, Vec<DataSource>) {
        let Self { data, shards, held, sizes } = self;
        let data = Arc::new(data);
        let source = |(shard, train): (usize, Vec<u32>)| {
            let test = held.get(shard).map_or(&[][..], Vec::as_slice);
            DataSource::part(Arc::clone(&data), train, test, sizes.get(shard).copied().unwrap_or(0))
        };
        let sources = shards.into_iter().enumerate().map(source).collect();
        (data, sources)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(held: Vec<Vec<u32>>) -> Vec<DataSource> {
        let train = Samples::from_floats(vec![10.0, 11.0, 12.0], vec![0, 1, 1], 1);
        let test = Samples::from_floats(vec![20.0, 21.0], vec![0, 1], 1);
        let data = DataSet::new(DataShape::features(1, 2), train, test);
        Partitioned { data, shards: vec![vec![2, 0], vec![]], held, sizes: vec![2, 7] }.into_sources().1
    }

    #[test]
    fn positions_count_within_the_source() {
        let mut batch = Batch::default();
        sources(vec![vec![1]])[0].gather(Isa::best(), 0..2, &mut batch);
        assert_eq!(batch, Batch::of_classes(vec![12.0, 10.0], vec![1, 0]));
    }

    #[test]
    fn a_remote_source_reports_size_and_schema() {
        let all = sources(Vec::new());
        assert_eq!((all[1].size(), all[1].local_size()), (7, 0));
        assert_eq!(all[1].schema().shape, DataShape::features(1, 2));
    }

    #[test]
    fn evaluation_prefers_held_out_samples() {
        for (held, expected) in [(vec![vec![1]], (2, vec![1])), (vec![], (3, vec![2, 0]))] {
            let all = sources(held);
            let (split, indexes) = all[0].evaluation();
            assert_eq!((split.len(), indexes.to_vec()), expected);
        }
    }

    #[test]
    fn a_source_is_small_enough_for_a_million_nodes() {
        assert!(size_of::<DataSource>() - size_of::<OrderCache>() <= 32);
    }
}

//! Which samples a batch has.

use super::Engine;
use crate::batch::Batch;
use crate::poison;
use crate::privacy::{self, BatchUnits};
use hcddl_data::DataSource;
use hcddl_domain::Stream;
use hcddl_domain::noise::NoiseSource;
use hcddl_kernels::Isa;
use std::ops::Range;
use std::sync::atomic::Ordering;

impl Engine {
    /// Makes batch `cursor` of a shard as it is trained on from a model of this version: augmented, and spoiled if a liar holds it.
    /// Returns its units under DP-SGD.
    pub(super) fn prepare(
        &self,
        isa: Isa,
        (index, shard): (u32, &DataSource),
        (cursor, version): (u64, u64),
        source: &NoiseSource,
        batch: &mut Batch,
        image: &mut Vec<f32>,
    ) -> BatchUnits {
        let (mut seed, mut units) = (self.data_seed, BatchUnits::new());
        if self.rule.privacy.is_some() {
            // The accountant counts on samples that are drawn each by itself, not on passes over all.
            let mut generator = source.fresh(Stream::new(seed, "sample", u64::from(index), cursor));
            let rate = privacy::rate(self.batches[index as usize], shard.size());
            let drawn = privacy::sample(shard.units(), rate, &mut generator);
            let positions: Vec<u32> = drawn.iter().cloned().flatten().collect();
            shard.gather(isa, positions.iter().map(|position| *position as usize), batch);
            units.extend(drawn.into_iter().map(|unit| unit.map(|position| shard.steps(position)).collect()));
            if source.is_secret() {
                // Augmentation goes by position in the batch, so with a known seed one sample would affect all after it.
                seed = generator.word();
            }
        } else {
            self.load(isa, index, shard, cursor, batch);
        }
        self.augment.apply(seed, (index, self.batches.len()), cursor, batch, image);
        for lie in self.poisoned.iter().filter(|lie| lie.versions.contains(&version)) {
            if lie.shards.contains(&index) {
                let mut stream = Stream::new(self.data_seed, "poison", u64::from(index), cursor);
                poison::spoil(lie.poison, &shard.schema().shape, batch, &mut stream);
            }
        }
        units
    }

    /// Makes batch `cursor` of a shard's endless sequence.
    pub(super) fn load(&self, isa: Isa, index: u32, shard: &DataSource, cursor: u64, to: &mut Batch) {
        shard.gather(isa, self.positions(index, shard, cursor), to);
    }

    pub(super) fn positions(
        &self,
        index: u32,
        shard: &DataSource,
        cursor: u64,
    ) -> impl ExactSizeIterator<Item = usize> + Clone {
        let (epoch, size) =
            (cursor / self.epoch_batches(index, shard.local_size()), self.batches[index as usize]);
        let range = self.places(index, shard.local_size(), cursor);
        let order = self.shuffle.then(|| {
            let stream = || Stream::new(self.data_seed, "shuffle", u64::from(index), epoch);
            let runs = self.runs.load(Ordering::Relaxed);
            shard.epoch_order(epoch, size, runs, stream)
        });
        range.map(move |i| order.as_ref().map_or(i, |order| order[i] as usize))
    }

    /// Which places in the order of an epoch batch `cursor` has, of a shard with so many samples.
    pub(super) fn places(&self, index: u32, samples: usize, cursor: u64) -> Range<usize> {
        let size = self.batches[index as usize];
        let start = (cursor % self.epoch_batches(index, samples)) as usize * size;
        start..(start + size).min(self.epoch_len(samples))
    }
}

//! Which samples a batch has, and in which order an epoch goes through a shard.

use super::Engine;
use crate::batch::Batch;
use crate::data::Order;
use crate::poison;
use crate::privacy;
use crate::shard::{Shard, bucketed, shuffled};
use hcddl_core::domain::Stream;
use hcddl_core::domain::noise::NoiseSource;
use hcddl_kernels::Isa;
use std::ops::Range;
use std::sync::atomic::Ordering;

impl Engine {
    /// Makes batch `cursor` of a shard as it is trained on from a model of this version: augmented, and spoiled if a liar holds it.
    pub(super) fn prepare(
        &self,
        isa: Isa,
        (index, shard): (u32, &Shard),
        (cursor, version): (u64, u64),
        source: &NoiseSource,
        batch: &mut Batch,
        image: &mut Vec<f32>,
    ) {
        let mut seed = self.data_seed;
        if self.rule.privacy.is_some() {
            // The accountant counts on samples that are drawn each by itself, not on passes over all.
            let rate = privacy::rate(self.batches[index as usize], shard.samples.len());
            let mut generator = source.fresh(Stream::new(seed, "sample", u64::from(index), cursor));
            let drawn: Vec<u32> =
                shard.samples.iter().copied().filter(|_| generator.uniform() < rate).collect();
            self.data.train.gather(isa, drawn.iter().map(|sample| *sample as usize), batch);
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
                poison::spoil(lie.poison, &self.data.shape, batch, &mut stream);
            }
        }
    }

    /// Makes batch `cursor` of a shard's endless sequence.
    pub(super) fn load(&self, isa: Isa, index: u32, shard: &Shard, cursor: u64, to: &mut Batch) {
        let (epoch, size) =
            (cursor / self.epoch_batches(index, shard.samples.len()), self.batches[index as usize]);
        let range = self.places(index, shard.samples.len(), cursor);
        let order = self.shuffle.then(|| {
            let stream = Stream::new(self.data_seed, "shuffle", u64::from(index), epoch);
            let runs = self.runs.load(Ordering::Relaxed);
            shard.order(epoch, runs, || self.epoch_order(shard, size, epoch, stream))
        });
        let at = |i: usize| order.as_ref().map_or(i, |order| order[i] as usize);
        let picked = range.map(|i| shard.samples[at(i)] as usize);
        self.data.train.gather(isa, picked, to);
    }

    /// Which places in the order of an epoch batch `cursor` has, of a shard with so many samples.
    pub(super) fn places(&self, index: u32, samples: usize, cursor: u64) -> Range<usize> {
        let size = self.batches[index as usize];
        let start = (cursor % self.epoch_batches(index, samples)) as usize * size;
        start..(start + size).min(self.epoch_len(samples))
    }

    /// Positions within a shard in the order of an epoch with batches of this size.
    pub(super) fn epoch_order(
        &self,
        shard: &Shard,
        batch: usize,
        epoch: u64,
        mut stream: Stream,
    ) -> Vec<u32> {
        let len = shard.samples.len();
        let steps = |i: &u32| self.data.train.steps(shard.samples[*i as usize] as usize);
        match self.data.order {
            Order::Shuffled => shuffled(0..len as u32, &mut stream),
            Order::Bucketed => bucketed(shuffled(0..len as u32, &mut stream), batch, steps, &mut stream),
            Order::Windows { len: window, step } => {
                let window = window.min(len);
                let windows = (len - window) / step + 1;
                let start = (epoch % windows as u64) as u32 * step as u32;
                shuffled(start..start + window as u32, &mut stream)
            }
        }
    }
}

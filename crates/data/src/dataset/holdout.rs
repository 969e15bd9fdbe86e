//! Holds out samples that depend on each other together: whole units, or the latest in time.

use super::Samples;
use super::unit::draw;
use std::collections::{BTreeMap, BTreeSet};

/// Consecutive parts of a test period whose errors count as independent.
const PERIODS: usize = 8;
/// Multiples of the golden ratio are spread evenly, and follow no cycle of a log.
pub(super) const GOLDEN: f64 = 0.618_033_988_749_895;

/// Which samples belong to about `share` of the units. If `may_adapt`, neither side stays empty while there are two units.
pub fn drawn(keys: &[u64], share: f64, (seed, purpose): (u64, &str), may_adapt: bool) -> Vec<bool> {
    let draws: Vec<f64> = keys.iter().map(|key| draw(*key, seed, purpose)).collect();
    let (least, most) =
        draws.iter().fold((1.0f64, 0.0f64), |(least, most), draw| (least.min(*draw), most.max(*draw)));
    let bound = if may_adapt && share > 0.0 { share.max(least.next_up()).min(most) } else { share };
    draws.into_iter().map(|draw| draw < bound).collect()
}

/// Which samples are the latest `share` of their owner's. Samples of one time stay together, and the earliest always stay.
/// Without `owners`, all have one.
pub fn latest(times: &[f64], owners: &[u32], share: f64) -> Vec<bool> {
    let mut by_owner = BTreeMap::<Option<&u32>, Vec<f64>>::new();
    times.iter().enumerate().for_each(|(at, time)| by_owner.entry(owners.get(at)).or_default().push(*time));
    by_owner.values_mut().for_each(|own| own.sort_unstable_by(f64::total_cmp));
    let is_held = |(at, time): (usize, &f64)| {
        let own = &by_owner[&owners.get(at)];
        *time > own[0]
            && own.get(((1.0 - share) * own.len() as f64).round() as usize).is_some_and(|cut| time >= cut)
    };
    times.iter().enumerate().map(is_held).collect()
}

/// Gives all samples of a unit the time of its first.
pub fn align_times(times: &mut [f64], units: &[u64]) {
    let mut firsts = BTreeMap::new();
    for (unit, time) in units.iter().zip(&*times) {
        firsts.entry(*unit).and_modify(|first| *first = time.min(*first)).or_insert(*time);
    }
    times.iter_mut().zip(units).for_each(|(time, unit)| *time = firsts[unit]);
}

/// A `share` of `len` windows, in a log that is so many `spans` of a window long.
///
/// The latest windows show how a model copes with drift, but may all be from one quiet weekend. So half of the share lies in earlier
/// blocks, if the log can spare the training windows that overlap them.
pub(super) fn validation_blocks(
    len: usize,
    share: f64,
    spans: f64,
) -> impl Iterator<Item = std::ops::Range<usize>> {
    let (count, blocks) = ((share * len as f64).round() as usize, ((spans / 25.0) as usize).min(12));
    let blocks = if blocks < 3 { 0 } else { blocks };
    let each = count / 2 / blocks.max(1);
    let latest = len - count + each * blocks;
    let start = move |block: usize| {
        block * (latest / blocks)
            + (((block + 1) as f64 * GOLDEN).fract() * (latest / blocks - each) as f64) as usize
    };
    (0..blocks).map(move |block| start(block)..start(block) + each).chain(std::iter::once(latest..len))
}

impl Samples {
    /// Splits positions in `indexes` into about `share` and the others; `None` if samples have neither units nor times.
    #[doc(hidden)]
    pub fn hold_out(
        &self,
        indexes: &[u32],
        share: f64,
        seed: u64,
        purpose: &str,
    ) -> Option<(Vec<u32>, Vec<u32>)> {
        if let Some(windows) = self.windows().filter(|_| self.units.is_none()) {
            return Some(windows.hold_out(share));
        }
        let is_held = if self.times.is_empty() {
            let units = self.units.as_ref()?;
            drawn(&picked(&units.keys, indexes), share, (seed, purpose), units.are_public)
        } else {
            // A group may have several owners, and must not be cut.
            let owners = self.owners().filter(|_| self.units.is_none()).map_or(&[][..], |owners| &owners.of);
            latest(&picked(&self.times, indexes), &picked(owners, indexes), share)
        };
        Some((0..indexes.len() as u32).partition(|at| is_held[*at as usize]))
    }

    /// The same split, except that an owner with nothing to train on gets its samples back.
    #[doc(hidden)]
    #[must_use]
    pub fn keeping_owners(&self, (mut held, mut kept): (Vec<u32>, Vec<u32>)) -> (Vec<u32>, Vec<u32>) {
        if let Some(owners) = self.owners() {
            let training = BTreeSet::from_iter(picked(&owners.of, &kept));
            kept.extend(held.extract_if(.., |at| !training.contains(&owners.of[*at as usize])));
            kept.sort_unstable();
        }
        (held, kept)
    }

    /// Held and kept samples for cross-validation. Groups stay whole, and samples in time are validated only after their past.
    #[doc(hidden)]
    #[must_use]
    pub fn folds(&self, count: usize) -> Vec<[Vec<u32>; 2]> {
        let mut among = self.indexes();
        hcddl_domain::Stream::new(0, "folds", 0, 0).shuffle(&mut among);
        let fold = |fold: usize| {
            let split = self.hold_out(&among, 1.0 / count as f64, fold as u64, "folds");
            let (held, kept) =
                split.unwrap_or_else(|| (0..among.len() as u32).partition(|at| *at as usize % count == fold));
            let both = [picked(&among, &held), picked(&among, &kept)];
            if !self.times.is_empty() {
                among.clone_from(&both[1]);
            }
            both
        };
        (0..count).map(fold).filter(|both| both.iter().all(|part| !part.is_empty())).collect()
    }

    /// Gives test samples that depend on each other the same block.
    pub(crate) fn assign_blocks(&mut self) {
        let mut times = self.times.clone();
        times.sort_unstable_by(f64::total_cmp);
        let period = |time: &f64| (times.partition_point(|other| other < time) * PERIODS / times.len()) as u8;
        self.blocks = match &self.units {
            Some(units) if self.by_unit(&self.indexes()).len() < self.len() => {
                units.keys.iter().map(|key| *key as u8).collect()
            }
            _ if self.windows.is_some() => {
                (0..self.len()).map(|index| (index * PERIODS / self.len()) as u8).collect()
            }
            _ => self.times.iter().map(period).collect(),
        };
    }

    /// The block of a test sample, unless samples are independent.
    #[doc(hidden)]
    #[must_use]
    pub fn block(&self, index: usize) -> Option<u8> {
        self.blocks.get(index).copied()
    }
}

/// The values of some samples; none if the samples have none.
pub(super) fn picked<T: Copy>(values: &[T], indexes: &[u32]) -> Vec<T> {
    indexes.iter().filter_map(|index| values.get(*index as usize)).copied().collect()
}

//! Bounds on the samples and steps that clients report. They set an update's weight, so they could undo its clipping.

use crate::policy::UpdateMeta;

/// The factor by which a claim may differ from the median claim of its commit. It leaves room for unequal clients, and keeps one
/// client of six or more in the minority of a weighted mean.
const SPREAD: u64 = 4;

/// The median claims of a commit.
pub(super) struct MedianClaims {
    samples: u64,
    steps: u64,
}

impl MedianClaims {
    /// `None` of fewer than three updates, which have no majority.
    pub(super) fn of<'a>(updates: impl Iterator<Item = &'a UpdateMeta>) -> Option<Self> {
        let (samples, steps): (Vec<u64>, Vec<u64>) = updates.map(|meta| (meta.samples, meta.steps)).unzip();
        let count = samples.len();
        let median = |mut claims: Vec<u64>| *claims.select_nth_unstable(count / 2).1;
        (count >= 3).then(|| Self { samples: median(samples), steps: median(steps) })
    }

    /// Steps have a lower bound too, because FedNova and `by_work` divide by them.
    pub(super) fn bound(&self, meta: &mut UpdateMeta) {
        if !meta.is_void() {
            meta.samples = meta.samples.min(self.samples.saturating_mul(SPREAD));
            meta.steps = meta.steps.clamp(self.steps / SPREAD, self.steps.saturating_mul(SPREAD));
        }
    }
}

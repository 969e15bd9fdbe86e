//! The engine's optional capabilities.

use super::Engine;
use crate::capability::{
    Attacks, DataFingerprint, Grouping, Inference, Overlap, PrivateTraining, SplitLearning,
};
use crate::group::{Groups, Member};
use crate::invert::{Effort, Inversion, Seen};
use crate::privacy::Noise;
use crate::slices::Slices;
use crate::{GoOn, HalfSizes, Made, SliceSize, Split, Train, Trained};
use hcddl_domain::NodeId;
use hcddl_domain::digest::Digest;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::{HalfStep, SliceMade, SliceStep};

impl Grouping for Engine {
    fn join(&self, groups: &mut Groups, node: NodeId, job: &Train) -> Option<Member> {
        self.joined(groups, node, job)
    }

    fn train_in(&self, member: &Member, node: NodeId, job: &Train) -> Result<Trained, String> {
        self.fit(node, job, &|| true, Some(member), &Noise::default())
    }
}

impl Inference for Engine {
    fn predict(&self, model: &[f32], split: Split, part: usize) -> Vec<u32> {
        self.predicted(model, split, part)
    }

    fn respond(&self, model: &[f32], samples: &[f32]) -> Vec<f32> {
        self.responses(model, samples)
    }
}

impl Attacks for Engine {
    fn backdoor(&self, model: &[f32]) -> Option<f64> {
        self.opened(model)
    }

    fn invert(&self, node: NodeId, seen: &Seen, effort: &Effort) -> Result<Inversion, String> {
        self.inverted(node, seen, effort)
    }
}

impl SplitLearning for Engine {
    fn halves(&self) -> Option<HalfSizes> {
        self.halves.as_ref().map(|halves| halves.sizes(self.batch))
    }

    fn half(&self, node: NodeId, step: &HalfStep) -> Result<Made, String> {
        self.half_step(node, step)
    }
}

impl Overlap for Engine {
    fn slices(&self) -> Vec<SliceSize> {
        self.slices.as_ref().map(Slices::sizes).unwrap_or_default()
    }

    fn slice(&self, node: NodeId, step: &SliceStep) -> Result<SliceMade, String> {
        self.slice_step(node, step)
    }
}

impl PrivateTraining for Engine {
    fn train_with_noise(
        &self,
        node: NodeId,
        job: &Train,
        go_on: GoOn<'_>,
        noise: &NoiseSource,
    ) -> Result<Trained, String> {
        self.train_calibrated(node, job, go_on, &Noise { source: noise.clone(), multiplier: None })
    }

    fn takes_calibrated_noise(&self) -> bool {
        true
    }

    fn train_calibrated(
        &self,
        node: NodeId,
        job: &Train,
        go_on: GoOn<'_>,
        noise: &Noise,
    ) -> Result<Trained, String> {
        let trained = self.fit(node, job, go_on, None, noise)?;
        // The loss has no noise, so it must not leave a device whose samples are protected.
        let is_protected = noise.source.is_secret() && self.rule.privacy.is_some();
        Ok(if is_protected { Trained { loss: f32::NAN, ..trained } } else { trained })
    }
}

impl DataFingerprint for Engine {
    fn fingerprint(&self) -> Digest {
        self.data.fingerprint()
    }

    fn account(&self) -> Option<&crate::data::Account> {
        self.data.account()
    }

    fn snapshots(&self) -> &[crate::data::table::Snapshot] {
        self.data.snapshots()
    }

    fn sample_bytes(&self) -> f64 {
        if let Some(windows) = self.data.train.windows() {
            return windows.bytes_each();
        }
        let value =
            if matches!(self.data.train.features(), crate::data::Features::Bytes { .. }) { 1 } else { 4 };
        (value * self.data.train.len_before_resize().unwrap_or(self.data.shape.row_len())) as f64
            * self.data.train.mean_steps()
    }
}

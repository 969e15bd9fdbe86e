//! DP-SGD for a learner in Python. Python sums the clipped gradients; batches and noise come from the node's source.

use super::InPython;
use crate::fold::write;
use hcddl::domain::noise::NoiseSource;
use hcddl::domain::{NodeId, Stream};
use hcddl::learn::capability::PrivateTraining;
use hcddl::learn::local::StepLoss;
use hcddl::learn::privacy::{self, Noise, Privacy};
use hcddl::learn::{GoOn, Train, Trained};
use numpy::PyArray1;
use pyo3::intern;
use pyo3::prelude::*;

pub(super) struct Step<'a> {
    pub privacy: Privacy,
    pub noise: &'a NoiseSource,
    pub shard: u32,
    pub cursor: u64,
    pub key: u64,
}

impl Step<'_> {
    pub fn gradient(
        &self,
        learner: &InPython,
        job: &Bound<'_, PyAny>,
        at: &[f32],
        out: &mut [f32],
    ) -> PyResult<StepLoss> {
        let (py, size, Privacy { clip, noise, .. }) =
            (job.py(), learner.sizes[self.shard as usize], self.privacy);
        let generator =
            |purpose| self.noise.fresh(Stream::new(learner.seed, purpose, self.shard.into(), self.cursor));
        let drawn = privacy::sample(
            0..size.samples,
            privacy::rate(size.batch, size.samples),
            &mut generator("sample"),
        );
        let answer = job.call_method1(
            intern!(py, "clipped_sum"),
            (&drawn, PyArray1::from_slice(py, at), clip, self.key),
        )?;
        let (sum, loss): (Bound<'_, PyAny>, f64) = answer.extract()?;
        write(&sum, out, "a gradient")?;
        generator("privacy").add_gaussian(out, noise * clip);
        let expected = size.batch.min(size.samples);
        out.iter_mut().for_each(|value| *value /= expected as f32);
        Ok(StepLoss { loss, samples: expected as u64, empty: drawn.is_empty() })
    }
}

impl PrivateTraining for InPython {
    fn adds_own_noise(&self) -> bool {
        crate::thread::attach(|py| py.import("sys")?.getattr("modules")?.contains("opacus")).unwrap_or(true)
    }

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
        let trained = self.fit(node, job, go_on, noise)?;
        // The loss has no noise, so it must not leave a device whose samples are protected.
        let is_protected = noise.source.is_secret() && self.rule.privacy.is_some();
        Ok(if is_protected { Trained { loss: f32::NAN, ..trained } } else { trained })
    }
}

//! The gradient of a whole model, slice by slice, the last layers first: what is ready of it can travel while the rest is computed.

use super::work::{Outcome, Work};
use super::{Actions, Jobs};
use hcddl_domain::work::{Passed, SliceMade, SliceStep, SliceWay, Trained};
use hcddl_domain::{JobId, Params};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// A gradient that is being computed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Backward {
    job: Option<JobId>,
    cursor: u64,
    /// Parameters of the slices that were not gone back through yet.
    params: Vec<Params>,
    /// What the way forward through them has left.
    passed: Vec<Passed>,
    /// Samples of the batch and its loss.
    pub(crate) samples: u64,
    pub(crate) loss: f32,
}

impl Backward {
    /// Begins with a batch.
    pub(crate) fn new(
        model: &Params,
        slices: &[Range<usize>],
        cursor: u64,
        jobs: &mut Jobs,
        out: &mut Actions,
    ) -> Self {
        let params = slices.iter().map(|slice| model.part(slice)).collect();
        let mut own = Self { job: None, cursor, params, passed: Vec::new(), samples: 0, loss: f32::NAN };
        own.forward(jobs, out);
        own
    }

    /// Whether a job is of this gradient.
    pub(crate) fn is_running(&self, job: JobId) -> bool {
        self.job == Some(job)
    }

    /// Slices that were not gone back through yet.
    pub(crate) fn left(&self) -> usize {
        self.params.len()
    }

    /// Whether all of it is there.
    pub(crate) fn is_over(&self) -> bool {
        self.params.is_empty()
    }

    fn go(&mut self, slice: usize, way: SliceWay, jobs: &mut Jobs, out: &mut Actions) {
        let job = jobs.fresh();
        self.job = Some(job);
        let below = slice.checked_sub(1).map(|below| self.passed[below].clone());
        let params = self.params[slice].clone();
        out.run(job, Work::Slice(Box::new(SliceStep { slice, params, cursor: self.cursor, below, way })));
    }

    fn forward(&mut self, jobs: &mut Jobs, out: &mut Actions) {
        let slice = self.passed.len();
        let is_last = slice + 1 == self.params.len();
        self.go(slice, if is_last { SliceWay::Turn } else { SliceWay::Forward }, jobs, out);
    }

    /// Takes the result of its job and goes on; returns the gradient of the next slice, if it is there.
    pub(crate) fn done(&mut self, outcome: Outcome, jobs: &mut Jobs, out: &mut Actions) -> Option<Params> {
        self.job = None;
        let (gradient, slope, samples, loss) = match outcome {
            Outcome::Slice(made) => match *made {
                SliceMade::Passed(passed) => {
                    self.passed.push(passed);
                    self.forward(jobs, out);
                    return None;
                }
                SliceMade::Gradient { gradient, slope, samples, loss } => (gradient, slope, samples, loss),
            },
            Outcome::Trained(Trained { tensor, samples, loss, .. }) => {
                (tensor, Params::absent(0), samples, loss)
            }
            _ => return None,
        };
        if self.samples == 0 {
            (self.samples, self.loss) = (samples, loss);
        }
        self.params.pop();
        if let Some(slice) = self.params.len().checked_sub(1) {
            let passed = self.passed.remove(slice);
            self.go(slice, SliceWay::Back(passed, slope), jobs, out);
        }
        Some(gradient)
    }
}

//! One training job: the local optimiser's steps, whatever computes the gradients.

mod steps;

use super::GoOn;
use super::optimizer::{self, LocalOptimizer};
use super::privacy::Privacy;
use super::schedule::{self, RateSchedule};
use hcddl_domain::Params;
use hcddl_domain::work::DIVERGED;
use hcddl_domain::work::{Around, Train, Trained, UpdateKind};
use hcddl_kernels::Isa;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;
use steps::{anchor, compute};

/// What a node does with the gradients of its batches.
#[derive(Clone, Debug)]
pub struct LocalRule {
    /// Makes the steps.
    pub optimizer: Arc<dyn LocalOptimizer>,
    /// Factor on its learning rate.
    pub schedule: Arc<dyn RateSchedule>,
    /// Largest Euclidean norm of a gradient; longer ones are shortened to it (Pascanu et al., arXiv 1211.5063).
    /// It bounds the gradient of the batch's loss; an L2 penalty and the proximal term come on top.
    pub clip_norm: Option<f64>,
    /// Factor mu of the proximal term mu/2 |x - x0|^2 (Li et al., Federated Optimization in Heterogeneous
    /// Networks, 2020); 0 for none.
    pub proximal: f64,
    /// What happens when a job's loss or parameters become NaN or infinite.
    pub not_finite: NotFinite,
    /// What is done to keep single samples private.
    pub privacy: Option<Privacy>,
}

/// What happens when a job's loss or parameters become NaN or infinite.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum NotFinite {
    /// The run ends.
    #[default]
    Stop,
    /// Its update is dropped; the node continues with its next batches.
    Skip,
}

impl LocalRule {
    /// Plain SGD with a constant learning rate.
    #[must_use]
    pub fn sgd(lr: f64) -> Self {
        Self {
            optimizer: optimizer::sgd(lr),
            schedule: schedule::constant(),
            clip_norm: None,
            proximal: 0.0,
            not_finite: NotFinite::Stop,
            privacy: None,
        }
    }
}

/// Where running statistics lie in the flat vector, and how they move: the gradient holds the batch's statistic s
/// there, and a local step makes the value (1 - momentum) value + momentum s. Optimiser, decay, proximal term and
/// clipping leave them alone.
#[derive(Clone, Debug, PartialEq)]
pub struct Statistic {
    /// Their place.
    pub range: Range<usize>,
    /// Share of the newest batch.
    pub momentum: f32,
}

/// What a job runs on.
#[derive(Clone, Copy, Debug)]
pub struct Site<'a> {
    /// Instruction set of the kernels.
    pub isa: Isa,
    /// Length of the flat vector.
    pub params_len: usize,
    /// Running statistics in it, ascending.
    pub statistics: &'a [Statistic],
    /// Batches in one epoch of the node, for schedules.
    pub epoch: u64,
    /// Threads that the optimiser may use; at least 1.
    pub threads: usize,
}

/// Memory that a thread reuses from job to job.
#[derive(Debug, Default)]
pub struct Buffers {
    /// The parameters while they are trained.
    x: Vec<f32>,
    gradient: Vec<f32>,
    moments: [Vec<f32>; 3],
}

/// A mini-batch's mean loss and its number of samples.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct StepLoss {
    /// Mean loss.
    pub loss: f64,
    /// Samples.
    pub samples: u64,
    /// Whether there was none, so that the loss says nothing.
    pub empty: bool,
}

/// The steps of a job, as long as it may go on.
#[derive(Clone, Copy)]
struct Steps<'a> {
    asked: u64,
    go_on: GoOn<'a>,
}

impl Steps<'_> {
    fn each(&self) -> impl Iterator<Item = u64> {
        (0..self.asked).take_while(|_| (self.go_on)())
    }
}

/// Why a job ended early.
enum Fault {
    Failed(String),
    /// At this step, from 1.
    NotFinite {
        what: String,
        step: u64,
    },
}

impl From<String> for Fault {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

/// Runs a job. `gradient(at, cursor, out)` writes the gradient of the mean loss of batch `cursor`. When `go_on` says
/// no the job ends before its next step, as one with so many steps fewer.
///
/// # Errors
/// Parameters that are absent or of another length, errors of `gradient`, and a loss or parameters that are not
/// finite any more, unless the rule says that such jobs are skipped.
pub fn run(
    site: Site<'_>,
    job: &Train,
    rule: &LocalRule,
    buffers: &mut Buffers,
    go_on: GoOn<'_>,
    mut gradient: impl FnMut(&[f32], u64, &mut [f32]) -> Result<StepLoss, String>,
) -> Result<Trained, String> {
    let Some(start) = job.model.values() else {
        return Err("a timing-only run has no parameters to train".to_owned());
    };
    if start.len() != site.params_len {
        return Err(format!("{} parameters were sent to a model of {}", start.len(), site.params_len));
    }
    let asked = Steps { asked: job.steps.max(1), go_on };
    let (mut steps, mut samples, mut passes, mut losses) = (0, 0, 0, 0.0);
    // Batches that are drawn at random may be empty, and have no loss then.
    let mut empty = 0;
    let anchor = anchor(job);
    let mut counted = |at: &[f32], i: u64, out: &mut [f32]| -> Result<u64, Fault> {
        let batch = gradient(at, job.cursor + i, out)?;
        passes += batch.samples;
        if anchor.is_some_and(|anchor| std::ptr::eq(anchor, at)) {
            return Ok(batch.samples);
        }
        steps += 1;
        samples += batch.samples;
        losses += batch.loss;
        empty += u64::from(batch.empty);
        if batch.loss.is_finite() {
            return Ok(batch.samples);
        }
        Err(Fault::NotFinite { what: format!("the loss is {}", batch.loss), step: i + 1 })
    };
    match compute(site, job, rule, start, asked, buffers, &mut counted) {
        Ok((tensor, opt)) => {
            let loss = (losses / (steps - empty).max(1) as f64) as f32;
            let rates = match job.output {
                UpdateKind::Gradient => 0.0,
                UpdateKind::Delta | UpdateKind::Model => rates(site, job, rule, steps),
            };
            let around = Around::default();
            let (forward_passes, skipped) = (passes, None);
            Ok(Trained {
                tensor,
                opt,
                steps,
                samples,
                loss,
                forward_passes,
                skipped,
                rates,
                around,
                honest: None,
            })
        }
        Err(Fault::NotFinite { step, .. }) if rule.not_finite == NotFinite::Skip => {
            Ok(skipped(job, start, step, samples))
        }
        Err(Fault::NotFinite { what, step }) => Err(format!(
            "{what} at step {step} of {}; try a smaller learning rate, `training.clip_norm`, or \
             {DIVERGED} to skip such updates",
            job.steps
        )),
        Err(Fault::Failed(why)) => Err(why),
    }
}

/// What a job returns that ended at a step: nothing has changed, and no samples count.
#[must_use]
pub fn skipped(job: &Train, start: &[f32], step: u64, samples: u64) -> Trained {
    let tensor = match job.output {
        UpdateKind::Model => job.model.clone(),
        UpdateKind::Gradient | UpdateKind::Delta => Params::new(vec![0.0; start.len()]),
    };
    Trained {
        tensor,
        opt: job.opt.clone(),
        steps: step,
        samples: 0,
        loss: f32::NAN,
        forward_passes: samples,
        skipped: Some(step),
        rates: 0.0,
        around: Around::default(),
        honest: None,
    }
}

/// The learning rate of a step of a job, all factors included.
fn rate(site: Site<'_>, job: &Train, rule: &LocalRule, step: u64) -> f64 {
    rule.optimizer.lr() * f64::from(job.lr_scale) * rule.schedule.factor(job.cursor + step, site.epoch)
}

/// How far so many steps would go along a gradient of 1: the sum of their learning rates, with what momentum makes of them.
fn rates(site: Site<'_>, job: &Train, rule: &LocalRule, steps: u64) -> f32 {
    let taken = job.opt.as_ref().filter(|_| rule.optimizer.persistent()).map_or(0, |opt| opt.step);
    let far = |step| rate(site, job, rule, step) * rule.optimizer.reach(taken + step + 1);
    (0..steps).map(far).sum::<f64>() as f32
}

#[cfg(test)]
#[path = "optimizer_tests.rs"]
mod optimizer_tests;
#[cfg(test)]
#[path = "local_tests.rs"]
mod tests;

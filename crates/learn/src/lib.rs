//! Learning: models, data, partitions and gradients over flat parameter vectors.
//!
//! In reading order: [`Learner`], what the rest of the crate sees. [`quadratic`], the simplest one.
//! [`engine`], the real one: a [`model`] (a sequence of [`layer`]s over one flat vector), [`data`], its
//! [`partition`] over the nodes ([`split`]), changes of images ([`augment`]), the steps of a [`local`] job (by an
//! [`optimizer`] and a [`schedule`]), and the [`kernels`] that do the arithmetic with the same bits on every
//! machine. [`ppo`] is a third one: its batches are episodes in an [`environment`].
//! [`learners`] are those that a scenario names itself, in place of a model and data. [`privacy`] hides single samples in a
//! step, [`invert`] finds them where they are not hidden, [`poison`] is what liars do to theirs.
//! This file, `quadratic`, `local`, `optimizer` and `schedule` are pure.

pub mod calibrate;
pub mod capability;
pub mod columns;
#[doc(hidden)]
pub mod description;
pub mod engine;
pub mod environment;
mod frozen;
pub mod group;
pub mod halves;
mod initial;
pub mod invert;
pub mod layer;
pub mod learners;
pub mod local;
pub mod loss;
pub mod model;
pub mod optimizer;
pub mod plan;
pub mod poison;
pub mod portion;
pub mod ppo;
mod pretrained;
pub mod privacy;
pub mod quadratic;
pub mod safetensors;
#[doc(hidden)]
pub mod saved;
pub mod schedule;
pub mod slices;
pub mod split;
pub mod tables;
pub mod tally;
pub mod team;
#[doc(hidden)]
pub mod trial;

use capability::Capabilities;
pub use halves::{HalfSizes, LastSizes};
pub use hcddl_data::{DataSource, Look, augment, batch, dataset as data, memory, partition};
#[doc(hidden)]
pub use hcddl_data::{disclosure, limits, protection, sites};
use hcddl_domain::NodeId;
pub use hcddl_domain::operation::Operations;
pub use hcddl_domain::work::{Cost, Train, Trained};
use hcddl_domain::work::{HalfMade, HalfStep, SliceMade, SliceStep};
/// What networks compute with: their functions take an `Isa`.
pub use hcddl_kernels as kernels;
use invert::{Effort, Inversion, Seen};
pub use slices::SliceSize;

/// Asked before each step of a job: whether it may go on.
pub type GoOn<'a> = &'a (dyn Fn() -> bool + Sync);

/// What a run trains: one model, one data set split over the nodes. Shared by all nodes of a run and called
/// from the threads of the pool; every method that returns something is a pure function of its arguments.
pub trait Learner: Send + Sync {
    /// Length of the flat vector: the f32 parameters that are not frozen.
    fn params_len(&self) -> usize;
    /// Initial parameters from a seed.
    fn init(&self, seed: u64) -> Vec<f32>;
    /// Does `job.steps` gradient steps on the node's shard (see [`Train`] for what is returned).
    ///
    /// # Errors
    /// A message that says what failed: an empty shard, a loss that is not finite.
    fn train(&self, node: NodeId, job: &Train) -> Result<Trained, String>;
    /// As [`Learner::train`], but the job ends before its next step when `go_on` says no; the result then is that of
    /// a job with the steps done so far, which may be none. A learner that cannot stop does them all.
    ///
    /// # Errors
    /// As [`Learner::train`].
    fn train_while(&self, node: NodeId, job: &Train, go_on: GoOn<'_>) -> Result<Trained, String> {
        let _ = go_on;
        self.train(node, job)
    }
    /// Tells how many threads compute the jobs of this run. Where jobs are few and large, a learner may then compute
    /// one on several; no result depends on it.
    fn offer_threads(&self, _threads: usize) {}
    /// Tells how many runs use this learner at the same time; no result depends on it.
    fn offer_runs(&self, _runs: usize) {}
    /// Evaluates a part of a split. Parts are independent, so they can run in parallel; the caller adds
    /// them up in order of `part`.
    fn evaluate(&self, model: &[f32], split: Split, part: usize) -> EvalPart;
    /// Whether the model is known only by what it costs: then there is nothing to train, and only timing-only runs make
    /// sense.
    fn costs_only(&self) -> bool {
        false
    }
    /// How many classes the model tells apart; `None` where its outputs are not classes.
    fn classes(&self) -> Option<usize> {
        None
    }
    /// What the mean of [`EvalPart::correct`] is: the name of a metric; `None` where it means nothing.
    fn score(&self) -> Option<&'static str> {
        Some("accuracy")
    }
    /// Whether there is a validation split.
    fn has_validation(&self) -> bool {
        false
    }
    /// Number of parts of a split (1 or more; a fixed number of samples each, whatever the threads).
    fn eval_parts(&self, split: Split) -> usize;
    /// Samples on a node's shard.
    fn shard_len(&self, node: NodeId) -> usize;
    /// Samples in a batch of a node.
    fn batch_of(&self, _node: NodeId) -> usize {
        self.cost().batch
    }
    /// Samples in the batch that a node uses at this place of its endless sequence: the last one of an epoch may have fewer.
    fn batch_at(&self, node: NodeId, _cursor: u64) -> usize {
        self.batch_of(node).min(self.shard_len(node))
    }
    /// Batches in one epoch of a node's shard; at least 1.
    fn batches_per_epoch(&self, node: NodeId) -> u64;
    /// Counted cost of the model, for the device model.
    fn cost(&self) -> Cost;
    /// What a job does at a size of batch, kernel by kernel, for the device model; empty where nothing is known of it
    /// but [`Learner::cost`].
    fn operations(&self, _batch: usize) -> Operations {
        Operations::default()
    }
    /// Where running statistics (of batch normalisation) lie in the flat vector, ascending. An update holds their values
    /// there, not changes of them, and servers average them.
    fn statistics(&self) -> Vec<std::ops::Range<usize>> {
        Vec::new()
    }
    /// What the numbers of classes and tokens stand for.
    fn names(&self) -> data::Names {
        data::Names::default()
    }
    /// What the user should know about data and model, each a sentence.
    fn notes(&self) -> Vec<String> {
        Vec::new()
    }
    /// Named slices of the flat vector, in order: tensor name, shape.
    fn tensors(&self) -> Vec<(String, Vec<usize>)>;
    /// What its data look like; may take a while.
    fn look(&self) -> Look {
        Look::default()
    }
    /// What else this learner offers. A new optional feature becomes a capability, not a method of this trait. A learner
    /// that wraps another must forward those that it keeps.
    fn capabilities(&self) -> Capabilities<'_> {
        Capabilities::default()
    }

    // Learners written for 0.1.0 override the following methods, so callers go through them.

    /// Forwards to [`capability::Grouping::join`].
    fn join(&self, groups: &mut group::Groups, node: NodeId, job: &Train) -> Option<group::Member> {
        self.capabilities().grouping?.join(groups, node, job)
    }
    /// Forwards to [`capability::Grouping::train_in`].
    ///
    /// # Errors
    /// Those of the capability.
    fn train_in(&self, member: &group::Member, node: NodeId, job: &Train) -> Result<Trained, String> {
        self.capabilities()
            .grouping
            .map_or_else(|| self.train(node, job), |it| it.train_in(member, node, job))
    }
    /// Forwards to [`capability::Inference::predict`].
    fn predict(&self, model: &[f32], split: Split, part: usize) -> Vec<u32> {
        self.capabilities().inference.map(|it| it.predict(model, split, part)).unwrap_or_default()
    }
    /// Forwards to [`capability::Inference::respond`].
    fn respond(&self, model: &[f32], samples: &[f32]) -> Vec<f32> {
        self.capabilities().inference.map(|it| it.respond(model, samples)).unwrap_or_default()
    }
    /// Forwards to [`capability::Episodes::episode`].
    fn episode(&self, model: &[f32]) -> Vec<Vec<environment::Body>> {
        self.capabilities().episodes.map(|it| it.episode(model)).unwrap_or_default()
    }
    /// Forwards to [`capability::Attacks::backdoor`].
    fn backdoor(&self, model: &[f32]) -> Option<f64> {
        self.capabilities().attacks?.backdoor(model)
    }
    /// Forwards to [`capability::Attacks::invert`].
    ///
    /// # Errors
    /// Those of the capability, or that it is missing.
    fn invert(&self, node: NodeId, seen: &Seen, effort: &Effort) -> Result<Inversion, String> {
        self.capabilities()
            .attacks
            .ok_or("gradient inversion needs a built-in classification model with numeric inputs")?
            .invert(node, seen, effort)
    }
    /// Forwards to [`capability::SplitLearning::halves`].
    fn halves(&self) -> Option<HalfSizes> {
        self.capabilities().split_learning?.halves()
    }
    /// Forwards to [`capability::SplitLearning::half`].
    ///
    /// # Errors
    /// Those of the capability, or that it is missing.
    fn half(&self, node: NodeId, step: &HalfStep) -> Result<Made, String> {
        self.capabilities().split_learning.ok_or("this network is not split")?.half(node, step)
    }
    /// Forwards to [`capability::Overlap::slices`].
    fn slices(&self) -> Vec<SliceSize> {
        self.capabilities().overlap.map(|it| it.slices()).unwrap_or_default()
    }
    /// Forwards to [`capability::Overlap::slice`].
    ///
    /// # Errors
    /// Those of the capability, or that it is missing.
    fn slice(&self, node: NodeId, step: &SliceStep) -> Result<SliceMade, String> {
        self.capabilities()
            .overlap
            .ok_or("this model does not support layer-by-layer overlap")?
            .slice(node, step)
    }
}

/// What comes of a part of a gradient step.
#[derive(Debug)]
pub enum Made {
    /// Something for the other side.
    Half(HalfMade),
    /// The first layers after the step.
    Trained(Trained),
}

/// Which samples to evaluate on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Split {
    /// The test set.
    Test,
    /// The validation set; the test set where there is none.
    Validation,
    /// What a node's shard holds out for testing; where nothing is held out, the samples that it trains on.
    Shard(NodeId),
}

/// Sums over one part of a split.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct EvalPart {
    /// Sum of the losses of the rows, or of the mean losses of the batches.
    pub loss_sum: f64,
    /// Rows predicted right, or the sum of the batches' accuracies; meaningless for numbers. What else a learner is
    /// judged by ([`Learner::score`]), summed up.
    pub correct: f64,
    /// Rows (or batches) counted.
    pub count: u64,
}

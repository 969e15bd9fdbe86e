//! Learning: models, data, partitions and gradients over flat parameter vectors.
//!
//! In reading order: [`Learner`], what the rest of the crate sees. [`quadratic`], the simplest one.
//! [`engine`], the real one: a [`model`] (a sequence of [`layer`]s over one flat vector), [`data`], its
//! [`partition`] over the nodes ([`split`]), changes of images ([`augment`]), the steps of a [`local`] job (by an
//! [`optimizer`] and a [`schedule`]), and the [`kernels`] that do the arithmetic with the same bits on every
//! machine. [`ppo`] is a third one: its batches are episodes in an [`environment`].
//! [`learners`] are those that a scenario names itself, in place of a model and data. [`privacy`] hides single samples in a
//! step, [`invert`] finds them where they are not hidden, [`poison`] is what liars do to theirs. `candle` takes models written in candle; `reference` is an independent second engine to
//! check gradients against. This file, `quadratic`, `local`, `optimizer` and `schedule` are pure.

pub mod augment;
pub mod batch;
pub mod calibrate;
#[cfg(feature = "candle")]
pub mod candle;
pub mod columns;
pub mod data;
pub mod engine;
pub mod environment;
pub mod group;
pub mod halves;
pub mod invert;
pub mod layer;
pub mod learners;
pub mod local;
pub mod loss;
pub mod model;
pub mod optimizer;
pub mod partition;
pub mod plan;
pub mod poison;
pub mod portion;
pub mod ppo;
pub mod privacy;
pub mod quadratic;
#[cfg(feature = "candle")]
pub mod reference;
pub mod safetensors;
pub mod schedule;
mod shard;
pub mod slices;
pub mod split;
pub mod tables;
pub mod team;

pub use halves::{HalfSizes, LastSizes};
use hcddl_core::domain::NodeId;
use hcddl_core::domain::noise::NoiseSource;
pub use hcddl_core::domain::operation::Operations;
pub use hcddl_core::domain::work::{Cost, Train, Trained};
use hcddl_core::domain::work::{HalfMade, HalfStep, SliceMade, SliceStep};
/// What networks compute with: their functions take an `Isa`.
pub use hcddl_kernels as kernels;
use invert::{Effort, Inversion, Seen};
pub use slices::SliceSize;

/// Asked before each step of a job: whether it may go on.
pub type GoOn<'a> = &'a (dyn Fn() -> bool + Sync);

/// What a run trains: one model, one data set split over the nodes. Shared by all nodes of a run and called
/// from the threads of the pool; every method that returns something is a pure function of its arguments.
pub trait Learner: Send + Sync {
    /// Number of f32 parameters.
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
    /// As [`Learner::train_while`], with DP-SGD's noise and batches drawn from this source.
    #[doc(hidden)]
    fn train_with_noise(
        &self,
        node: NodeId,
        job: &Train,
        go_on: GoOn<'_>,
        _noise: &NoiseSource,
    ) -> Result<Trained, String> {
        self.train_while(node, job, go_on)
    }
    /// Puts a job that is about to begin into a group, if it would gain from that.
    fn join(&self, _groups: &mut group::Groups, _node: NodeId, _job: &Train) -> Option<group::Member> {
        None
    }
    /// As [`Learner::train`], with the same result, of the job that has joined a group.
    ///
    /// # Errors
    /// As [`Learner::train`].
    fn train_in(&self, _member: &group::Member, node: NodeId, job: &Train) -> Result<Trained, String> {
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
    /// The class that a model gives each target of a part of a split, in order; empty where there are no classes.
    fn predict(&self, _model: &[f32], _split: Split, _part: usize) -> Vec<u32> {
        Vec::new()
    }
    /// What the mean of [`EvalPart::correct`] is: the name of a metric; `None` where it means nothing.
    fn score(&self) -> Option<&'static str> {
        Some("accuracy")
    }
    /// What is to be seen in an episode that a model plays: what there is at its start and after each step. Nothing where
    /// there are no episodes, or no pictures of them.
    fn episode(&self, _model: &[f32]) -> Vec<Vec<environment::Body>> {
        Vec::new()
    }
    /// What a model makes of samples of one's own `[n, values of a sample]`: its outputs, one after another; empty where
    /// samples are not plain numbers.
    fn respond(&self, _model: &[f32], _samples: &[f32]) -> Vec<f32> {
        Vec::new()
    }
    /// Of the test samples of other classes, the part that a model takes for the target of the scenario's backdoor once they carry
    /// its mark; `None` where there is no backdoor.
    fn backdoor(&self, _model: &[f32]) -> Option<f64> {
        None
    }
    /// Tries to find the samples that a node has trained on in an update that somebody has read.
    ///
    /// # Errors
    /// A message that says why that cannot be tried, and with what it can.
    fn invert(&self, _node: NodeId, _seen: &Seen, _effort: &Effort) -> Result<Inversion, String> {
        Err("gradient inversion needs a built-in classification model with numeric inputs".to_owned())
    }
    /// How large the parts of the network are, where it is split between clients and their server.
    fn halves(&self) -> Option<HalfSizes> {
        None
    }
    /// Makes a part of a gradient step of such a network. `node` is who makes it.
    ///
    /// # Errors
    /// As [`Learner::train`], and where the network is whole.
    fn half(&self, _node: NodeId, _step: &HalfStep) -> Result<Made, String> {
        Err("this network is not split".to_owned())
    }
    /// The slices of the network, where workers compute one after the other.
    fn slices(&self) -> Vec<SliceSize> {
        Vec::new()
    }
    /// Makes a part of such a step.
    ///
    /// # Errors
    /// As [`Learner::train`], and where the network is whole.
    fn slice(&self, _node: NodeId, _step: &SliceStep) -> Result<SliceMade, String> {
        Err("this model does not support layer-by-layer overlap".to_owned())
    }
    /// Whether there is a validation split.
    fn has_validation(&self) -> bool {
        false
    }
    /// Number of parts of a split (1 or more; a fixed number of samples each, whatever the threads).
    fn eval_parts(&self, split: Split) -> usize;
    /// Samples on a node's shard.
    fn shard_len(&self, node: NodeId) -> usize;
    /// Whether shard sizes are known only after training, as with Flower clients. [`Trained::samples`] then is the size
    /// of the shard, and weights the update in place of [`Learner::shard_len`].
    #[doc(hidden)]
    fn reports_sizes(&self) -> bool {
        false
    }
    /// Announces that a setting needs shard sizes before training. A learner that reports them later must fail with
    /// this reason as soon as they differ.
    #[doc(hidden)]
    fn need_sizes_in_advance(&self, _reason: &'static str) {}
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
    /// A digest of the samples, by which a resumed run detects changed data; `None` if they are unknown.
    fn data_fingerprint(&self) -> Option<hcddl_core::domain::digest::Digest> {
        None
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
}

/// What comes of a part of a gradient step.
#[derive(Debug)]
pub enum Made {
    /// Something for the other side.
    Half(HalfMade),
    /// The first layers after the step.
    Trained(Trained),
}

/// What data look like to a person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Look {
    /// A part of the data and a sentence about its samples.
    pub lines: Vec<(String, String)>,
    /// What is unlikely about them, each a sentence.
    pub doubts: Vec<String>,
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

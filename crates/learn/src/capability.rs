//! What a learner may offer besides training and evaluation, one small trait each.
//!
//! A learner implements the traits that it supports and lists them in [`crate::Learner::capabilities`]. Where `Learner`
//! has a method of the same name, call that one: it forwards to the capability, and older learners override it.

use crate::environment::Body;
pub use crate::frozen::FrozenWeights;
use crate::group::{Groups, Member};
use crate::invert::{Effort, Inversion, Seen};
use crate::tally::{ClippedSums, Statistics, Tally, Task};
use crate::{GoOn, HalfSizes, Made, SliceSize, Split, Train, Trained};
use hcddl_domain::NodeId;
use hcddl_domain::digest::Digest;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::{HalfStep, SliceMade, SliceStep};

/// The capabilities of one learner. Start from `default()`, which has none, and set the fields that apply.
#[derive(Clone, Copy, Default)]
#[non_exhaustive]
pub struct Capabilities<'a> {
    /// Computes the jobs of several nodes together.
    pub grouping: Option<&'a dyn Grouping>,
    /// Predicts classes or values.
    pub inference: Option<&'a dyn Inference>,
    /// Reports metrics besides loss and accuracy.
    pub custom_metrics: Option<&'a dyn CustomMetrics>,
    /// Runs a user's own training code.
    #[doc(hidden)]
    pub user_code: Option<&'a dyn UserCode>,
    /// Its jobs are worth running in parallel however few operations they have, as in an interpreter.
    pub has_slow_jobs: bool,
    /// Supports AUROC, F1 and similar metrics, and evaluation at the sites.
    pub scoring: Option<&'a dyn Scoring>,
    /// Describes its architecture and preprocessing in model files.
    #[doc(hidden)]
    pub description: Option<&'a crate::description::Description>,
    /// Plays episodes that a report can show.
    pub episodes: Option<&'a dyn Episodes>,
    /// Measures the success of attacks.
    pub attacks: Option<&'a dyn Attacks>,
    /// Supports `training.split`.
    pub split_learning: Option<&'a dyn SplitLearning>,
    /// Supports `training.overlap`.
    pub overlap: Option<&'a dyn Overlap>,
    /// Draws the noise of DP-SGD from a given source.
    pub private_training: Option<&'a dyn PrivateTraining>,
    /// Knows the sizes of shards only after training.
    pub reported_sizes: Option<&'a dyn ReportedSizes>,
    /// Identifies its samples.
    pub data: Option<&'a dyn DataFingerprint>,
    /// Has weights outside the flat vector.
    pub frozen: Option<&'a FrozenWeights>,
    /// Fine-tunes a pretrained model.
    pub pretrained: Option<&'a dyn PretrainedBase>,
    /// Takes its steps itself, so an algorithm can neither change nor observe them.
    pub has_own_loop: bool,
    /// Knows the cost of a job only once it has run.
    #[doc(hidden)]
    pub counted_work: Option<&'a dyn CountedWork>,
    /// Brings its own server, and uses only the simulated network and devices.
    #[doc(hidden)]
    pub app: Option<&'a dyn App>,
}

/// A program with its own control flow: a Flower app. It and the simulator take turns, and speak JSON.
#[doc(hidden)]
pub trait App {
    /// Its name and configuration, as `flower.json` has them.
    fn description(&self) -> &str;
    /// Begins a run on this cluster.
    fn start(&self, cluster: &str) -> Box<dyn AppRun + '_>;
    /// The tensors of its latest run's model, which only the end of a run shows.
    fn tensors(&self) -> Vec<(String, Vec<usize>)>;
}

/// One run of an [`App`].
#[doc(hidden)]
pub trait AppRun {
    /// Answers the simulator's report with a step; `None` if the app has broken.
    fn step(&mut self, report: &str) -> Option<String>;
    /// The values of the final model, and warnings.
    fn finish(&mut self) -> (Vec<f32>, Vec<String>);
}

/// What a job has really done.
#[doc(hidden)]
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Counted {
    /// The kernel calls of its mean step.
    pub operations: crate::Operations,
    pub steps: f64,
    pub sleep: hcddl_domain::Span,
    /// For the client side of an algorithm: the steps that it was assigned, and their duration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assigned: Option<(u64, hcddl_domain::Span)>,
}

/// Jobs whose work is decided by the user's code.
#[doc(hidden)]
pub trait CountedWork {
    /// The work of this thread's jobs since the last call.
    fn take(&self) -> Counted;
    /// The warning for a run in which nothing could be counted.
    fn if_uncounted(&self) -> Option<String>;
}

/// The memory-mapped weights of a pretrained model, which all nodes of a process share.
pub trait PretrainedBase {
    /// Their size.
    fn bytes(&self) -> u64;
    /// Identifies them; `None` if this process does not hold them.
    fn checksum(&self) -> Option<Digest>;
    /// What each sample costs in the first epoch only, if its features are cached afterwards.
    fn encoding(&self) -> Option<crate::Operations>;
}

/// Computes the jobs of several nodes in one pass, with the results that each would have alone.
pub trait Grouping {
    /// Adds a job that is about to begin to a group, if that is faster.
    fn join(&self, groups: &mut Groups, node: NodeId, job: &Train) -> Option<Member>;
    /// Runs a job that has joined a group.
    ///
    /// # Errors
    /// As [`crate::Learner::train`].
    fn train_in(&self, member: &Member, node: NodeId, job: &Train) -> Result<Trained, String>;
}

/// The outputs of a model.
pub trait Inference {
    /// The predicted class of each target in a part of a split; empty if there are no classes.
    fn predict(&self, model: &[f32], split: Split, part: usize) -> Vec<u32>;
    /// The outputs for samples `[n, values of a sample]`; empty unless samples and outputs are plain numbers.
    fn respond(&self, model: &[f32], samples: &[f32]) -> Vec<f32>;
}

/// A learner whose clients keep state and report numbers of their own.
#[doc(hidden)]
pub trait UserCode {
    /// Before the first job.
    fn follow(&self, behaviour: hcddl_domain::behaviour::Behaviour);
    /// What a client keeps after this job, if its evaluation can use that.
    fn state_after(&self, trained: &Trained) -> Option<hcddl_domain::Params>;
    /// Evaluates a model on a client's samples, with that state.
    fn tally_with_state(
        &self,
        model: &[f32],
        node: NodeId,
        state: &hcddl_domain::Params,
        wanted: Statistics,
    ) -> Tally;
    /// As [`crate::Learner::evaluate`], with the metrics of the user's code.
    fn measure(&self, model: &[f32], split: Split, wanted: Statistics) -> Tally;
    /// The numbers that an update reports, or their mean in a model.
    fn reported(&self, values: &[f32]) -> std::collections::BTreeMap<String, f64>;
    /// Of the weights that are neither sent nor saved.
    fn frozen_checksum(&self) -> Option<u32>;
    /// The scenario keys whose work the code does in its own way, each with the end of a sentence that says why.
    fn overridden_keys(&self) -> &[(String, String)];
    /// Whether it remembers something of a run, so that the next one needs a learner of its own.
    fn serves_one_run(&self) -> bool;
    /// Until the next call, a training loop on this thread may fail once the flag is raised.
    fn abandon_on(&self, flag: Option<std::sync::Arc<std::sync::atomic::AtomicBool>>);
}

/// Metrics that a learner defines.
pub trait CustomMetrics {
    /// Their values for a model that has been evaluated on the test split.
    fn of_evaluated(&self, model: &[f32]) -> std::collections::BTreeMap<String, f64>;
}

/// Runs a training job on the samples of all nodes together.
pub type PooledTrainer<'a> = Box<dyn Fn(&Train) -> Result<Trained, String> + 'a>;

/// Some test windows of one device's log, for a figure.
#[doc(hidden)]
pub struct Excerpt {
    pub site: String,
    pub column: String,
    pub names: &'static [&'static str],
    pub has_dates: bool,
    /// The named values, and the readings of an alarm.
    pub rows: Vec<(Vec<f64>, String)>,
}

/// Evaluation beyond loss and accuracy.
pub trait Scoring {
    /// What the model predicts.
    fn task(&self) -> Task;
    /// As [`crate::Learner::evaluate`], with the wanted statistics too.
    fn tally(&self, model: &[f32], split: Split, part: usize, wanted: Statistics) -> Tally;
    /// Number of a node's own test samples that this process holds.
    fn test_len(&self, node: NodeId) -> usize;
    /// The tally of a site's own validation samples.
    #[doc(hidden)]
    fn validate(&self, _model: &[f32], _node: NodeId, _wanted: Statistics) -> Tally {
        Tally::default()
    }
    /// The tallies of a site's test samples in groups that err independently of each other, and that are the same for every model.
    #[doc(hidden)]
    fn grouped(&self, _model: &[f32], _node: NodeId, _wanted: Statistics) -> Vec<Tally> {
        Vec::new()
    }
    /// The test and validation samples of a site, or all of them.
    #[doc(hidden)]
    fn evaluated_len(&self, site: Option<NodeId>) -> usize {
        site.map_or(0, |site| self.test_len(site))
    }
    /// How many predictions the test samples of a site need.
    #[doc(hidden)]
    fn predictions(&self, site: NodeId) -> usize {
        self.test_len(site)
    }
    /// The operations that evaluate one sample, in a batch or by itself.
    #[doc(hidden)]
    fn evaluation(&self, _is_batched: bool) -> crate::Operations {
        crate::Operations::default()
    }
    /// The sums of a private evaluation before their noise, on a site's test or validation samples.
    #[doc(hidden)]
    fn clipped_sums(
        &self,
        _model: &[f32],
        _node: NodeId,
        _split: Split,
        _wanted: Statistics,
    ) -> Option<ClippedSums> {
        None
    }

    /// Of the one site that this process holds.
    #[doc(hidden)]
    fn support(&self) -> crate::sites::Support {
        crate::sites::Support::default()
    }

    /// The decision threshold of the model that training starts from.
    #[doc(hidden)]
    fn initial_threshold(&self) -> Option<f64> {
        None
    }

    /// The share of a log's validation windows that a forecast's interval holds, or that raise no alarm.
    #[doc(hidden)]
    fn quantile(&self) -> Option<f64> {
        None
    }

    /// What a model with this threshold makes of the test windows of a few devices.
    #[doc(hidden)]
    fn excerpts(&self, _model: &[f32], _threshold: f64) -> Vec<Excerpt> {
        Vec::new()
    }

    /// What a detector with this threshold finds of faults that are planted into the test rows.
    #[doc(hidden)]
    fn trial(&self, _model: &[f32], _threshold: f64) -> Option<crate::trial::Trial> {
        None
    }

    /// The name of a node's site, if it is one.
    fn site_name(&self, _node: NodeId) -> Option<&str> {
        None
    }
    /// Trains on all nodes' samples, if this process holds them.
    fn pooled(&self) -> Option<PooledTrainer<'_>> {
        None
    }
}

/// Episodes of reinforcement learning.
pub trait Episodes {
    /// The scene at the start of an episode that the model plays, and after each step.
    fn episode(&self, model: &[f32]) -> Vec<Vec<Body>>;
}

/// Backdoors and gradient inversion.
pub trait Attacks {
    /// The fraction of marked test samples of other classes that get the backdoor's label; `None` without a backdoor.
    fn backdoor(&self, model: &[f32]) -> Option<f64>;
    /// Tries to reconstruct a node's training samples from its update.
    ///
    /// # Errors
    /// Why the attack does not apply.
    fn invert(&self, node: NodeId, seen: &Seen, effort: &Effort) -> Result<Inversion, String>;
}

/// A network that is split between clients and their server.
pub trait SplitLearning {
    /// The sizes of the parts; `None` if the network is whole.
    fn halves(&self) -> Option<HalfSizes>;
    /// Computes a node's part of a gradient step.
    ///
    /// # Errors
    /// As [`crate::Learner::train`], or the network is whole.
    fn half(&self, node: NodeId, step: &HalfStep) -> Result<Made, String>;
}

/// A network that is computed a few layers at a time, while finished gradients are sent.
pub trait Overlap {
    /// The slices in order; empty if the network is whole.
    fn slices(&self) -> Vec<SliceSize>;
    /// Computes one slice's part of a gradient step.
    ///
    /// # Errors
    /// As [`crate::Learner::train`], or the network is whole.
    fn slice(&self, node: NodeId, step: &SliceStep) -> Result<SliceMade, String>;
}

/// DP-SGD with noise that the scenario's seeds do not reveal.
pub trait PrivateTraining {
    /// Whether its own code draws privacy noise, as with Opacus. A deployed node then uses a secret source without
    /// `training.privacy`.
    fn adds_own_noise(&self) -> bool {
        false
    }

    /// As [`crate::Learner::train_while`], with noise and batches drawn from this source.
    ///
    /// # Errors
    /// As [`crate::Learner::train`].
    fn train_with_noise(
        &self,
        node: NodeId,
        job: &Train,
        go_on: GoOn<'_>,
        noise: &NoiseSource,
    ) -> Result<Trained, String>;

    /// Whether [`PrivateTraining::train_calibrated`] obeys a node's own noise multiplier. Otherwise none is derived.
    #[doc(hidden)]
    fn takes_calibrated_noise(&self) -> bool {
        false
    }

    #[doc(hidden)]
    fn train_calibrated(
        &self,
        node: NodeId,
        job: &Train,
        go_on: GoOn<'_>,
        noise: &crate::privacy::Noise,
    ) -> Result<Trained, String> {
        self.train_with_noise(node, job, go_on, &noise.source)
    }
}

/// Shard sizes that are known only after training, as with Flower clients. [`Trained::samples`] then is the size of the
/// shard, and weights the update in place of [`crate::Learner::shard_len`].
pub trait ReportedSizes {
    /// Announces that a setting needs the sizes before training. Jobs must fail with this reason as soon as sizes differ.
    fn need_in_advance(&self, reason: &'static str);
}

/// Lets a resumed run detect changed data.
pub trait DataFingerprint {
    /// A digest of the samples.
    fn fingerprint(&self) -> Digest;
    /// The rows that were read from each site's table.
    #[doc(hidden)]
    fn snapshots(&self) -> &[crate::data::table::Snapshot] {
        &[]
    }
    /// What became of the user's files.
    #[doc(hidden)]
    fn account(&self) -> Option<&crate::data::Account> {
        None
    }
    /// The memory of a mean sample.
    #[doc(hidden)]
    fn sample_bytes(&self) -> f64 {
        0.0
    }
}

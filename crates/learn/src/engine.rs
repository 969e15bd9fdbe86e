//! The real [`Learner`]: a network, a data set and its shards. The caller runs many jobs at once, so a step runs on
//! one thread, unless there are fewer nodes than threads and the step is large (a team). Each thread keeps its
//! working memory: a step on one thread allocates nothing.

mod batches;
mod capabilities;
mod excerpts;
mod freeze;
#[cfg(test)]
mod group_tests;
mod halves;
mod inverted;
mod jobs;
mod logs;
mod notes;
mod outputs;
mod pretrained;
mod private;
mod refit;
mod scoring;
mod sliced;
mod trial;

use super::augment::Pipeline;
use super::batch::Batch;
use super::capability::Capabilities;
use super::data::{Average, DataSet, Names, Order, Samples};
use super::description::Description;
use super::frozen::FrozenWeights;
use super::initial::Record;
use super::layer::Linear;
use super::local::{Buffers, LocalRule};
use super::model::{Network, Output, Workspace, mlp};
use super::poison::Poisoned;
use super::pretrained::Pretrained;
use super::privacy::Alone;
use super::safetensors::with_scored_copy;
use super::slices::Slices;
use super::split::Holdings;
use super::tables::LearnError;
use super::team::Sharing;
use super::{Cost, EvalPart, GoOn, Learner, Operations, Split, optimizer};
use crate::data::RunStart;
use crate::plan::LearningPlan;
use crate::privacy::Noise;
use crate::split::Sources;
use hcddl_data::DataSource;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::operation::{Kind, Operation};
use hcddl_domain::work::{Train, Trained};
use hcddl_domain::{NodeId, OptionError, Seeds, Tables};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

/// Samples of one evaluation part.
pub const EVAL_PART_SAMPLES: usize = 500;
/// Samples of one forward pass within a part; bounds the working memory.
pub(crate) const EVAL_BATCH_SAMPLES: usize = 50;

/// Builds the learner of a plan. `shards` tells for each node, in order, which shard it holds.
///
/// # Errors
/// [`LearnError`] with the key concerned: unknown names, options out of bounds, missing or damaged files,
/// too few samples.
pub fn build(
    plan: &LearningPlan,
    seeds: Seeds,
    tables: &dyn Tables,
    shards: &[Option<u32>],
) -> Result<Arc<dyn Learner>, LearnError> {
    Ok(Arc::new(Engine::new(plan, seeds, tables, shards)?))
}

fn statistics_in_gradients() -> OptionError {
    OptionError {
        hint: "or disable running statistics with `statistics: batch` in the normalisation layers".to_owned(),
        ..OptionError::new(
            "",
            "plain gradients cannot carry the running statistics that this model keeps",
            "delta, model (with servers whose policy takes them)",
        )
    }
}

/// The learner of a plan.
#[derive(Debug)]
pub struct Engine {
    network: Network,
    /// Of the network in a model; see `refit`.
    copies: usize,
    description: Option<Description>,
    /// Its layers if all are fully connected, else none.
    dense: Vec<Linear>,
    /// The schema that all sources share, and the central test and validation sets. Training reads only `sources`.
    data: Arc<DataSet>,
    augment: Pipeline,
    /// One for each shard of the run, also for those that other processes hold.
    sources: Vec<DataSource>,
    /// Whether the shards are sites.
    has_sites: bool,
    /// Index into `sources`, in order of the nodes.
    shard_of: Vec<Option<u32>>,
    /// Samples in a batch, and in one of each shard.
    batch: usize,
    batches: Vec<usize>,
    shuffle: bool,
    drop_last: bool,
    rule: LocalRule,
    /// Of shards whose nodes have an optimiser of their own.
    own_rules: BTreeMap<u32, LocalRule>,
    data_seed: u64,
    start: Pretrained,
    frozen: Option<FrozenWeights>,
    poisoned: Vec<Poisoned>,
    /// The same network in parts, where it is split.
    halves: Option<halves::Parted>,
    /// The same in slices, where workers compute one after the other.
    slices: Option<Slices>,
    sharing: Mutex<Sharing>,
    /// Runs that use it at the same time.
    runs: AtomicUsize,
}

thread_local! {
    static WORK: RefCell<Work> = RefCell::new(Work::default());
}

/// Working memory of a thread.
#[derive(Default)]
struct Work {
    network: Workspace,
    buffers: Buffers,
    batch: Batch,
    image: Vec<f32>,
    alone: Alone,
    /// The batches of a group.
    members: Vec<Batch>,
}

impl Engine {
    /// As [`build`], but the concrete type.
    ///
    /// # Errors
    /// As [`build`].
    pub fn new(
        plan: &LearningPlan,
        seeds: Seeds,
        tables: &dyn Tables,
        shards: &[Option<u32>],
    ) -> Result<Self, LearnError> {
        Self::new_of_run(plan, &RunStart::default(), seeds, tables, shards)
    }

    /// As [`Engine::new`], for a run that may have begun earlier.
    #[doc(hidden)]
    pub fn new_of_run(
        plan: &LearningPlan,
        start: &RunStart,
        seeds: Seeds,
        tables: &dyn Tables,
        shards: &[Option<u32>],
    ) -> Result<Self, LearnError> {
        if plan.batch == 0 {
            return Err(LearnError::at("batch", OptionError::new("", "the batch size is 0", "1 or more")));
        }
        let holdings = Holdings::of_run(plan, start, seeds.data, tables)?;
        Self::of_run(holdings.into(), plan, start.behaviour, seeds, tables, shards)
    }

    /// As [`Engine::new`], with the data at hand.
    ///
    /// # Errors
    /// As [`build`], but for the data.
    pub fn of(
        holdings: Holdings,
        plan: &LearningPlan,
        seeds: Seeds,
        tables: &dyn Tables,
        shards: &[Option<u32>],
    ) -> Result<Self, LearnError> {
        Self::of_run(holdings.into(), plan, Behaviour::default(), seeds, tables, shards)
    }

    /// An engine over one source per shard, wherever each stores its samples. `data` has the schema of the sources, and the
    /// test and validation sets of this process, which may be empty.
    ///
    /// # Errors
    /// As [`Engine::of`], and when the sources do not match the schema.
    pub fn from_sources(
        data: Arc<DataSet>,
        sources: Vec<DataSource>,
        augment: Pipeline,
        plan: &LearningPlan,
        seeds: Seeds,
        tables: &dyn Tables,
        shards: &[Option<u32>],
    ) -> Result<Self, LearnError> {
        Self::of_run(Sources { data, sources, augment }, plan, Behaviour::default(), seeds, tables, shards)
    }

    /// As [`Engine::from_sources`], for a run that may have begun under an earlier release.
    #[doc(hidden)]
    pub fn of_run(
        Sources { data, sources, augment }: Sources,
        plan: &LearningPlan,
        behaviour: Behaviour,
        seeds: Seeds,
        tables: &dyn Tables,
        shards: &[Option<u32>],
    ) -> Result<Self, LearnError> {
        if let Some(shard) = sources.iter().position(|source| source.schema().shape != data.shape) {
            let message = format!("the samples of shard {shard} have another shape than the dataset");
            return Err(LearnError::at("data", OptionError::new("", message, "one shape for all shards")));
        }
        let record = Record::of(plan, behaviour);
        let (written, dataset) = plan.completed(record.as_ref());
        let model =
            mlp::for_table(&written, data.table_schema()).map_err(|error| LearnError::at("model", error))?;
        let plan = &LearningPlan { model, ..plan.clone() };
        let model = tables.of::<Network>().resolve(&plan.model);
        let network = model.and_then(|(row, choice)| (row.build)(&choice, tables, &data.shape));
        let mut network = network.map_err(|error| LearnError::at("model", error))?;
        let mut untrained = Vec::new();
        if let Some(model) = network.pretrained_mut() {
            pretrained::check(plan, model)?;
            model.set_augmented(!augment.is_empty());
            untrained = model.set_classes(&data.names.classes);
        }
        network.class_weights =
            data.table_schema().map(|schema| schema.class_weights().to_vec()).unwrap_or_default();
        let is_weighted =
            plan.split.is_none() && !plan.overlap && !behaviour.has(Legacy::WeightedProbabilities);
        // A network that fits its rows closely follows a weighted loss only in part, so its probabilities could not be corrected.
        network.adjusts_logits =
            dataset.choice.options.get("class_weights").is_some_and(|rule| rule.is_string());
        if is_weighted {
            network.class_shifts = network
                .class_weights
                .iter()
                .map(|weight| hcddl_domain::math::ln((*weight).into()) as f32)
                .collect();
        }
        let description = Description::of(&network, &written, &dataset.choice, behaviour, &data, tables)
            .map(|own| own.correcting_weights(is_weighted));
        let is_undescribed = plan
            .init_from
            .as_deref()
            .and_then(crate::safetensors::header)
            .is_some_and(|header| header["__metadata__"][crate::safetensors::DESCRIPTION].is_null());
        let copies = refit::copies(plan, &data)?;
        let tensors = if copies > 1 { with_scored_copy(&network.tensors()) } else { network.tensors() };
        let mut start = Pretrained::continuing(plan, record.zip(description.as_ref()), &tensors, behaviour)?;
        start.warnings.extend(untrained.into_iter().filter(|_| plan.init_from.is_none()));
        start.warnings.extend(
            network
                .pretrained()
                .filter(|_| is_undescribed)
                .and_then(|model| model.order_classes(&mut start.values)),
        );
        let steps = data.train.mean_steps().round() as usize;
        let frozen = freeze::apply(plan, &mut network, &mut start, seeds.init, steps)
            .map_err(|error| LearnError::at("freeze", error))?;
        if plan.gradients && !network.statistics().is_empty() {
            return Err(LearnError::at("update", statistics_in_gradients()));
        }
        private::check(plan, &network, &data)?;
        let clients = shards.iter().flatten().count();
        let halves = plan.split.map(|how| halves::of(plan, how, clients, tables, &data.shape)).transpose()?;
        halves::check_changes(plan, &augment)?;
        let slices = plan.overlap.then(|| sliced::of(plan, tables, &data.shape)).transpose()?;
        Ok(Self {
            sources,
            has_sites: plan.sites.is_some(),
            shard_of: shards.to_vec(),
            batch: plan.batch,
            batches: (0..plan.shards as u32).map(|shard| plan.batch_of(shard)).collect(),
            shuffle: plan.shuffle,
            drop_last: plan.drop_last,
            rule: plan.rule.clone(),
            own_rules: plan.own_rules().collect(),
            data_seed: seeds.data,
            description,
            dense: network
                .layers()
                .map(|layer| layer.as_linear().cloned())
                .collect::<Option<_>>()
                .unwrap_or_default(),
            network,
            copies,
            data,
            augment,
            start,
            frozen,
            poisoned: plan.poisoned.clone(),
            halves,
            slices,
            sharing: Mutex::new(Sharing::NONE),
            runs: AtomicUsize::new(1),
        })
    }

    /// Whether the last, smaller batch of an epoch is left out.
    #[must_use]
    pub fn drops_last(&self) -> bool {
        self.drop_last
    }

    /// The network.
    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// The data set.
    #[must_use]
    pub fn data(&self) -> &DataSet {
        &self.data
    }

    /// The name of each shard's site, also if another process holds its samples. Empty if a dataset was partitioned.
    #[must_use]
    pub fn site_names(&self) -> &[String] {
        self.data.train.owners().filter(|_| self.has_sites).map_or(&[], |owners| &owners.names)
    }

    /// The training samples on each shard, in order.
    pub fn shards(&self) -> impl ExactSizeIterator<Item = &[u32]> {
        self.sources.iter().map(DataSource::train_indexes)
    }

    /// How many there are on each shard, and in a batch of it.
    pub fn batches(&self) -> impl Iterator<Item = (usize, usize)> {
        self.shards().map(<[u32]>::len).zip(self.batches.iter().copied())
    }

    fn shard(&self, node: NodeId) -> Option<(u32, &DataSource)> {
        let shard = self.shard_of.get(node.index()).copied().flatten()?;
        self.sources.get(shard as usize).map(|s| (shard, s))
    }

    /// A node's shard, also one that another process holds, and how many samples are on it.
    fn size(&self, node: NodeId) -> Option<(u32, usize)> {
        self.shard(node).map(|(shard, source)| (shard, source.size()))
    }

    /// Samples of one epoch of a shard with so many.
    fn epoch_len(&self, samples: usize) -> usize {
        match self.data.order {
            Order::Windows { len, .. } => len.min(samples),
            Order::Shuffled | Order::Bucketed => samples,
        }
    }

    /// Batches in an epoch of a shard with so many samples.
    fn epoch_batches(&self, index: u32, samples: usize) -> u64 {
        let (len, batch) = (self.epoch_len(samples), self.batches[index as usize]);
        let batches = if self.drop_last { len / batch } else { len.div_ceil(batch) };
        batches.max(1) as u64
    }

    /// Samples of one part of an evaluation.
    fn eval_part(&self) -> usize {
        match self.data.average {
            _ if self.network.pretrained().is_some() => pretrained::EVAL_PART_SAMPLES,
            // Each window depends on those before it.
            _ if self.data.table_schema().is_some_and(|schema| schema.adapts()) => i32::MAX as usize,
            Average::Rows => EVAL_PART_SAMPLES,
            Average::Batches => EVAL_PART_SAMPLES.div_ceil(self.batch) * self.batch,
        }
    }

    /// The samples of a split, and which of them if not all.
    fn split(&self, split: Split) -> (&Samples, Option<&[u32]>) {
        match split {
            Split::Test => (&self.data.test, None),
            Split::Validation => (self.data.validation.as_ref().unwrap_or(&self.data.test), None),
            Split::Shard(node) => {
                let Some((_, source)) = self.shard(node) else { return (&self.data.train, Some(&[])) };
                let (samples, indexes) = source.evaluation();
                (samples, Some(indexes))
            }
        }
    }
}

impl Learner for Engine {
    fn params_len(&self) -> usize {
        self.copies * self.network.params_len()
    }

    fn init(&self, seed: u64) -> Vec<f32> {
        self.start.complete(&self.tensors(), || {
            let mut values = self.network.init(seed);
            values.extend_from_within(..(self.copies - 1) * values.len());
            values
        })
    }

    fn train(&self, node: NodeId, job: &Train) -> Result<Trained, String> {
        self.train_while(node, job, &|| true)
    }

    fn train_while(&self, node: NodeId, job: &Train, go_on: GoOn<'_>) -> Result<Trained, String> {
        self.fit(node, job, go_on, None, &Noise::default())
    }

    /// Fewer nodes than threads, and large steps: then a step is made by a team.
    fn offer_threads(&self, threads: usize) {
        // A deployed process knows of all shards, and holds its own.
        let holds = |shard: &&u32| self.sources.get(**shard as usize).is_some_and(|s| s.local_size() > 0);
        let nodes = self.shard_of.iter().flatten().filter(holds).count().max(1);
        *self.sharing() = Sharing::new(&self.cost(), threads / nodes);
    }

    fn offer_runs(&self, runs: usize) {
        self.runs.store(runs, Ordering::Relaxed);
    }

    fn evaluate(&self, model: &[f32], split: Split, part: usize) -> EvalPart {
        self.evaluated(model, split, part, |_, _| {})
    }

    fn classes(&self) -> Option<usize> {
        match self.data.shape.output {
            _ if self.network.is_generative() => None,
            Output::Classes(classes) | Output::Tags(classes) => Some(classes),
            Output::Probabilities(_) | Output::Numbers(_) => None,
        }
    }

    /// Numbers are not right or wrong.
    fn score(&self) -> Option<&'static str> {
        (!matches!(self.data.shape.output, Output::Numbers(_))).then_some("accuracy")
    }

    fn capabilities(&self) -> Capabilities<'_> {
        Capabilities {
            grouping: Some(self),
            inference: Some(self),
            scoring: Some(self),
            attacks: Some(self),
            description: self.description.as_ref(),
            split_learning: Some(self),
            overlap: Some(self),
            private_training: Some(self),
            data: Some(self),
            frozen: self.frozen.as_ref(),
            pretrained: self.network.pretrained().map(|_| self as _),
            has_slow_jobs: self.network.pretrained().is_some(),
            ..Capabilities::default()
        }
    }

    fn has_validation(&self) -> bool {
        self.data.validation.is_some()
    }

    fn eval_parts(&self, split: Split) -> usize {
        let (samples, own) = self.split(split);
        own.map_or(samples.len(), <[u32]>::len).div_ceil(self.eval_part()).max(1)
    }

    fn costs_only(&self) -> bool {
        self.network.is_only_costed()
    }

    fn shard_len(&self, node: NodeId) -> usize {
        let len = self.size(node).map_or(0, |(_, samples)| samples);
        // Of what no model reads there is always enough for a batch.
        if self.costs_only() { len.max(self.batch_of(node)) } else { len }
    }

    fn batches_per_epoch(&self, node: NodeId) -> u64 {
        self.size(node).map_or(1, |(shard, samples)| self.epoch_batches(shard, samples))
    }

    fn batch_of(&self, node: NodeId) -> usize {
        self.size(node).map_or(self.batch, |(shard, _)| self.batches[shard as usize])
    }

    fn batch_at(&self, node: NodeId, cursor: u64) -> usize {
        self.size(node).map_or(0, |(shard, samples)| self.places(shard, samples, cursor).len())
    }

    fn statistics(&self) -> Vec<std::ops::Range<usize>> {
        self.network.statistics().iter().map(|statistic| statistic.range.clone()).collect()
    }

    fn names(&self) -> Names {
        self.data.names.clone()
    }

    fn notes(&self) -> Vec<String> {
        notes::of(self)
    }

    fn cost(&self) -> Cost {
        let one = self.network.cost(self.batch, self.data.train.mean_steps());
        Cost {
            forward_flops: self.copies as f64 * one.forward_flops,
            params: self.copies * one.params,
            ..one
        }
    }

    fn operations(&self, batch: usize) -> Operations {
        let (params, steps) = (self.params_len(), self.data.train.mean_steps().round() as usize);
        let mut all = match self.rule.privacy {
            None => self.network.operations(batch, steps),
            Some(_) => private::alone(self.network.operations(1, steps), self.samples_in(batch), params),
        };
        all.working_set = self.peak_working_set(batch).unwrap_or(all.working_set);
        let row_len = self.data.shape.row_len();
        all.step.insert(0, Operation::new(Kind::Copy, [row_len, batch * steps.max(1)], 1));
        all.step.extend_from_within(..(self.copies - 1) * all.step.len());
        all.step.push(optimizer::operation(self.rule.optimizer.as_ref(), params));
        // The parameters to start from, the tensor that is returned, and a look at each of its values.
        all.job = [Kind::Copy, Kind::Add, Kind::Sum].map(|kind| Operation::new(kind, [params], 1)).to_vec();
        all
    }

    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        if self.copies > 1 { with_scored_copy(&self.network.tensors()) } else { self.network.tensors() }
    }

    fn look(&self) -> super::Look {
        self.data.look(&self.shards().collect::<Vec<_>>())
    }
}

#[cfg(test)]
#[path = "engine_tests.rs"]
mod tests;

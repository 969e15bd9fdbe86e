//! What is trained and how, once a scenario is checked.

use super::local::LocalRule;
use super::optimizer::LocalOptimizer;
use super::poison::Poisoned;
use hcddl_data::sites::Sites;
use hcddl_domain::Choice;
use hcddl_domain::split::Split;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What is trained.
#[derive(Clone, Debug)]
pub struct LearningPlan {
    /// Row of the model table.
    pub model: Choice,
    /// Row of the table of environments: nodes then learn from episodes, and what is said of data means nothing.
    pub environment: Option<Choice>,
    /// Row of the table of learners: it trains in place of a model and data, and what is said of these means nothing.
    pub learner: Option<Choice>,
    /// Row of the data table.
    pub data: Choice,
    /// Where data files are looked for.
    pub data_dir: Option<std::path::PathBuf>,
    /// The nodes' own datasets, which take the place of a partition.
    pub sites: Option<Sites>,
    /// Row of the partitioner table.
    pub partition: Choice,
    /// Samples kept of each shard, the first ones; `None` for all.
    pub shard_limit: Option<usize>,
    /// Samples in a batch.
    pub batch: usize,
    /// Whether a node shuffles its shard anew each epoch.
    pub shuffle: bool,
    /// Whether the last, smaller batch of an epoch is dropped.
    pub drop_last: bool,
    /// How long one job trains.
    pub local: LocalWork,
    /// What single nodes do otherwise, by their shard.
    pub own: BTreeMap<u32, OwnWork>,
    /// What a node does with the gradients of its batches.
    pub rule: LocalRule,
    /// How the network is split between clients and their server, if it is.
    pub split: Option<Split>,
    /// Whether workers compute some layers at a time, and exchange what is ready meanwhile.
    pub overlap: bool,
    /// Who trains on samples that it has changed.
    pub poisoned: Vec<Poisoned>,
    /// Shards that hold random samples of all; the data are dealt to the others. Not all of them.
    pub drawn: BTreeSet<u32>,
    /// Whether any node sends plain gradients (peers always do): they cannot carry running statistics.
    pub gradients: bool,
    /// Whether tensors that the model itself freezes stay in the flat vector, as they did in 0.1.0.
    pub sends_fixed_tensors: bool,
    /// Number of training nodes, hence shards.
    pub shards: usize,
    /// A safetensors file to start from instead of a random initialisation.
    pub init_from: Option<std::path::PathBuf>,
    /// Name patterns of the tensors that are not trained.
    pub freeze: Vec<String>,
}

impl LearningPlan {
    /// A model on data that are dealt to so many nodes: batches of 32, one step a job, SGD with .1, and nothing else.
    #[must_use]
    pub fn new(model: Choice, data: Choice, shards: usize) -> Self {
        Self {
            model,
            environment: None,
            learner: None,
            data,
            data_dir: None,
            sites: None,
            partition: Choice::named("iid"),
            shard_limit: None,
            batch: 32,
            shuffle: true,
            drop_last: false,
            local: LocalWork::Steps(1),
            own: BTreeMap::new(),
            rule: LocalRule::sgd(0.1),
            split: None,
            overlap: false,
            poisoned: Vec::new(),
            drawn: BTreeSet::new(),
            gradients: false,
            sends_fixed_tensors: false,
            shards,
            init_from: None,
            freeze: Vec::new(),
        }
    }

    /// Samples in a batch of a shard.
    #[must_use]
    pub fn batch_of(&self, shard: u32) -> usize {
        self.own.get(&shard).and_then(|own| own.batch).unwrap_or(self.batch)
    }

    /// What nodes with an optimiser of their own do with gradients, by their shard.
    pub fn own_rules(&self) -> impl Iterator<Item = (u32, LocalRule)> {
        self.own.iter().filter_map(|(shard, own)| {
            let optimizer = own.optimizer.clone()?;
            Some((*shard, LocalRule { optimizer, ..self.rule.clone() }))
        })
    }

    /// How long one job on a shard trains.
    #[must_use]
    pub fn local_of(&self, shard: u32) -> LocalWork {
        self.own.get(&shard).and_then(|own| own.local).unwrap_or(self.local)
    }
}

/// What a node does otherwise than the others.
#[derive(Clone, Debug, Default)]
pub struct OwnWork {
    /// How long one job trains, if that is otherwise.
    pub local: Option<LocalWork>,
    /// Samples in a batch, if these are.
    pub batch: Option<usize>,
    /// What makes its local steps, if that is.
    pub optimizer: Option<Arc<dyn LocalOptimizer>>,
}

/// How long one training job is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum LocalWork {
    /// So many gradient steps.
    Steps(u64),
    /// So many passes over the shard.
    Epochs(u64),
}

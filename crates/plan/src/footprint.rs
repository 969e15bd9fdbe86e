//! The memory that a plan will need, estimated before it runs: the program, the samples, a gradient step's buffers, and the vectors
//! as long as the model that a node holds at once. A split network is counted as a whole one. `bench/memory.py` checks it.

use crate::measure::outcome::RunnerKind;
use crate::plan::{Plan, Role};
use crate::registry::Registry;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{NodeId, OptionError};
use hcddl_learn::Learner;
use hcddl_protocol::policy::local::Vectors;

/// What a simulated node costs without tensors, with its connections and events (`cargo bench --bench table -- 131,072`), and what its
/// actor adds.
const NODE_BYTES: u64 = 2800;
const ACTOR_BYTES: u64 = 16_000;
/// Vectors of every node: the model that it has, the one that comes, and what it makes of them.
const OWN_VECTORS: usize = 3;
/// The release program with its threads, and the unused ends of huge pages.
const PROGRAM_BYTES: u64 = 50_000_000;
/// A sample's label, and its places in the shard and in an epoch.
const SAMPLE_BYTES: f64 = 20.0;
/// The memory for parsing each byte of tokenizer.json.
const TOKENIZER_FACTOR: u64 = 17;

/// Estimates in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Footprint {
    /// The largest deployed worker or peer.
    pub trainer: u64,
    /// The largest deployed server; 0 among peers.
    pub server: u64,
    /// A simulation by plain calls on one thread, once its data is loaded.
    pub simulation: u64,
    /// The same with the program and the data.
    pub process: u64,
    /// What each further thread adds to that.
    pub thread: u64,
    /// What actors add to that, where a run has them by default.
    pub actors: u64,
}

/// The terms of the estimates.
#[doc(hidden)]
pub struct Needs<'a> {
    plan: &'a Plan,
    learner: &'a dyn Learner,
    /// The vectors of each deployed node, apart from those of a step.
    held: Vec<u32>,
    /// Those of a simulation, whose nodes share what they send each other.
    shared: usize,
    /// One copy of these weights serves all nodes and threads of a process.
    frozen: u64,
    base: u64,
    sample_bytes: f64,
    tokenizer: u64,
}

impl<'a> Needs<'a> {
    pub fn of(plan: &'a Plan, learner: &'a dyn Learner, registry: &Registry) -> Result<Self, OptionError> {
        let optimizer = &plan.learning.rule.optimizer;
        let remembered = if optimizer.persistent() { optimizer.moments() } else { 0 };
        let (mut held, mut shared) = (vec![OWN_VECTORS as u32; plan.nodes.len()], 0);
        for (index, node) in plan.nodes.iter().enumerate() {
            if let Some(tier) = node.role.tier().map(|tier| &plan.tiers[tier]) {
                let (row, choice) = registry.policies.resolve(&tier.policy)?;
                let built = (row.build)(&choice, registry)?;
                let Vectors { kept, up, served, down } =
                    registry.method_of_tier(tier)?.map(|m| m.vectors()).unwrap_or_default();
                let kept = kept + remembered + usize::from(tier.compress_up.is_some());
                let children = node.children.len();
                let at_once = if built.rounds { built.policy.updates(children) } else { children };
                let moments = match tier
                    .optimizer
                    .as_ref()
                    .map(|choice| registry.optimizers.resolve(choice))
                    .transpose()?
                {
                    Some((row, choice)) => (row.build)(&choice, registry)?.slots(),
                    None => 0,
                };
                // A method aggregates its own vectors too, and copies the model and its state.
                let method = if served > 0 { 1 + served + up } else { 0 };
                // An update in integers, its mask, and their encoding.
                let masking = if tier.secure.is_some() { 3 } else { 0 };
                // Models are aggregated as their differences from the server's.
                let differences = if tier.update == UpdateKind::Model && built.rounds { at_once } else { 0 };
                let own =
                    OWN_VECTORS + served + moments + method + masking + differences + at_once * (1 + up);
                // A checkpoint holds the old state while the next commit makes a new one.
                let writes =
                    plan.deploy.settings.checkpoint_every > 0 && plan.keeps_checkpoints(NodeId(index as u32));
                held[index] = (own + if writes { 1 + served + moments } else { 0 }) as u32;
                // A gradient needs no copy of the model to step on, and is sent as it is.
                let spared =
                    if tier.update == UpdateKind::Gradient && tier.compress_up.is_none() { 2 } else { 0 };
                // Children follow their parents, so a local server's entry is replaced.
                node.children.iter().for_each(|child| {
                    held[child.index()] =
                        (OWN_VECTORS + 2 * kept + up + down + masking - remembered - spared) as u32
                });
                shared += own + children * kept;
            } else if node.role == Role::Peer {
                held[index] += (remembered + node.neighbours.len()) as u32;
                shared += OWN_VECTORS + remembered;
            }
        }
        let frozen = learner.capabilities().frozen.map_or(0, |frozen| 4 * frozen.params_len() as u64);
        let base = learner.capabilities().pretrained.map_or(0, |base| base.bytes());
        let sample_bytes = learner.capabilities().data.map_or(0.0, |data| data.sample_bytes() + SAMPLE_BYTES);
        Ok(Self {
            plan,
            learner,
            held,
            shared,
            frozen,
            base,
            sample_bytes,
            tokenizer: tokenizer_bytes(plan).unwrap_or(0),
        })
    }

    /// The test and validation samples of a site, or of all.
    fn evaluated(&self, site: Option<NodeId>) -> usize {
        self.learner.capabilities().scoring.map_or(0, |scoring| scoring.evaluated_len(site))
    }

    /// The samples of a deployed node.
    pub fn data(&self, node: NodeId) -> u64 {
        let evaluated = match self.plan.learning.sites {
            Some(_) => self.evaluated(Some(node)),
            None if self.plan.nodes[node.index()].parent.is_none() => self.evaluated(None),
            None => 0,
        };
        ((self.learner.shard_len(node) + evaluated) as f64 * self.sample_bytes) as u64
    }

    /// What a deployed node needs to tokenise its own text. It is free again before training.
    pub fn tokenizer(&self, node: NodeId) -> u64 {
        if self.plan.nodes[node.index()].role.trains() && !self.plan.pushes_samples() {
            self.tokenizer
        } else {
            0
        }
    }

    /// Refuses a deployed node whose model cannot fit in this process beside its data.
    pub fn ensure(&self, id: NodeId) -> Result<(), OptionError> {
        // These nodes hold only a part of the model.
        if self.plan.learning.split.is_some() {
            return Ok(());
        }
        let node = &self.plan.nodes[id.index()];
        let step = if node.role.trains() { self.step(self.batch(id)) } else { 0 };
        let what = format!("the node `{}` with {} parameters", node.name, self.learner.params_len());
        ensure(self.resident(id).saturating_add(step), &what, self.learner)
    }

    fn vectors(&self, count: usize) -> u64 {
        (count as u64).saturating_mul(4 * self.learner.params_len() as u64)
    }

    pub fn batch(&self, node: NodeId) -> usize {
        self.learner.batch_of(node).min(self.learner.shard_len(node)).max(1)
    }

    /// The buffers of a gradient step.
    pub fn step(&self, batch: usize) -> u64 {
        let buffers =
            (self.learner.operations(batch).working_set as u64).saturating_sub(self.frozen + self.base);
        buffers.max(self.vectors(2)) + self.vectors(self.plan.learning.rule.optimizer.moments())
    }

    /// The weights and updates that a deployed node holds between steps.
    pub fn resident(&self, node: NodeId) -> u64 {
        let (own, vectors) = (&self.plan.nodes[node.index()], self.vectors(self.held[node.index()] as usize));
        // Sites evaluate for their server, which then holds no base.
        let base = if own.role.trains() || self.plan.learning.sites.is_none() { self.base } else { 0 };
        let holders = self.plan.holders().count();
        let vectors = match node.index() < holders {
            true => (self.vectors(self.held[0] as usize) / holders as u64).max(self.vectors(OWN_VECTORS)),
            false => vectors,
        };
        vectors.saturating_add(self.frozen + base)
    }
}

impl Footprint {
    /// Of a plan.
    ///
    /// # Errors
    /// A policy of the plan is not in this registry.
    pub fn of(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Result<Self, OptionError> {
        let needs = Needs::of(plan, learner, registry)?;
        let ids = || (0..plan.nodes.len() as u32).map(NodeId);
        let step = needs.step(ids().map(|id| needs.batch(id)).max().unwrap_or(1));
        let largest = |trains: bool| {
            let of_kind = ids().filter(|id| plan.nodes[id.index()].role.trains() == trains);
            let largest = of_kind.rev().max_by_key(|id| (needs.held[id.index()], learner.shard_len(*id)));
            largest.map_or(0, |id| {
                let model = needs.resident(id).saturating_add(if trains { step } else { 0 });
                model.max(needs.tokenizer(id)).saturating_add(PROGRAM_BYTES + needs.data(id))
            })
        };
        let (tensors, thread) = if plan.timing_only { (0, 0) } else { (needs.vectors(needs.shared), step) };
        let nodes = plan.nodes.len() as u64;
        let simulation = tensors.saturating_add(nodes * NODE_BYTES + thread + needs.frozen + needs.base);
        // Validation samples leave a hole among the training samples, and are about half of those evaluated.
        let held_out = needs.evaluated(None) * (2 + usize::from(learner.has_validation())) / 2;
        let samples = if plan.timing_only {
            0
        } else {
            ids().map(|id| learner.shard_len(id)).sum::<usize>() + held_out
        };
        // Quantiles keep every number until the table is loaded.
        let quantiles = if plan.learning.data.options.contains_key("bins") { 1.2 } else { 1.0 };
        let data = (quantiles * samples as f64 * needs.sample_bytes) as u64;
        Ok(Self {
            trainer: largest(true),
            server: largest(false),
            simulation,
            process: simulation.max(needs.tokenizer).saturating_add(PROGRAM_BYTES + data),
            thread,
            actors: if RunnerKind::Auto.has_actors(plan.nodes.len()) { nodes * ACTOR_BYTES } else { 0 },
        })
    }
}

/// The operations of a node's gradient step, by which profiles state their range.
#[doc(hidden)]
#[must_use]
pub fn step_flops(learner: &dyn Learner, node: NodeId) -> f64 {
    3.0 * learner.cost().forward_flops * learner.batch_of(node).min(learner.shard_len(node)) as f64
}

/// Refuses a simulation that cannot fit in this process.
///
/// # Errors
/// [`OptionError`] with the estimate and the limit.
pub fn ensure_simulation(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Result<(), OptionError> {
    let what = format!("simulating {} nodes with {} parameters", plan.nodes.len(), learner.params_len());
    ensure(Footprint::of(plan, learner, registry)?.simulation, &what, learner)
}

fn ensure(bytes: u64, what: &str, learner: &dyn Learner) -> Result<(), OptionError> {
    hcddl_learn::memory::ensure(bytes, what).map_err(|mut error| {
        if learner.capabilities().pretrained.is_some() {
            let first = "`model.recompute: true` saves memory and keeps the result; `model.quantise` and a lower `dataset.length` or `model.lora.rank` save more; otherwise ";
            error.hint.insert_str(0, first);
        }
        error
    })
}

fn tokenizer_bytes(plan: &Plan) -> Option<u64> {
    let data = plan.data_abilities().is_tokenised.then(|| plan.dataset())?.ok()?;
    Some(TOKENIZER_FACTOR * data.text_model?.tokenizer.len() as u64)
}

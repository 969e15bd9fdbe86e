//! The memory that a plan will need, estimated before it runs: a gradient step's buffers and the vectors as long as the model that a
//! node holds at once. The program itself and the data set come on top, and so do the moments of a server's optimiser and
//! what secure aggregation keeps. A split network is counted as a whole one.

use crate::measure::outcome::RunnerKind;
use crate::plan::{Plan, Role};
use crate::registry::Registry;
use hcddl_domain::{NodeId, OptionError};
use hcddl_learn::Learner;
use hcddl_protocol::policy::local::Vectors;

/// What a simulated node costs without tensors, with its connections and events (`cargo bench --bench table -- 131,072`), and what its
/// actor adds.
const NODE_BYTES: u64 = 2800;
const ACTOR_BYTES: u64 = 16_000;
/// Vectors of every node: the model that it has, the one that comes, and what it makes of them.
const OWN_VECTORS: usize = 3;

/// Estimates in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Footprint {
    /// The largest deployed worker or peer.
    pub trainer: u64,
    /// The largest deployed server; 0 among peers.
    pub server: u64,
    /// A simulation by plain calls on one thread.
    pub simulation: u64,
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
                let own = OWN_VECTORS + served + at_once * (1 + up);
                held[index] = own as u32;
                // Children follow their parents, so a local server's entry is replaced.
                node.children.iter().for_each(|child| held[child.index()] += (kept + up + down) as u32);
                shared += own + children * kept;
            } else if node.role == Role::Peer {
                held[index] += (remembered + node.neighbours.len()) as u32;
                shared += OWN_VECTORS + remembered;
            }
        }
        let frozen = learner.capabilities().frozen.map_or(0, |frozen| 4 * frozen.params_len() as u64);
        let base = learner.capabilities().pretrained.map_or(0, |base| base.bytes());
        Ok(Self { plan, learner, held, shared, frozen, base })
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
        let largest = |trains: bool| {
            let of_kind = ids().filter(|id| plan.nodes[id.index()].role.trains() == trains);
            of_kind.max_by_key(|id| needs.held[id.index()]).map_or(0, |id| needs.resident(id))
        };
        let step = needs.step(ids().map(|id| needs.batch(id)).max().unwrap_or(1));
        let (tensors, thread) = if plan.timing_only { (0, 0) } else { (needs.vectors(needs.shared), step) };
        let nodes = plan.nodes.len() as u64;
        Ok(Self {
            trainer: largest(true) + step,
            server: largest(false),
            simulation: tensors.saturating_add(nodes * NODE_BYTES + thread + needs.frozen + needs.base),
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
            error.hint +=
                "; a lower `dataset.length` or `model.lora.rank`, `model.recompute: true` and `model.quantise` save memory";
        }
        error
    })
}

/// Refuses a deployed node that cannot fit in this process. The plan's largest node may be elsewhere, so this counts only what
/// the node certainly needs.
///
/// # Errors
/// As [`ensure_simulation`].
pub fn ensure_node(plan: &Plan, learner: &dyn Learner, id: NodeId) -> Result<(), OptionError> {
    // These nodes hold only a part of the model.
    if plan.learning.split.is_some() {
        return Ok(());
    }
    let (node, params) = (&plan.nodes[id.index()], learner.params_len() as u64);
    let batch = node.shard.map(|_| learner.batch_of(id).min(learner.shard_len(id)).max(1));
    let step = batch.map_or(0, |batch| learner.operations(batch).working_set as u64);
    let what = format!("the node `{}` with {params} parameters", node.name);
    ensure(step.saturating_add(4 * params * OWN_VECTORS as u64), &what, learner)
}

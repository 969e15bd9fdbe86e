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

impl Footprint {
    /// Of a plan.
    ///
    /// # Errors
    /// A policy of the plan is not in this registry.
    pub fn of(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Result<Self, OptionError> {
        let vectors = |count: usize| (count as u64).saturating_mul(4 * learner.params_len() as u64);
        let optimizer = &plan.learning.rule.optimizer;
        let remembered = if optimizer.persistent() { optimizer.moments() } else { 0 };
        // Numbers of vectors: of the largest of each kind, and of a simulation, whose nodes share what they send each other.
        let (mut trainer, mut server, mut all) = (0, 0, 0);
        for node in &plan.nodes {
            if let Some(tier) = node.role.tier().map(|tier| &plan.tiers[tier]) {
                let (row, choice) = registry.policies.resolve(&tier.policy)?;
                let built = (row.build)(&choice, registry)?;
                let Vectors { kept, up, served, down } =
                    registry.method_of_tier(tier)?.map(|m| m.vectors()).unwrap_or_default();
                let kept = kept + remembered + usize::from(tier.compress_up.is_some());
                let children = node.children.len();
                let at_once = if built.rounds { built.policy.updates(children) } else { children };
                let held = OWN_VECTORS + served + at_once * (1 + up);
                (trainer, server) = (trainer.max(kept + up + down), server.max(held));
                all += held + children * kept;
            } else if node.role == Role::Peer {
                trainer = trainer.max(remembered + node.neighbours.len());
                all += OWN_VECTORS + remembered;
            }
        }
        let batches = (0..plan.nodes.len() as u32)
            .map(NodeId)
            .map(|id| learner.batch_of(id).min(learner.shard_len(id)));
        let buffers = learner.operations(batches.max().unwrap_or(1).max(1)).working_set as u64;
        // One copy serves all nodes and threads of a process.
        let frozen = learner.capabilities().frozen.map_or(0, |frozen| 4 * frozen.params_len() as u64);
        let base = learner.capabilities().pretrained.map_or(0, |base| base.bytes());
        // Sites evaluate for their server, which then holds no base.
        let (frozen, on_server) =
            (frozen + base, if plan.learning.sites.is_some() { frozen } else { frozen + base });
        let step = buffers.saturating_sub(frozen).max(vectors(2)) + vectors(optimizer.moments());
        let (tensors, thread) = if plan.timing_only { (0, 0) } else { (vectors(all), step) };
        let nodes = plan.nodes.len() as u64;
        Ok(Self {
            trainer: frozen + step + vectors(OWN_VECTORS + trainer),
            server: if server == 0 { 0 } else { on_server + vectors(server) },
            simulation: tensors.saturating_add(nodes * NODE_BYTES + thread + frozen),
            thread,
            actors: if RunnerKind::Auto.has_actors(plan.nodes.len()) { nodes * ACTOR_BYTES } else { 0 },
        })
    }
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
                "; a lower `dataset.length` or `model.lora.rank`, and `model.recompute: true`, save memory";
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

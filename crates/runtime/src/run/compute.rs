//! Modelled compute time: what a job costs, and how jobs of one host share its cores and its memory. How long a job takes
//! on an idle host, the chain of rules decides ([`super::rules`]).

mod counted;
mod evaluation;
mod first_epoch;
mod noise;

pub use counted::counted_cost;
pub use evaluation::evaluation_cost;
pub use noise::noise_seconds;

use super::rules::{Beginning, Chain, ChainState, Took};
use evaluation::SiteJobs;
use first_epoch::FirstEpoch;
use hcddl_cluster::device::efficiency::LARGE_STEP;
use hcddl_cluster::device::{JobCost, Predicted, Profile, SlowPhases, Temperature};
use hcddl_cluster::net::{FabricState, FlowId, FlowSpec, PortId, Ports, Way};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::cache::prefetch;
use hcddl_domain::work::{Around, Cost, HalfStep, SliceStep, SliceWay, Train, UpdateKind};
use hcddl_domain::{Data, HostId, JobId, NodeId, Params, Span, Time};
use hcddl_learn::{HalfSizes, Learner};
use hcddl_plan::plan::{Contention, NodePlan, Plan, Role};
use hcddl_protocol::compress::Codec;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::work::Work;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What the compute model knows while it runs, and what the chain of rules knows of nodes: their checkpoints have lain
/// together since before the chain was one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ComputeState {
    /// Jobs begun by each node: names the draws of the next one.
    begun: Vec<u64>,
    /// Factors of `slow_down` faults.
    slowed: BTreeMap<NodeId, f64>,
    phases: BTreeMap<HostId, SlowPhases>,
    temperatures: BTreeMap<HostId, Temperature>,
    /// Jobs that share the cores of a host, by their flow.
    shared: BTreeMap<u64, u64>,
    next_flow: u64,
    fabric: FabricState,
    /// The shortest counted job of each node.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    shortest: BTreeMap<NodeId, Span>,
    /// The operations of the smallest of all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    least_flops: Option<f64>,
    /// Whether any of those jobs multiplied matrices.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_counted: bool,
}

/// See the module.
pub struct Compute<'a> {
    plan: &'a Plan,
    cost: Cost,
    /// See [`step_cost`].
    step: Cost,
    /// Samples in a batch, and what tables of efficiencies say of a job: once for each kind of device and size of batch.
    kinds: Vec<(usize, Option<Predicted>)>,
    /// The place of each node among these.
    kind_of: Vec<u32>,
    /// The parts of a network that is split.
    halves: Option<HalfSizes>,
    /// Each slice's share of a step, where workers compute one after the other.
    slices: Vec<f64>,
    /// Operations and bytes for each element, by codec.
    codecs: Vec<(f64, f64)>,
    /// Cores and memory as constraints, when jobs of some host can get in each other's way.
    cores: Option<Box<dyn hcddl_cluster::net::Fabric>>,
    crowded: Vec<bool>,
    first_epoch: Option<FirstEpoch>,
    sites: SiteJobs,
    pub state: ComputeState,
}

/// Core-nanoseconds per second of one core.
const CORE_RATE: f64 = 1e9;

/// The cost of a fully trained model whose steps are as expensive as this learner's. Frozen weights are still read, but they
/// shorten the backward pass.
fn step_cost(learner: &dyn Learner, cost: Cost) -> Cost {
    let Some(frozen) = learner.capabilities().frozen else { return cost };
    let share = frozen.step_share();
    Cost {
        forward_flops: share * cost.forward_flops,
        activation_bytes: share * cost.activation_bytes,
        params: (share * (cost.params + frozen.params_len()) as f64) as usize,
        ..cost
    }
}

/// What a device's table says of a learner's jobs. The engine chooses its threads by the size of the whole model, so a
/// step that only freezing has made small is predicted as one of several, which together are large again.
fn predict(device: &Profile, learner: &dyn Learner, batch: usize) -> Option<Predicted> {
    let mut operations = learner.operations(batch);
    let share = learner.capabilities().frozen.map_or(1.0, |frozen| frozen.step_share());
    let steps = if operations.flops() / share >= LARGE_STEP { share.recip().ceil() } else { 1.0 };
    operations.step = vec![operations.step; steps as usize].concat();
    device.predicted(&operations).map(|found| Predicted { step: found.step / steps, ..found })
}

impl<'a> Compute<'a> {
    pub fn new(plan: &'a Plan, learner: &dyn Learner, codecs: &[Arc<dyn Codec>]) -> Self {
        let codecs: Vec<_> = codecs.iter().map(|c| c.cost_per_element()).collect();
        let mut nodes_of_host = vec![0u32; plan.hosts.len()];
        plan.nodes.iter().for_each(|n| nodes_of_host[n.host.index()] += 1);
        // Servers and peers encode and decode for many others at once.
        let mut several = vec![false; plan.hosts.len()];
        let coding = plan.nodes.iter().filter(|node| !codecs.is_empty() && node.role != Role::Worker);
        coding.for_each(|node| several[node.host.index()] = true);
        // A site evaluates on a thread of its own, which slows its training only if the device has no other.
        let sites = SiteJobs::of(plan, learner);
        for site in sites.evaluations.keys().filter(|_| !plan.behaviour().has(Legacy::FreeSiteEvaluation)) {
            let host = plan.nodes[site.index()].host.index();
            several[host] |=
                plan.hosts[host].device.threads == 1 && plan.hosts[host].device.flops_per_second.is_finite();
        }
        let crowded: Vec<bool> = plan
            .hosts
            .iter()
            .zip(nodes_of_host)
            // Jobs that could run side by side still share memory.
            .zip(several)
            .map(|((host, nodes), several)| {
                several
                    || nodes > host.device.cores.max(1)
                    || nodes > 1 && host.device.memory_bytes_per_second.is_finite()
            })
            .collect();
        // The cores of each host, then its memory, which gives one job after another all that it has.
        let cores_of = plan.hosts.iter().map(|h| f64::from(h.device.cores.max(1)) * CORE_RATE);
        let capacities: Vec<f64> = cores_of.chain(plan.hosts.iter().map(|_| CORE_RATE)).collect();
        let fair = Contention::FairShare { unfairness: 0.0 };
        let cores = crowded.contains(&true).then(|| hcddl_cluster::net::build(&fair, &capacities, 0));
        let cost = learner.cost();
        let of_node = |id| learner.batch_of(id).min(learner.shard_len(id).max(1));
        let mut batches: Vec<usize> = (0..plan.nodes.len()).map(|i| of_node(NodeId(i as u32))).collect();
        // Servers of a split network compute on the batches of workers.
        let largest = batches.iter().copied().max().unwrap_or(1);
        let without = plan.nodes.iter().zip(&mut batches).filter(|(node, _)| node.shard.is_none());
        without.for_each(|(_, batch)| *batch = largest);
        let (kinds, kind_of) = predictions(plan, learner, &batches);
        let state = ComputeState { begun: vec![0; plan.nodes.len()], ..ComputeState::default() };
        let halves = learner.halves();
        let slices = learner.slices().iter().map(|slice| slice.share).collect();
        Self {
            plan,
            cost,
            step: step_cost(learner, cost),
            kinds,
            kind_of,
            halves,
            slices,
            codecs,
            cores,
            crowded,
            sites,
            first_epoch: FirstEpoch::of(learner, plan.nodes.len()),
            state,
        }
    }

    /// Its state, with what the chain knows of nodes.
    pub fn save(&self, chain: &ChainState) -> ComputeState {
        let fabric = self.cores.as_ref().map(|c| c.save()).unwrap_or_default();
        let ChainState { slowed, phases, temperatures, .. } = chain.clone();
        ComputeState { fabric, slowed, phases, temperatures, ..self.state.clone() }
    }

    /// Continues from a state; puts what is the chain's there.
    pub fn load(&mut self, mut state: ComputeState, chain: &mut ChainState) {
        if let Some(cores) = &mut self.cores
            && state.fabric != FabricState::Empty
        {
            cores.load(std::mem::take(&mut state.fabric));
        }
        chain.slowed = std::mem::take(&mut state.slowed);
        chain.phases = std::mem::take(&mut state.phases);
        chain.temperatures = std::mem::take(&mut state.temperatures);
        self.state = state;
    }

    /// Asks for the memory that [`Self::duration`] reads of a node.
    pub fn prefetch(&self, node: NodeId) {
        prefetch(&self.kind_of[node.index()]);
        prefetch(&self.state.begun[node.index()]);
    }

    /// How long a job takes on its node's device when nothing else runs there.
    pub fn duration(
        &mut self,
        now: Time,
        node: NodeId,
        job: JobId,
        work: &JobSpec,
        chain: &mut Chain<'_>,
    ) -> Took {
        let cost = self.job_cost(node, work);
        let begun = &mut self.state.begun[node.index()];
        // Evaluations must not shift the draws of training.
        let is_counted = !matches!(work, JobSpec::Evaluate(_));
        *begun += u64::from(is_counted);
        let number = if is_counted { *begun } else { job.0 };
        chain.job(&Beginning { now, node, job, number, work: &work.encoded(), cost: &cost, factor: 1.0 })
    }

    /// Floating-point operations of a job.
    pub fn flops(&self, node: NodeId, work: &JobSpec) -> f64 {
        self.job_cost(node, work).flops
    }

    /// The cost of a plain training job, after the first epoch.
    pub fn training_cost(&self, node: NodeId, steps: u64) -> JobCost {
        let job =
            Train { cursor: u64::from(u32::MAX), ..Train::new(Params::absent(0), steps, UpdateKind::Model) };
        self.work_cost(node, &Work::Train(job))
    }

    pub fn job_cost(&self, node: NodeId, work: &JobSpec) -> JobCost {
        match work {
            JobSpec::Work(work) => self.work_cost(node, work),
            JobSpec::Evaluate(job) => match self.sites.baselines.get(&node).filter(|_| job.is_baseline) {
                Some(baseline) => self.training_cost(node, baseline.times(job.version.0).total_steps()),
                None => self.sites.evaluations.get(&node).copied().unwrap_or(JobCost::fold(0, 0)),
            },
        }
    }

    fn work_cost(&self, node: NodeId, work: &Work) -> JobCost {
        match work {
            Work::Train(job) => {
                let batch = self.batch(node);
                let seconds = |found: Predicted| found.step * job.extra.with(job.steps) as f64 + found.job;
                let cost = JobCost::training(&Cost { batch, ..self.step }, job.extra.with(job.steps));
                let Around { kept, beside } = &job.around;
                // What the node's algorithm does with its vectors, about once for each step.
                let values: usize = kept.iter().chain(beside).map(Params::len).sum();
                let vectors =
                    if values == 0 { 0 } else { (values + self.cost.params / 2) / self.cost.params };
                let around = JobCost::fold(vectors, self.cost.params);
                let times = if vectors == 0 { 0.0 } else { job.steps as f64 };
                let (flops, bytes) = (cost.flops + times * around.flops, cost.bytes + times * around.bytes);
                let memory = self.device(node).memory_bytes_per_second;
                let predicted = self.predicted(node).map(seconds);
                let predicted = predicted.map(|seconds| seconds + times * around.bytes / memory);
                let mut cost = JobCost { predicted, flops, bytes, ..cost };
                if let Some(first) = &self.first_epoch {
                    first.add(&mut cost, (node, batch), job, self.device(node));
                }
                if self.plan.learning.rule.privacy.is_some_and(|privacy| privacy.noise > 0.0) {
                    noise::add(self.plan, node, cost.steps as f64 * self.cost.params as f64, &mut cost);
                }
                cost
            }
            Work::Fold(job) => {
                let count = job.inputs.len();
                let len = job.inputs.first().map_or(0, |input| input.tensor.len());
                let cost = JobCost::fold(count, len);
                let passes = job.rule.passes(count);
                let mut cost = JobCost { flops: passes * cost.flops, bytes: passes * cost.bytes, ..cost };
                if job.rule.privacy().is_some_and(|privacy| privacy.noise > 0.0) {
                    noise::add(self.plan, node, len as f64, &mut cost);
                }
                cost
            }
            Work::Encode { tensor, codec, .. } => self.coding(*codec, tensor.len()),
            // Reads what came and writes each value.
            Work::Decode { data, .. } => {
                let len = match data {
                    Data::Dense(params) => params.len(),
                    Data::Coded(coded) => coded.len,
                };
                JobCost::coding((1.0, 4.0 + data.bytes() as f64 / len.max(1) as f64), len)
            }
            Work::Half(step) => self.half_cost(node, step),
            Work::Slice(step) => self.slice_cost(node, step),
            Work::Mask(job) => JobCost::coding(job.cost(), 1),
            Work::Pieces(job) => JobCost::coding(job.cost(), 1),
            Work::Unmask(job) => JobCost::coding(job.cost(), 1),
        }
    }

    /// A step back through the first layers runs them forward again: what they left behind was not kept.
    fn half_cost(&self, node: NodeId, step: &HalfStep) -> JobCost {
        let Some(HalfSizes { costs, last, .. }) = &self.halves else { return JobCost::fold(0, 0) };
        let [front, top] = *costs;
        let (cost, whose, part) = match step {
            HalfStep::Forward { .. } => (front, node, 1.0 / 3.0),
            HalfStep::Between { client, slope: None, .. } => (top, *client, 1.0 / 3.0),
            HalfStep::Middle { client, .. } | HalfStep::Between { client, .. } => (top, *client, 1.0),
            HalfStep::Last { .. } => (last.map_or(top, |last| last.cost), node, 1.0),
            HalfStep::Backward { .. } => (front, node, 1.0),
        };
        let batch = self.batch(whose);
        let whole = JobCost::training(&Cost { batch, ..cost }, 1);
        // Of a step of the whole network, by operations.
        let share = part * cost.forward_flops / self.cost.forward_flops.max(1.0);
        let relative = batch as f64 / self.batch(node) as f64;
        let predicted = self.predicted(node).map(|found| share * relative * found.step);
        JobCost { flops: part * whole.flops, bytes: part * whole.bytes, share, predicted, ..whole }
    }

    /// Forward a third of the slice's share of a whole step, back the rest; the step's own costs come with the loss.
    fn slice_cost(&self, node: NodeId, step: &SliceStep) -> JobCost {
        let whole =
            self.work_cost(node, &Work::Train(Train::new(step.params.clone(), 1, UpdateKind::Gradient)));
        let part = match step.way {
            SliceWay::Forward => 1.0 / 3.0,
            SliceWay::Turn => 1.0,
            SliceWay::Back(..) => 2.0 / 3.0,
        };
        let share = part * self.slices.get(step.slice).copied().unwrap_or(0.0);
        let predicted = whole.predicted.map(|seconds| share * seconds);
        JobCost { flops: share * whole.flops, bytes: share * whole.bytes, share, predicted, ..whole }
    }

    fn batch(&self, node: NodeId) -> usize {
        self.kinds[self.kind_of[node.index()] as usize].0
    }

    fn predicted(&self, node: NodeId) -> Option<Predicted> {
        self.kinds[self.kind_of[node.index()] as usize].1
    }

    fn coding(&self, codec: u16, len: usize) -> JobCost {
        JobCost::coding(self.codecs[usize::from(codec)], len)
    }

    fn device(&self, node: NodeId) -> &'a Profile {
        &self.plan.hosts[self.plan.nodes[node.index()].host.index()].device
    }

    /// Whether jobs of a node's host share its cores or its memory.
    pub fn is_crowded(&self, node: NodeId) -> bool {
        self.crowded[self.plan.nodes[node.index()].host.index()]
    }

    /// Whether memory decides how long a job takes.
    pub fn waits_for_memory(&self, node: NodeId, work: &JobSpec) -> bool {
        let device = self.device(node);
        if self.has_step_time(node) && work.training().is_some() {
            return false;
        }
        match (work.training(), self.predicted(node)) {
            (Some(_), Some(found)) => found.memory_share >= 0.5,
            _ => {
                let JobCost { flops, bytes, .. } = self.job_cost(node, work);
                bytes / device.memory_bytes_per_second > flops / device.flops_per_second
            }
        }
    }

    /// Starts a job on a crowded host, one that waits for `memory` or not; its end comes from [`Compute::next_end`].
    pub fn start_shared(&mut self, now: Time, node: NodeId, duration: Span, key: u64, memory: bool) {
        let host = self.plan.nodes[node.index()].host;
        self.state.next_flow += 1;
        let flow = self.state.next_flow;
        self.state.shared.insert(flow, key);
        let mut ports = Ports::from_slice(&[PortId(host.0)]);
        if memory {
            ports.push(PortId(self.plan.hosts.len() as u32 + host.0));
        }
        let way = Way::default();
        let spec = FlowSpec { bytes: duration.0, ports, weight: 1.0, rate_max: CORE_RATE, way };
        self.cores.as_mut().expect("some host is crowded").start(now, FlowId(flow), spec);
    }

    /// The end of the next job on a crowded host.
    pub fn next_end(&mut self) -> Option<(Time, FlowId)> {
        if self.state.shared.is_empty() { None } else { self.cores.as_mut()?.next() }
    }

    /// Takes the job that [`Compute::next_end`] announced.
    pub fn complete(&mut self, now: Time, flow: FlowId) -> u64 {
        self.cores.as_mut().expect("some host is crowded").complete(now, flow);
        self.state.shared.remove(&flow.0).expect("only running jobs end")
    }

    /// Gives up a job on a crowded host.
    pub fn cancel_shared(&mut self, now: Time, key: u64) {
        let flow = self.state.shared.iter().find(|(_, k)| **k == key).map(|(flow, _)| *flow);
        if let (Some(flow), Some(cores)) = (flow, &mut self.cores) {
            cores.cancel(now, FlowId(flow));
            self.state.shared.remove(&flow);
        }
    }
}

/// The steps and the duration of a job that ends with the step that is running after `elapsed`.
pub fn until_next_step(steps: u64, duration: Span, elapsed: Span) -> (u64, Span) {
    let (all, duration) = (u128::from(steps.max(1)), u128::from(duration.0));
    let done = (all * u128::from(elapsed.0) / duration.max(1) + 1).min(all);
    (done as u64, Span((duration * done / all) as u64).max(elapsed))
}

/// What devices make of a step on their batches, once for each kind of device and size of batch; and the place of each node among these.
fn predictions(
    plan: &Plan,
    learner: &dyn Learner,
    batches: &[usize],
) -> (Vec<(usize, Option<Predicted>)>, Vec<u32>) {
    let (mut kinds, mut known) = (Vec::new(), BTreeMap::new());
    let of_node = |(node, batch): (&NodePlan, &usize)| {
        let device = &plan.hosts[node.host.index()].device;
        let numbers =
            [device.flops_per_second, device.memory_bytes_per_second, device.cache_bytes].map(f64::to_bits);
        let measured = device.efficiency.as_ref().map(|table| (Arc::as_ptr(table), numbers, device.threads));
        *known.entry((*batch, measured)).or_insert_with(|| {
            kinds.push((*batch, measured.and_then(|_| predict(device, learner, *batch))));
            kinds.len() as u32 - 1
        })
    };
    let kind_of = plan.nodes.iter().zip(batches).map(of_node).collect();
    (kinds, kind_of)
}

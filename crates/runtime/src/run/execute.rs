//! Doing the work: the real computation behind a job. A pure function of the job and the run's learner and
//! codecs, so it may run on any thread at any time.

use super::client::Clients;
use super::disclosure::SiteGate;
use super::scoring::Evaluator;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::cache::prefetch;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::{
    Activations, Around, HalfMade, HalfStep, Honest, Passed, SliceMade, SliceStep, SliceWay, UpdateKind,
};
use hcddl_domain::{Coded, Data, NodeId, OptionError, Params, Seeds, Stream};
use hcddl_learn::capability::PrivateTraining;
use hcddl_learn::disclosure::Gate;
use hcddl_learn::group::{Groups, Member};
use hcddl_learn::privacy::Noise;
use hcddl_learn::{GoOn, Learner, Made};
use hcddl_plan::factory::codecs;
use hcddl_plan::measure::calibration::multiplier;
use hcddl_plan::measure::evaluation::clients;
use hcddl_plan::plan::{NodePlan, Plan, Role, TierPlan};
use hcddl_plan::registry::{Host, Registry};
use hcddl_protocol::attack::Lie;
use hcddl_protocol::compress::Codec;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::parts::Cut;
use hcddl_protocol::node::work::{Outcome, Train, Trained, Work};
use hcddl_protocol::policy::{LocalMethod, fold, local};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use thin_vec::thin_vec;

/// What jobs need besides their own description.
#[derive(Clone)]
pub struct Tools {
    pub learner: Arc<dyn Learner>,
    /// Those of the plan, and where several servers hold the model the same for each part of it ([`Plan::codec_of`]).
    pub codecs: Arc<Vec<Arc<dyn Codec>>>,
    /// Where the model's running statistics lie.
    pub statistics: Arc<[Range<usize>]>,
    /// Values of each tensor of the model.
    tensors: Arc<[usize]>,
    names: Arc<fold::Names>,
    pub seeds: Seeds,
    pub timing_only: bool,
    /// Samples in a batch of each node, in a timing-only run.
    batches: Arc<[u32]>,
    /// What several servers hold of the model, if they do.
    parts: Arc<[Part]>,
    /// What each node does around its training jobs.
    methods: Methods,
    clients: Option<Arc<Clients>>,
    /// Who lies about what it has computed.
    lies: Arc<[Lie]>,
    host: Option<Arc<dyn Host>>,
    /// Where DP-SGD draws from, on nodes that do not use the plain seeds.
    pub(super) noise: BTreeMap<NodeId, NoiseSource>,
    /// The noise multipliers that were calibrated to a budget.
    multipliers: Arc<BTreeMap<NodeId, f64>>,
    private_ancestors: u64,
    /// Whether `noise` applies whatever the learner says.
    trains_secretly: bool,
    pub evaluator: Evaluator,
}

impl Tools {
    /// The tools of a plan.
    ///
    /// # Errors
    /// When a codec of the plan cannot be built (a checked plan always can).
    pub fn new(plan: &Plan, registry: &Registry, learner: Arc<dyn Learner>) -> Result<Self, OptionError> {
        let (statistics, tensors) = (learner.statistics(), learner.tensors());
        let part =
            |cut: &Cut, part| Part { len: cut.len_of(part), statistics: cut.within(part, &statistics) };
        let parts: Vec<Part> = match plan.cut(&tensors) {
            Some(cut) => (0..plan.holders().count()).map(|at| part(&cut, at)).collect(),
            None => Vec::new(),
        };
        let codecs = codecs(plan, registry, learner.as_ref())?;
        let (batch, timed) =
            (learner.cost().batch, 0..if plan.timing_only { plan.nodes.len() as u32 } else { 0 });
        Ok(Self {
            parts: parts.into(),
            tensors: tensors.iter().map(|(_, shape)| shape.iter().product()).collect(),
            methods: methods(plan, registry, &tensors, &statistics)?,
            clients: Clients::of(plan, learner.as_ref()),
            names: Arc::new(fold::Names {
                behaviour: plan.behaviour(),
                clients: BTreeMap::new(),
                hides_losses: plan.is_private(),
                seed: Some(plan.seeds.data),
            }),
            lies: plan.attacks.as_slice().into(),
            batches: timed.map(|node| batch.min(learner.shard_len(NodeId(node))) as u32).collect(),
            multipliers: Arc::new(
                clients(plan)
                    .filter_map(|node| Some((node, multiplier(plan, learner.as_ref(), node)?)))
                    .collect(),
            ),
            evaluator: Evaluator::new(plan, &learner),
            learner,
            statistics: statistics.into(),
            codecs: Arc::new(codecs),
            seeds: plan.seeds,
            timing_only: plan.timing_only,
            host: registry.host.clone(),
            noise: BTreeMap::new(),
            private_ancestors: plan.private_ancestors(),
            trains_secretly: plan.trains_secretly(),
        })
    }

    /// Keeps the draws of a user's server rule from following the scenario's seeds.
    pub fn unseed_rules(&mut self) {
        Arc::make_mut(&mut self.names).seed = None;
    }

    /// The tools of a process that holds one site under its owner's rules.
    #[must_use]
    pub fn behind(mut self, gate: Option<Gate>) -> Self {
        self.evaluator.gate = gate.map(|gate| Arc::new(SiteGate::new(gate, self.learner.as_ref())));
        self
    }

    #[inline]
    fn released(&self, mut outcome: Outcome) -> Outcome {
        self.evaluator.gate.iter().for_each(|gate| gate.outcome(&mut outcome));
        outcome
    }

    /// The learner and a node's noise, if that is not the plan's multiplier on the plain seeds.
    fn private_training(&self, node: NodeId) -> Option<(&dyn PrivateTraining, Noise)> {
        let multiplier = self.multipliers.get(&node).copied();
        let seeded = (multiplier.is_some() || self.private_ancestors > 0).then(NoiseSource::default);
        let source = self.noise.get(&node).cloned().or(seeded)?.repeated(self.private_ancestors);
        let learner = self.learner.capabilities().private_training?;
        (self.trains_secretly || learner.adds_own_noise()).then_some((learner, Noise { source, multiplier }))
    }

    /// What broke in a thing of the host's: nothing that follows means anything.
    #[inline]
    pub fn problem(&self) -> Option<String> {
        self.host.as_ref().and_then(|host| host.problem())
    }

    /// See [`Host::stops_on_evaluations`].
    pub fn stops_on_evaluations(&self) -> bool {
        self.host.as_ref().is_some_and(|host| host.stops_on_evaluations())
    }

    /// Asks for the memory that a timing-only job reads of a node.
    pub fn prefetch(&self, node: NodeId) {
        self.batches.get(node.index()).into_iter().for_each(prefetch);
    }

    /// Computes a job's result.
    pub fn execute(&self, node: NodeId, work: JobSpec) -> Outcome {
        self.execute_while(node, work, &|| true)
    }

    /// Puts a training job into a group with others, if that saves time.
    pub fn join(&self, groups: &mut Groups, node: NodeId, work: &JobSpec) -> Option<Member> {
        let job = work.training()?;
        let is_plain = self.method(node).is_none() && self.fits(node, job) && job.model.values().is_some();
        is_plain.then(|| self.learner.join(groups, node, job))?
    }

    /// As [`Tools::execute`], of a job that may have [joined](Tools::join) a group.
    pub fn execute_in(&self, member: Option<&Member>, node: NodeId, work: JobSpec) -> Outcome {
        match (member, work) {
            (Some(member), JobSpec::Work(Work::Train(job))) => {
                self.trained(node, &job, self.learner.train_in(member, node, &job))
            }
            (_, work) => self.execute(node, work),
        }
    }

    fn trained(&self, node: NodeId, job: &Train, result: Result<Trained, String>) -> Outcome {
        self.released(
            result.map_or_else(Outcome::Failed, |trained| Outcome::Trained(self.told(node, job, trained))),
        )
    }

    /// As [`Tools::execute`]; training ends after the current step when `go_on` says no, with the steps done so
    /// far, which are those of a job with fewer steps.
    pub fn execute_while(&self, node: NodeId, work: JobSpec, go_on: GoOn<'_>) -> Outcome {
        let work = match work {
            JobSpec::Work(work) => work,
            JobSpec::Evaluate(job) => {
                let mut evaluator = self.evaluator.clone();
                evaluator.noise = self.noise.get(&node).cloned().unwrap_or_default();
                return Outcome::Encoded { data: Data::Coded(evaluator.answer(node, &job)), residual: None };
            }
        };
        match work {
            Work::Train(job) if !self.fits(node, &job) => Outcome::Failed(format!(
                "its server sent a model of {} values, expected {}",
                job.model.len(),
                self.learner.params_len()
            )),
            Work::Train(job) if self.timing_only || job.model.values().is_none() => {
                let ask = || self.learner.cost().batch.min(self.learner.shard_len(node)) as u64;
                let batch = self.batches.get(node.index()).map_or_else(ask, |batch| u64::from(*batch));
                let vectors = self.method(node).map(LocalMethod::vectors).unwrap_or_default();
                let len = self.learner.params_len();
                let update = self.method(node).map_or(len, |method| method.fragment(job.round, len).len());
                let absent = |count| thin_vec![Params::absent(len); count];
                Outcome::Trained(Trained {
                    forward_passes: job.extra.with(job.steps) * batch,
                    around: Around { kept: absent(vectors.kept), beside: absent(vectors.up) },
                    ..Trained::new(Params::absent(update), job.steps, job.steps * batch)
                })
            }
            Work::Train(job) => {
                let train = |job: &Train| {
                    let privately = || {
                        self.private_training(node)
                            .map(|(learner, noise)| learner.train_calibrated(node, job, go_on, &noise))
                    };
                    privately().unwrap_or_else(|| {
                        let seeded = self.learner.train_while(node, job, go_on);
                        // A user's code may import Opacus in its first job, which is then done again.
                        privately().unwrap_or(seeded)
                    })
                };
                let trained = match self.method(node) {
                    Some(method) => match method.client().zip(self.clients.as_ref()) {
                        Some((client, clients)) => {
                            clients.run(client, self.learner.as_ref(), node, &job, &train)
                        }
                        None => {
                            local::practise(method, &job, self.learner.params_len(), &self.statistics, train)
                        }
                    },
                    None => train(&job),
                };
                self.trained(node, &job, trained)
            }
            Work::Fold(mut job) => {
                job.rule = fold::fitted(job.rule, &self.tensors);
                job.by = node;
                Outcome::Folded(Box::new(Arc::clone(&job.rule).run_job(
                    *job,
                    self.statistics_at(node),
                    &self.names,
                )))
            }
            Work::Half(step) => self.released(self.half(node, &step)),
            Work::Slice(step) => self.released(self.slice(node, &step)),
            Work::Mask(job) => {
                let cut = Some(job.beyond()).filter(|cut| *cut > 0);
                Outcome::Encoded { data: job.masked(), residual: cut.map(Params::absent) }
            }
            Work::Pieces(job) => Outcome::Encoded { data: job.run(), residual: None },
            Work::Unmask(job) => Outcome::Decoded(job.run()),
            Work::Encode { tensor, residual, codec, counter } => {
                self.encode(node, &tensor, residual, &self.codecs[usize::from(codec)], counter)
            }
            Work::Decode { data, codec } => {
                let codec = usize::from(codec);
                // The codecs of a part follow those of the one before.
                let part = (codec * (self.parts.len() + 1) / self.codecs.len()).checked_sub(1);
                let len = part.map_or_else(|| self.learner.params_len(), |part| self.parts[part].len);
                Outcome::Decoded(decode(data, self.codecs[codec].as_ref(), len))
            }
        }
    }

    /// Where running statistics lie in the model of a node: servers that hold a part of it are the first nodes.
    fn statistics_at(&self, node: NodeId) -> &[Range<usize>] {
        self.parts.get(node.index()).map_or(&self.statistics, |part| &part.statistics)
    }

    /// A part of a gradient step; in a timing-only run only how long its results are.
    fn half(&self, node: NodeId, step: &HalfStep) -> Outcome {
        if !self.timing_only {
            return match self.learner.half(node, step) {
                Ok(Made::Half(made)) => Outcome::Half(Box::new(made)),
                Ok(Made::Trained(trained)) => Outcome::Trained(trained),
                Err(why) => Outcome::Failed(why),
            };
        }
        let (width, parties) =
            self.learner.halves().map_or((0, 0), |sizes| (sizes.width, sizes.fronts.len()));
        // Of clients that know other features only the first one knows what should come out.
        let knows = parties < 2 || (0..node.0).all(|before| self.learner.shard_len(NodeId(before)) == 0);
        let samples = |cursor: u64| self.learner.batch_at(node, cursor).max(1);
        match step {
            HalfStep::Forward { cursor, .. } => {
                let samples = samples(*cursor);
                let (values, targets) =
                    (Params::absent(samples * width), Params::absent(if knows { samples } else { 0 }));
                let activations = Activations { values, targets, samples: samples as u32, steps: 1 };
                Outcome::Half(Box::new(HalfMade::Forward(activations)))
            }
            HalfStep::Middle { own, activations: Activations { values, .. }, .. }
            | HalfStep::Between { own, activations: Activations { values, .. }, slope: Some(_), .. }
            | HalfStep::Last { own, values, .. } => {
                let (own, slope) = (own.clone(), values.clone());
                Outcome::Half(Box::new(HalfMade::Middle { own, slope, loss: f32::NAN }))
            }
            HalfStep::Between { activations, slope: None, .. } => {
                let width = self.learner.halves().and_then(|sizes| sizes.last).map_or(0, |last| last.width);
                let values = Params::absent(activations.samples as usize * width);
                Outcome::Half(Box::new(HalfMade::Forward(Activations { values, ..activations.clone() })))
            }
            HalfStep::Backward { own, cursor, .. } => {
                Outcome::Trained(Trained::new(own.params.clone(), 1, samples(*cursor) as u64))
            }
        }
    }

    /// A part of a step slice by slice; that of slice 0 ends the step.
    fn slice(&self, node: NodeId, step: &SliceStep) -> Outcome {
        let nothing = || Params::absent(0);
        let made = match &step.way {
            _ if !self.timing_only => self.learner.slice(node, step),
            SliceWay::Forward => Ok(SliceMade::Passed(Passed { outputs: nothing(), kept: nothing() })),
            SliceWay::Turn | SliceWay::Back(..) => Ok(SliceMade::Gradient {
                gradient: step.params.clone(),
                slope: nothing(),
                samples: self.learner.batch_of(node).min(self.learner.shard_len(node)) as u64,
                loss: f32::NAN,
            }),
        };
        match made {
            Ok(SliceMade::Gradient { gradient, samples, loss, .. }) if step.slice == 0 => {
                Outcome::Trained(Trained { loss, ..Trained::new(gradient, 1, samples) })
            }
            Ok(made) => Outcome::Slice(Box::new(made)),
            Err(why) => Outcome::Failed(why),
        }
    }

    /// What a node says that it has computed.
    fn told(&self, node: NodeId, job: &Train, mut trained: Trained) -> Trained {
        let mut lies = self.lies.iter().filter(|lie| lie.is_told(node, job.version)).peekable();
        if lies.peek().is_none() || trained.skipped.is_some() || trained.steps == 0 {
            return trained;
        }
        let Some(honest) = trained.tensor.values() else { return trained };
        // It lies about all that it has made of the assignment, also where that took several jobs.
        let assigned = job.assigned.as_deref().unwrap_or(&job.model);
        let base = assigned.values().filter(|_| job.output == UpdateKind::Model);
        let mut told = honest.to_vec();
        if let Some(base) = base {
            told.iter_mut().zip(base).for_each(|(told, base)| *told -= base);
        }
        let mut stream = Stream::new(self.seeds.data, "lie", u64::from(node.0), job.cursor);
        lies.for_each(|lie| lie.attack.forge(&mut told, &mut stream));
        if let Some(base) = base {
            told.iter_mut().zip(base).for_each(|(told, base)| *told += base);
        }
        if told.len() == self.learner.params_len() {
            for range in self.statistics.iter().cloned() {
                told[range.clone()].copy_from_slice(&honest[range]);
            }
        }
        let reached = std::mem::replace(&mut trained.tensor, Params::new(told));
        trained.honest = Some(Box::new(Honest { assigned: assigned.clone(), reached }));
        trained
    }

    /// Whether the client side of an algorithm decides what this node's jobs do.
    #[inline]
    pub fn has_client(&self, node: NodeId) -> bool {
        self.clients.is_some() && self.method(node).is_some_and(|method| method.client().is_some())
    }

    /// How many times the work of its assigned steps such a job has done.
    pub fn work_share(&self, node: NodeId, outcome: &Outcome, steps: f64) -> f64 {
        match outcome {
            Outcome::Trained(trained) if self.has_client(node) => {
                // A user's loop chooses its steps.
                let steps =
                    if self.learner.capabilities().has_own_loop { trained.steps as f64 } else { steps };
                hcddl_protocol::policy::algorithm::work_share(trained, steps)
            }
            _ => 1.0,
        }
    }

    /// Whether a client may have a model of its own.
    pub fn has_own_model(&self, node: NodeId) -> bool {
        self.method(node).is_some_and(LocalMethod::personal)
    }

    /// The model that a client uses itself, of the server's and what it keeps; `None` where that is the server's.
    pub fn own_model(&self, node: NodeId, model: &Params, kept: &[Params]) -> Option<Params> {
        let kept: Vec<&[f32]> = kept.iter().filter_map(Params::values).collect();
        self.method(node)?.own(model.values()?, &kept).map(Params::new)
    }

    /// Whether a model is as long as ours; a child that streams gets parts of it.
    fn fits(&self, node: NodeId, job: &Train) -> bool {
        job.model.len() == self.learner.params_len() || self.method(node).is_some_and(LocalMethod::streams)
    }

    fn method(&self, node: NodeId) -> Option<&dyn LocalMethod> {
        self.methods.get(node.index())?.as_deref()
    }

    fn encode(
        &self,
        node: NodeId,
        tensor: &Params,
        residual: Option<Params>,
        codec: &Arc<dyn Codec>,
        counter: u64,
    ) -> Outcome {
        let len = tensor.len();
        let memory = codec.memory(len);
        // What is kept of a part of a model says nothing about another part.
        let kept = residual.and_then(Params::into_values).filter(|kept| kept.len() == memory);
        let mut left = codec.keeps_residual().then(|| kept.unwrap_or_else(|| vec![0.0; memory]));
        let payload = tensor.values().map(|values| {
            let mut stream = Stream::new(self.seeds.data, "codec", u64::from(node.0), counter);
            Arc::new(codec.encode(values, left.as_deref_mut(), &mut stream))
        });
        let coded = Coded { codec: Cow::Borrowed(codec.name()), len, bytes: codec.bytes(len), payload };
        let residual =
            left.map(|l| if tensor.values().is_some() { Params::new(l) } else { Params::absent(memory) });
        Outcome::Encoded { data: Data::Coded(coded), residual }
    }
}

/// What one of several servers holds of the model.
struct Part {
    len: usize,
    statistics: Vec<Range<usize>>,
}

type Methods = Arc<[Option<Arc<dyn LocalMethod>>]>;

/// What each node does around its training jobs: what the policy of its server says. Empty if none says anything.
fn methods(
    plan: &Plan,
    registry: &Registry,
    tensors: &[(String, Vec<usize>)],
    statistics: &[Range<usize>],
) -> Result<Methods, OptionError> {
    let statistics = if plan.behaviour().has(Legacy::PersonalLayersByName) { &[] } else { statistics };
    let fitted = |tier: &TierPlan| {
        let Some(method) = registry.method_of_tier(tier)? else { return Ok(None) };
        let fitted = method.fitted_to_roles(tensors, statistics);
        let fitted = fitted.map_err(|error| error.below(&format!("tiers.{}.policy", tier.name)))?;
        Ok(Some(fitted.unwrap_or(method)))
    };
    let of_tier: Result<Vec<_>, OptionError> = plan.tiers.iter().map(fitted).collect();
    let of_tier = of_tier?;
    if of_tier.iter().all(Option::is_none) {
        return Ok(Methods::default());
    }
    let of_node = |node: &NodePlan| match (node.role, plan.nodes[node.parent?.index()].role) {
        (Role::Worker, Role::Server(tier)) => of_tier[usize::from(tier)].clone(),
        _ => None,
    };
    Ok(plan.nodes.iter().map(of_node).collect())
}

/// The tensor of `len` values that was coded. What cannot be decoded, or has another length, comes out without values:
/// who gets it refuses it by its length, and says from whom it came.
fn decode(data: Data, codec: &dyn Codec, len: usize) -> Params {
    let coded = match data {
        Data::Dense(params) => return params,
        Data::Coded(coded) => coded,
    };
    if coded.len != len {
        return Params::absent(coded.len);
    }
    let Some(payload) = coded.payload else { return Params::absent(len) };
    let mut values = vec![0.0; len];
    match codec.decode(&payload, &mut values) {
        Ok(()) => Params::new(values),
        Err(why) => {
            tracing::warn!("a tensor compressed with {} cannot be decoded: {why}", coded.codec);
            Params::absent(0)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_decoded_has_no_values() {
        for row in hcddl_protocol::compress::table().rows() {
            let codec = hcddl_protocol::compress::codec(&hcddl_domain::Choice::named(row.name)).unwrap();
            let coded = |len, bytes: &[u8]| {
                let payload = Some(Arc::new(bytes.to_vec()));
                Data::Coded(Coded { codec: row.name.into(), len, bytes: bytes.len() as u64, payload })
            };
            let good = codec.encode(&[1.0; 40], None, &mut Stream::new(1, "codec", 0, 0));
            assert_eq!(decode(coded(40, &good), codec.as_ref(), 40).len(), 40, "{}", row.name);
            assert_eq!(decode(coded(40, &good[..3]), codec.as_ref(), 40).len(), 0, "{}", row.name);
            // A length that a stranger claims takes no memory.
            let claimed = decode(coded(usize::MAX, &good), codec.as_ref(), 40);
            assert_eq!((claimed.len(), claimed.values()), (usize::MAX, None), "{}", row.name);
        }
    }
}

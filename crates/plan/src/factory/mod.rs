//! From plan to nodes: the one place that knows which settings make which node.

mod algorithm;
mod codecs;
mod evaluation;
mod late;
mod parts;
mod privacy;
mod quorum;
mod relay;
mod secure;
mod split;

use crate::plan::extension::PushStaleness;
use crate::plan::{NodePlan, Plan, Role, TierPlan};
use crate::registry::Registry;
use crate::scheduled::Scheduled;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::{NodeId, OptionError, Params, Span, Stream};
use hcddl_learn::Learner;
use hcddl_protocol::compress::Pieces;
use hcddl_protocol::node::parts::Cut;
use hcddl_protocol::node::peer::Memory;
use hcddl_protocol::node::reliable::Reliable;
use hcddl_protocol::node::secure::Secret;
use hcddl_protocol::node::server::{Server, ServerSettings};
use hcddl_protocol::node::uplink::UplinkSettings;
use hcddl_protocol::node::work::UpdateKind;
use hcddl_protocol::node::worker::{Dropout, Worker, WorkerConfig};
use hcddl_protocol::node::{Node, NodeState, released};
use hcddl_protocol::peer::PeerSetup;
use hcddl_protocol::policy::Policy;
use hcddl_protocol::policy::fold::Counting;
use hcddl_protocol::policy::observed::{Observed, RESUMES};
use hcddl_protocol::policy::optimizer::ServerOptimizer;
use hcddl_protocol::policy::{Composition, Local};
use std::collections::BTreeSet;
use std::sync::Arc;

pub use codecs::codecs;
#[doc(hidden)]
pub use late::late_obstacle;

/// Builds the nodes of a plan.
pub struct Factory<'a> {
    plan: &'a Plan,
    registry: &'a Registry,
    learner: &'a dyn Learner,
    init: Params,
    delivery: Delivery,
    is_deployed: bool,
    secret: Secret,
    noise: NoiseSource,
    /// Who holds which part of the model, if several servers do.
    cut: Option<Arc<Cut>>,
    /// How encodings of each codec travel, if in pieces.
    pieces: Vec<Option<Pieces>>,
    /// Of all nodes, if the run is traced.
    names: Option<Arc<[String]>>,
}

/// How messages are kept from being lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// They never are, or nobody minds.
    Plain,
    /// As over streams, and each is also sent again until it is acknowledged, first after this: below, single messages
    /// get lost.
    Timed(Span),
    /// Each is sent again when the connection was lost and is there again: below is a stream. Deployed nodes talk so.
    OverStreams,
}

impl Delivery {
    /// What a simulation of this plan needs. Where nodes and links fail it is what a deployment has; only where
    /// messages get lost by themselves, as on no stream, is there more.
    #[must_use]
    pub fn simulated(plan: &Plan) -> Self {
        let network = &plan.network;
        if network.reliable {
            Self::Timed(network.resend_after)
        } else if plan.loses_somebody() && !plan.faults.loses_messages() {
            Self::OverStreams
        } else {
            Self::Plain
        }
    }
}

/// How a node comes into being.
#[derive(Clone, Debug)]
pub enum Begin {
    /// At the start of the run, or when it joins.
    New,
    /// From a checkpoint: it continues as if nothing had happened.
    Continue(NodeState),
    /// After a crash; there may be a durable state.
    Restart(Option<NodeState>),
}

impl<'a> Factory<'a> {
    /// A factory for this plan; `init` is the model that all start from.
    #[must_use]
    pub fn new(plan: &'a Plan, registry: &'a Registry, learner: &'a dyn Learner, init: Params) -> Self {
        // A simulation keeps secrets from nobody, and repeats them.
        let mut stream = Stream::new(plan.seeds.data, "secret", 0, 0);
        let secret = std::array::from_fn(|_| stream.word() as u8);
        let cut = plan.cut(&learner.tensors()).map(Arc::new);
        let (delivery, pieces) = (Delivery::simulated(plan), Vec::new());
        let mut factory = Self {
            plan,
            registry,
            learner,
            init,
            delivery,
            is_deployed: false,
            names: hcddl_protocol::node::trace::is_on()
                .then(|| plan.nodes.iter().map(|node| node.name.to_string()).collect()),
            secret,
            noise: NoiseSource::default(),
            cut,
            pieces,
        };
        factory.pieces = factory.in_pieces();
        factory
    }

    /// The same for nodes that talk over streams.
    #[must_use]
    pub fn over_streams(self) -> Self {
        Self { delivery: Delivery::OverStreams, is_deployed: true, ..self }
    }

    /// The same with a secret that only this process knows.
    #[must_use]
    pub fn with_secret(self, secret: Secret) -> Self {
        Self { secret, ..self }
    }

    /// Frees the initial model, once a process has built its only node.
    #[doc(hidden)]
    pub fn forget_initial_model(&mut self) {
        self.init = Params::absent(self.init.len());
    }

    /// From now on.
    pub fn deliver_over_streams(&mut self) {
        self.delivery = Delivery::OverStreams;
    }

    /// How its nodes keep messages from being lost.
    #[must_use]
    pub fn delivery(&self) -> Delivery {
        self.delivery
    }

    /// Builds one node, in this life of it, from 0; `down` are nodes that are not there now.
    ///
    /// # Errors
    /// When a choice of the plan cannot be built (a checked plan always can).
    pub fn node(
        &self,
        id: NodeId,
        begin: Begin,
        life: u32,
        down: &BTreeSet<NodeId>,
    ) -> Result<Box<dyn Node>, OptionError> {
        // From the outermost wrapper inwards. Out of order, the node inside would miss its state and begin anew.
        let (begin, evaluation) = evaluation::unwrapped(begin);
        let (begin, reliable) = match begin {
            Begin::Continue(NodeState::Reliable(both)) => (Begin::Continue(both.1), Some(both.0)),
            Begin::Restart(Some(NodeState::Reliable(both))) => (Begin::Restart(Some(both.1)), None),
            begin => (begin, None),
        };
        let (begin, lossy) = match begin {
            Begin::Continue(NodeState::Lossy(both)) => (Begin::Continue(both.1), Some(both.0)),
            Begin::Restart(Some(NodeState::Lossy(both))) => (Begin::Restart(Some(both.1)), None),
            begin => (begin, None),
        };
        let (begin, relay) = relay::unwrapped(begin);
        let (begin, parts) = match begin {
            Begin::Continue(NodeState::Parts(both)) => (Begin::Continue(both.1), Some(both.0)),
            Begin::Restart(Some(NodeState::Parts(both))) => {
                (Begin::Restart(Some(both.1)), Some(both.0.after_restart()))
            }
            begin => (begin, None),
        };
        let (begin, secure) = match begin {
            Begin::Continue(NodeState::Secure(both)) => (Begin::Continue(both.1), Some(both.0)),
            Begin::Restart(Some(NodeState::Secure(both))) => (Begin::Restart(Some(both.1)), None),
            begin => (begin, None),
        };
        let (begin, sliced) = match begin {
            Begin::Continue(NodeState::Sliced(both)) => (Begin::Continue(both.1), Some(both.0)),
            Begin::Restart(Some(NodeState::Sliced(both))) => (Begin::Restart(Some(both.1)), None),
            begin => (begin, None),
        };
        let plan = &self.plan.nodes[id.index()];
        let node = match plan.role {
            _ if self.plan.learning.split.is_some() => self.split(id, plan, begin, life, down),
            Role::Server(tier) => {
                self.server(id, plan, &self.plan.tiers[usize::from(tier)], begin, life, down)?
            }
            Role::Part(tier) => self.holder(id, &self.plan.tiers[usize::from(tier)], begin)?,
            Role::Worker if self.plan.learning.overlap => self.layered(id, begin, life),
            Role::Worker => self.worker(id, plan, begin, life)?,
            Role::Peer => self.peer(id, plan, begin, life)?,
        };
        let node = self.sliced(plan, node, sliced);
        let node = self.secured(id, node, secure, life);
        let node = self.in_parts(id, plan, node, parts);
        let node = self.relayed(plan, node, relay);
        let node = self.lossy(id, plan, node, lossy);
        let node = self.evaluating(id, node, evaluation, life, down);
        let resend_after = match self.delivery {
            Delivery::Plain => return Ok(self.around(id, node)),
            Delivery::Timed(after) => Some(after),
            Delivery::OverStreams => None,
        };
        let node = Reliable::new(node, resend_after, life, reliable);
        let node = if resend_after.is_some() { node.with_pace(self.plan.seconds_per_byte(id)) } else { node };
        Ok(self.around(id, Box::new(node)))
    }

    fn around(&self, id: NodeId, node: Box<dyn Node>) -> Box<dyn Node> {
        match self.registry.around {
            Some(around) => released::around(node, |node| around(id, node)),
            None => node,
        }
    }

    /// Gradient steps of one job of a node.
    #[must_use]
    pub fn steps(&self, id: NodeId) -> u64 {
        self.plan.job_steps(self.learner, id)
    }

    /// Training samples of a worker, or of all workers below a server.
    fn samples_below(&self, id: NodeId) -> u64 {
        let children = &self.plan.nodes[id.index()].children;
        let own = self.learner.shard_len(id) as u64;
        own + children.iter().map(|child| self.samples_below(*child)).sum::<u64>()
    }

    /// What updates of these children of a tier's servers count.
    fn counting<'b>(&self, tier: &TierPlan, children: impl IntoIterator<Item = &'b NodeId>) -> Counting {
        match tier.update {
            _ if !late::counts_samples(tier, self.registry) => Counting::Alike,
            UpdateKind::Gradient => Counting::Behind,
            // Secure aggregation scales by the largest count, which it must know in advance.
            _ if self.has_reported_sizes() && tier.secure.is_none() => Counting::Behind,
            UpdateKind::Delta | UpdateKind::Model => self.held(children),
        }
    }

    /// Each of these children counts by the samples that it holds.
    fn held<'b>(&self, children: impl IntoIterator<Item = &'b NodeId>) -> Counting {
        let held = |child: &NodeId| (*child, self.samples_below(*child));
        Counting::Held(Arc::new(children.into_iter().map(held).collect()))
    }

    fn tier_of(&self, server: NodeId) -> &TierPlan {
        let tier = self.plan.nodes[server.index()].role.tier().expect("only servers have children");
        &self.plan.tiers[tier]
    }

    fn server(
        &self,
        id: NodeId,
        node: &NodePlan,
        tier: &TierPlan,
        begin: Begin,
        life: u32,
        down: &BTreeSet<NodeId>,
    ) -> Result<Box<dyn Node>, OptionError> {
        let children = &node.children;
        let least = node.role.tier().map_or(1, |tier| self.plan.updates_min(tier));
        let build = || {
            let (mut policy, rounds) = self.policy(tier, children, life)?;
            policy.require_updates(least);
            Ok::<_, OptionError>((policy, rounds))
        };
        let (mut policy, rounds) = build()?;
        let has_barrier = rounds && !policy.commits_within_rounds();
        let (row, choice) = self.registry.folds.resolve(&tier.fold)?;
        let rule = (row.build)(&choice, self.registry)?;
        let apply = self.optimizer(tier)?;
        let algorithm = self.algorithm(id, tier, rule.as_ref());
        let uplink = match (node.parent, tier.uplink) {
            (Some(parent), Some(plan)) => {
                let (codec_up, codec_down) = self.codecs(parent, false);
                let combine = if rule.counts_samples() { "weighted" } else { "mean" };
                let combine = (self.registry.folds.get(combine)?.build)(
                    &hcddl_domain::Choice::named(combine),
                    self.registry,
                )?;
                let (own_model, sums) = (apply.is_some(), rule.adds_up());
                Some(UplinkSettings {
                    parent,
                    plan,
                    combine,
                    sums,
                    own_model,
                    codec_up,
                    codec_down,
                    has_reported_sizes: self.has_reported_sizes(),
                    is_based_on_oldest_work: self.plan.push_staleness(id) == PushStaleness::OldestWork,
                    is_led_by_policy: algorithm.abilities.decides_pushes,
                })
            }
            _ => None,
        };
        let (codec_up, codec_down) = self.codecs(id, true);
        let config = ServerSettings {
            children: children.clone(),
            absent: children.iter().copied().filter(|c| down.contains(c)).collect(),
            rule,
            counting: self.counting(tier, children),
            apply,
            update: tier.update,
            method: self.registry.method_of_tier(tier)?,
            uplink,
            traffic: tier.traffic,
            codec_up,
            codec_down,
            max_norm: tier.max_norm,
            lies: self.plan.attacks.as_slice().into(),
            rounds: self.plan.stop.rounds,
            life,
            algorithm,
            quorum: self.quorum(id, tier, policy.as_ref(), rounds),
            behaviour: self.plan.behaviour(),
            has_barrier,
            passes_steps: self.passes_steps(id),
            names: self.names.clone(),
        };
        let cut = self.cut.as_ref().filter(|_| node.parent.is_none());
        let part = cut.map(|cut| cut.part(0, &self.init));
        let init = part.as_ref().unwrap_or(&self.init);
        if let Some(steps) = &self.plan.extension().policy_steps {
            let unused = RESUMES.iter().map(|_| Ok(build()?.0));
            policy =
                Box::new(Observed::new(policy, unused.collect::<Result<_, OptionError>>()?, steps.clone()));
        }
        Ok(Box::new(match begin {
            Begin::Continue(NodeState::Server(state)) => Server::resume(config, policy, init, *state)
                .map_err(|error| {
                    let message =
                        format!("the policy of {} cannot read its stored state: {error}", node.name);
                    OptionError::new("", message, "the fields with which the run began")
                })?,
            Begin::Restart(Some(NodeState::Server(state))) => Server::restart(config, policy, init, *state),
            _ => Server::start(config, policy, init),
        }))
    }

    /// A new policy, and whether it commits in rounds.
    fn policy(
        &self,
        tier: &TierPlan,
        children: &[NodeId],
        life: u32,
    ) -> Result<(Box<dyn Policy>, bool), OptionError> {
        let (row, choice) = self.registry.policies.resolve(&tier.policy)?;
        let Composition { mut policy, rounds, .. } = (row.build)(&choice, self.registry)?;
        if let Some(choice) = &tier.select {
            let (row, choice) = self.registry.selectors.resolve(choice)?;
            let selector = (row.build)(&choice, self.registry)?;
            let by_samples = selector.draws_by_samples();
            if policy.choose_by(selector)
                && by_samples
                && let Some(sizes) = self.learner.capabilities().reported_sizes
            {
                sizes.need_in_advance(
                    "the tier's `select` draws clients by their size before they train; use `select: uniform`",
                );
            }
        }
        if let Some(selector) = self.private_selector(tier, life) {
            policy.choose_by(selector);
        }
        policy.meet(&|| children.iter().map(|child| (*child, self.samples_below(*child))).collect());
        Ok((policy, rounds))
    }

    fn optimizer(&self, tier: &TierPlan) -> Result<Option<Arc<dyn ServerOptimizer>>, OptionError> {
        let Some(choice) = &tier.optimizer else { return Ok(None) };
        let (row, choice) = self.registry.optimizers.resolve(choice)?;
        let optimizer = (row.build)(&choice, self.registry)?;
        let Some(choice) = &tier.schedule else { return Ok(Some(optimizer)) };
        let (row, choice) = self.registry.schedules.resolve(choice)?;
        let schedule = (row.build)(&choice, self.registry)?;
        Ok(Some(Arc::new(Scheduled { optimizer, schedule })))
    }

    /// A restarted worker goes on with other epochs than its former self began with.
    fn first_batch(&self, id: NodeId, life: u32) -> u64 {
        u64::from(life) * RESTART_EPOCHS * self.learner.batches_per_epoch(id)
    }

    fn worker(
        &self,
        id: NodeId,
        node: &NodePlan,
        begin: Begin,
        life: u32,
    ) -> Result<Box<dyn Node>, OptionError> {
        let parent = node.parent.expect("a worker has a server");
        let above = self.tier_of(parent);
        let Local { method, asks, .. } = self.registry.local(&above.policy)?;
        let epoch = self.learner.batches_per_epoch(id);
        let (codec_up, codec_down) = self.codecs(parent, false);
        let config = WorkerConfig {
            parent,
            update: above.update,
            steps: self.steps(id),
            asks,
            extra: method.as_ref().map(|method| method.extra(epoch)).unwrap_or_default(),
            streams: method.is_some_and(|method| method.streams()),
            first_batch: self.first_batch(id, life),
            codec_up,
            codec_down,
        };
        let worker = match begin {
            Begin::Continue(NodeState::Worker(state)) => Worker::new(config, Some(*state)),
            Begin::Restart(Some(NodeState::Worker(state))) => Worker::restarted(config, *state),
            _ => Worker::new(config, None),
        };
        let probability = self.plan.extension().dropout.get(id.index()).copied();
        let seed = self.plan.seeds.interleaving;
        let worker = worker
            .with_collection(self.may_collect(parent))
            .with_dropout(probability.map(|probability| Dropout {
                probability,
                seed,
                worker: self.plan.nodes[id.index()].draw_key(
                    id,
                    self.plan.behaviour(),
                    self.plan.learning.split.is_some(),
                ),
            }))
            .with_reported_size(self.workers_report_sizes().then(|| self.learner.shard_len(id) as u32));
        Ok(Box::new(worker))
    }

    fn peer(
        &self,
        id: NodeId,
        node: &NodePlan,
        begin: Begin,
        life: u32,
    ) -> Result<Box<dyn Node>, OptionError> {
        let peers = self.plan.peers.as_ref().expect("a plan with peers says how they train");
        let (row, choice) = self.registry.peers.resolve(&peers.algorithm)?;
        let (state, memory) = match begin {
            Begin::Continue(NodeState::Peer(state)) => (Some(*state), None),
            Begin::Restart(Some(NodeState::Peer(state))) => (None, Memory::of(*state)),
            _ => (None, None),
        };
        let setup = PeerSetup {
            neighbours: node.neighbours.iter().map(|n| (n.node, n.weight)).collect(),
            phases: node.phases.clone(),
            drawn: node.drawn.clone(),
            local_steps: peers.local_steps,
            codec: peers.codec,
            names: node
                .neighbours
                .iter()
                .map(|n| (n.node, self.plan.nodes[n.node.index()].name.to_string()))
                .collect(),
            position: node.place as usize,
            peers: self.plan.nodes.len(),
            init: self.init.clone(),
            steps: self.steps(id),
            slices: if self.plan.learning.overlap { self.slices() } else { Vec::new() },
            rounds: self.plan.stop.rounds,
            // Also one that left and joins again: the others are rounds ahead.
            restarted: life > 0 || node.joins_later,
            memory,
        };
        Ok((row.build)(&choice, self.registry)?.node(setup, state))
    }
}

/// Epochs that a restart skips, so that it does not repeat the order of its former self.
const RESTART_EPOCHS: u64 = 1 << 20;

//! What a server does for a policy that is a whole algorithm: it describes updates, and carries values in both directions.

use super::Server;
use super::state::Input;
use crate::node::kinds::COLLECT;
use crate::node::{Actions, Cx, End, uplink};
use crate::policy::algorithm::{
    Abilities, Context, Decision, Event, Layout, Report, Values, Weights, decode, encode,
};
use crate::policy::fold::Names;
use crate::policy::{Policy, ServerView, Verdict};
use hcddl_domain::{ByNode, Head, Message, NodeId, Params, Time, UpdateId, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use thin_vec::ThinVec;

/// The cancelled jobs of a worker whose updates may still be on their way, and the running one.
const JOBS_MAX: usize = 8;

/// What such a server is told once.
#[doc(hidden)]
pub struct AlgorithmConfig {
    pub abilities: Abilities,
    pub layout: Arc<Layout>,
    pub names: Names,
    pub dataset_sizes: ByNode<u64>,
    /// Whether an update's `samples` are the size of its sender's dataset.
    pub has_reported_sizes: bool,
    pub servers: BTreeSet<NodeId>,
    /// The neighbours whose side of the algorithm reads and sends values.
    pub partners: BTreeSet<NodeId>,
    pub parent: Option<NodeId>,
    pub initial_models: Vec<Weights>,
}

pub(super) struct Algorithm {
    pub config: AlgorithmConfig,
    pub state: AlgorithmState,
    /// Of the event that is being handled.
    pub now: Time,
    /// `state.adopted`, decoded.
    extra: Values,
    /// The rest of the decision whose verdict is obeyed next.
    pub requests: Decision,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct AlgorithmState {
    pub reports: BTreeMap<UpdateId, Report>,
    sent: BTreeMap<NodeId, VecDeque<Sent>>,
    /// Values that wait for their model to leave.
    outgoing: BTreeMap<NodeId, ThinVec<Params>>,
    /// The values beside the parent's newest model, and beside the adopted one.
    pub arriving: ThinVec<Params>,
    adopted: ThinVec<Params>,
    /// Where only updates tell them.
    reported_sizes: BTreeMap<NodeId, u64>,
    /// The policy's further models; filled in when it is saved.
    pub models: Vec<(String, Params)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Sent {
    version: Version,
    at: Time,
    model: Option<Params>,
}

impl Algorithm {
    /// Notes that a model leaves, and returns the values beside it.
    pub fn send(&mut self, child: NodeId, version: Version, model: &Params) -> ThinVec<Params> {
        let sent = self.state.sent.entry(child).or_default();
        sent.retain(|earlier| earlier.version != version);
        if sent.len() >= JOBS_MAX && !self.config.servers.contains(&child) {
            sent.pop_front();
        }
        sent.push_back(Sent {
            version,
            at: self.now,
            model: self.config.abilities.uses_start.then(|| model.clone()),
        });
        self.state.outgoing.remove(&child).unwrap_or_default()
    }

    /// Whether the rule could not use an update, because the model that it started from is gone.
    pub fn has_forgotten(&self, child: NodeId, version: Version) -> bool {
        let oldest =
            self.state.sent.get(&child).filter(|sent| sent.len() >= JOBS_MAX).and_then(VecDeque::front);
        self.config.abilities.uses_start && oldest.is_some_and(|oldest| oldest.version > version)
    }

    /// Files an update's report. It takes the vectors beside the update if they are values.
    pub fn receive(
        &mut self,
        (id, from): (UpdateId, NodeId),
        head: &Head,
        arrived: Time,
        tensor: &Params,
        beside: &mut ThinVec<Params>,
    ) {
        let Self { config, state, .. } = self;
        let sent = state.sent.entry(from).or_default();
        sent.retain(|earlier| earlier.version >= head.version);
        // A local server may push again before it has another model.
        let own = match config.servers.contains(&from) {
            true => sent.front().filter(|own| own.version == head.version).cloned(),
            false => sent.iter().position(|own| own.version == head.version).and_then(|at| sent.remove(at)),
        };
        if config.has_reported_sizes && head.samples > 0 {
            config.dataset_sizes.insert(from, head.samples);
            state.reported_sizes.insert(from, head.samples);
        }
        let extra = if config.partners.contains(&from) { std::mem::take(beside) } else { ThinVec::new() };
        let mut metrics = BTreeMap::from([("steps".to_owned(), head.steps as f64)]);
        if head.loss.is_finite() && !config.names.hides_losses {
            metrics.insert("loss".to_owned(), f64::from(head.loss));
        }
        metrics.extend(config.layout.reported(tensor));
        metrics.extend(
            decode(&extra).into_iter().flatten().filter_map(|(name, value)| Some((name, value.number()?))),
        );
        let duration = own.as_ref().map(|own| arrived.since(own.at.min(arrived))).unwrap_or_default();
        let start = own.and_then(|own| own.model);
        state.reports.insert(
            id,
            Report { dataset_size: config.dataset_sizes[&from], duration, metrics, start, extra },
        );
    }

    fn check(&self, decision: &Decision) -> Result<(), &'static str> {
        let AlgorithmConfig { abilities, partners, parent, .. } = &self.config;
        let is_unread = |node: &NodeId, values: &Values| !values.is_empty() && !partners.contains(node);
        if decision.extra.iter().any(|(child, values)| is_unread(child, values)) {
            return Err(
                "sends values to a client that cannot read them; a worker needs the policy's `client`, and a local server \
                a policy of your own, with `traffic: broadcast` and one global server",
            );
        }
        if !decision.collect.is_empty() && !abilities.collects {
            return Err("collects running jobs, but has not set `collects`");
        }
        match (&decision.push, parent) {
            (Some(_), None) => Err("pushes at the root, which has no parent; ask for `is_root` first"),
            (Some(_), _) if !abilities.decides_pushes => Err("pushes, but has not set `decides_pushes`"),
            (Some(values), Some(parent)) if is_unread(parent, values) => {
                Err("pushes values that the parent's policy cannot read")
            }
            _ => Ok(()),
        }
    }
}

impl Server {
    #[doc(hidden)]
    #[must_use]
    pub fn with_algorithm(mut self, config: Option<AlgorithmConfig>) -> Self {
        let state = self.state.algorithm.take().map(|state| *state).unwrap_or_default();
        let Some(mut config) = config else { return self };
        for (child, size) in &state.reported_sizes {
            config.dataset_sizes.insert(*child, *size);
        }
        if let Some(uplink) = &mut self.uplink {
            uplink.is_led_by_policy = config.abilities.decides_pushes;
        }
        let extra = decode(&state.adopted).unwrap_or_default();
        self.algorithm = Some(Box::new(Algorithm {
            config,
            state,
            now: Time::ZERO,
            extra,
            requests: Decision::default(),
        }));
        self
    }

    /// `None` if the policy is a plain one.
    pub(super) fn in_context<T>(
        &mut self,
        cx: &Cx,
        question: impl FnOnce(&mut dyn Policy, &Context<'_>) -> T,
    ) -> Option<T> {
        let Algorithm { config, state, extra, .. } = self.algorithm.as_deref()?;
        let view: ServerView<'_> = self.state.view(cx);
        let context = Context {
            view: &view,
            layout: &config.layout,
            dataset_sizes: &config.dataset_sizes,
            is_root: config.parent.is_none(),
            servers: &config.servers,
            extra,
            initial_models: &config.initial_models,
            reports: &state.reports,
            seed: config.names.seed,
        };
        Some(question(self.policy.as_mut(), &context))
    }

    pub(super) fn decide(&mut self, cx: &Cx, event: Event) -> Verdict {
        let mut decision =
            self.in_context(cx, |policy, context| policy.decide(event, context)).unwrap_or_default();
        let verdict = std::mem::take(&mut decision.verdict);
        if let Some(algorithm) = &mut self.algorithm {
            for child in verdict.replies.keys() {
                algorithm
                    .state
                    .outgoing
                    .insert(*child, decision.extra.get(child).map(encode).unwrap_or_default());
            }
            algorithm.requests = decision;
        }
        verdict
    }

    /// Does what goes with a verdict. A push comes before the replies, so that those wait for the parent's answer.
    pub(super) fn obey_requests(&mut self, cx: &Cx, aggregates: bool, out: &mut Actions) {
        let Some(algorithm) = &mut self.algorithm else { return };
        let requests = std::mem::take(&mut algorithm.requests);
        if let Err(problem) = algorithm.check(&requests) {
            return self.finish(End::failed(format!("the policy {problem}")), out);
        }
        for child in requests.collect {
            if let Some(known) = self.state.children.get(&child).filter(|known| known.busy) {
                out.send(child, Message::control(COLLECT, Head { version: known.holds, ..Head::default() }));
            }
        }
        if let Some(values) = requests.push {
            self.tell_uplink(
                cx,
                uplink::Input::Push { beside: encode(&values), after_commit: aggregates },
                out,
            );
        }
    }

    pub(super) fn adopt_values(&mut self) {
        let Some(algorithm) = &mut self.algorithm else { return };
        algorithm.state.adopted = std::mem::take(&mut algorithm.state.arriving);
        algorithm.extra = decode(&algorithm.state.adopted).unwrap_or_default();
        if algorithm.config.abilities.hears_parent {
            self.state.inbox.push_back(Input::Parent);
        }
    }

    pub(super) fn saved_algorithm(&self) -> Option<Box<AlgorithmState>> {
        let Algorithm { config, state, .. } = self.algorithm.as_deref()?;
        let flat = |(name, model)| Some((name, config.layout.join(&model, &self.state.model).ok()?));
        let models = self.policy.further_models().into_iter().filter_map(flat).collect();
        Some(Box::new(AlgorithmState { models, ..state.clone() }))
    }
}

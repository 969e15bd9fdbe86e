//! What a server keeps for its policy's [`Context`]: reports on updates, and the values that travel in both directions.

use super::Server;
use super::state::Input;
use crate::policy::ServerView;
use crate::policy::algorithm::{Abilities, Context, Layout, Report, Values, Weights, decode};
use crate::policy::fold::Names;
use hcddl_domain::{ByNode, Head, NodeId, Params, Time, UpdateId, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use thin_vec::ThinVec;

/// The cancelled jobs of a worker whose updates may still be on their way, and the running one.
const JOBS_MAX: usize = 8;

#[doc(hidden)]
#[derive(Default)]
pub struct AlgorithmConfig {
    pub abilities: Abilities,
    /// False where neither the policy nor the aggregator reads more than the view.
    pub keeps_reports: bool,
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
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct AlgorithmState {
    pub reports: BTreeMap<UpdateId, Report>,
    sent: BTreeMap<NodeId, VecDeque<Sent>>,
    /// Values that wait for their model to leave.
    pub outgoing: BTreeMap<NodeId, ThinVec<Params>>,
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
    pub fn new(mut config: AlgorithmConfig, state: AlgorithmState) -> Self {
        for (child, size) in &state.reported_sizes {
            config.dataset_sizes.insert(*child, *size);
        }
        Self { extra: decode(&state.adopted).unwrap_or_default(), config, state, now: Time::ZERO }
    }

    /// Itself, unless its books can be left out.
    #[inline]
    pub fn reporting(&mut self) -> Option<&mut Self> {
        self.config.keeps_reports.then_some(self)
    }

    #[inline]
    pub fn context<'a>(&'a self, view: &'a ServerView<'a>) -> Context<'a> {
        let Self { config, state, extra, .. } = self;
        Context {
            view,
            layout: &config.layout,
            dataset_sizes: &config.dataset_sizes,
            is_root: config.parent.is_none(),
            servers: &config.servers,
            extra,
            initial_models: &config.initial_models,
            reports: &state.reports,
            seed: config.names.seed,
        }
    }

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
}

impl Server {
    pub(super) fn adopt_values(&mut self) {
        let Algorithm { config, state, extra, .. } = &mut self.algorithm;
        state.adopted = std::mem::take(&mut state.arriving);
        *extra = decode(&state.adopted).unwrap_or_default();
        if config.abilities.hears_parent {
            self.state.inbox.push_back(Input::Parent);
        }
    }

    pub(super) fn saved_algorithm(&self) -> Option<Box<AlgorithmState>> {
        let Algorithm { config, state, .. } = &self.algorithm;
        let flat = |(name, model)| Some((name, config.layout.join(&model, &self.state.model).ok()?));
        let models = self.policy.further_models().into_iter().filter_map(flat).collect();
        config.keeps_reports.then(|| Box::new(AlgorithmState { models, ..state.clone() }))
    }
}

//! The metric `clients`: each client's personal model on its own samples.

use super::{Measured, Probe, mean};
use crate::run::pool::{Handle, Pool};
use hcddl_domain::{NodeId, Params};
use hcddl_learn::Split;
use hcddl_learn::tally::Tally;
use hcddl_plan::measure::evaluation::untested;
use hcddl_plan::measure::fairness::CLIENT;
use hcddl_protocol::node::work::{Train, Trained, UpdateKind};
use std::collections::BTreeMap;

impl Probe<'_> {
    /// What a client keeps and reports after a training job.
    pub fn note_kept(&mut self, node: NodeId, trained: &Trained) {
        let kept = &trained.around.kept;
        if (self.asks_clients || self.plan.extension().saves_own_models)
            && !kept.is_empty()
            && self.tools.has_own_model(node)
        {
            self.state.kept.insert(node, kept.clone());
        }
        if self.plan.learning.learner.is_none() || trained.skipped.is_some() {
            return;
        }
        let Some(code) = self.tools.learner.capabilities().user_code else { return };
        match code.state_after(trained).filter(|_| self.asks_clients) {
            Some(state) => self.state.client_states.insert(node, state),
            None => self.state.client_states.remove(&node),
        };
        let mut reported = trained.tensor.values().map(|values| code.reported(values));
        reported.iter_mut().for_each(|own| own.extend(self.fit_loss(trained.loss.into())));
        self.state.reported.extend(reported.filter(|own| !own.is_empty()).map(|own| (node, own)));
    }

    /// The loss of a user's own loop travels with every update, and so not among the other numbers that it reports.
    pub(super) fn fit_loss(&self, loss: f64) -> Option<(String, f64)> {
        let capabilities = self.tools.learner.capabilities();
        (capabilities.has_own_loop && capabilities.scoring.is_some() && loss.is_finite())
            .then(|| ("fit_loss".to_owned(), loss))
    }

    /// The clients' last reports, averaged by their sizes. A deployed root has only what it has aggregated of them.
    pub(super) fn reported(&self, models: &BTreeMap<NodeId, Params>) -> BTreeMap<String, f64> {
        let learner = &self.tools.learner;
        if !self.sees_all {
            let found = learner.capabilities().user_code.zip(models.values().next().and_then(Params::values));
            // They are zero until the first commit, and stay so under a server rule that does not return them.
            return found
                .map(|(code, model)| code.reported(model))
                .filter(|all| all.values().any(|value| *value != 0.0))
                .unwrap_or_default();
        }
        let total: usize = self.state.reported.keys().map(|node| learner.shard_len(*node)).sum();
        let mut values = BTreeMap::new();
        for (node, own) in &self.state.reported {
            for (name, value) in own {
                *values.entry(name.clone()).or_default() +=
                    value * learner.shard_len(*node) as f64 / total as f64;
                values.extend(
                    self.asks_clients
                        .then(|| (format!("{name}[{}]", self.plan.nodes[node.index()].name), *value)),
                );
            }
        }
        values
    }

    fn with_state(&self, pool: &mut Pool, node: NodeId, model: &Params) -> Option<Vec<Handle<Tally>>> {
        let state = self.state.client_states.get(&node)?.clone();
        let (learner, wanted) = (self.tools.learner.clone(), self.evaluator.wanted);
        let model = model.clone();
        Some(vec![pool.start(move || {
            let found = learner.capabilities().user_code.zip(model.values());
            found.map(|(code, model)| code.tally_with_state(model, node, &state, wanted)).unwrap_or_default()
        })])
    }

    /// The personal models that go with the saved one, if the run saves them.
    pub fn personal_models(&self, common: &Params) -> BTreeMap<NodeId, Params> {
        let kept = self.state.kept.iter().filter(|_| self.plan.extension().saves_own_models);
        kept.filter_map(|(node, kept)| Some((*node, self.tools.own_model(*node, common, kept)?))).collect()
    }

    /// Starts the evaluation of each client's model (of a server's clients: the server's) on its own samples.
    pub(super) fn measure_clients(
        &self,
        pool: &mut Pool,
        models: &BTreeMap<NodeId, Params>,
        to: &mut Vec<Measured>,
    ) {
        let Some(common) = mean(models) else { return };
        // Figures on training samples must not be averaged with figures on test samples.
        let untested = untested(self.plan, self.tools.learner.as_ref());
        let is_mixed = untested.len() < self.plan.learning.shards;
        for (i, node) in self.plan.nodes.iter().enumerate().filter(|(_, node)| node.shard.is_some()) {
            let id = NodeId(i as u32);
            if self.tools.learner.shard_len(id) > 0 && !(is_mixed && untested.contains(&id)) {
                let own = self.state.kept.get(&id).and_then(|kept| self.tools.own_model(id, &common, kept));
                let model = models.get(&id).or(own.as_ref()).unwrap_or(&common);
                let handles = match self.plan.evaluation.fine_tune {
                    steps if steps > 0 && self.plan.peers.is_none() => {
                        vec![self.fitted(pool, id, model, steps)]
                    }
                    _ => self
                        .with_state(pool, id, model)
                        .unwrap_or_else(|| self.parts(pool, model, Split::Shard(id))),
                };
                to.push(Measured { prefix: CLIENT, suffix: format!("[{}]", node.name), handles });
            }
        }
    }

    /// Starts the evaluation of a client's model on its own samples after some steps on these. A client that cannot train keeps
    /// the model as it is.
    fn fitted(&self, pool: &mut Pool, node: NodeId, model: &Params, steps: u64) -> Handle<Tally> {
        let (evaluator, model) = (self.evaluator.clone(), model.clone());
        pool.start(move || {
            let trained = evaluator.learner.train(node, &Train::new(model.clone(), steps, UpdateKind::Model));
            let fitted = trained.map_or(model, |trained| trained.tensor);
            evaluator.split(&fitted, Split::Shard(node))
        })
    }
}

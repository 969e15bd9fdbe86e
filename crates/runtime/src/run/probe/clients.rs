//! The metric `clients`: each client's personal model on its own samples.

use super::{Measured, Probe, mean};
use crate::run::pool::{Handle, Pool};
use hcddl_domain::{NodeId, Params};
use hcddl_learn::Split;
use hcddl_learn::tally::Tally;
use hcddl_plan::measure::evaluation::untested;
use hcddl_plan::measure::fairness::CLIENT;
use hcddl_protocol::node::work::{Train, UpdateKind};
use std::collections::BTreeMap;

impl Probe<'_> {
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
                    _ => self.parts(pool, model, Split::Shard(id)),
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

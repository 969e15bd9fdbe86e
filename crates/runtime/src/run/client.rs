//! Lends the learner to the client side of an algorithm.

use hcddl_domain::NodeId;
use hcddl_domain::work::{Train, Trained};
use hcddl_learn::{Learner, Split};
use hcddl_plan::plan::Plan;
use hcddl_protocol::policy::algorithm::{Client, Layout, Site, run_client};
use std::sync::Arc;

pub(super) struct Clients {
    layout: Arc<Layout>,
    /// Of each node.
    rates: Vec<f64>,
    schedule: Arc<dyn hcddl_learn::schedule::RateSchedule>,
    seed: u64,
}

impl Clients {
    /// `None` if no policy has a client side.
    pub fn of(plan: &Plan, learner: &dyn Learner) -> Option<Arc<Self>> {
        plan.algorithms().find(|algorithm| algorithm.has_client)?;
        let learning = &plan.learning;
        let own = plan.nodes.iter().map(|node| learning.own.get(&node.shard?)?.optimizer.as_ref());
        Some(Arc::new(Self {
            layout: Arc::new(Layout::new(learner.params_len(), learner.tensors(), learner.statistics())),
            rates: own.map(|own| own.unwrap_or(&learning.rule.optimizer).lr()).collect(),
            schedule: Arc::clone(&learning.rule.schedule),
            seed: plan.seeds.data,
        }))
    }

    pub fn run(
        &self,
        client: &dyn Client,
        learner: &dyn Learner,
        node: NodeId,
        job: &Train,
        train: &dyn Fn(&Train) -> Result<Trained, String>,
    ) -> Result<Trained, String> {
        let (epoch, steps) = (learner.batches_per_epoch(node), job.steps.max(1));
        let factors: f64 = (0..steps).map(|step| self.schedule.factor(job.cursor + step, epoch)).sum();
        let site = Site {
            node,
            layout: &self.layout,
            dataset_size: learner.shard_len(node) as u64,
            epoch,
            lr: (self.rates[node.index()] * f64::from(job.lr_scale) * (factors / steps as f64)) as f32,
            seed: self.seed,
            train,
            loss: &|model| training_loss(learner, node, model),
        };
        run_client(client, job, &site)
    }
}

/// `None` where a client's evaluation may read its test samples, on which training must not depend.
fn training_loss(learner: &dyn Learner, node: NodeId, model: &[f32]) -> Option<f64> {
    learner.capabilities().scoring.filter(|scoring| scoring.test_len(node) == 0)?;
    let split = Split::Shard(node);
    let parts = (0..learner.eval_parts(split)).map(|part| learner.evaluate(model, split, part));
    let (sum, count) = parts.fold((0.0, 0), |(sum, count), part| (sum + part.loss_sum, count + part.count));
    (count > 0).then(|| sum / count as f64)
}

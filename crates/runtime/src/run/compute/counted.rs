//! The duration of jobs whose work is known only once they have run.

use super::Compute;
use crate::run::rules::{Beginning, Chain, Took};
use hcddl_cluster::device::{JobCost, Profile};
use hcddl_domain::work::{Train, UpdateKind};
use hcddl_domain::{JobId, NodeId, Params, Span, Time};
use hcddl_learn::Learner;
use hcddl_learn::capability::Counted;
use hcddl_plan::measure::evaluation::clients;
use hcddl_protocol::node::work::Work;

/// A job takes at least this fraction of its node's shortest one so far. For that long the simulation can go on without
/// its result, and start other jobs beside it. All that this can add to a node's jobs is a seventh of its first.
/// A node's first job takes at least the square of it, of the smallest job of any node.
const LOOKAHEAD: f64 = 1.0 / 8.0;

/// The cost of counted work on a device without a measured step time.
#[must_use]
pub fn counted_cost(work: &Counted, device: &Profile) -> JobCost {
    let Counted { operations, steps, .. } = work;
    JobCost {
        flops: steps * operations.flops(),
        bytes: steps * operations.working_set,
        steps: (*steps as u64).max(1),
        samples: 0,
        share: 1.0,
        predicted: device.predicted(operations).map(|seconds| steps * seconds.step + seconds.job),
    }
}

impl Compute<'_> {
    /// Whether the scenario says how long a node trains, whatever it computes.
    pub fn has_step_time(&self, node: NodeId) -> bool {
        self.device(node).step_time.is_some() || self.device(node).sample_time.is_some()
    }

    /// A warning if clients have trained without a step time, and with nothing that can be counted.
    pub fn uncounted(&self, learner: &dyn Learner) -> Option<String> {
        let warning = learner.capabilities().counted_work?.if_uncounted();
        warning
            .filter(|_| !self.state.has_counted && !clients(self.plan).all(|node| self.has_step_time(node)))
    }

    /// How long a node's next counted job takes at least.
    pub fn least_duration(&self, node: NodeId) -> Span {
        let of_others = self.state.least_flops.unwrap_or(0.0) / self.device(node).flops_per_second;
        self.state.shortest.get(&node).unwrap_or(&Span::from_seconds(LOOKAHEAD * of_others)).scale(LOOKAHEAD)
    }

    /// As [`Compute::duration`], for a job that began at `now` and has done this work.
    pub fn counted_duration(
        &mut self,
        now: Time,
        node: NodeId,
        job: JobId,
        work: &Counted,
        chain: &mut Chain<'_>,
    ) -> Took {
        let device = self.device(node);
        let cost = &counted_cost(work, device);
        let mean = Span::from_seconds(device.work_seconds(cost) * self.plan.nodes[node.index()].slowdown);
        self.state
            .shortest
            .entry(node)
            .and_modify(|shortest| *shortest = mean.min(*shortest))
            .or_insert(mean);
        self.state.least_flops = Some(cost.flops.min(self.state.least_flops.unwrap_or(f64::MAX)));
        self.state.has_counted |= work.operations.step.iter().any(|operation| operation.kind.is_product());
        self.state.begun[node.index()] += 1;
        let work = &Work::Train(Train::new(Params::absent(0), cost.steps, UpdateKind::Model));
        chain.job(&Beginning {
            now,
            node,
            job,
            number: self.state.begun[node.index()],
            work,
            cost,
            factor: 1.0,
        })
    }
}

//! The cost of a frozen encoder, which a node pays once for each of its samples.

use hcddl_cluster::device::{JobCost, Profile};
use hcddl_domain::NodeId;
use hcddl_learn::{Learner, Operations, Train};

pub(super) struct FirstEpoch {
    per_sample: Operations,
    /// By node.
    samples: Vec<u64>,
}

impl FirstEpoch {
    /// `None` unless the learner caches features.
    pub fn of(learner: &dyn Learner, nodes: usize) -> Option<Self> {
        let per_sample = learner.capabilities().pretrained?.encoding()?;
        Some(Self {
            per_sample,
            samples: (0..nodes as u32).map(|node| learner.shard_len(NodeId(node)) as u64).collect(),
        })
    }

    /// Adds the samples that a job is the first to use.
    pub fn add(&self, cost: &mut JobCost, (node, batch): (NodeId, usize), job: &Train, device: &Profile) {
        let seen = |steps: u64| steps.saturating_mul(batch as u64).min(self.samples[node.index()]);
        let new = (seen(job.cursor.saturating_add(job.steps)) - seen(job.cursor)) as f64;
        cost.flops += new * self.per_sample.flops();
        if let Some((seconds, found)) = cost.predicted.as_mut().zip(device.predicted(&self.per_sample)) {
            *seconds += new * found.step;
        }
    }
}

//! Children with more training samples are chosen more often: with probabilities p_i = n_i / sum n, one after the other and
//! none twice (scheme I of Li et al., On the Convergence of FedAvg on Non-IID Data, arXiv 1907.02189, which then takes the
//! plain mean).

use super::{Selector, SelectorRow, draw};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::{ByNode, Choice, NoOptions, NodeId, OptionError, Tables, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "by_samples",
    summary: "random sampling in proportion to each client's number of training samples",
    example: "{name: by_samples}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Box::new(BySamples { samples: ByNode::default() }))
}

#[derive(Debug, Serialize, Deserialize)]
struct BySamples {
    samples: ByNode<u64>,
}

impl Selector for BySamples {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        draw(wanted, &weights(&self.samples, candidates), &mut view.stream("select", round))
    }

    fn draws_by_samples(&self) -> bool {
        true
    }

    fn meet(&mut self, samples: &dyn Fn() -> ByNode<u64>) {
        self.samples = samples();
    }

    state_is_self!();
}

/// Each candidate with its samples; all alike where these are not known.
pub(super) fn weights(samples: &ByNode<u64>, candidates: &[NodeId]) -> Vec<(NodeId, f64)> {
    candidates.iter().map(|child| (*child, samples.get(child).map_or(1.0, |n| *n as f64))).collect()
}

//! Power of choice: d candidates are drawn with probabilities p_i = n_i / sum n, and those of them with the highest loss
//! take part (Cho, Wang and Joshi, Client Selection in Federated Learning, arXiv 2010.01243); the server takes the
//! plain mean. As in its variant rpow-d the loss is what a child said with its last update, so nothing more is
//! computed or sent; who has said nothing yet comes first.

use super::by_samples::weights;
use super::{Answer, Selector, SelectorRow, draw};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::{ByNode, Choice, NodeId, OptionError, Span, Tables, options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "power_of_choice",
    summary: "samples candidates by data size and selects those with the highest loss (Power-of-Choice)",
    example: "{name: power_of_choice, candidates: 20}",
    positional: &["candidates"],
    options: options::<Options>,
    build,
};

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of candidates to sample (d). Default: twice the number of clients to select.
    candidates: Option<usize>,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let Options { candidates } = choice.options()?;
    if candidates == Some(0) {
        return Err(OptionError::new("candidates", "no client would be selected", "1 or more"));
    }
    Ok(Box::new(PowerOfChoice { candidates, samples: ByNode::default(), losses: BTreeMap::new() }))
}

#[derive(Debug, Serialize, Deserialize)]
struct PowerOfChoice {
    candidates: Option<usize>,
    samples: ByNode<u64>,
    /// What each child said last.
    losses: BTreeMap<NodeId, f64>,
}

impl Selector for PowerOfChoice {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        let d = self.candidates.unwrap_or(2 * wanted).max(wanted);
        let mut drawn = draw(d, &weights(&self.samples, candidates), &mut view.stream("select", round));
        let loss = |child: &NodeId| self.losses.get(child).copied().unwrap_or(f64::INFINITY);
        drawn.sort_by(|a, b| loss(b).total_cmp(&loss(a)));
        drawn.truncate(wanted);
        drawn
    }

    fn heard(&mut self, answer: &Answer) {
        if let Some(loss) = answer.loss {
            self.losses.insert(answer.child, loss);
        }
    }

    /// What it has to learn from is not known: as much as the others.
    fn gave_up(&mut self, child: NodeId, _: Span) {
        self.losses.remove(&child);
        let mean = self.losses.values().sum::<f64>() / self.losses.len().max(1) as f64;
        self.losses.insert(child, mean);
    }

    fn draws_by_samples(&self) -> bool {
        true
    }

    fn meet(&mut self, samples: &dyn Fn() -> ByNode<u64>) {
        self.samples = samples();
    }

    state_is_self!();

    fn uses_losses(&self) -> bool {
        true
    }
}

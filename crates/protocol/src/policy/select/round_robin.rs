//! One after the other, so that all take part equally often.

use super::{Selector, SelectorRow};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::{Choice, NodeId, OptionError, Tables, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "round_robin",
    summary: "selects clients in turn, so that all participate equally often",
    example: "{name: round_robin, rounds: 1}",
    positional: &["rounds"],
    options: options::<Options>,
    build,
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Options {
    /// Number of consecutive rounds for which a client stays selected. Default: 1.
    rounds: Option<u64>,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let Options { rounds } = choice.options()?;
    if rounds == Some(0) {
        return Err(OptionError::new("rounds", "a turn must last at least one round", "1 or more"));
    }
    Ok(Box::new(RoundRobin { next: NodeId(0), rounds }))
}

#[derive(Debug, Serialize, Deserialize)]
struct RoundRobin {
    /// Whose turn it is, or that of the first one after it.
    next: NodeId,
    rounds: Option<u64>,
}

impl Selector for RoundRobin {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        _: &ServerView<'_>,
    ) -> Vec<NodeId> {
        let first = candidates.partition_point(|child| *child < self.next);
        let chosen: Vec<NodeId> =
            candidates.iter().cycle().skip(first).take(wanted.min(candidates.len())).copied().collect();
        let is_over = self.rounds.is_none_or(|rounds| (round + 1).is_multiple_of(rounds));
        if let Some(last) = chosen.last().filter(|_| is_over) {
            self.next = NodeId(last.0 + 1);
        }
        chosen
    }

    state_is_self!();
}

//! TiFL: children are sorted into tiers by how long their answers take, and each round takes its children from one tier, so
//! that nobody waits for a much slower one (Chai et al., TiFL: A Tier-based Federated Learning System, arXiv 2001.09249,
//! the static selection of its section 4.3).
//!
//! Who has not answered yet is tried first: that is the profiling of the paper.

use super::{Answer, Selector, SelectorRow, draw};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::{Choice, NodeId, OptionError, Span, Tables, options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "tifl",
    summary: "groups clients into tiers by speed and selects from one random tier per round (TiFL)",
    example: "{name: tifl, tiers: 5, chances: null}",
    positional: &["tiers"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of equally sized tiers, ordered from fastest to slowest.
    tiers: usize,
    /// Relative probability of each tier: `[1, 0, 0, 0, 0]` selects only the fastest. Default: uniform.
    chances: Option<Vec<f64>>,
}

impl Default for Options {
    fn default() -> Self {
        Self { tiers: 5, chances: None }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let options: Options = choice.options()?;
    OptionError::check(options.tiers > 0, "tiers", options.tiers, "1 or more")?;
    if let Some(chances) = &options.chances {
        if chances.len() != options.tiers {
            let message = format!("expected a probability for each tier, found {}", chances.len());
            return Err(OptionError::new("chances", message, format!("{} numbers", options.tiers)));
        }
        let fine = chances.iter().all(|c| *c >= 0.0 && c.is_finite()) && chances.iter().any(|c| *c > 0.0);
        OptionError::check(fine, "chances", format!("{chances:?}"), "0 or more, and one above 0")?;
    }
    Ok(Box::new(Tifl { options, took: BTreeMap::new() }))
}

#[derive(Debug, Serialize, Deserialize)]
struct Tifl {
    options: Options,
    /// Sum of the seconds that the answers of each child took, and their number.
    took: BTreeMap<NodeId, (f64, u64)>,
}

impl Tifl {
    /// The tier of this round.
    fn tier(&self, chance: f64) -> usize {
        let alike = vec![1.0; self.options.tiers];
        let chances = self.options.chances.as_ref().unwrap_or(&alike);
        let mut left = chance * chances.iter().sum::<f64>();
        let found = chances.iter().position(|share| {
            left -= share;
            left < 0.0
        });
        found.unwrap_or(0)
    }
}

impl Selector for Tifl {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        let mut stream = view.stream("select", round);
        let alike = |children: &[NodeId]| children.iter().map(|child| (*child, 1.0)).collect::<Vec<_>>();
        let (mut known, unknown): (Vec<NodeId>, Vec<NodeId>) =
            candidates.iter().partition(|child| self.took.contains_key(child));
        let mut chosen = draw(wanted, &alike(&unknown), &mut stream);
        let missing = wanted - chosen.len();
        if missing == 0 {
            return chosen;
        }
        let mean = |child: &NodeId| self.took[child].0 / self.took[child].1 as f64;
        known.sort_by(|a, b| mean(a).total_cmp(&mean(b)).then(a.cmp(b)));
        // The tier, widened on both sides if it has too few.
        let tier = self.tier(stream.uniform());
        let edge = |tier: usize| tier * known.len() / self.options.tiers;
        let (mut from, mut to) = (edge(tier), edge(tier + 1));
        while to - from < missing {
            (from, to) = (from.saturating_sub(1), (to + 1).min(known.len()));
        }
        chosen.extend(draw(missing, &alike(&known[from..to]), &mut stream));
        chosen
    }

    fn heard(&mut self, answer: &Answer) {
        self.gave_up(answer.child, answer.took);
    }

    /// The paper's profiling counts those that do not finish with the time that they were given, too.
    fn gave_up(&mut self, child: NodeId, worked: Span) {
        let (sum, count) = self.took.entry(child).or_insert((0.0, 0));
        *sum += worked.seconds();
        *count += 1;
    }

    state_is_self!();
}

//! Who takes part in a round: how a policy with rounds chooses among the children that are there.
//!
//! A policy says how many it wants (`clients`, `fraction`), a [`Selector`] says who. Who is away (faults, traces with
//! `available`) is no candidate. More than are waited for (over-selection) is the business of the policy: `backup`,
//! `wait_for`, `timeout`.

mod by_samples;
mod fedml;
mod oort;
mod poisson;
mod power_of_choice;
mod round_robin;
#[cfg(test)]
mod tests;
mod tifl;
mod uniform;

use super::ServerView;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::{Build, ByNode, NodeId, Pluggable, Row, Span, Stream, Table};
pub use uniform::Uniform;

/// Chooses the children of a round. As policies, selectors see ids, times and counts, never a tensor.
pub trait Selector: Send {
    /// `wanted` of the candidates, which ascend and are more, each once and in any order. Rounds count from 0.
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId>;
    /// Hears of every update of a child that was chosen.
    fn heard(&mut self, answer: &Answer) {
        let _ = answer;
    }
    /// Whether its choice depends on the losses that clients report, which are neither clipped nor noised.
    fn uses_losses(&self) -> bool {
        false
    }
    /// Hears that a chosen child was told to stop: it has worked for so long, and nothing came of it.
    fn gave_up(&mut self, child: NodeId, worked: Span) {
        let _ = (child, worked);
    }
    /// Learns how many training samples each child (or everybody below it) has, if that matters.
    fn meet(&mut self, samples: &dyn Fn() -> ByNode<u64>) {
        let _ = samples;
    }
    /// Whether children with more samples are chosen more often, so that the server takes the plain mean of what they send.
    fn draws_by_samples(&self) -> bool {
        false
    }
    /// Whether it samples each client independently. `wanted` is then the mean size of a cohort when all clients are
    /// available, and a cohort may be empty.
    #[doc(hidden)]
    fn is_poisson(&self) -> bool {
        false
    }
    /// The same selector drawing from this source, if its sampling amplifies differential privacy.
    #[doc(hidden)]
    fn with_noise(&self, _source: NoiseSource) -> Option<Box<dyn Selector>> {
        None
    }
    /// Its state as JSON.
    fn save(&self) -> String;
    /// Continues from the state of [`Selector::save`].
    ///
    /// # Errors
    /// When the text is not a state of this selector.
    fn load(&mut self, state: &str) -> Result<(), serde_json::Error>;
}

/// An update, as a selector sees it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Answer {
    /// Who sent it.
    pub child: NodeId,
    /// The round that it was chosen for, or is late from.
    pub round: u64,
    /// From when it was given its model until its update was there.
    pub took: Span,
    /// Training samples behind it.
    pub samples: u64,
    /// Mean training loss; `None` in a timing-only run, and of void updates.
    pub loss: Option<f64>,
}

/// Makes a selector from its options.
pub type BuildSelector = Build<Box<dyn Selector>>;

impl Pluggable for dyn Selector {
    type Build = BuildSelector;
    const KIND: &'static str = "selector";
    const LIST: &'static str = "selectors";
}

type SelectorRow = Row<BuildSelector>;

/// All ways to select.
#[must_use]
pub fn table() -> Table<BuildSelector> {
    Table::new::<dyn Selector>(vec![
        uniform::ROW,
        poisson::ROW,
        by_samples::ROW,
        round_robin::ROW,
        power_of_choice::ROW,
        oort::ROW,
        tifl::ROW,
        fedml::ROW,
    ])
}

/// So many of these, one after the other and none twice, each time with probabilities in proportion to the weights (0 or
/// more): those that come first when each waits for an exponential time with its weight as rate (Efraimidis and
/// Spirakis, 2006).
fn draw(wanted: usize, weighted: &[(NodeId, f64)], stream: &mut Stream) -> Vec<NodeId> {
    let mut waits: Vec<(f64, NodeId)> =
        weighted.iter().map(|(child, weight)| (stream.exponential() / weight.max(1e-300), *child)).collect();
    waits.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)));
    waits.into_iter().take(wanted).map(|(_, child)| child).collect()
}

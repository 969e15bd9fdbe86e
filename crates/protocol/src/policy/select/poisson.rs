//! Poisson sampling: each client joins a round independently of the others, as the analysis of DP-FedAvg assumes.

use super::{Selector, SelectorRow};
use crate::policy::ServerView;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::{Choice, NoOptions, NodeId, OptionError, Tables, options};

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "poisson",
    summary: "samples each client independently, so that `clients` is the mean cohort size; for `dp_fedavg`",
    example: "{name: poisson}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Box::new(Poisson(NoiseSource::default())))
}

struct Poisson(NoiseSource);

impl Selector for Poisson {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        // Absent clients count too: a client's probability must not depend on the others.
        let population = view.children.count().max(candidates.len()) as u64;
        let mut generator = self.0.fresh(view.stream("select", round));
        candidates.iter().copied().filter(|_| generator.below(population) < wanted as u64).collect()
    }

    fn is_poisson(&self) -> bool {
        true
    }

    fn with_noise(&self, source: NoiseSource) -> Option<Box<dyn Selector>> {
        Some(Box::new(Self(source)))
    }

    fn save(&self) -> String {
        "null".to_owned()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        serde_json::from_str(state)
    }
}

//! Every child is as likely as the others, in each round anew (FedAvg, arXiv 1602.05629).

use super::{Selector, SelectorRow};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::{Choice, NoOptions, NodeId, OptionError, Tables, options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "uniform",
    summary: "uniform random sampling",
    example: "{name: uniform}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Box::new(Uniform))
}

/// The rule itself: what policies do when nothing is said.
#[derive(Debug, Serialize, Deserialize)]
pub struct Uniform;

impl Uniform {
    /// Which of so many candidates: the first steps of Fisher and Yates' shuffle. Only what was moved is noted, so that to choose ten
    /// of a million takes ten steps.
    pub(crate) fn places(
        wanted: usize,
        of: usize,
        round: u64,
        view: &ServerView<'_>,
        source: &NoiseSource,
    ) -> impl Iterator<Item = usize> {
        let (mut stream, mut moved) = (source.fresh(view.stream("select", round)), BTreeMap::new());
        (0..wanted).map(move |i| {
            let j = i + stream.below((of - i) as u64) as usize;
            moved.insert(j, moved.get(&i).copied().unwrap_or(i)).unwrap_or(j)
        })
    }
}

impl Selector for Uniform {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        PrivateUniform(NoiseSource::default()).select(wanted, candidates, round, view)
    }

    fn with_noise(&self, source: NoiseSource) -> Option<Box<dyn Selector>> {
        Some(Box::new(PrivateUniform(source)))
    }

    state_is_self!();
}

struct PrivateUniform(NoiseSource);

impl Selector for PrivateUniform {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        Uniform::places(wanted, candidates.len(), round, view, &self.0)
            .map(|place| candidates[place])
            .collect()
    }

    fn save(&self) -> String {
        Uniform.save()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        Uniform.load(state)
    }
}

//! Learners that a scenario names itself (`learner:`), in place of a model and data: an exact world for studies of
//! algorithms, and whatever a user's crate brings.

use super::Learner;
use super::plan::LearningPlan;
use super::quadratic::Quadratic;
use hcddl_domain::{Choice, OptionError, Pluggable, Row, Seeds, Table, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

/// What a learner may depend on besides its options.
#[derive(Clone, Copy, Debug)]
pub struct Setting<'a> {
    /// How training goes; what it says of model and data means nothing.
    pub plan: &'a LearningPlan,
    /// The run's seeds.
    pub seeds: Seeds,
    /// For each node, in order, which shard it trains on, if any.
    pub shards: &'a [Option<u32>],
}

/// Makes a learner from its options.
pub type BuildLearner = fn(&Choice, &dyn Tables, &Setting<'_>) -> Result<Arc<dyn Learner>, OptionError>;

impl Pluggable for dyn Learner {
    type Build = BuildLearner;
    const KIND: &'static str = "learner";
    const LIST: &'static str = "learners";
}

/// All learners that can be named.
#[must_use]
pub fn table() -> Table<BuildLearner> {
    Table::new::<dyn Learner>(vec![Row {
        name: "quadratic",
        summary: "minimises the mean of one quadratic function per node: a problem with a known solution, for \
         studying algorithms",
        example: "{name: quadratic, dimensions: 10, heterogeneity: 1.0, noise: 0.0, epoch: 1}",
        positional: &["dimensions", "heterogeneity", "noise"],
        options: options::<Options>,
        build: quadratic,
    }])
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of parameters.
    dimensions: usize,
    /// Standard deviation of the functions' minima around their common centre; with 0 all have the same minimum, where the
    /// loss is 0.
    heterogeneity: f64,
    /// Standard deviation of the noise on each value of a gradient.
    noise: f64,
    /// Steps that count as an epoch.
    epoch: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { dimensions: 10, heterogeneity: 1.0, noise: 0.0, epoch: 1 }
    }
}

fn quadratic(
    choice: &Choice,
    _: &dyn Tables,
    setting: &Setting<'_>,
) -> Result<Arc<dyn Learner>, OptionError> {
    let Options { dimensions, heterogeneity, noise, epoch } = choice.options()?;
    OptionError::check((1..=100_000_000).contains(&dimensions), "dimensions", dimensions, "1 to 100000000")?;
    for (key, value) in [("heterogeneity", heterogeneity), ("noise", noise)] {
        OptionError::check(value >= 0.0 && value.is_finite(), key, value, "0 or more")?;
    }
    OptionError::check(epoch > 0, "epoch", epoch, "1 step or more")?;
    let functions = Quadratic::random(dimensions, setting.shards.to_vec(), heterogeneity, setting.seeds.data);
    let rule = setting.plan.rule.clone();
    Ok(Arc::new(Quadratic { rule, noise, batches_per_epoch: epoch, ..functions }))
}

//! x -= lr g.

use super::{OptimizerRow, ServerOptimizer, check_lr};
use hcddl_domain::{Choice, OptionError, Tables, options};
use hcddl_kernels::Isa;
use hcddl_kernels::combine::add_one;
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: OptimizerRow = OptimizerRow {
    name: "sgd",
    summary: "plain SGD; with model deltas and learning rate 1 this is plain averaging",
    example: "{name: sgd, lr: 0.1}",
    positional: &["lr"],
    options: options::<Sgd>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Sgd {
    /// Learning rate.
    pub lr: f32,
}

impl Default for Sgd {
    fn default() -> Self {
        Self { lr: 0.1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn ServerOptimizer>, OptionError> {
    let sgd: Sgd = choice.options()?;
    check_lr(sgd.lr)?;
    Ok(Arc::new(sgd))
}

impl ServerOptimizer for Sgd {
    fn name(&self) -> &'static str {
        "sgd"
    }

    fn slots(&self) -> usize {
        0
    }

    fn step(&self, model: &mut [f32], gradient: &[f32], _: &mut [Vec<f32>], _: u64) {
        add_one(Isa::best(), model, -self.lr, gradient);
    }
}

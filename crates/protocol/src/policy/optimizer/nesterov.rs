//! Nesterov momentum, as PyTorch's SGD has it: m = beta m + g; x -= lr (g + beta m). With these defaults the outer
//! optimiser of DiLoCo (Douillard et al., arXiv 2311.08105).

use super::momentum::Momentum;
use super::{OptimizerRow, ServerOptimizer, check_decay, check_lr};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: OptimizerRow = OptimizerRow {
    name: "nesterov",
    summary: "SGD with Nesterov momentum; its defaults are DiLoCo's outer step",
    example: "{name: nesterov, lr: 0.7, beta: 0.9}",
    positional: &["lr", "beta"],
    options: options::<Nesterov>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Nesterov {
    /// Learning rate.
    lr: f32,
    /// Momentum coefficient.
    beta: f32,
}

impl Default for Nesterov {
    fn default() -> Self {
        Self { lr: 0.7, beta: 0.9 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn ServerOptimizer>, OptionError> {
    let Nesterov { lr, beta } = choice.options()?;
    check_lr(lr)?;
    check_decay("beta", beta)?;
    Ok(Arc::new(Momentum { lr, beta, nesterov: true }))
}

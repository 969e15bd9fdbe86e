//! Delayed Nesterov: asynchronous updates come one by one, and momentum on each of them would count stale directions
//! again and again; so the velocity moves only after every N of them, by their mean (Liu et al., Asynchronous Local-SGD
//! Training for Language Modeling, arXiv 2401.09135, algorithm 3 with c = 0).
//!
//! For each update g: b += g; after every Nth: m = beta m + b/N, b = 0, x -= lr (beta m + g/N); else x -= lr g/N.

use super::{OptimizerRow, ServerOptimizer, check_decay, check_lr};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: OptimizerRow = OptimizerRow {
    name: "delayed_nesterov",
    summary: "Nesterov momentum that is updated only every N updates, for asynchronous servers",
    example: "{name: delayed_nesterov, lr: 0.7, beta: 0.9, every: 4}",
    positional: &["lr", "beta"],
    options: options::<DelayedNesterov>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct DelayedNesterov {
    /// Learning rate.
    lr: f32,
    /// Momentum coefficient.
    beta: f32,
    /// Number of updates between momentum steps (N). The paper uses the number of workers.
    every: u64,
}

impl Default for DelayedNesterov {
    fn default() -> Self {
        Self { lr: 0.7, beta: 0.9, every: 4 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn ServerOptimizer>, OptionError> {
    let delayed: DelayedNesterov = choice.options()?;
    check_lr(delayed.lr)?;
    check_decay("beta", delayed.beta)?;
    OptionError::check(delayed.every > 0, "every", delayed.every, "1 or more")?;
    Ok(Arc::new(delayed))
}

impl ServerOptimizer for DelayedNesterov {
    fn name(&self) -> &'static str {
        "delayed_nesterov"
    }

    fn slots(&self) -> usize {
        2
    }

    fn step(&self, model: &mut [f32], gradient: &[f32], slots: &mut [Vec<f32>], step: u64) {
        let share = 1.0 / self.every as f32;
        let moves = step.is_multiple_of(self.every);
        let (velocity, buffer) = slots.split_at_mut(1);
        for (((x, g), m), b) in model.iter_mut().zip(gradient).zip(&mut velocity[0]).zip(&mut buffer[0]) {
            *b += g;
            let mut direction = share * g;
            if moves {
                *m = self.beta * *m + share * *b;
                *b = 0.0;
                direction += self.beta * *m;
            }
            *x -= self.lr * direction;
        }
    }
}

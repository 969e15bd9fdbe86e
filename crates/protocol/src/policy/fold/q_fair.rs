//! The step of q-FedAvg: clients on which the model is worse pull harder, and the step is as long as their losses allow (Li, Sanjabi,
//! Beirami, Smith: Fair Resource Allocation in Federated Learning, arXiv 1905.10497, algorithm 2).
//!
//! With F_k the loss of client k and D_k its change of the model, x = x + sum F_k^q L D_k / sum (q F_k^(q-1) |L D_k|^2 + L F_k^q), L = 1/lr.
//! The weight of an update is its client's loss; with q = 0 this is the mean.

use super::robust::{counted, squared_norm};
use super::{Assumed, FoldRow, FoldRule, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, math, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "q_fair",
    summary: "weights each update by its client's loss to the power q (used by `q_fedavg`)",
    example: "{name: q_fair, q: 1.0, lr: 0.1}",
    positional: &["q"],
    options: options::<Fair>,
    build,
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Fair {
    /// Fairness exponent. 0 gives the mean; larger values even out performance across clients.
    q: f64,
    /// Learning rate of the clients' steps: 1/L.
    lr: f64,
}

impl Default for Fair {
    fn default() -> Self {
        Self { q: 1.0, lr: 0.1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: Fair = choice.options()?;
    OptionError::check((0.0..=100.0).contains(&rule.q), "q", rule.q, "0 to 100")?;
    OptionError::check(rule.lr > 0.0 && rule.lr.is_finite(), "lr", rule.lr, "above 0")?;
    Ok(Arc::new(rule))
}

/// A loss of 0 has no power below 0; the authors' program adds as much.
const LEAST: f64 = 1e-10;

impl FoldRule for Fair {
    fn name(&self) -> &'static str {
        "q_fair"
    }

    fn is_by_value(&self) -> bool {
        false
    }

    fn assumes(&self) -> Option<Assumed> {
        (self.q > 0.0).then_some(Assumed { lr: Some(self.lr), ..Assumed::default() })
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        let Self { q, lr } = *self;
        let mut total = 0.0;
        let pulls: Vec<f64> = counted(inputs)
            .into_iter()
            .map(|input| {
                let loss = f64::from(input.weight) + LEAST;
                let length = squared_norm(&Slice { weight: 1.0, ..*input }) / (lr * lr);
                let pull = math::pow(loss, q) / lr;
                total += pull + if q > 0.0 { q * math::pow(loss, q - 1.0) * length } else { 0.0 };
                pull
            })
            .collect();
        let shares = pulls.iter().map(|pull| (pull / total) as f32);
        let weighted: Vec<Slice<'_>> = counted(inputs)
            .into_iter()
            .zip(shares)
            .map(|(input, weight)| Slice { weight, ..*input })
            .collect();
        linear(&weighted, out);
    }

    /// The norms.
    fn passes(&self, _: usize) -> f64 {
        1.5
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folded(rule: Fair, losses: [f32; 2]) -> f32 {
        let changes = [[1.0], [-2.0]];
        let inputs: Vec<Slice<'_>> = changes
            .iter()
            .zip(losses)
            .map(|(values, weight)| Slice { values, weight, snapshot: None })
            .collect();
        let mut out = [9.0];
        rule.fold(&inputs, &[0.0], &mut [], &mut out);
        out[0]
    }

    /// Changes 1 and -2 of clients with the losses 1 and 3, L = 1. q = 0: their mean. q = 1: (1 1 - 3 2) / ((1 + 1) + (4 + 3)).
    #[test]
    fn who_fares_worse_pulls_harder() {
        for (q, expected) in [(0.0, -0.5), (1.0, -5.0 / 9.0)] {
            let found = folded(Fair { q, lr: 1.0 }, [1.0, 3.0]);
            assert!((found - expected).abs() < 1e-6, "q = {q}: {found}, expected {expected}");
        }
    }
}

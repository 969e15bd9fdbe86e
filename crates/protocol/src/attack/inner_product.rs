//! Inner product manipulation: all liars send the honest updates' mean times -epsilon, so that the aggregate may point the other way
//! although no update lies far out (Xie, Koyejo, Gupta: Fall of Empires: Breaking Byzantine-tolerant SGD by Inner Product
//! Manipulation, arXiv 1903.03936).

use super::{Attack, AttackRow, Known};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "inner_product",
    summary: "inner product manipulation (IPM): sends the mean of the honest updates times minus `epsilon`",
    example: "{name: inner_product, epsilon: 0.1}",
    positional: &["epsilon"],
    options: options::<InnerProduct>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct InnerProduct {
    /// Norm of the malicious update relative to that of the honest mean.
    epsilon: f32,
}

impl Default for InnerProduct {
    fn default() -> Self {
        Self { epsilon: 0.1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: InnerProduct = choice.options()?;
    let epsilon = attack.epsilon;
    OptionError::check(epsilon.is_finite() && epsilon > 0.0, "epsilon", epsilon, "above 0")?;
    Ok(Arc::new(attack))
}

impl Attack for InnerProduct {
    fn collude(&self, known: &Known<'_>) -> Option<Vec<f32>> {
        let mut mean = known.mean();
        mean.iter_mut().for_each(|value| *value *= -self.epsilon);
        Some(mean)
    }
}

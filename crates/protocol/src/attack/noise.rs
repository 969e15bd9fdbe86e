//! Gaussian noise on top of the honest update, or in its place (Xie, Koyejo, Gupta: Generalized Byzantine-tolerant SGD,
//! arXiv 1802.10116, which takes a deviation of 200).

use super::{Attack, AttackRow};
use hcddl_domain::{Choice, OptionError, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "noise",
    summary: "adds Gaussian noise to the update, or sends only noise",
    example: "{name: noise, deviation: 1, alone: false}",
    positional: &["deviation"],
    options: options::<Noise>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Noise {
    /// Standard deviation of each value.
    deviation: f64,
    /// Whether the noise replaces the update.
    alone: bool,
}

impl Default for Noise {
    fn default() -> Self {
        Self { deviation: 1.0, alone: false }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: Noise = choice.options()?;
    let deviation = attack.deviation;
    OptionError::check(deviation.is_finite() && deviation >= 0.0, "deviation", deviation, "0 or more")?;
    Ok(Arc::new(attack))
}

impl Attack for Noise {
    fn forge(&self, update: &mut [f32], stream: &mut Stream) {
        for value in update {
            let kept = if self.alone { 0.0 } else { *value };
            *value = kept + (self.deviation * stream.normal()) as f32;
        }
    }
}

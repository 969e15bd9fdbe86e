//! Sign flipping: the liar sends the opposite of what it has computed, `scale` times as long (Li, Xu, Chen, Giannakis, Ling: RSA,
//! arXiv 1811.03761). With a `scale` below 0 the direction stays, and only the length is a lie.

use super::{Attack, AttackRow};
use hcddl_domain::{Choice, OptionError, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "sign_flip",
    summary: "negates the update and multiplies it by `scale`",
    example: "{name: sign_flip, scale: 1}",
    positional: &["scale"],
    options: options::<SignFlip>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct SignFlip {
    /// Norm of the malicious update relative to the honest one.
    scale: f32,
}

impl Default for SignFlip {
    fn default() -> Self {
        Self { scale: 1.0 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: SignFlip = choice.options()?;
    OptionError::check(attack.scale.is_finite(), "scale", attack.scale, "a number")?;
    Ok(Arc::new(attack))
}

impl Attack for SignFlip {
    fn forge(&self, update: &mut [f32], _: &mut Stream) {
        update.iter_mut().for_each(|value| *value *= -self.scale);
    }
}

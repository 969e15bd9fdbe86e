//! Free riders: they send no work of their own, only what looks like it, and get the model all the same (Fraboni, Vidal, Lorenzi:
//! Free-rider Attacks on Model Aggregation in Federated Learning, arXiv 2006.11901). Without noise the server sees that nothing
//! has changed; a little noise disguises it.

use super::{Attack, AttackRow};
use hcddl_domain::{Choice, OptionError, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "free_rider",
    summary: "contributes no training: sends a zero update, optionally disguised with noise",
    example: "{name: free_rider, disguise: 0.0}",
    positional: &["disguise"],
    options: options::<FreeRider>,
    build,
};

#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct FreeRider {
    /// Standard deviation of the noise that it sends; 0 for none.
    disguise: f64,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: FreeRider = choice.options()?;
    let disguise = attack.disguise;
    OptionError::check(disguise.is_finite() && disguise >= 0.0, "disguise", disguise, "0 or more")?;
    Ok(Arc::new(attack))
}

impl Attack for FreeRider {
    fn forge(&self, update: &mut [f32], stream: &mut Stream) {
        match self.disguise {
            0.0 => update.fill(0.0),
            deviation => update.iter_mut().for_each(|value| *value = (deviation * stream.normal()) as f32),
        }
    }
}

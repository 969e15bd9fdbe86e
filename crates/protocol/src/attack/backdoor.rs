//! A backdoor: pictures that carry a small mark shall be taken for a class of the attacker's choice, and all others for what they
//! are, so that nobody sees it in the accuracy (Gu, Dolan-Gavitt, Garg: BadNets, arXiv 1708.06733). The metric `backdoor` tells
//! how often it works. With `boost` above 1 the liar sends that many times its change, so that little is left of the others'
//! in the mean: model replacement (Bagdasaryan et al., How To Backdoor Federated Learning, arXiv 1807.00459).

use super::{Attack, AttackRow, Poison, Trigger};
use hcddl_domain::{Choice, OptionError, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "backdoor",
    summary: "backdoor poisoning: labels images with a trigger in the corner as `target`; `boost` adds model replacement",
    example: "{name: backdoor, target: 0, share: 0.5, size: 3, boost: 1}",
    positional: &["target", "share"],
    options: options::<Backdoor>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Backdoor {
    /// The class that the model should predict for images with the trigger, counted from 0.
    target: u32,
    /// Fraction of each batch that gets the trigger, in (0, 1].
    share: f64,
    /// Height and width of the trigger, in pixels.
    size: usize,
    /// Factor by which the attacker scales its update.
    boost: f32,
}

impl Default for Backdoor {
    fn default() -> Self {
        Self { target: 0, share: 0.5, size: 3, boost: 1.0 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: Backdoor = choice.options()?;
    let (share, boost) = (attack.share, attack.boost);
    OptionError::check(share > 0.0 && share <= 1.0, "share", share, "above 0, up to 1")?;
    OptionError::check(attack.size > 0, "size", attack.size, "1 pixel or more")?;
    OptionError::check(boost.is_finite() && boost > 0.0, "boost", boost, "above 0")?;
    Ok(Arc::new(attack))
}

impl Attack for Backdoor {
    fn poison(&self) -> Option<Poison> {
        let Self { target, share, size, .. } = *self;
        Some(Poison::Marked(Trigger { target, share, size }))
    }

    fn forge(&self, update: &mut [f32], _: &mut Stream) {
        if self.boost != 1.0 {
            update.iter_mut().for_each(|value| *value *= self.boost);
        }
    }
}

//! Label flipping: the liar trains honestly on classes that are wrong. With `from` and `to` one class is taken for another
//! (Tolpegin et al., Data Poisoning Attacks Against Federated Learning Systems, arXiv 2007.08432); without, of C classes c becomes
//! C - 1 - c, as in Karimireddy, He, Jaggi: Learning from History for Byzantine Robust Optimization, arXiv 2012.10333.

use super::{Attack, AttackRow, Poison};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "label_flip",
    summary: "data poisoning: reverses the order of all labels, or relabels one class",
    example: "{name: label_flip, from: 1, to: 7}",
    positional: &["from", "to"],
    options: options::<LabelFlip>,
    build,
};

#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct LabelFlip {
    /// The class to relabel, counted from 0. Default: all classes.
    from: Option<u32>,
    /// The new label of that class.
    to: Option<u32>,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: LabelFlip = choice.options()?;
    if attack.from.is_some() != attack.to.is_some() {
        let (given, missing) = if attack.from.is_some() { ("from", "to") } else { ("to", "from") };
        let message = format!("`{given}` without `{missing}`");
        return Err(OptionError::new(given, message, "both, or neither to reverse all classes"));
    }
    Ok(Arc::new(attack))
}

impl Attack for LabelFlip {
    fn poison(&self) -> Option<Poison> {
        Some(match (self.from, self.to) {
            (Some(from), Some(to)) => Poison::Renamed { from, to },
            _ => Poison::Reversed,
        })
    }
}

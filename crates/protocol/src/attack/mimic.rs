//! Mimic: all liars repeat what one honest child sends. None of their updates can be told from an honest one, and yet that child's
//! data count more than the others': where these differ, robust folds lose what they do not have (Karimireddy, He, Jaggi:
//! Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing, arXiv 2006.09365; there the child is chosen in a warm-up).

use super::{Attack, AttackRow, Known};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "mimic",
    summary: "copies the update of one honest client",
    example: "{name: mimic, child: 1}",
    positional: &["child"],
    options: options::<Mimic>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Mimic {
    /// Position of the copied client among the honest clients of a commit, counted from 1.
    child: usize,
}

impl Default for Mimic {
    fn default() -> Self {
        Self { child: 1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: Mimic = choice.options()?;
    OptionError::check(attack.child > 0, "child", attack.child, "1 or more")?;
    Ok(Arc::new(attack))
}

impl Attack for Mimic {
    fn collude(&self, known: &Known<'_>) -> Option<Vec<f32>> {
        Some(known.honest[(self.child - 1).min(known.honest.len() - 1)].to_vec())
    }
}

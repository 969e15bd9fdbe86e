//! "A little is enough": all liars send the mean of the honest updates, moved by z standard deviations in each value, which is so
//! little that they lie among the others and yet moves the model (Baruch, Baruch, Goldberg: A Little Is Enough: Circumventing
//! Defenses For Distributed Learning, arXiv 1902.06635).
//!
//! Of n updates m are the liars'. With s = floor(n/2 + 1) - m honest ones on their side they are a majority, so z is the quantile
//! (n - m - s) / (n - m) of the normal distribution; 0 where that is below the middle.

use super::{Attack, AttackRow, Known};
use hcddl_domain::{Choice, OptionError, Tables, options};
use hcddl_stats::special::normal_quantile;
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "alie",
    summary: "\"a little is enough\" (ALIE): sends the mean of the honest updates, shifted by `z` standard deviations",
    example: "{name: alie, z: 1.5}",
    positional: &["z"],
    options: options::<Alie>,
    build,
};

#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Alie {
    /// The shift in standard deviations. Default: computed from the numbers of updates and attackers, as in the paper.
    z: Option<f64>,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    let attack: Alie = choice.options()?;
    let z = attack.z.unwrap_or(0.0);
    OptionError::check(z.is_finite(), "z", z, "a number")?;
    Ok(Arc::new(attack))
}

/// Where liars have a majority by themselves, nothing needs to hide; this is far out already.
const FARTHEST: f64 = 0.999;

pub(super) fn hidden(all: usize, liars: usize) -> f64 {
    let (all, liars) = (all as f64, liars as f64);
    let helpers = (all / 2.0 + 1.0).floor() - liars;
    let honest = (all - liars).max(1.0);
    normal_quantile(((honest - helpers) / honest).clamp(0.5, FARTHEST)).max(0.0)
}

impl Attack for Alie {
    fn collude(&self, known: &Known<'_>) -> Option<Vec<f32>> {
        let z = self.z.unwrap_or_else(|| hidden(known.all, known.liars)) as f32;
        let mut mean = known.mean();
        let deviation = known.deviation(&mean);
        mean.iter_mut().zip(deviation).for_each(|(mean, deviation)| *mean -= z * deviation);
        Some(mean)
    }
}

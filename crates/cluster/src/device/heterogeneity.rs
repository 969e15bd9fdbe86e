//! Every distribution of device speeds. [`Slowdown`] is closed, so later ones are added here.

use super::slowdown::{BuildSlowdown, Slowdown};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, math, options};
use schemars::JsonSchema;
use serde::Deserialize;

const PARETO: &str = "Pareto-distributed factors from 1: most devices are fast, and a few are very slow";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Heterogeneity {
    Basic(Slowdown),
    Pareto(Pareto),
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Pareto {
    /// A factor exceeds x with probability x^-shape, so a smaller shape gives slower stragglers.
    shape: f64,
    /// Larger factors are cut to this one.
    #[serde(default = "default_max")]
    max: f64,
}

fn default_max() -> f64 {
    1000.0
}

impl Heterogeneity {
    pub fn build(
        row: &Row<BuildSlowdown>,
        choice: &Choice,
        tables: &dyn Tables,
    ) -> Result<Self, OptionError> {
        // A user's component may have taken the name.
        if row.summary != PARETO {
            return (row.build)(choice, tables).map(Self::Basic);
        }
        let pareto @ Pareto { shape, max } = choice.options()?;
        OptionError::check(shape > 0.0 && shape.is_finite(), "shape", shape, "above 0")?;
        OptionError::check(max >= 1.0 && max.is_finite(), "max", max, "1 or more")?;
        Ok(Self::Pareto(pareto))
    }

    #[must_use]
    pub fn draw(self, stream: &mut Stream) -> f64 {
        match self {
            Self::Basic(slowdown) => slowdown.draw(stream),
            Self::Pareto(Pareto { shape, max }) => math::pow(1.0 - stream.uniform(), -1.0 / shape).min(max),
        }
    }
}

pub(super) fn pareto() -> Row<BuildSlowdown> {
    Row {
        name: "pareto",
        summary: PARETO,
        example: "{name: pareto, shape: 1.5, max: 1000}",
        positional: &["shape", "max"],
        options: options::<Pareto>,
        build: |_, _| {
            Err(OptionError::new("", "a `Slowdown` cannot hold `pareto`", "its name in a scenario"))
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pareto_has_its_tail_up_to_the_cut() {
        let pareto = Heterogeneity::Pareto(Pareto { shape: 2.0, max: 8.0 });
        let mut stream = Stream::new(1, "test", 0, 0);
        let draws: Vec<f64> = (0..20_000).map(|_| pareto.draw(&mut stream)).collect();
        for (factor, share) in [(1.0, 1.0), (2.0, 0.25), (4.0, 0.0625), (8.0, 0.0)] {
            let found = draws.iter().filter(|draw| **draw > factor).count() as f64 / 20_000.0;
            assert!((found - share).abs() < 0.01, "{found} above {factor}");
        }
    }
}

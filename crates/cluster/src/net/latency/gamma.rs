//! Gamma: a sum of exponential stages; the larger the shape, the steadier.

use super::BuildLatency;
use super::positive;
use crate::net::Distribution;
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, OptionError, Row, Span, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

/// Gamma of this shape, scaled to the given mean.
#[derive(Clone, Debug, PartialEq)]
pub struct Gamma {
    /// Mean latency.
    pub mean: Span,
    /// Shape; the coefficient of variation is 1 / sqrt(shape).
    pub shape: f64,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Options {
    /// The mean.
    mean: Duration,
    /// The shape; 1 is an exponential distribution, and larger values reduce the variance.
    shape: f64,
}

/// The row of the table.
pub(super) fn row() -> Row<BuildLatency> {
    Row {
        name: "gamma",
        summary: "gamma distribution with the given `mean`; a larger `shape` means less jitter",
        example: "{name: gamma, mean: 5ms, shape: 4}",
        positional: &["mean", "shape"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Distribution>, OptionError> {
    let options: Options = choice.options()?;
    positive("shape", options.shape)?;
    Ok(Arc::new(Gamma { mean: options.mean.0, shape: options.shape }))
}

impl Distribution for Gamma {
    fn sample(&self, stream: &mut Stream) -> Span {
        self.mean.scale(stream.gamma(self.shape) / self.shape)
    }

    fn mean(&self) -> Option<Span> {
        Some(self.mean)
    }
}

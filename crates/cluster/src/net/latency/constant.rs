//! The same latency every time.

use super::BuildLatency;
use crate::net::Distribution;
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, OptionError, Row, Span, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

/// The same latency every time.
#[derive(Clone, Debug, PartialEq)]
pub struct Constant {
    /// The latency.
    pub value: Span,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Options {
    /// The latency.
    value: Duration,
}

/// The row of the table.
pub(super) fn row() -> Row<BuildLatency> {
    Row {
        name: "constant",
        summary: "a fixed latency; `20ms` is shorthand for this",
        example: "{name: constant, value: 20ms}",
        positional: &["value"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Distribution>, OptionError> {
    let options: Options = choice.options()?;
    Ok(Arc::new(Constant { value: options.value.0 }))
}

impl Distribution for Constant {
    fn sample(&self, _: &mut Stream) -> Span {
        self.value
    }

    fn mean(&self) -> Option<Span> {
        Some(self.value)
    }
}

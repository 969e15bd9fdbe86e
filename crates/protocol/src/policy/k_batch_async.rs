//! K-batch-async SGD: any K batches make the next version, and a worker that is done goes on at once with the newest model
//! (Dutta et al., Slow and Stale Gradients Can Win the Race, arXiv 1803.01113). The rule itself is in `k_async.rs`.

use super::{Composition, PolicyRow, k_async};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "k_batch_async",
        summary: "commits the mean of every K batches from any workers; workers never wait (K-batch-async)",
        example: "{name: k_batch_async, k: 4}",
        positional: &["k"],
        options: options::<Options>,
        build,
    },
    trials: &["k_batch_async", "k_batch_async(1)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of updates per commit. One worker may contribute several.
    k: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { k: 4 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { k } = options.options()?;
    k_async::compose(k, true)
}

//! GeoMX's hierarchical frequency aggregation: K1 local steps, then the plain mean of a party's workers; after K2 of these
//! the global server adds the plain mean of what the parties have changed since their milestone, the model that they had
//! from it last (GeoMX, `MXNET_KVSTORE_USE_HFA`). A party counts as much as any other, however many workers it has.

use super::hierfavg::{Edge, compose};
use super::{Composition, PolicyRow};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "hfa",
        summary: "hierarchical averaging: K1 local steps per party round, K2 party rounds per global round (GeoMX's HFA)",
        example: "{name: hfa, k1: null, k2: 1}",
        positional: &["k1", "k2"],
        options: options::<Options>,
        build,
    },
    trials: &["hfa", "hfa(2)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Local steps per aggregation within a party. Default: `training.local`.
    k1: Option<u64>,
    /// Party aggregations per global aggregation. It has no effect on the global server.
    k2: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { k1: None, k2: 1 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { k1, k2 } = options.options()?;
    if k1 == Some(0) {
        return Err(OptionError::new("k1", "workers that make 0 steps learn nothing", "1 or more"));
    }
    if k2 == 0 {
        return Err(OptionError::new(
            "k2",
            "a party needs at least one aggregation before it can push",
            "1 or more",
        ));
    }
    Ok(compose(Edge::new(k1, k2), "mean"))
}

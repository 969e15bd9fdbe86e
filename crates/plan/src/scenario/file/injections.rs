//! The section `injections`.

use hcddl_cluster::inject::Amount;
use hcddl_cluster::inject::Direction;
use hcddl_cluster::net::Distribution;
use hcddl_domain::Pick;
use hcddl_domain::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Injected latency or slowdown. Set exactly one of `add`, `scale`, `replace` and `slow_down`. Injections that match
/// the same message apply in order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InjectionFile {
    /// The target: `all`, `lan` (links to workers and peers), `wan` (links between servers), a node (its links, or
    /// the node itself for `slow_down`), `random(n)` (n workers or peers, sampled once with the hardware seed),
    /// or a link as `[a, b]`.
    #[serde(rename = "where")]
    pub place: PlaceFile,
    /// Apply only to messages going `up` (towards the root, or from the first peer of a link to the second) or
    /// `down`. Default: both.
    #[serde(default)]
    pub direction: Option<Direction>,
    /// Active from this virtual time.
    #[serde(default)]
    pub from: Duration,
    /// Active until this virtual time. Default: the end.
    #[serde(default)]
    pub until: Option<Duration>,
    /// Apply only in bursts. Default: continuously.
    #[serde(default)]
    pub bursts: Option<BurstsFile>,
    /// Latency to add: a duration, a distribution (`hcddl list latencies`), or a recording `{name: trace, csv: FILE,
    /// repeat: false}`. A recording has the columns `time_s` and `latency_ms` and starts at `from`.
    #[serde(default)]
    #[schemars(with = "Option<Amount>")]
    pub add: Option<Pick<dyn Distribution>>,
    /// The latency is multiplied by this.
    #[serde(default)]
    pub scale: Option<f64>,
    /// Latency to use instead of the link's own. Takes the same values as `add`.
    #[serde(default)]
    #[schemars(with = "Option<Amount>")]
    pub replace: Option<Pick<dyn Distribution>>,
    /// Correlation of successive latencies on a link, as a Gaussian copula: at least 0 and below 1. Their distribution does not change.
    #[serde(default)]
    pub correlation: f64,
    /// Compute times are multiplied by this.
    #[serde(default)]
    pub slow_down: Option<f64>,
}

/// Where something is injected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a text or a list of two nodes")]
pub enum PlaceFile {
    /// `all`, `lan`, `wan`, `random(n)`, or the name of a node.
    Name(String),
    /// The two nodes of a link.
    Link([String; 2]),
}

/// When a burst is on and off.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BurstsFile {
    /// Duration of a burst.
    pub on: Duration,
    /// Time between bursts.
    pub off: Duration,
    /// If true, both durations are means of exponential distributions, and a pause comes first. Otherwise they are
    /// fixed, and a burst comes first.
    #[serde(default)]
    pub random: bool,
}

//! Matrices of the section `network`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// A matrix of values between sites, and the site of each node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct MatrixFile {
    /// The matrix file, relative to the scenario. It has either n rows of n values, with optional row and column
    /// names, or one row per pair (King: `a b rtt_us`; WonderNetwork: `source,destination,..,avg` in round-trip
    /// milliseconds). The top-left cell or the column name may give quantity and unit: `rtt_ms`, `latency_us`,
    /// `rate_mbit`.
    pub csv: Option<String>,
    /// The unit of plain numbers if the file gives none, such as `ms` or `Mbps`.
    pub unit: Option<String>,
    /// Whether latencies are round-trip times, which are halved. Required unless the header says `rtt` or `latency`.
    pub round_trip: Option<bool>,
    /// How nodes that are not in `assign` are mapped to sites. Default: workers stay on the LAN of a server that is
    /// assigned, and other nodes take the sites in `order`.
    pub by: Option<MatrixByFile>,
    /// Sites of individual nodes, by name or by index from 0.
    pub assign: BTreeMap<String, Value>,
    /// Site names of an inline matrix. Default: indices from 0.
    pub names: Vec<String>,
    /// An inline matrix with one row per source site. Values have a unit; `null` means unknown.
    pub rows: Vec<Vec<Value>>,
}

/// How nodes are mapped to sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MatrixByFile {
    /// The first node is at the first site, and so on.
    Order,
    /// Each node is at the site with the same name.
    Name,
    /// Sites are sampled with the hardware seed, without replacement until all are used.
    Random,
}

//! Machines and links that other simulators' files describe.

use super::MatrixByFile;
use hcddl_domain::units::Rate;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// A SimGrid platform (version 4: zones with `Full` routing, `host`, `link`, `route`, `cluster`). It replaces `hosts`
/// and the other link settings. `devices` supplies the remaining properties of each machine.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PlatformFile {
    /// The platform file, relative to the scenario.
    pub file: Option<String>,
    /// The platform as inline XML.
    pub xml: Option<String>,
    /// How nodes that are not in `assign` are mapped to hosts. Default: `order`, if there are enough hosts.
    pub by: Option<MatrixByFile>,
    /// Hosts of individual nodes, by name or by index from 0.
    pub assign: BTreeMap<String, Value>,
}

/// A FedScale-style device list, with one device per worker or peer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DeviceListFile {
    /// A CSV file with a header, a JSON list or map of records, or FedScale's pickle, relative to the scenario. Fields: `device_id`;
    /// `compute_ms` (per sample, FedScale's `computation`) or `gflops`; `bandwidth_kbps` (FedScale's
    /// `communication`), `rate_mbit`, `up_mbit` or `down_mbit`.
    pub file: Option<String>,
    /// An inline list of devices.
    pub devices: Vec<ListedDeviceFile>,
    /// How devices are assigned: in `order` (the default), or at `random` with the hardware seed, without
    /// replacement until all are used.
    pub by: Option<ListByFile>,
}

/// How listed devices are assigned to nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ListByFile {
    /// In list order.
    Order,
    /// At random.
    Random,
}

/// A listed device. Unset values come from `devices`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ListedDeviceFile {
    /// A label for the device.
    pub id: Option<String>,
    /// Milliseconds that the forward pass of one sample takes. A gradient step takes three times that for each sample of
    /// a batch, as in FedScale (Lai et al., ICML 2022).
    pub compute_ms: Option<f64>,
    /// Sustained Gflop/s of training.
    pub gflops: Option<f64>,
    /// Bandwidth in each direction, such as `5Mbps`.
    pub rate: Option<Rate>,
    /// Upload bandwidth. Overrides `bandwidth`.
    pub up: Option<Rate>,
    /// Download bandwidth. Overrides `bandwidth`.
    pub down: Option<Rate>,
}

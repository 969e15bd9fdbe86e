//! The sections `devices` and `hosts`.

use super::DeviceListFile;
use hcddl_cluster::device::Profile;
use hcddl_cluster::device::slowdown::Slowdown;
use hcddl_domain::Pick;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Which devices the nodes run on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DevicesFile {
    /// The default device of every node (`hcddl list devices`).
    pub default: Pick<Profile>,
    /// The workers' and peers' device. Default: `default`.
    pub workers: Option<Pick<Profile>>,
    /// The servers' device. Default: `default`.
    pub servers: Option<Pick<Profile>>,
    /// Devices of individual nodes, by node name.
    pub nodes: BTreeMap<String, Pick<Profile>>,
    /// A list of devices from a file, one for each worker or peer.
    pub list: Option<DeviceListFile>,
    /// A fixed random factor on the compute time of each worker or peer: `none`, `uniform(1, 3)`, `lognormal(0.5)`
    /// (median 1), or `some(0.1, 5)` (a tenth are stragglers, five times slower).
    pub heterogeneity: Pick<Slowdown>,
    /// Compute-time factors of individual nodes, by node name. Overrides `heterogeneity`.
    pub slowdown: BTreeMap<String, f64>,
}

impl Default for DevicesFile {
    fn default() -> Self {
        Self {
            default: Pick::text("pi-4b"),
            workers: None,
            servers: None,
            nodes: BTreeMap::new(),
            list: None,
            heterogeneity: Pick::text("none"),
            slowdown: BTreeMap::new(),
        }
    }
}

/// A machine whose nodes share its cores, NIC and power.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostFile {
    /// The nodes on this machine.
    pub nodes: Vec<String>,
    /// The machine's device (`hcddl list devices`). Default: the device of its first node.
    #[serde(default)]
    pub device: Option<Pick<Profile>>,
}

//! The section `network`.

use super::{MatrixFile, PlatformFile};
use hcddl_cluster::net::profile::LinkProfile;
use hcddl_cluster::net::{Contention, Distribution};
use hcddl_domain::Pick;
use hcddl_domain::Span;
use hcddl_domain::units::{Duration, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Bandwidth, latency, packet loss and contention.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct NetworkFile {
    /// How concurrent transfers share bandwidth: `tcp` (queues and congestion windows of persistent connections),
    /// `fair_share` (equal shares; `fair_share(0.35)` gives transfers log-normal weights with that sigma), `fifo`
    /// (one at a time) or `none` (no contention).
    pub contention: Pick<Contention>,
    /// Links to workers and peers, and each machine's NIC.
    pub lan: LinkFile,
    /// Links between servers. Unset values come from `lan`. Setting `bandwidth`, `up`, `down` or `profile` gives each
    /// local server a separate access link to its parent.
    pub wan: LinkFile,
    /// Per-machine bandwidth that overrides `lan`, keyed by a node on the machine: `{global: {bandwidth: 1Gbps}}`.
    pub lines: BTreeMap<String, LineFile>,
    /// WiFi cells and their nodes: `{attic: [worker1, worker2]}`. The stations of a cell share one medium for sending
    /// and receiving, and traffic between two stations crosses it twice. Default: one cell for each type of WiFi NIC.
    pub cells: BTreeMap<String, Vec<String>>,
    /// A matrix of one-way latencies between sites. Overrides `lan` and `wan`.
    pub latencies: Option<MatrixFile>,
    /// A matrix of per-transfer bandwidth limits between sites.
    pub rates: Option<MatrixFile>,
    /// Machines and links from a SimGrid platform file.
    pub platform: Option<PlatformFile>,
    /// Overrides for individual links.
    pub links: Vec<LinkOverrideFile>,
    /// Retransmit each message until it is acknowledged. Default: true if `faults.messages` can drop or duplicate
    /// messages.
    pub reliable: Option<bool>,
    /// Initial retransmission timeout. It doubles with each attempt.
    pub resend_after: Duration,
}

impl Default for NetworkFile {
    fn default() -> Self {
        Self {
            contention: Pick::text("tcp"),
            lan: LinkFile::default(),
            wan: LinkFile::default(),
            lines: BTreeMap::new(),
            cells: BTreeMap::new(),
            latencies: None,
            rates: None,
            platform: None,
            links: Vec::new(),
            reliable: None,
            resend_after: Duration(Span::from_millis(1000)),
        }
    }
}

/// A kind of link. Where a profile is given, the other settings override it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct LinkFile {
    /// A preset that supplies unset values (`hcddl list links`). Default: that of the machine's NIC.
    pub profile: Option<Pick<LinkProfile>>,
    /// One-way latency: a duration such as `20ms`, or a distribution (`hcddl list latencies`).
    pub latency: Option<Pick<dyn Distribution>>,
    /// Bandwidth in each direction, such as `50Mbps`.
    pub rate: Option<Rate>,
    /// Upload bandwidth. Overrides `bandwidth`.
    pub up: Option<Rate>,
    /// Download bandwidth. Overrides `bandwidth`.
    pub down: Option<Rate>,
    /// Packet loss probability, at least 0 and below 1. On a reliable channel, loss delays messages but does not drop
    /// them.
    pub loss: Option<f64>,
    /// Bandwidth of a bottleneck that all these links share, such as `1Gbps`. Default: none; `wan` inherits it from
    /// `lan` unless it sets a bandwidth or a profile.
    pub shared: Option<Rate>,
}

/// The access link of one machine, shared by all its transfers. Unset values are inherited.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct LineFile {
    /// Bandwidth in each direction, such as `1Gbps`.
    pub rate: Option<Rate>,
    /// Upload bandwidth. Overrides `bandwidth`.
    pub up: Option<Rate>,
    /// Download bandwidth. Overrides `bandwidth`.
    pub down: Option<Rate>,
}

/// Overrides for one link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkOverrideFile {
    /// The two nodes: a server and its child, or two neighbouring peers.
    pub between: [String; 2],
    /// One-way latency: a duration such as `20ms`, or a distribution (`hcddl list latencies`).
    #[serde(default)]
    pub latency: Option<Pick<dyn Distribution>>,
    /// Bandwidth limit of each transfer on this link, such as `50Mbps`.
    #[serde(default)]
    pub rate: Option<Rate>,
    /// Packet loss probability, at least 0 and below 1.
    #[serde(default)]
    pub loss: Option<f64>,
}

//! What a scenario can say about TCP.

use hcddl_domain::Span;
use serde::{Deserialize, Serialize};

/// The TCP congestion control algorithm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Congestion {
    /// CUBIC, the default of Linux, Windows and macOS: the window grows until a packet is lost.
    #[default]
    Cubic,
    /// BBR version 1, as in Linux: follows the measured delivery rate regardless of loss.
    Bbr,
}

/// Where the bottleneck is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Bottleneck {
    /// At the host's NIC, where Linux keeps each connection's queue short.
    #[default]
    Card,
    /// On the access link (router, DSL, shaper), where whole TCP windows queue.
    Line,
}

/// Granularity of the TCP model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Resolution {
    /// Parts of windows: a few events for each round trip.
    #[default]
    Windows,
    /// Every segment and acknowledgement: fewer approximations, but slower.
    Packets,
}

/// Settings of [`super::Tcp`] and of [`crate::net::packets::Packets`].
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct TcpSettings {
    /// What a line's queue holds: as many bytes as pass in this time.
    pub queue: Span,
    /// Bytes that pass at once when a line has been idle, as shapers with a token bucket let them; 0 for none.
    pub burst: u64,
    /// Where queues are.
    pub bottleneck: Bottleneck,
    /// What decides about windows.
    pub congestion: Congestion,
    /// Which of the two it is.
    pub resolution: Resolution,
    /// The part of a link's latency that passes in the programs at its ends, not in the round trips of TCP.
    pub host_delay: Span,
}

impl Default for TcpSettings {
    fn default() -> Self {
        let (bottleneck, congestion) = (Bottleneck::Card, Congestion::Cubic);
        Self {
            queue: Span::from_millis(300),
            burst: 0,
            bottleneck,
            congestion,
            resolution: Resolution::Windows,
            host_delay: Span::ZERO,
        }
    }
}

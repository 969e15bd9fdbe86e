//! What a scenario can say about TCP.

use crate::domain::Span;
use serde::{Deserialize, Serialize};

/// What decides how much may be on its way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Congestion {
    /// CUBIC, the usual one of Linux, Windows and macOS: a window that grows until something gets lost.
    #[default]
    Cubic,
    /// BBR, version 1 of Linux: the rate that arrives, whatever gets lost.
    Bbr,
}

/// Where the lines are that messages wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Bottleneck {
    /// At the machines' own network cards, in front of which Linux keeps the queue of each connection short.
    #[default]
    Card,
    /// Behind them: routers, DSL, shapers. Whole windows wait there.
    Line,
}

/// What is followed through the queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Resolution {
    /// Parts of windows: a few events for each round trip.
    #[default]
    Windows,
    /// Each segment and each acknowledgement: fewer estimates, and slower.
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

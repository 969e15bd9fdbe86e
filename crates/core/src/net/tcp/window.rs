//! The congestion window of one direction of a connection, by what controls it.

use super::bbr::Bbr;
use super::cubic::Cubic;
use crate::domain::{Span, Stream, Time};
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

/// What one round of a window met.
pub(super) struct Round {
    /// When its acknowledgements come.
    pub now: Time,
    /// Segments that are acknowledged.
    pub acked: f64,
    /// Whether there was more to send than the window allowed.
    pub limited: bool,
    /// Whether some of it was dropped.
    pub lost: bool,
    /// Round trip without queues.
    pub base: Span,
    /// Time in queues, those of its acknowledgements included.
    pub waited: Span,
    /// How long the whole round keeps the narrowest line busy.
    pub train: Span,
    /// How long two segments do.
    pub gap: Span,
    /// Segments that pass at once when the line was idle.
    pub burst: f64,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Window {
    Cubic(Cubic),
    Bbr(Bbr),
}

impl Window {
    /// Of a new connection.
    pub(super) fn new(congestion: Congestion, stream: &mut Stream) -> Self {
        match congestion {
            Congestion::Cubic => Self::Cubic(Cubic::new(stream)),
            Congestion::Bbr => Self::Bbr(Bbr::new(stream)),
        }
    }

    /// How many segments may be on their way.
    pub(super) fn segments(&self) -> u64 {
        match self {
            Self::Cubic(cubic) => cubic.segments(),
            Self::Bbr(bbr) => bbr.segments(),
        }
    }

    /// How long the sender takes for so many of them, so that the line can pass them as they come.
    pub(super) fn sends(&self, segments: f64) -> Span {
        match self {
            Self::Cubic(_) => Span::ZERO,
            Self::Bbr(bbr) => bbr.sends(segments),
        }
    }

    /// Notes when the last segment of a message was sent.
    pub(super) fn sent(&mut self, at: Time) {
        if let Self::Cubic(cubic) = self {
            cubic.sent(at);
        }
    }

    /// A new message begins.
    pub(super) fn wake(&mut self, now: Time) {
        match self {
            Self::Cubic(cubic) => cubic.wake(now),
            Self::Bbr(bbr) => bbr.wake(),
        }
    }

    /// A round is over.
    pub(super) fn round(&mut self, round: &Round) {
        match self {
            Self::Cubic(cubic) => cubic.round(round),
            Self::Bbr(bbr) => bbr.round(round),
        }
    }
}

//! A message on its way.

use super::loss::Losses;
use super::port::{Port, Stretch};
use super::trains::{Stop, Train};
use super::window::Window;
use super::{Bottleneck, TcpSettings};
use crate::net::{FlowId, FlowSpec, PortId, PortLoads, Slot};
use hcddl_domain::{Span, Streams, Time};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Flow {
    pub spec: FlowSpec,
    #[serde(default)]
    pub loads: PortLoads,
    pub connection: Slot,
    /// Its next event is in the queue under this number, which is 0 if it has none.
    pub number: u64,
    /// Bytes that are in no train, and bytes that have not begun to pass the last line.
    pub left: u64,
    pub missing: u64,
    /// Those that are not acknowledged, the oldest first.
    pub trains: SmallVec<[Train; 1]>,
    /// From when on the next train may go, as far as its card and its pace are concerned.
    pub ready: Time,
    /// When the last byte so far leaves the last line.
    pub end: Time,
    pub state: State,
    /// Bytes that it has in its card at most; 0 under [`Bottleneck::Line`].
    pub in_card: u64,
    /// When its last train has left that card.
    pub leaves_card: Time,
    /// From a train's start to its first acknowledgement where nothing waits, and how long a segment keeps the narrowest line busy.
    pub trip: Span,
    pub gap: Span,
    pub losses: Losses,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum State {
    /// It has not begun: another message of its connection is under way, or a line on its way stands still.
    Waits,
    Runs,
    /// A line on its way stands still. Its moments are those that it had then.
    Held(Time),
}

/// What a flow meets.
pub(super) struct Around<'a> {
    pub now: Time,
    pub settings: &'a TcpSettings,
    pub seed: u64,
    pub lengths: &'a Streams,
    pub id: FlowId,
    pub ports: &'a mut [Port],
    pub window: &'a mut Window,
}

impl Flow {
    pub(super) fn new(now: Time, spec: FlowSpec, loads: PortLoads, connection: Slot, losses: Losses) -> Self {
        let (left, trains) = (spec.bytes, SmallVec::new());
        Self {
            spec,
            loads,
            connection,
            number: 0,
            left,
            missing: left,
            trains,
            ready: now,
            end: now,
            state: State::Waits,
            in_card: 0,
            leaves_card: now,
            trip: Span::ZERO,
            gap: Span::ZERO,
            losses,
        }
    }

    /// The narrowest line on its way, in bytes per second.
    pub(super) fn narrowest(&self, ports: &[Port]) -> f64 {
        self.spec
            .ports
            .iter()
            .map(|port| ports[port.0 as usize].capacity() / self.loads.at(*port))
            .fold(self.spec.rate_max, f64::min)
    }

    /// The messages before it on its connection are over.
    pub(super) fn begin(&mut self, around: &mut Around<'_>) {
        let Around { now, settings, .. } = *around;
        around.window.wake(now);
        (self.state, self.ready, self.end) = (State::Runs, now, now);
        let (narrowest, way) = (self.narrowest(around.ports), &self.spec.way);
        (self.trip, self.gap) = (way.round_trip, Span::from_seconds(way.segment as f64 / narrowest));
        if let (Bottleneck::Card, Some(card)) = (settings.bottleneck, self.spec.ports.first()) {
            self.in_card = super::in_card(narrowest, way.round_trip, way.segment);
            around.ports[card.0 as usize].begins(self.loads.bytes(*card, self.in_card));
        }
        // The first acknowledgement tells of two segments, which pass each line one after the other, or a shaper at once.
        if 2 * way.segment > settings.burst {
            let one = |port: &PortId| self.loads.at(*port) / around.ports[port.0 as usize].capacity();
            let seconds = 1.0 / narrowest + self.spec.ports.iter().map(one).sum::<f64>();
            self.trip += Span::from_seconds(seconds * way.segment as f64);
        }
    }

    pub(super) fn has_ended(&self, now: Time) -> bool {
        self.state == State::Runs && self.missing == 0 && self.end <= now
    }

    /// The capacity of a line on its way has changed, perhaps from or to nothing.
    pub(super) fn stretch(&mut self, now: Time, changed: PortId, stretch: Stretch, ports: &[Port]) {
        let since = if let State::Held(since) = self.state { since } else { now };
        let ahead = |at: Time| at.max(since).since(since);
        let others = self.spec.ports.iter().filter(|port| **port != changed);
        // A line that speeds up does not speed up the others.
        let least = others.map(|port| ports[port.0 as usize].wait(now)).max().unwrap_or_default();
        let moved = |at: Time| now + stretch.of(ahead(at)).max(least.min(ahead(at)));
        (self.ready, self.leaves_card, self.end) =
            (moved(self.ready), moved(self.leaves_card), moved(self.end));
        for train in &mut self.trains {
            train.at = if train.next == Stop::Sender { train.at.max(now) } else { moved(train.at) };
        }
        self.state = State::Held(now);
        let narrowest = self.narrowest(ports);
        if narrowest > 0.0 {
            (self.state, self.gap) =
                (State::Runs, Span::from_seconds(self.spec.way.segment as f64 / narrowest));
        }
    }

    /// Does all that is due; returns when there is more to do, or when it ends if nothing is [`Flow::missing`].
    pub(super) fn advance(&mut self, around: &mut Around<'_>) -> Time {
        let now = around.now;
        loop {
            (0..self.trains.len()).for_each(|index| self.travel(index, around));
            let is_back = |train: &Train| train.next == Stop::Sender && train.at <= now;
            while self.missing > 0 && self.trains.first().is_some_and(is_back) {
                self.acknowledge(around);
            }
            let mut segments = self.next_train(around);
            while segments > 0 && self.ready <= now {
                self.launch(segments, around);
                segments = self.next_train(around);
            }
            if self.missing == 0 {
                return self.end;
            }
            // Acknowledgements are read at the next event, unless the sender waits for them or they tell of a loss.
            let waits = (segments == 0 && self.left > 0) || self.trains.iter().any(|train| train.lost > 0);
            let counts =
                |(index, train): &(usize, &Train)| train.next != Stop::Sender || (waits && *index == 0);
            let trains = self.trains.iter().enumerate().filter(counts).map(|(_, train)| train.at);
            let next = trains.chain((segments > 0).then_some(self.ready)).min();
            let next = next.expect("what is missing is in a train or can be sent");
            if next > now {
                return next;
            }
        }
    }
}

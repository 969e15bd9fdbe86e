//! One direction of a connection: its messages, and when its receiver acknowledges.

use super::sender::{Segment, Sender};
use crate::net::tcp::OPENING;
use crate::net::{FlowId, PortLoads, Ports, Way};
use hcddl_domain::{Span, Time};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::ops::Range;

/// How long a receiver waits for a second segment before it acknowledges one (`TCP_DELACK_MIN` of Linux).
pub(super) const DELAYED: Span = Span::from_millis(40);
/// So many segments are acknowledged one by one after a gap (`TCP_MAX_QUICKACKS`).
const QUICK: u32 = 16;
/// So are these of a new connection, for each of which the receiver opens its window further (`tcp_grow_window`). Between them it has
/// reached the size of its buffer, which grows once in a round trip (`tcp_rcv_space_adjust`). Traced under Linux 7.3.
const OPENS: [Range<u64>; 3] = [0..22, 32..62, 72..OPENING];

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Connection {
    pub ports: Ports,
    #[serde(default)]
    pub loads: PortLoads,
    pub way: Way,
    pub sender: Sender,
    pub receiver: Receiver,
    pub messages: Messages,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Message {
    number: u64,
    id: FlowId,
    /// Bytes to be sent, or sent again; bytes that have not arrived.
    unsent: u64,
    missing: u64,
}

/// Those that have not arrived, in their order. They have numbers of their own, since a flow that was cancelled may be
/// started again while segments of it are on their way.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Messages {
    open: VecDeque<Message>,
    written: u64,
}

impl Messages {
    pub(super) fn write(&mut self, id: FlowId, bytes: u64) {
        self.written += 1;
        self.open.push_back(Message { number: self.written, id, unsent: bytes, missing: bytes });
    }

    /// Bytes that wait of the first message that has some.
    pub(super) fn waiting(&self) -> u64 {
        self.open.iter().map(|message| message.unsent).find(|unsent| *unsent > 0).unwrap_or(0)
    }

    /// The next segment, of `most` bytes at most.
    pub(super) fn cut(&mut self, now: Time, most: u64) -> Option<Segment> {
        let message = self.open.iter_mut().find(|message| message.unsent > 0)?;
        let bytes = u32::try_from(message.unsent.min(most)).unwrap_or(u32::MAX);
        message.unsent -= u64::from(bytes);
        Some(Segment { message: message.number, bytes, sent: now, is_dropped: false })
    }

    fn of(&mut self, segment: Segment) -> Option<&mut Message> {
        self.open.iter_mut().find(|message| message.number == segment.message)
    }

    pub(super) fn lost(&mut self, segment: Segment) {
        self.of(segment).into_iter().for_each(|message| message.unsent += u64::from(segment.bytes));
    }

    pub(super) fn arrived(&mut self, segment: Segment) {
        self.of(segment).into_iter().for_each(|message| message.missing -= u64::from(segment.bytes));
    }

    /// Whether all of the first one has arrived.
    pub(super) fn is_readable(&self) -> bool {
        self.open.front().is_some_and(|message| message.missing == 0)
    }

    /// Takes it out if so.
    pub(super) fn read(&mut self) -> Option<FlowId> {
        self.is_readable().then(|| self.open.pop_front())?.map(|message| message.id)
    }

    /// Returns the bytes that have not arrived.
    pub(super) fn cancel(&mut self, id: FlowId) -> u64 {
        let at = self.open.iter().position(|message| message.id == id);
        at.and_then(|at| self.open.remove(at)).map_or(0, |message| message.missing)
    }
}

/// Acknowledges every second segment (RFC 5681, section 4.2).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Receiver {
    /// The number after that of the last packet that came, and when it did.
    pub expects: u64,
    pub heard: Time,
    /// Whether that one waits to be acknowledged, and whether a timer runs.
    pub owes: bool,
    pub has_timer: bool,
    /// When its last acknowledgement leaves.
    pub answered: Time,
    /// Segments since the last gap.
    steady: u32,
    /// Whether it has answered a greeting at once. Linux then expects data with which acknowledgements can go, and sends no early
    /// ones (`inet_csk_in_pingpong_mode`).
    replies: bool,
}

impl Receiver {
    pub(super) fn new(replies: bool) -> Self {
        Self { replies, steady: if replies { QUICK } else { 0 }, ..Self::default() }
    }

    /// A packet comes, to be acknowledged at once unless `owes` is set afterwards.
    ///
    /// One that `ends` a message does not wait for the timer: the program's answer acknowledges it, or else its reading does
    /// (`tcp_cleanup_rbuf`). A late acknowledgement would queue behind that answer, lengthen the sender's time-out, and so spare
    /// windows that real pauses halve.
    pub(super) fn hear(&mut self, now: Time, number: u64, ends: bool) {
        self.steady = if number == self.expects { self.steady.saturating_add(1) } else { 1 };
        let opens = !self.replies && OPENS.iter().any(|opens| opens.contains(&number));
        (self.expects, self.heard) = (number + 1, now);
        self.owes = !(self.owes || self.steady <= QUICK || opens || ends);
    }
}

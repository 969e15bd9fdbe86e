//! What a link does to a message: its latency (`network.lan.latency` and so on), and the time that retransmissions take
//! where packets get lost (`network.lan.loss`); what nobody sends again is lost with any of its packets.

use super::{Fate, Rule, Sending, pair};
use hcddl_cluster::inject::Injector;
use hcddl_cluster::net::transfer::{SEGMENT_BYTES, loss_delay, wire_bytes};
use hcddl_domain::{Lane, Stream, Streams, math};
use hcddl_plan::plan::{Plan, hop};

/// Draws the latency where nothing has decided it.
pub(super) struct Latency<'a> {
    plan: &'a Plan,
    draws: Streams,
}

impl<'a> Latency<'a> {
    pub fn new(plan: &'a Plan) -> Self {
        Self { plan, draws: Streams::new(plan.seeds.interleaving, "latency") }
    }
}

impl Rule for Latency<'_> {
    #[inline]
    fn message(&mut self, sending: &Sending<'_>, fate: &mut Fate) {
        let link = &self.plan.network.links[usize::from(sending.link)];
        // Pieces of an update leave one after another, and do not overtake each other: `samples` counts them.
        let before = if sending.message.lane().is_behind() { sending.message.head.samples } else { 0 };
        let draw = || {
            let number = sending.number.saturating_sub(before);
            let mut stream = self.draws.stream(pair(sending.from, sending.to), number);
            link.latency.sample(&mut stream)
        };
        fate.latency = Some(fate.latency.unwrap_or_else(draw));
    }
}

/// Adds what lost packets cost. They are in a recorded duration already.
pub(super) struct Retransmissions<'a> {
    plan: &'a Plan,
    injector: Injector<'a>,
    /// An order is imposed, which says what has arrived.
    pub is_ordered: bool,
}

impl<'a> Retransmissions<'a> {
    pub fn new(plan: &'a Plan) -> Self {
        Self {
            plan,
            injector: Injector::new(plan.round_trip_injections(), plan.seeds.interleaving),
            is_ordered: false,
        }
    }
}

impl Rule for Retransmissions<'_> {
    #[inline]
    fn message(&mut self, sending: &Sending<'_>, fate: &mut Fate) {
        let link = &self.plan.network.links[usize::from(sending.link)];
        if fate.carried || link.loss == 0.0 {
            return;
        }
        let latency = fate.latency.unwrap_or_default();
        let key = pair(sending.from, sending.to);
        let mut stream = Stream::new(self.plan.seeds.interleaving, "loss", key, sending.number);
        let bytes = wire_bytes(sending.message.bytes(), link.efficiency);
        if sending.message.lane() == Lane::Datagram {
            let arrives = math::exp(math::ln(1.0 - link.loss) * bytes.div_ceil(SEGMENT_BYTES) as f64);
            fate.lost = !self.is_ordered && stream.uniform() >= arrives;
            return;
        }
        if sending.message.lane() == Lane::Model && self.plan.network.contention.knows_loss() {
            // The transfer itself takes longer.
            return;
        }
        let injected =
            |mean| self.injector.usual(sending.now, hop(self.plan, sending.from, sending.to), mean);
        let rtt = link.latency.mean().map_or(latency, injected).times(2);
        fate.latency = Some(latency + loss_delay(bytes, link.loss, rtt, &mut stream));
    }
}

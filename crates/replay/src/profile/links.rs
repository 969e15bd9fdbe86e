//! The section `network`: latency and rate of each link.
//!
//! Latency is what small messages took on one clock, there and back: its mean is half of a round trip, whatever the
//! clocks. Those that met a large message in the card of an end would show its queue, so they are left out where enough are left.
//! Rates are found in `lines`.

use super::Interval;
use super::distribution::{fit, median, nanos};
use super::lines::{Line, Lines, Traffic};
use hcddl_deploy::deploy::trace::observed::{Observed, Ping, Sent};
use hcddl_domain::{NodeId, Time};
use hcddl_plan::plan::Plan;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Messages of fewer bytes show latency.
const SMALL: u64 = 1024;
/// Messages of so many bytes or more show the rate.
pub(super) const LARGE: u64 = 8 << 10;
/// Samples that are enough to leave disturbed ones out.
const ENOUGH: usize = 10;
/// A link is named where its latency differs by this share, and by so many nanoseconds, from the usual one.
const UNUSUAL: (f64, f64) = (0.2, 50_000.0);
/// A line has one rate where that of one direction is this share of the other or more.
const SYMMETRIC: f64 = 0.95;
/// Bits per second beyond which a rate is no limit.
pub(super) const NO_LIMIT: f64 = 100e9;

/// Where even the fastest message takes so many nanoseconds longer than kernels do, these shook hands with a tunnel or a proxy.
const TUNNEL: f64 = 2e6;

/// Segments that are enough to tell how often they get lost.
const SEGMENTS: u64 = 2_000;
/// A smaller share may come from queues that overflow now and then, which `tcp` models by itself.
const LOSSY: f64 = 0.001;

/// Two nodes, the lower number first.
pub(super) type Link = (NodeId, NodeId);

pub(super) fn link(from: NodeId, to: NodeId) -> Link {
    (from.min(to), from.max(to))
}

/// Nominal rates of Ethernet cards, in bits per second, and the share of them that is payload (frames of 1,500 bytes).
const CARDS: [f64; 8] = [1e7, 1e8, 1e9, 2.5e9, 5e9, 1e10, 2.5e10, 1e11];
const PAYLOAD: std::ops::Range<f64> = 0.9..0.97;
/// Payload of a segment over its bytes. Payload is what is measured, but windows and losses count segments.
const EFFICIENCY: f64 = 0.956;
/// Bits per second up to which single packets are followed: faster lines carry too many of them.
const BY_PACKETS: f64 = 1e9;

/// How messages share lines that have this rate for payload: as TCP lets them, since that is what devices talk over. Runs on one
/// network differ by more than other ways of sharing would, so that none can be told from a short one.
fn contention(rate: Option<f64>, is_bbr: bool) -> Value {
    let is_card = |bits: f64| CARDS.iter().any(|card| PAYLOAD.contains(&(bits / card)));
    let bits = rate.map(|rate| rate * 8.0);
    let mut tcp = json!({"name": "tcp"});
    // What is slower than any card is a line behind it, with a queue of its own.
    if bits.is_some_and(|bits| bits < NO_LIMIT && !is_card(bits)) {
        tcp["bottleneck"] = json!("line");
    }
    if is_bbr {
        tcp["congestion"] = json!("bbr");
    } else if bits.is_some_and(|bits| bits <= BY_PACKETS) {
        tcp["resolution"] = json!("packets");
    }
    tcp
}

/// What the kernels of all hosts told of TCP.
#[derive(Clone, Debug, Default)]
pub(super) struct Wire {
    /// The probability that a packet gets lost, if it is not queues that lose some.
    loss: Option<f64>,
    /// Whether most was sent under BBR.
    is_bbr: bool,
    /// Half of each handshake's round trip, in nanoseconds.
    one_way: Vec<(Link, f64)>,
}

impl Wire {
    /// Of a run and further ones. The first alone decides whether lines lose packets, since queues may overflow in the others.
    pub fn of(runs: &[&Observed]) -> Self {
        let sum = |of: fn(&Observed) -> u64| runs.iter().map(|run| of(run)).fold(0, u64::saturating_add);
        let segments = (sum(|run| run.segments.0), sum(|run| run.segments.1));
        let first = runs.first().and_then(|run| loss(run.segments));
        let handshakes = runs.iter().flat_map(|run| &run.handshakes);
        Self {
            loss: first.and(loss(segments).or(first)),
            is_bbr: sum(|run| run.by_bbr) > segments.0 / 2,
            one_way: handshakes.map(|(one, other, took)| (link(*one, *other), took.0 as f64 / 2.0)).collect(),
        }
    }
}

/// How much of the `mean` of some `latencies` passes in the programs, since kernels alone are as fast as `one_way`; all in nanoseconds.
fn host_delay(mean: f64, latencies: &[f64], one_way: Vec<f64>) -> Option<f64> {
    let network = median(one_way)?;
    let is_direct = latencies.iter().any(|latency| *latency < network + TUNNEL);
    (is_direct && mean > network).then_some(mean - network)
}

/// The section.
pub(super) fn section(plan: &Plan, traffic: &Traffic<'_>, pings: &[&Ping], wire: Wire) -> Value {
    let Wire { loss, is_bbr, one_way } = wire;
    let nanoseconds =
        |(link, small): (Link, Vec<Interval>)| (link, small.iter().map(|one| one.nanoseconds()).collect());
    let links: BTreeMap<Link, Vec<f64>> =
        latencies(&traffic.calm, pings).into_iter().map(nanoseconds).collect();
    let medians: BTreeMap<Link, f64> =
        links.iter().filter_map(|(link, latencies)| Some((*link, median(latencies.clone())?))).collect();
    let usual_latency = median(medians.values().copied().collect());
    let lines = Lines::fit(plan, traffic, &medians, loss.is_some());
    let is_usual = |latencies: &[f64]| match (median(latencies.to_vec()), usual_latency) {
        (Some(own), Some(usual)) => {
            // Where latencies vary much, so do their medians.
            let far = median(latencies.iter().map(|latency| (latency - own).abs()).collect()).unwrap_or(0.0);
            (own - usual).abs() <= (UNUSUAL.0 * usual).max(UNUSUAL.1).max(far)
        }
        _ => true,
    };
    let (alike, unusual): (BTreeMap<_, _>, BTreeMap<_, _>) =
        links.into_iter().partition(|(_, latencies)| is_usual(latencies));
    let mut lan = json!({});
    if let Some(line) = lines.usual.and_then(written) {
        lan = line;
        lan["profile"] = json!({"name": "lan-gige", "efficiency": EFFICIENCY});
    }
    let mut contention = contention(lines.usual.map(|line| line.up.min(line.down)), is_bbr);
    let latencies = sent_once(alike.values().flatten().copied().collect(), loss);
    if let Some(latency) = fit(&latencies) {
        lan["latency"] = latency.written;
        let one_way = one_way.iter().filter(|(link, _)| alike.contains_key(link)).map(|(_, took)| *took);
        if let Some(delay) = host_delay(latency.mean, &latencies, one_way.collect()) {
            contention["host_delay"] = json!(nanos(delay));
        }
    }
    if let Some(loss) = loss {
        lan["loss"] = json!(loss);
    }
    let name = |node: &NodeId| plan.nodes[node.index()].name.to_string();
    let mut named: BTreeMap<Link, Value> = BTreeMap::new();
    let mut set = |link: &Link, key: &str, value: Value| {
        named.entry(*link).or_insert_with(|| json!({"between": [name(&link.0), name(&link.1)]}))[key] = value;
    };
    for (link, latencies) in unusual {
        fit(&sent_once(latencies, loss)).into_iter().for_each(|own| set(&link, "latency", own.written));
    }
    for (link, rate) in &lines.narrow {
        bits(*rate).into_iter().for_each(|rate| set(link, "rate", rate));
    }
    let mut section = json!({"lan": lan, "contention": contention});
    for (node, line) in &lines.own {
        written(*line).into_iter().for_each(|line| section["lines"][name(node)] = line);
    }
    if !named.is_empty() {
        section["links"] = named.into_values().collect();
    }
    section
}

/// A line as a scenario writes it; `None` for rates from [`NO_LIMIT`] on.
fn written(Line { up, down }: Line) -> Option<Value> {
    Some(match up.min(down) >= SYMMETRIC * up.max(down) {
        true => json!({"rate": bits(up.max(down))?}),
        false => json!({"up": bits(up)?, "down": bits(down)?}),
    })
}

/// Latencies without those of messages that were sent again, since `loss` delays such messages in a simulation too. A loss also
/// holds up the message behind it, by a part of a round trip, so twice its share may go.
fn sent_once(mut latencies: Vec<f64>, loss: Option<f64>) -> Vec<f64> {
    let (Some(loss), Some(usual)) = (loss, median(latencies.clone())) else { return latencies };
    latencies.sort_by(f64::total_cmp);
    let least = latencies.len().saturating_sub((2.0 * loss * latencies.len() as f64).ceil() as usize);
    latencies.truncate(latencies.partition_point(|latency| *latency <= 1.5 * usual).max(least));
    latencies
}

/// The probability that a packet gets lost, by how many segments were sent, and sent again; nothing where these are so few that
/// full queues may explain them.
fn loss((segments, again): (u64, u64)) -> Option<f64> {
    let share = again as f64 / segments as f64;
    (segments >= SEGMENTS && (LOSSY..1.0).contains(&share)).then(|| (share * 1e4).floor() / 1e4)
}

/// The line that carries so much payload, as a scenario writes its rate; nothing where it is no limit.
fn bits(bytes_per_second: f64) -> Option<Value> {
    let bits = bytes_per_second * 8.0;
    (1.0..NO_LIMIT).contains(&bits).then(|| json!(format!("{:.0}bit", bits / EFFICIENCY)))
}

/// The small messages of each link that show its latency.
pub(super) fn latencies(messages: &[&Sent], pings: &[&Ping]) -> BTreeMap<Link, Vec<Interval>> {
    let busy = Busy::with(messages);
    // With whether they met a large one.
    let mut small: BTreeMap<Link, Vec<(Interval, bool)>> = BTreeMap::new();
    let mut seen = |from, to, begin: Time, end: Time| {
        let met = busy.meets((from, to), begin.0, end.0);
        small.entry(link(from, to)).or_default().push((Interval { begin, end }, met));
    };
    for ping in pings {
        seen(ping.from, ping.to, ping.sent, ping.there);
        seen(ping.to, ping.from, ping.there, ping.back);
    }
    for message in messages.iter().filter(|message| message.bytes < SMALL) {
        if let Some(heard) = message.heard {
            seen(message.from, message.to, message.at, heard);
        }
    }
    small.into_iter().map(|(link, small)| (link, quiet(&small))).collect()
}

/// When large messages leave and reach each node: begin, and the latest end of those that have begun by then.
struct Busy(BTreeMap<(NodeId, bool), Vec<(u64, u64)>>);

impl Busy {
    fn with(messages: &[&Sent]) -> Self {
        let mut ends: BTreeMap<(NodeId, bool), Vec<(u64, u64)>> = BTreeMap::new();
        for message in messages.iter().filter(|message| message.bytes >= LARGE) {
            let Some(heard) = message.heard else { continue };
            for end in [(message.from, true), (message.to, false)] {
                ends.entry(end).or_default().push((message.at.0, heard.0));
            }
        }
        for times in ends.values_mut() {
            times.sort_unstable();
            let mut until = 0;
            for (_, end) in times {
                until = until.max(*end);
                *end = until;
            }
        }
        Self(ends)
    }

    /// Whether a message waits for a large one: in the card that sends it, or in the one that gets it, whoever the other end is.
    fn meets(&self, (from, to): (NodeId, NodeId), begin: u64, end: u64) -> bool {
        [(from, true), (to, false)].iter().filter_map(|end| self.0.get(end)).any(|times| {
            let begun = times.partition_point(|(other, _)| *other < end);
            begun > 0 && times[begun - 1].1 > begin
        })
    }
}

/// Those of the small ones that met no large one; all where few are left.
fn quiet(small: &[(Interval, bool)]) -> Vec<Interval> {
    let alone: Vec<_> = small.iter().filter(|(_, met)| !met).map(|(took, _)| *took).collect();
    if alone.len() >= ENOUGH { alone } else { small.iter().map(|(took, _)| *took).collect() }
}

#[cfg(test)]
mod tests;

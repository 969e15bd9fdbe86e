//! The section `network`: latency and rate of each link.
//!
//! Latency is what small messages took on one clock, there and back: its mean is half of a round trip, whatever the
//! clocks. Those that met a large message in the card of an end would show its queue, so they are left out where enough are left.
//! Rates are found in `lines`.

use super::Interval;
use super::distribution::{fit, median};
use super::lines::{Line, Lines, Traffic};
use crate::deploy::trace::observed::{Observed, Ping, Sent};
use hcddl_core::domain::{NodeId, Time};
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
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Wire {
    /// The probability that a packet gets lost, if it is not queues that lose some.
    loss: Option<f64>,
    /// Whether most was sent under BBR.
    is_bbr: bool,
}

impl Wire {
    /// Of a run and further ones. The first alone decides whether lines lose packets, since queues may overflow in the others.
    pub fn of(runs: &[&Observed]) -> Self {
        let sum = |of: fn(&Observed) -> u64| runs.iter().map(|run| of(run)).fold(0, u64::saturating_add);
        let segments = (sum(|run| run.segments.0), sum(|run| run.segments.1));
        let first = runs.first().and_then(|run| loss(run.segments));
        Self { loss: first.and(loss(segments).or(first)), is_bbr: sum(|run| run.by_bbr) > segments.0 / 2 }
    }
}

/// The section.
pub(super) fn section(plan: &Plan, traffic: &Traffic<'_>, pings: &[&Ping], wire: Wire) -> Value {
    let Wire { loss, is_bbr } = wire;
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
    let alike = links.values().filter(|latencies| is_usual(latencies));
    let mut lan = json!({});
    if let Some(line) = lines.usual.and_then(written) {
        lan = line;
        lan["profile"] = json!({"name": "lan-gige", "efficiency": EFFICIENCY});
    }
    if let Some(latency) = fit(&sent_once(alike.flatten().copied().collect(), loss)) {
        lan["latency"] = latency.written;
    }
    if let Some(loss) = loss {
        lan["loss"] = json!(loss);
    }
    let name = |node: &NodeId| plan.nodes[node.index()].name.to_string();
    let mut named: BTreeMap<Link, Value> = BTreeMap::new();
    let mut set = |link: &Link, key: &str, value: Value| {
        named.entry(*link).or_insert_with(|| json!({"between": [name(&link.0), name(&link.1)]}))[key] = value;
    };
    for (link, latencies) in links.iter().filter(|(_, latencies)| !is_usual(latencies)) {
        fit(&sent_once(latencies.clone(), loss))
            .into_iter()
            .for_each(|own| set(link, "latency", own.written));
    }
    for (link, rate) in &lines.narrow {
        bits(*rate).into_iter().for_each(|rate| set(link, "rate", rate));
    }
    let narrowest = lines.usual.map(|line| line.up.min(line.down));
    let mut section = json!({"lan": lan, "contention": contention(narrowest, is_bbr)});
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
mod tests {
    use super::*;
    use hcddl_plan::fixture;

    const MS: u64 = 1_000_000;

    #[test]
    fn packets_that_get_lost_are_told_from_full_queues() {
        assert_eq!(loss((100_000, 512)), Some(0.0051));
        let of = |runs: [(u64, u64); 2]| {
            Wire::of(&runs.map(|segments| Observed { segments, ..Observed::default() }).each_ref()).loss
        };
        assert_eq!([of([(2_000, 14), (2_000, 6)]), of([(2_000, 0), (2_000, 20)])], [Some(0.005), None]);
        assert_eq!([loss((100_000, 50)), loss((500, 20)), loss((0, 0)), loss((9_000, 9_000))], [None; 4]);
    }

    #[test]
    fn messages_that_were_sent_again_tell_nothing_of_latency() {
        let kept =
            |late: usize, loss| sent_once([vec![300.0; late], vec![45.0; 1000 - late]].concat(), loss).len();
        assert_eq!([kept(7, Some(0.005)), kept(7, None), kept(0, Some(0.005))], [993, 1000, 1000]);
        assert_eq!(kept(100, Some(0.005)), 990, "loss does not explain a tenth");
        assert_eq!(sent_once([vec![100.0; 3], vec![45.0; 997]].concat(), Some(0.005)).len(), 997);
    }

    /// Most messages lose packets and take a second, few lose none.
    #[test]
    fn where_packets_get_lost_the_fastest_message_shows_the_rate() {
        let plan = fixture::tree(1, 1);
        let took = |i: u64| if i == 7 { 105 * MS } else { 1005 * MS };
        let messages: Vec<_> = (0..20).map(|i| sent(2, 1, i * 2000 * MS, took(i), 100_000)).collect();
        let ping = |i: u64| {
            let [sent, there, back] = [1500, 1505, 1510].map(|at| Time((i * 2000 + at) * MS));
            Ping { from: NodeId(2), to: NodeId(1), sent, there, back }
        };
        let pings: Vec<_> = (0..20).map(ping).collect();
        let (messages, pings): (Vec<_>, Vec<_>) = (messages.iter().collect(), pings.iter().collect());
        let mut traffic = Traffic { calm: messages, ..Traffic::default() };
        let of = |loss| section(&plan, &traffic, &pings, Wire { loss, is_bbr: false });
        let rate = |loss| of(loss)["lan"]["rate"].clone();
        assert_eq!([rate(Some(0.005)), rate(None)], [json!("8368201bit"), json!("836820bit")]);
        assert_eq!(of(Some(0.005))["lan"]["loss"], 0.005);
        // A device may say anything.
        traffic.delivered = [0.0, 1_200_000.0, u64::MAX as f64].map(|rate| (NodeId(2), rate)).into();
        let wire = Wire { loss: Some(0.005), is_bbr: false };
        assert_eq!(section(&plan, &traffic, &pings, wire)["lan"]["rate"], "10041841bit");
    }

    #[test]
    fn a_line_has_two_rates_where_they_differ() {
        let of = |down: f64| written(Line { up: 119_500.0, down: 119_500.0 * down }).unwrap();
        assert_eq!(of(1.02), json!({"rate": "1020000bit"}));
        assert_eq!(of(1.1), json!({"up": "1000000bit", "down": "1100000bit"}));
    }

    /// Payload of gigabit Ethernet, of a shaped line, and of no limit at all.
    #[test]
    fn queues_are_in_cards_where_lines_are_as_fast_as_these() {
        let (free, card) = (json!({"name": "tcp"}), json!({"name": "tcp", "resolution": "packets"}));
        let line = json!({"name": "tcp", "bottleneck": "line", "resolution": "packets"});
        for (bits, expected) in [(941e6, &card), (28.4e6, &line), (300e6, &line), (1e12, &free)] {
            assert_eq!(contention(Some(bits / 8.0), false), *expected, "{bits}");
        }
        assert_eq!(contention(None, false), free);
        assert_eq!(contention(Some(941e6 / 8.0), true), json!({"name": "tcp", "congestion": "bbr"}));
    }

    fn sent(from: u32, to: u32, at: u64, took: u64, bytes: u64) -> Sent {
        let (from, to) = (NodeId(from), NodeId(to));
        Sent { from, to, at: Time(at), heard: Some(Time(at + took)), bytes, kind: "update".to_owned() }
    }

    #[test]
    fn latency_and_rate_are_those_of_the_link_also_where_transfers_share() {
        let plan = fixture::tree(1, 2);
        let mut messages = Vec::new();
        let mut pings = Vec::new();
        for i in 0..40u64 {
            let at = i * 1000 * MS;
            // 5 ms, and 1,000,000 bytes per second for two transfers at a time.
            messages.push(sent(2, 1, at, 205 * MS, 100_000));
            messages.push(sent(3, 1, at, 205 * MS, 100_000));
            for (from, at) in [(2, at + 500 * MS), (3, at + 600 * MS), (2, at + 100 * MS)] {
                // The last one meets a transfer, and waits.
                let waits = if at % (1000 * MS) == 100 * MS { 90 * MS } else { 0 };
                let (sent, there, back) = (at, at + 5 * MS + waits, at + 10 * MS + waits);
                let (from, to) = (NodeId(from), NodeId(1));
                pings.push(Ping { from, to, sent: Time(sent), there: Time(there), back: Time(back) });
            }
        }
        let (messages, pings): (Vec<_>, Vec<_>) = (messages.iter().collect(), pings.iter().collect());
        let section =
            section(&plan, &Traffic { calm: messages, ..Traffic::default() }, &pings, Wire::default());
        assert_eq!(section["lan"]["latency"], "5000000ns", "{section}");
        let rate = section["lan"]["rate"].as_str().unwrap().trim_end_matches("bit").parse::<f64>().unwrap();
        assert!((rate * EFFICIENCY / 8e6 - 1.0).abs() < 0.05, "{section}");
        assert!(section.get("links").is_none(), "{section}");
    }
}

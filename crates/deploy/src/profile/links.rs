//! The section `network`: latency and rate of each link.
//!
//! Latency is what small messages took on one clock, there and back: its mean is half of a round trip, whatever the
//! clocks. Those that met a large message in the card of an end would show its queue, so they are left out where enough are left.
//! The rate is that of large messages beyond the latency; of those that had their ends for themselves if there are some,
//! else each one counts for as many as shared with it. Where packets get lost, TCP is slower than its line most of the time: what the
//! line can do is the fastest that a kernel saw payload delivered, as BBR takes it (N. Cardwell et al., BBR: congestion-based
//! congestion control, ACM Queue 14:5, 2016), or the fastest message where kernels do not tell.

use super::Interval;
use super::distribution::{fit, median};
use crate::deploy::trace::observed::{Observed, Ping, Sent};
use hcddl_core::domain::{NodeId, Time};
use hcddl_plan::plan::Plan;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Messages of fewer bytes show latency.
const SMALL: u64 = 1024;
/// Messages of so many bytes or more show the rate.
const LARGE: u64 = 8 << 10;
/// Samples that are enough to leave disturbed ones out.
const ENOUGH: usize = 10;
/// A link is named where it differs by this share, and by so many nanoseconds of latency, from the usual one.
const UNUSUAL: (f64, f64) = (0.2, 50_000.0);
/// Bits per second beyond which a rate is no limit.
const NO_LIMIT: f64 = 100e9;
/// Of messages that had a line for themselves so many are slower than the one that shows its rate.
const FAST: f64 = 0.9;
/// A rate can be told from latency where large messages take so many times as long as small ones.
const CLEAR: f64 = 1.5;

/// Segments that are enough to tell how often they get lost.
const SEGMENTS: u64 = 2_000;
/// A smaller share may come from queues that overflow now and then, which `tcp` models by itself.
const LOSSY: f64 = 0.001;

type Link = (NodeId, NodeId);

/// What a link does.
struct Measured {
    /// Nanoseconds.
    latencies: Vec<f64>,
    /// Bytes per second.
    rate: Option<f64>,
}

fn link(from: NodeId, to: NodeId) -> Link {
    (from.min(to), from.max(to))
}

/// A transfer: begin, end, bytes, and how many shared its ends, itself included.
#[derive(Clone, Copy, Debug)]
struct Transfer {
    begin: u64,
    end: u64,
    bytes: u64,
    sharing: f64,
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
    /// The fastest that payload was delivered, in bytes per second.
    rate: Option<f64>,
}

impl Wire {
    pub fn of(observed: &Observed) -> Self {
        // A device may say anything.
        let is_rate = |rate: &f64| (1.0..NO_LIMIT / 8.0).contains(rate);
        let rate = observed.rates.iter().copied().filter(is_rate).reduce(f64::max);
        Self { loss: loss(observed.segments), is_bbr: observed.by_bbr > observed.segments.0 / 2, rate }
    }
}

/// The section.
pub(super) fn section(plan: &Plan, messages: &[&Sent], pings: &[&Ping], wire: Wire) -> Value {
    let Wire { loss, is_bbr, rate: delivered } = wire;
    let links = measured(&latencies(messages, pings), &transfers(messages), loss.is_some());
    let usual_latency = median(links.values().filter_map(|link| median(link.latencies.clone())).collect());
    let rates = links.values().filter_map(|link| link.rate);
    let usual_rate =
        if loss.is_some() { rates.chain(delivered).reduce(f64::max) } else { median(rates.collect()) };
    let is_usual = |latencies: &[f64]| match (median(latencies.to_vec()), usual_latency) {
        (Some(own), Some(usual)) => {
            // Where latencies vary much, so do their medians.
            let far = median(latencies.iter().map(|latency| (latency - own).abs()).collect()).unwrap_or(0.0);
            (own - usual).abs() <= (UNUSUAL.0 * usual).max(UNUSUAL.1).max(far)
        }
        _ => true,
    };
    let alike = links.values().filter(|link| is_usual(&link.latencies));
    let pooled = sent_once(alike.flat_map(|link| link.latencies.iter().copied()).collect(), loss);
    let mut lan = json!({});
    if let Some(latency) = fit(&pooled) {
        lan["latency"] = latency.written;
    }
    if let Some(rate) = usual_rate.and_then(bits) {
        lan["profile"] = json!({"name": "lan-gige", "efficiency": EFFICIENCY});
        lan["rate"] = rate;
    }
    if let Some(loss) = loss {
        lan["loss"] = json!(loss);
    }
    let mut named = Vec::new();
    for ((a, b), link) in &links {
        let name = |node: &NodeId| plan.nodes[node.index()].name.to_string();
        let mut own = json!({"between": [name(a), name(b)]});
        let known = link.rate.zip(usual_rate).filter(|_| loss.is_none());
        let unusual = known.filter(|(own, usual)| (own - usual).abs() > UNUSUAL.0 * usual);
        let rate = unusual.and_then(|(own, _)| bits(own));
        let latency =
            if is_usual(&link.latencies) { None } else { fit(&sent_once(link.latencies.clone(), loss)) };
        if latency.is_some() || rate.is_some() {
            latency.into_iter().for_each(|latency| own["latency"] = latency.written);
            rate.into_iter().for_each(|rate| own["rate"] = rate);
            named.push(own);
        }
    }
    let mut section = json!({"lan": lan, "contention": contention(usual_rate, is_bbr)});
    if !named.is_empty() {
        section["links"] = json!(named);
    }
    section
}

/// Latencies without those of messages that were sent again, since `loss` delays such messages in a simulation too. They took a
/// round trip longer at least. A loss also holds up the message behind it, so twice its share may go.
fn sent_once(mut latencies: Vec<f64>, loss: Option<f64>) -> Vec<f64> {
    let (Some(loss), Some(usual)) = (loss, median(latencies.clone())) else { return latencies };
    latencies.sort_by(f64::total_cmp);
    let least = latencies.len().saturating_sub((2.0 * loss * latencies.len() as f64).ceil() as usize);
    latencies.truncate(latencies.partition_point(|latency| *latency <= 3.0 * usual).max(least));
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

fn measured(
    small: &BTreeMap<Link, Vec<Interval>>,
    transfers: &BTreeMap<Link, Vec<Transfer>>,
    is_lossy: bool,
) -> BTreeMap<Link, Measured> {
    let all = small.keys().chain(transfers.keys()).copied().collect::<std::collections::BTreeSet<Link>>();
    all.into_iter()
        .map(|link| {
            let of_link = transfers.get(&link).map_or(&[][..], Vec::as_slice);
            let latencies: Vec<f64> =
                small.get(&link).into_iter().flatten().map(|one| one.nanoseconds()).collect();
            let rate = rate(of_link, median(latencies.clone()).unwrap_or(0.0), is_lossy);
            (link, Measured { latencies, rate })
        })
        .collect()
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

/// Bytes per second beyond the latency; nothing where large messages took hardly longer than small ones, so that the
/// difference is mostly chance.
fn rate(transfers: &[Transfer], latency: f64, is_lossy: bool) -> Option<f64> {
    let mut used: Vec<&Transfer> = transfers.iter().filter(|transfer| transfer.sharing < 1.1).collect();
    let is_alone = used.len() >= ENOUGH;
    if !is_alone {
        used = transfers.iter().collect();
    }
    let took = |transfer: &&Transfer| (transfer.end - transfer.begin) as f64;
    if median(used.iter().map(took).collect())? < CLEAR * latency {
        return None;
    }
    let of = |transfer: &&Transfer| {
        let beyond = took(transfer) - latency;
        (beyond > 0.0).then(|| transfer.bytes as f64 * 1e9 / beyond)
    };
    if is_lossy {
        // Whoever else uses the line takes less than a share of it.
        return transfers.iter().filter_map(|transfer| of(&transfer)).reduce(f64::max);
    }
    let shared = |transfer: &&Transfer| Some(of(transfer)? * transfer.sharing);
    let mut rates: Vec<f64> = used.iter().filter_map(shared).collect();
    if !is_alone {
        return median(rates);
    }
    // After a pause a window has to grow again, whatever the line can do: the fast ones show that.
    rates.sort_by(f64::total_cmp);
    rates.get((FAST * rates.len() as f64) as usize).copied()
}

/// The large messages of each link with how many shared their ends.
fn transfers(messages: &[&Sent]) -> BTreeMap<Link, Vec<Transfer>> {
    let large: Vec<(Link, Link, Transfer)> = messages
        .iter()
        .filter(|message| message.bytes >= LARGE)
        .filter_map(|message| {
            let (begin, end) = (message.at.0, message.heard?.0);
            let transfer = Transfer { begin, end, bytes: message.bytes, sharing: 1.0 };
            (end > begin).then_some((link(message.from, message.to), (message.from, message.to), transfer))
        })
        .collect();
    // Of each end of a line, in each direction: positions by begin.
    let mut ends: BTreeMap<(NodeId, bool), Vec<usize>> = BTreeMap::new();
    for (i, (_, (from, to), _)) in large.iter().enumerate() {
        ends.entry((*from, true)).or_default().push(i);
        ends.entry((*to, false)).or_default().push(i);
    }
    let mut sharing = vec![1.0f64; large.len()];
    for mut at_end in ends.into_values() {
        at_end.sort_by_key(|i| (large[*i].2.begin, *i));
        let mut together = vec![0.0; at_end.len()];
        for (position, i) in at_end.iter().enumerate() {
            let own = large[*i].2;
            for (further, j) in at_end.iter().enumerate().skip(position + 1) {
                let other = large[*j].2;
                if other.begin >= own.end {
                    break;
                }
                let common = (own.end.min(other.end) - other.begin) as f64;
                let length = |transfer: &Transfer| (transfer.end - transfer.begin) as f64;
                together[position] += common / length(&own);
                together[further] += common / length(&other);
            }
        }
        for (i, together) in at_end.iter().zip(together) {
            sharing[*i] = sharing[*i].max(1.0 + together);
        }
    }
    let mut of_link: BTreeMap<Link, Vec<Transfer>> = BTreeMap::new();
    for ((link, _, transfer), sharing) in large.into_iter().zip(sharing) {
        of_link.entry(link).or_default().push(Transfer { sharing, ..transfer });
    }
    of_link
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_plan::fixture;

    const MS: u64 = 1_000_000;

    #[test]
    fn packets_that_get_lost_are_told_from_full_queues() {
        assert_eq!(loss((100_000, 512)), Some(0.0051));
        assert_eq!([loss((100_000, 50)), loss((500, 20)), loss((0, 0)), loss((9_000, 9_000))], [None; 4]);
    }

    #[test]
    fn messages_that_were_sent_again_tell_nothing_of_latency() {
        let kept =
            |late: usize, loss| sent_once([vec![300.0; late], vec![45.0; 1000 - late]].concat(), loss).len();
        assert_eq!([kept(7, Some(0.005)), kept(7, None), kept(0, Some(0.005))], [993, 1000, 1000]);
        assert_eq!(kept(100, Some(0.005)), 990, "loss does not explain a tenth");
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
        let of = |loss| section(&plan, &messages, &pings, Wire { loss, ..Wire::default() });
        let rate = |loss| of(loss)["lan"]["rate"].clone();
        assert_eq!([rate(Some(0.005)), rate(None)], [json!("8368201bit"), json!("836820bit")]);
        assert_eq!(of(Some(0.005))["lan"]["loss"], 0.005);
        let told = Wire { loss: Some(0.005), rate: Some(1_200_000.0), is_bbr: false };
        assert_eq!(section(&plan, &messages, &pings, told)["lan"]["rate"], "10041841bit");
        let observed = Observed { rates: vec![0.0, 1_200_000.0, u64::MAX as f64], ..Observed::default() };
        assert_eq!(Wire::of(&observed).rate, Some(1_200_000.0));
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
        let section = section(&plan, &messages, &pings, Wire::default());
        assert_eq!(section["lan"]["latency"], "5000000ns", "{section}");
        let rate = section["lan"]["rate"].as_str().unwrap().trim_end_matches("bit").parse::<f64>().unwrap();
        assert!((rate * EFFICIENCY / 8e6 - 1.0).abs() < 0.05, "{section}");
        assert!(section.get("links").is_none(), "{section}");
    }
}

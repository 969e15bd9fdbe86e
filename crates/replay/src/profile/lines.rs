//! The rate of each machine's line, in both directions.
//!
//! From one node to another it is that of large messages beyond the latency; of those that had their ends for themselves if there are
//! some, else each one counts for as many as shared with it. A line carries what its fastest link does, and what several did together: so
//! a server is found to be faster than its workers. These are lower bounds where a line was never full. Where packets get lost, TCP is
//! slower than its line most of the time: what the line can do is the fastest that a kernel saw payload delivered, as BBR takes it
//! (N. Cardwell et al., BBR: congestion-based congestion control, ACM Queue 14:5, 2016), or the fastest message where kernels do not tell.
//! Towards a node it is the fastest that payload arrived from all sides together.

use super::distribution::median;
use super::links::{LARGE, Link, NO_LIMIT, link};
use hcddl_deploy::deploy::trace::observed::Sent;
use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// Messages that are enough to leave disturbed ones out.
const ENOUGH: usize = 4;
/// Rates differ where one is less than this share of the other.
const ALIKE: f64 = 0.8;
/// Of messages that had a line for themselves so many are slower than the one that shows its rate.
const FAST: f64 = 0.9;
/// A rate can be told from latency where large messages take so many times as long as small ones.
const CLEAR: f64 = 1.5;
/// What a line carries at once is told over so many latencies at least, since clocks may be off by one.
const LONG: f64 = 8.0;

/// From whom, to whom.
type Way = (NodeId, NodeId);
/// A node's line, and whether it is the direction towards the network.
type End = (NodeId, bool);

/// What tells of rates.
#[derive(Clone, Debug, Default)]
pub(super) struct Traffic<'a> {
    /// Messages that show what their links do.
    pub calm: Vec<&'a Sent>,
    /// Messages of one run that show what lines carry at once.
    pub crowded: Vec<&'a Sent>,
    /// The fastest that kernels saw a node's payload delivered, in bytes per second.
    pub delivered: Vec<(NodeId, f64)>,
    /// The fastest that payload reached a node from all sides together, in bytes per second.
    pub arrived: Vec<(NodeId, f64)>,
}

/// Bytes of payload per second, towards the network and from it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Line {
    pub up: f64,
    pub down: f64,
}

/// What was found.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Lines {
    /// Of most machines; none where large messages took hardly longer than small ones.
    pub usual: Option<Line>,
    /// Of the others.
    pub own: BTreeMap<NodeId, Line>,
    /// Links that are slower than the lines at both their ends, and their bytes per second.
    pub narrow: BTreeMap<Link, f64>,
}

fn is_alike(a: f64, b: f64) -> bool {
    a.min(b) >= ALIKE * a.max(b)
}

impl Lines {
    /// `latencies` are nanoseconds.
    pub fn fit(plan: &Plan, traffic: &Traffic<'_>, latencies: &BTreeMap<Link, f64>, is_lossy: bool) -> Self {
        let latency = |(from, to): Way| latencies.get(&link(from, to)).copied().unwrap_or(0.0);
        let of_way = |(way, all): (Way, Vec<Transfer>)| Some((way, rate(&all, latency(way), is_lossy)?));
        let mut ways: BTreeMap<Way, f64> = transfers(&traffic.calm).into_iter().filter_map(of_way).collect();
        // A device may say anything.
        let counts = |(_, rate): &&(NodeId, f64)| is_lossy && *rate < NO_LIMIT / 8.0;
        for (node, delivered) in traffic.delivered.iter().filter(counts) {
            let own = ways.range_mut((*node, NodeId(0))..=(*node, NodeId(u32::MAX)));
            own.for_each(|(_, rate)| *rate = rate.max(*delivered));
        }
        let mut ends: BTreeMap<End, f64> = BTreeMap::new();
        for ((from, to), rate) in &ways {
            for end in [(*from, true), (*to, false)] {
                ends.entry(end).and_modify(|most| *most = most.max(*rate)).or_insert(*rate);
            }
        }
        let arrived = traffic.arrived.iter().filter(counts).map(|(node, rate)| ((*node, false), *rate));
        for (end, carried) in carried(&traffic.crowded, latency).into_iter().chain(arrived) {
            ends.entry(end).and_modify(|most| *most = most.max(carried));
        }
        let line = |node: NodeId| {
            let [up, down] = [true, false].map(|is_up| ends.get(&(node, is_up)).copied());
            Some((node, Line { up: up.or(down)?, down: down.or(up)? }))
        };
        let mut own: BTreeMap<NodeId, Line> = ends.keys().filter_map(|(node, _)| line(*node)).collect();
        let Some(usual) = usual(plan, &own, is_lossy) else { return Self::default() };
        // Who gets all that its parent sends has not shown that its line is slower than others.
        let seen = own.clone();
        for (node, line) in &mut own {
            let parent = plan.nodes[node.index()].parent.and_then(|parent| seen.get(&parent));
            if parent.is_some_and(|parent| is_alike(parent.up, line.down)) {
                line.down = line.down.max(usual.down);
            }
        }
        // Losses slow a node down by chance.
        let differs = |own: f64, usual: f64| !is_alike(own, usual) && (own > usual || !is_lossy);
        own.retain(|_, line| differs(line.up, usual.up) || differs(line.down, usual.down));
        let of = |node: &NodeId| own.get(node).unwrap_or(&usual);
        let mut narrow: BTreeMap<Link, f64> = BTreeMap::new();
        for ((from, to), rate) in ways.iter().filter(|_| !is_lossy) {
            let back = ways.get(&(*to, *from)).copied().unwrap_or(*rate);
            if *rate < ALIKE * of(from).up.min(of(to).down) && back < ALIKE * of(to).up.min(of(from).down) {
                narrow.insert(link(*from, *to), rate.max(back));
            }
        }
        Self { usual: Some(usual), own, narrow }
    }
}

fn is_leaf(plan: &Plan, node: NodeId) -> bool {
    plan.nodes[node.index()].children.is_empty()
}

/// The line of most workers or peers. A root that sends no faster than they do is taken to have such a line too, and it shows more of it: it
/// fills its own, while they never get more than it sends.
fn usual(plan: &Plan, lines: &BTreeMap<NodeId, Line>, is_lossy: bool) -> Option<Line> {
    let of_leaves = |rate: fn(&Line) -> f64| {
        let all = lines.iter().filter(|(node, _)| is_leaf(plan, **node)).map(|(_, line)| rate(line));
        if is_lossy { all.reduce(f64::max) } else { median(all.collect()) }
    };
    let Line { up, down } = Line { up: of_leaves(|line| line.up)?, down: of_leaves(|line| line.down)? };
    let is_root = |node: &NodeId| plan.nodes[node.index()].parent.is_none() && !is_leaf(plan, *node);
    Some(match lines.iter().find(|(node, _)| is_root(node)) {
        Some((_, root)) if is_alike(root.up, up) => Line { up: up.max(root.up), down: down.max(root.down) },
        _ => Line { up, down },
    })
}

/// The most bytes per second that passed each line with several links, between the beginning of a message and the end of one.
fn carried(messages: &[&Sent], latency: impl Fn(Way) -> f64) -> BTreeMap<End, f64> {
    let mut ends: BTreeMap<End, Vec<(Way, Transfer)>> = BTreeMap::new();
    for (way, transfer) in large(messages) {
        for end in [(way.0, true), (way.1, false)] {
            ends.entry(end).or_default().push((way, transfer));
        }
    }
    let mut most = BTreeMap::new();
    for (end, mut all) in ends {
        let links = all.iter().map(|(way, _)| way).collect::<BTreeSet<_>>().len();
        all.sort_by_key(|(_, transfer)| transfer.begin);
        for first in (0..all.len()).step_by(1 + links / 16).filter(|_| links > 1) {
            let (begin, mut bytes) = (all[first].1.begin, 0.0);
            let mut after: Vec<_> = all[first..].iter().take(2 * links).collect();
            after.sort_by_key(|(_, transfer)| transfer.end);
            for (count, (way, transfer)) in (1..).zip(after) {
                bytes += transfer.bytes as f64;
                let took = (transfer.end - begin) as f64 - latency(*way);
                if count > 1 && took > LONG * latency(*way) {
                    let most: &mut f64 = most.entry(end).or_default();
                    *most = most.max(bytes * 1e9 / took);
                }
            }
        }
    }
    most
}

/// A transfer: begin, end, bytes, and how many shared its ends, itself included.
#[derive(Clone, Copy, Debug)]
struct Transfer {
    begin: u64,
    end: u64,
    bytes: u64,
    sharing: f64,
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

/// The large messages that arrived.
fn large(messages: &[&Sent]) -> Vec<(Way, Transfer)> {
    let of = |message: &&Sent| {
        let (begin, end) = (message.at.0, message.heard?.0);
        let transfer = Transfer { begin, end, bytes: message.bytes, sharing: 1.0 };
        (end > begin && message.bytes >= LARGE).then_some(((message.from, message.to), transfer))
    };
    messages.iter().filter_map(of).collect()
}

/// The large messages from each node to each other one, with how many shared their ends.
fn transfers(messages: &[&Sent]) -> BTreeMap<Way, Vec<Transfer>> {
    let large = large(messages);
    // Of each end of a line, in each direction: positions by begin.
    let mut ends: BTreeMap<End, Vec<usize>> = BTreeMap::new();
    for (i, ((from, to), _)) in large.iter().enumerate() {
        ends.entry((*from, true)).or_default().push(i);
        ends.entry((*to, false)).or_default().push(i);
    }
    let mut sharing = vec![1.0f64; large.len()];
    for mut at_end in ends.into_values() {
        at_end.sort_by_key(|i| (large[*i].1.begin, *i));
        let mut together = vec![0.0; at_end.len()];
        for (position, i) in at_end.iter().enumerate() {
            let own = large[*i].1;
            for (further, j) in at_end.iter().enumerate().skip(position + 1) {
                let other = large[*j].1;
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
    let mut of_way: BTreeMap<Way, Vec<Transfer>> = BTreeMap::new();
    for ((way, transfer), sharing) in large.into_iter().zip(sharing) {
        of_way.entry(way).or_default().push(Transfer { sharing, ..transfer });
    }
    of_way
}

#[cfg(test)]
mod tests;

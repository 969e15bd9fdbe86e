//! Enumerates the orders in which updates can arrive, by stateless model checking (P. Godefroid, Model Checking for
//! Programming Languages using VeriSoft, POPL 1997).
//!
//! Updates arrive in slots, so far apart that all else happens between two of them. A run is given the updates of its
//! first slots, and fills the others in order of sending. Every other update that was under way at a slot starts a new run.

use super::attempt::Recording;
use super::checked::Checked;
use super::search::{Finding, finding};
use super::variation::Variation;
use hcddl_domain::{NodeId, Span, Time};
use hcddl_protocol::node::kinds::UPDATE;
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::rules::director::{Decided, Director};
use hcddl_runtime::run::rules::{Beginning, Sending};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

const SLOTS: usize = 12;
/// With more, no budget reaches beyond the first arrivals.
const NODES_MAX: usize = 12;

/// Sender, receiver and the message's number.
type Update = (NodeId, NodeId, u64);
/// A slot is empty if no update was under way.
type Prefix = Vec<Option<Update>>;

#[derive(Debug, Default)]
pub struct Orders {
    pub runs: usize,
    /// Every order of so many first arrivals was run.
    pub arrivals: usize,
    pub finding: Option<Finding>,
}

#[derive(Default)]
struct Slots {
    /// Zero to leave the run as it is.
    spacing: Span,
    prefix: Prefix,
    next: usize,
    /// Each update with the time of its sending, and its slot.
    sent: Vec<(Update, Time, usize)>,
}

impl Slots {
    fn time(&self, slot: usize) -> Time {
        Time::ZERO + self.spacing.times(slot as u64 + 1)
    }

    fn arrival(&self, slot: usize) -> Option<Update> {
        self.sent.iter().find(|(.., own)| *own == slot).map(|(update, ..)| *update)
    }

    /// The prefixes that differ from this run first at this slot. A connection keeps its order.
    fn alternatives(&self, slot: usize) -> impl Iterator<Item = Prefix> {
        let mut connections = BTreeSet::new();
        let under_way = self.sent.iter().filter(move |(_, at, own)| *at < self.time(slot) && *own >= slot);
        let others =
            under_way.filter(move |((from, to, _), _, own)| connections.insert((*from, *to)) && *own != slot);
        others.map(move |(update, ..)| {
            (0..slot).map(|earlier| self.arrival(earlier)).chain([Some(*update)]).collect()
        })
    }

    /// The longest time that a node took from one update to its next.
    fn longest_gap(&self) -> Option<Span> {
        let mut last = BTreeMap::new();
        self.sent
            .iter()
            .map(|((from, ..), at, _)| at.since(last.insert(*from, *at).unwrap_or_default()))
            .max()
    }
}

impl Director for Slots {
    fn message(&mut self, sending: &Sending<'_>) -> Decided {
        let Sending { now, from, to, number, message, .. } = *sending;
        if message.kind != UPDATE {
            return Decided::default();
        }
        let update = (from, to, number);
        let earliest = now.0.checked_div(self.spacing.0).map_or(SLOTS, |slot| slot as usize);
        let slot = self.prefix.iter().position(|chosen| *chosen == Some(update)).unwrap_or_else(|| {
            self.next = self.next.max(earliest).max(self.prefix.len()) + 1;
            self.next - 1
        });
        self.sent.push((update, now, slot));
        Decided {
            latency: (earliest < SLOTS).then(|| self.time(slot).max(now).since(now)),
            ..Decided::default()
        }
    }

    fn job(&mut self, _: &Beginning<'_>) -> Option<Span> {
        None
    }

    fn fault(&mut self, _: u32, _: Time) -> Option<Time> {
        None
    }
}

/// Covers one more arrival at a time, as long as all its orders fit into `runs_max`.
///
/// # Errors
/// [`RunError`] when a run cannot be made at all.
pub fn enumerate(runs: &Checked<'_>, runs_max: usize, shrink_max: u64) -> Result<Orders, RunError> {
    let mut orders = Orders::default();
    if runs_max == 0 || runs.setup.plan.nodes.len() > NODES_MAX {
        return Ok(orders);
    }
    let mut runs = runs.varied(Some(Variation::Order));
    let mut plain = Slots::default();
    runs.limit_events(&runs.attempt(&mut plain)?);
    let Some(gap) = plain.longest_gap() else { return Ok(orders) };
    let spacing = Span::from_millis(4 * gap.0 / 1_000_000 + 1);
    let mut waiting: Vec<Vec<Prefix>> = vec![Vec::new(); SLOTS + 1];
    waiting[0].push(Prefix::new());
    // The fewest arrivals that any run had in so many slots.
    let mut arrivals = [usize::MAX; SLOTS + 1];
    for length in 0..=SLOTS {
        if orders.runs + waiting[length].len() > runs_max {
            break;
        }
        for prefix in std::mem::take(&mut waiting[length]) {
            let mut slots = Slots { spacing, prefix, ..Slots::default() };
            let mut director = Recording::new(Box::new(&mut slots));
            let attempt = runs.attempt(&mut director)?;
            let schedule = director.schedule(Time::MAX);
            orders.runs += 1;
            if runs.setup.interrupt.load(Ordering::Relaxed) {
                return Ok(orders);
            }
            if let Some(breach) = attempt.breach {
                orders.finding = Some(finding(&runs, orders.runs, schedule, breach, shrink_max)?);
                return Ok(orders);
            }
            let end = attempt.record().and_then(|record| record.time_s).unwrap_or(0.0);
            let used = (0..SLOTS).take_while(|slot| slots.time(*slot).seconds() <= end).count();
            (length..used).for_each(|slot| waiting[slot + 1].extend(slots.alternatives(slot)));
            for (count, fewest) in arrivals.iter_mut().enumerate() {
                *fewest = (0..count.min(used)).filter_map(|slot| slots.arrival(slot)).count().min(*fewest);
            }
        }
        orders.arrivals = arrivals[length];
    }
    Ok(orders)
}

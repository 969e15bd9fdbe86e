//! Who decides delays and fates from outside: a schedule, or a search for orders of events that break something.
//!
//! Without a director every latency, job time and loss is drawn from its own named stream. A director may decide
//! any of them instead; what it leaves open is drawn as before, and no other draw is shifted.

use super::{Beginning, Sending};
use hcddl_domain::{NodeId, Span, Time};
use hcddl_plan::plan::schedule::{Decision, Schedule};
use std::collections::BTreeMap;

/// What a director decides of a message; what is `None` is drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Decided {
    /// Its latency, one way.
    pub latency: Option<Span>,
    /// Whether it is lost.
    pub lost: Option<bool>,
    /// Whether it arrives twice.
    pub duplicate: Option<bool>,
}

/// Decides delays and fates. It is asked once for each, in the order of the run.
pub trait Director: Send {
    /// What becomes of a message.
    fn message(&mut self, sending: &Sending<'_>) -> Decided;
    /// How long a job takes.
    fn job(&mut self, beginning: &Beginning<'_>) -> Option<Span>;
    /// When a fault happens, by its place in the plan and its time there. Faults keep their order.
    fn fault(&mut self, index: u32, at: Time) -> Option<Time>;
}

impl<D: Director + ?Sized> Director for &mut D {
    fn message(&mut self, sending: &Sending<'_>) -> Decided {
        (**self).message(sending)
    }

    fn job(&mut self, beginning: &Beginning<'_>) -> Option<Span> {
        (**self).job(beginning)
    }

    fn fault(&mut self, index: u32, at: Time) -> Option<Time> {
        (**self).fault(index, at)
    }
}

/// Decides what a schedule lists, and nothing else.
#[derive(Clone, Debug, Default)]
pub struct ScheduleDirector {
    messages: BTreeMap<(NodeId, NodeId, u64), Decided>,
    jobs: BTreeMap<(NodeId, u64), Span>,
    faults: BTreeMap<u32, Time>,
}

impl ScheduleDirector {
    /// The director of a schedule.
    #[must_use]
    pub fn new(schedule: &Schedule) -> Self {
        let mut director = Self::default();
        for decision in &schedule.decisions {
            match *decision {
                Decision::Message { from, to, number, latency, lost, duplicate } => {
                    director.messages.insert((from, to, number), Decided { latency, lost, duplicate });
                }
                Decision::Job { node, number, duration } => {
                    director.jobs.insert((node, number), duration);
                }
                Decision::Fault { index, at } => {
                    director.faults.insert(index, at);
                }
            }
        }
        director
    }
}

impl Director for ScheduleDirector {
    fn message(&mut self, sending: &Sending<'_>) -> Decided {
        self.messages.get(&(sending.from, sending.to, sending.number)).copied().unwrap_or_default()
    }

    fn job(&mut self, beginning: &Beginning<'_>) -> Option<Span> {
        self.jobs.get(&(beginning.node, beginning.number)).copied()
    }

    fn fault(&mut self, index: u32, _: Time) -> Option<Time> {
        self.faults.get(&index).copied()
    }
}

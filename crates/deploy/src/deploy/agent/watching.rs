//! What a supervisor decides: which nodes are started when, and when all of them are stopped. What happens goes in, with
//! the time; what is to be done comes out. [`super::Agent`] does it with real processes, the storm (`hcddl_storm`) with
//! modelled ones.

use super::restart::{Backoff, Exit};
use super::socket::Order;
use super::status::{Ended, NodeStatus};
use hcddl_domain::{Span, Time};

/// Time between asking a node to end and killing it.
const GRACE: Span = Span::from_millis(5000);

/// A supervisor that has not looked for so long was held itself; it looks every half a second.
const HELD: Span = Span::from_millis(2000);

/// A node that its server has dismissed waits this long, in case the whole run is being stopped.
const INTERRUPTED_DELAY: Span = Span::from_millis(5000);

/// What a supervisor is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Told {
    /// It begins.
    Begin,
    /// It is as late as it is.
    Time,
    /// A node's process has ended, or could not be started.
    Ended(usize),
    /// A node's process has ended early, after so many commits.
    Failed { node: usize, exit: Exit, commits: u64 },
    /// The host is shutting down.
    Shutdown,
    /// A controller, or somebody with a command, gives an order.
    Order(Order),
}

impl Told {
    /// The end of a node's process.
    pub fn of_exit(node: usize, status: &NodeStatus) -> Self {
        match Exit::of(status) {
            Exit::Final => Self::Ended(node),
            exit => {
                Self::Failed { node, exit, commits: status.progress.as_ref().map_or(0, |last| last.commits) }
            }
        }
    }
}

/// What is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deed {
    /// Start this node's process.
    Start(usize),
    /// Ask all that run to end.
    Ask,
    /// Kill all that run.
    Kill,
    /// Nothing runs any more: end, and say why.
    End(Ended),
}

/// See the module.
#[derive(Debug)]
pub struct Watch {
    lease: Span,
    /// Whether the run stops here when its controller has been silent for as long as the lease.
    attached: bool,
    /// When a controller gave a sign of life.
    heard: Time,
    /// When this process last looked: while it was held it could not hear anybody.
    looked: Time,
    stopping: Option<(Ended, Time)>,
    is_shutting_down: bool,
    nodes: Vec<Supervised>,
}

#[derive(Clone, Debug)]
struct Supervised {
    is_running: bool,
    restart_at: Option<Time>,
    backoff: Backoff,
    /// The commits at its last failure. A node that always fails at the same point makes no progress.
    failed_after: u64,
    full_since: Option<Time>,
}

/// A node whose disk is full tries again so often, and for so long.
const DISK_RETRY: Span = Span::from_millis(5000);
const DISK_PATIENCE: Span = Span::from_millis(3_600_000);

impl Supervised {
    fn fail(&mut self, now: Time, exit: Exit, commits: u64) {
        let has_progressed = std::mem::replace(&mut self.failed_after, commits) != commits && commits > 0;
        let least = if exit == Exit::Interrupted { INTERRUPTED_DELAY } else { Span::ZERO };
        self.full_since =
            (exit == Exit::DiskFull).then(|| self.full_since.filter(|_| !has_progressed).unwrap_or(now));
        self.restart_at = match self.full_since.filter(|_| self.backoff.is_enabled()) {
            Some(since) => (now.since(since) < DISK_PATIENCE).then_some(now + DISK_RETRY),
            None => self.backoff.fail(now, has_progressed).map(|delay| now + delay.max(least)),
        };
        self.is_running = false;
    }
}

impl Watch {
    /// Over so many nodes, none of which runs.
    pub fn new(now: Time, lease: Span, attached: bool, nodes: usize) -> Self {
        let node = Supervised {
            is_running: false,
            restart_at: None,
            backoff: Backoff::new(0),
            failed_after: 0,
            full_since: None,
        };
        Self {
            lease,
            attached,
            heard: now,
            looked: now,
            stopping: None,
            is_shutting_down: false,
            nodes: vec![node; nodes],
        }
    }

    /// Restarts each crashed node up to `limit` times in a row.
    pub fn with_restarts(mut self, limit: u32) -> Self {
        self.nodes.iter_mut().for_each(|node| node.backoff = Backoff::new(limit));
        self
    }

    /// Whether the supervisor ends because of a shutdown. It then records no end, so that it is started again.
    pub fn is_shutting_down(&self) -> bool {
        self.is_shutting_down
    }

    /// Shows nodes that will be restarted as starting, so that no controller takes their end for the run's.
    pub fn mask(&self, nodes: &mut [NodeStatus]) {
        let all_return = self.is_shutting_down || matches!(self.stopping, Some((Ended::LeaseExpired, _)));
        for (status, node) in nodes.iter_mut().zip(&self.nodes) {
            if all_return || node.restart_at.is_some() {
                status.ended = None;
            }
        }
    }

    /// Whether the run stops here without its controller.
    pub fn is_attached(&self) -> bool {
        self.attached
    }

    /// Something happens. `Begin` comes first, and nothing after [`Deed::End`].
    pub fn on(&mut self, now: Time, told: Told) -> Vec<Deed> {
        if now.since(self.looked) > Span(self.lease.0 / 2).max(HELD) {
            self.heard = now;
        }
        self.looked = now;
        let was_stopping = self.stopping.is_some();
        self.note(now, told);
        if self.attached && now.since(self.heard) > self.lease && self.has_work() {
            self.stopping.get_or_insert((Ended::LeaseExpired, now));
        }
        match self.stopping {
            None if self.has_work() => self.start_due(now),
            None => vec![Deed::End(Ended::Finished)],
            Some((why, _)) if !self.nodes.iter().any(|node| node.is_running) => vec![Deed::End(why)],
            Some(_) if !was_stopping => vec![Deed::Ask],
            Some((_, since)) if now.since(since) > GRACE => vec![Deed::Kill],
            Some(_) => Vec::new(),
        }
    }

    fn note(&mut self, now: Time, told: Told) {
        match told {
            Told::Begin | Told::Order(Order::Restart) => {
                for node in self.nodes.iter_mut().filter(|node| !node.is_running) {
                    node.backoff.reset();
                    node.restart_at = Some(now);
                }
            }
            Told::Failed { node, exit, commits } if self.stopping.is_none() => {
                self.nodes[node].fail(now, exit, commits)
            }
            Told::Ended(node) | Told::Failed { node, .. } => self.nodes[node].is_running = false,
            Told::Order(Order::Detach) => self.attached = false,
            Told::Order(Order::Renew) => self.heard = now,
            Told::Shutdown if self.stopping.is_some() => {}
            Told::Shutdown | Told::Order(Order::Stop) => {
                self.is_shutting_down = told == Told::Shutdown;
                self.stopping = Some((Ended::Stopped, self.stopping.map_or(now, |(_, since)| since)));
            }
            Told::Time => {}
        }
    }

    fn has_work(&self) -> bool {
        self.nodes.iter().any(|node| node.is_running || node.restart_at.is_some())
    }

    fn start_due(&mut self, now: Time) -> Vec<Deed> {
        let mut deeds = Vec::new();
        for (index, node) in self.nodes.iter_mut().enumerate() {
            if node.restart_at.take_if(|at| *at <= now).is_some() {
                node.is_running = true;
                deeds.push(Deed::Start(index));
            }
        }
        deeds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Span = Span::from_millis(10_000);

    fn at(seconds: u64) -> Time {
        Time(seconds * 1_000_000_000)
    }

    fn begun(attached: bool) -> Watch {
        let mut watch = Watch::new(at(0), LEASE, attached, 2);
        assert_eq!(watch.on(at(0), Told::Begin), [Deed::Start(0), Deed::Start(1)]);
        watch
    }

    #[test]
    fn what_has_ended_is_started_again_when_somebody_says_so_and_the_last_end_is_the_end() {
        let mut watch = begun(true);
        assert_eq!(watch.on(at(1), Told::Ended(1)), []);
        assert_eq!(watch.on(at(2), Told::Order(Order::Restart)), [Deed::Start(1)]);
        assert_eq!(watch.on(at(3), Told::Ended(0)), []);
        assert_eq!(watch.on(at(4), Told::Ended(1)), [Deed::End(Ended::Finished)]);
    }

    #[test]
    fn a_stop_asks_first_and_kills_later_and_starts_nothing_any_more() {
        let mut watch = begun(true);
        assert_eq!(watch.on(at(1), Told::Order(Order::Stop)), [Deed::Ask]);
        assert_eq!(watch.on(at(2), Told::Ended(0)), []);
        assert_eq!(watch.on(at(3), Told::Order(Order::Restart)), []);
        assert_eq!(watch.on(at(6), Told::Order(Order::Stop)), []);
        assert_eq!(watch.on(at(7), Told::Time), [Deed::Kill]);
        assert_eq!(watch.on(at(8), Told::Ended(1)), [Deed::End(Ended::Stopped)]);
    }

    #[test]
    fn without_its_controller_it_stops_unless_it_was_told_to_go_on() {
        let mut watch = begun(true);
        (1..8).for_each(|now| assert_eq!(watch.on(at(now), Told::Time), []));
        assert_eq!(watch.on(at(9), Told::Order(Order::Renew)), []);
        (10..20).for_each(|now| assert_eq!(watch.on(at(now), Told::Time), []));
        assert_eq!(watch.on(at(20), Told::Time), [Deed::Ask]);
        let mut alone = begun(true);
        assert_eq!(alone.on(at(1), Told::Order(Order::Detach)), []);
        (2..100).for_each(|now| assert_eq!(alone.on(at(now), Told::Time), []));
        assert!(!alone.is_attached());
    }

    #[test]
    fn a_lease_may_be_shorter_than_the_time_between_two_looks() {
        let mut watch = Watch::new(at(0), Span::from_millis(400), true, 1);
        watch.on(at(0), Told::Begin);
        assert_eq!(watch.on(Time(500_000_000), Told::Time), [Deed::Ask]);
    }

    #[test]
    fn one_that_was_held_itself_blames_nobody() {
        let mut watch = begun(true);
        assert_eq!(watch.on(at(60), Told::Time), []);
        (61..70).for_each(|now| assert_eq!(watch.on(at(now), Told::Time), []));
        assert_eq!(watch.on(at(71), Told::Time), [Deed::Ask]);
    }
}

//! When the carrier begins an evaluation.
//!
//! Under an interval of time, a version that comes too soon is deferred. It is evaluated at the interval's end if it is still
//! the newest. Asynchronous commits come in bursts, and the model that stands between two bursts would otherwise be missed.

use super::Probe;
use hcddl_domain::{Time, Version};
use hcddl_plan::measure::account::Account;
use hcddl_protocol::node::evaluation::Interval;
use serde::{Deserialize, Serialize};

/// Training jobs, bytes and joules so far.
type Spent = (u64, u64, f64);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Timer {
    last: Time,
    furthest_round: Version,
    deferred: Option<Deferred>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Deferred {
    version: Version,
    until: Time,
    /// At its commit.
    spent: Option<Spent>,
}

impl Probe<'_> {
    /// Whether the version that was just committed is to be evaluated now. Call it once for each version.
    pub fn admit(&mut self, version: Version, account: &Account) -> bool {
        self.state.timer.deferred = None;
        if self.asks_sites || self.state.reached.is_some() {
            return false;
        }
        let now = self.state.committed;
        if self.schedule.admits(version.0, now, &mut self.state.timer.last) {
            return true;
        }
        if matches!(self.schedule.interval, Some(Interval::Time(_) | Interval::TimeGrowth(_)))
            && self.plan.peers.is_none()
        {
            let until = self.schedule.next_after(self.state.timer.last);
            let spent = self.spent_on(version, account, now);
            self.state.timer.deferred = Some(Deferred { version, until, spent });
        }
        false
    }

    /// The deferred version, once, if its interval ends before `next`.
    #[inline]
    pub fn admit_deferred(&mut self, next: Time) -> Option<Version> {
        let timer = &mut self.state.timer;
        let deferred = timer
            .deferred
            .as_ref()
            .filter(|deferred| timer.last < deferred.until && deferred.until < next)?;
        timer.last = deferred.until;
        Some(deferred.version)
    }

    pub(super) fn spent_on(&self, version: Version, account: &Account, now: Time) -> Option<Spent> {
        match self.state.timer.deferred {
            Some(deferred) if deferred.version == version => deferred.spent,
            _ => self.sees_all.then(|| (account.client_fits, account.bytes_sent(), account.joules(now))),
        }
    }

    /// As [`Probe::admit`], for any of the peers that finish a round. The first of them decides for all.
    pub fn admit_round(&mut self, round: Version, account: &Account) -> bool {
        let is_first = round > self.state.timer.furthest_round;
        self.state.timer.furthest_round = round.max(self.state.timer.furthest_round);
        self.state.rounds.contains_key(&round.0)
            || (is_first || self.schedule.interval.is_none()) && self.admit(round, account)
    }
}

//! A single pause in a short run. Fitted as a part of a distribution it would come back with every hundredth message or
//! step, and a run that waits for many of these at once would be predicted to take twice its time. One event tells
//! nothing of how often it happens, so it is left out, and the user is told. What happened twice stays.

use super::distribution::median;
use hcddl_domain::{Span, Time};

/// A pause delays so many times as much as anything else in the run, and by so many nanoseconds at least.
const APART: f64 = 4.0;
const LEAST: f64 = 20e6;
/// Samples beside it that show what is usual.
const OTHERS: usize = 20;
/// It matters if it adds this share to the time of all samples.
const MATTERS: f64 = 0.05;

/// From when to when something took.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    /// On the clock of the run.
    pub begin: Time,
    /// On the same clock.
    pub end: Time,
}

impl Interval {
    /// How long it is; nothing if a device says that it ended before it began.
    #[must_use]
    pub fn span(self) -> Span {
        self.end.max(self.begin).since(self.begin)
    }

    pub(super) fn nanoseconds(self) -> f64 {
        self.span().0 as f64
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.begin < other.end && other.begin < self.end
    }
}

/// The pause among samples, if there is one. Those of one group should take about as long as each other.
pub(super) fn find(groups: impl Iterator<Item = Vec<Interval>>) -> Option<Interval> {
    let mut delays = Vec::new();
    for group in groups {
        let usual = median(group.iter().map(|sample| sample.nanoseconds()).collect()).unwrap_or(0.0);
        delays.extend(group.into_iter().map(|sample| (sample.nanoseconds() - usual, sample)));
    }
    let (worst, pause) = delays.iter().copied().max_by(|a, b| a.0.total_cmp(&b.0))?;
    let (during, others): (Vec<_>, Vec<_>) =
        delays.into_iter().partition(|(_, sample)| sample.overlaps(pause));
    let added: f64 = during.iter().map(|(delay, _)| delay).sum();
    let matters = added > MATTERS * others.iter().map(|(_, sample)| sample.nanoseconds()).sum::<f64>();
    let is_alone = others.len() >= OTHERS && others.iter().all(|(delay, _)| APART * delay < worst);
    (worst >= LEAST && matters && is_alone).then_some(pause)
}

#[cfg(test)]
mod tests {
    use crate::profile::{Profile, Rounds, Sample};
    use hcddl_deploy::deploy::trace::observed::{Job, Observed, Ping};
    use hcddl_domain::{NodeId, Time};
    use hcddl_plan::fixture;

    /// Two workers answer in 10 ms and train for 20 in each of 50 seconds, and take 400 ms more in some.
    fn profile(links_pause: &[u64], steps_pause: &[u64]) -> Profile {
        let mut observed = Observed::default();
        for (second, node) in (0..50).flat_map(|second| [(second, NodeId(2)), (second, NodeId(3))]) {
            let at = |ms: u64, pauses: &[u64]| {
                Time((1_000 * second + ms + 400 * u64::from(pauses.contains(&second))) * 1_000_000)
            };
            let (sent, there, back) = (at(0, &[]), at(10, links_pause), at(20, links_pause));
            observed.pings.push(Ping { from: node, to: NodeId(1), sent, there, back });
            let (begin, end) = (at(500, &[]), at(520, steps_pause));
            observed.jobs.push(Job { node, begin, end, label: "train".to_owned(), count: 1, bytes: 400 });
        }
        Profile::fit(
            &fixture::tree(1, 2),
            Sample { observed: &observed, commits: &[], rounds: Rounds::All },
            None,
        )
    }

    #[test]
    fn one_pause_is_left_out_and_told() {
        let (calm, paused) = (profile(&[], &[]), profile(&[7], &[30]));
        assert_eq!(paused.sections(), calm.sections());
        let told: Vec<f64> = paused.pauses.iter().map(|pause| pause.begin.seconds()).collect();
        assert_eq!((told, calm.pauses), (vec![7.0, 30.5], vec![]));
    }

    #[test]
    fn pauses_that_come_again_are_part_of_the_profile() {
        let found = profile(&[7, 20], &[30, 40]);
        assert_eq!(found.pauses, []);
        assert_eq!(found.network["lan"]["latency"]["samples"][99], "410000000ns");
        assert_eq!(found.devices["workers"]["step_time"]["mean"], "36000000ns");
    }
}

//! Devices and links of a deployed run as the sections `devices` and `network` of a scenario: distributions that are
//! fitted to what its nodes wrote down, on one clock; and how well they predict (`certificate`).

pub mod certificate;
mod devices;
mod distribution;
mod lines;
mod links;
mod pause;
#[doc(hidden)]
pub mod scaled;

use hcddl_deploy::deploy::trace::observed::Observed;
use hcddl_domain::Time;
use hcddl_plan::plan::Plan;
pub use pause::Interval;
use serde_json::Value;

/// Which rounds something is taken from. A round ends with a commit of the root; the first one has the start in it and
/// counts nowhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rounds {
    /// All but the first.
    All,
    /// Half of them: those whose number has an odd count of ones in binary (the sequence of Thue and Morse). Asynchronous runs
    /// alternate between long and short rounds, which must not fall apart into two halves.
    Fitted,
    /// The others.
    HeldOut,
    /// Those before one.
    Before(usize),
    /// That one and all after it.
    From(usize),
}

impl Rounds {
    /// Whether a round is among them, counted from 0.
    #[must_use]
    pub fn has(self, round: usize) -> bool {
        match self {
            Self::All => round > 0,
            Self::Fitted => round.count_ones() % 2 == 1,
            Self::HeldOut => round > 0 && round.count_ones().is_multiple_of(2),
            Self::Before(first) => (1..first).contains(&round),
            Self::From(first) => round >= first.max(1),
        }
    }
}

/// Some rounds of a deployed run.
#[derive(Clone, Copy, Debug)]
pub struct Sample<'a> {
    /// What its nodes wrote down.
    pub observed: &'a Observed,
    /// The moments at which its rounds end.
    pub commits: &'a [Time],
    /// Which of them.
    pub rounds: Rounds,
}

impl Sample<'_> {
    /// The round of a moment.
    fn round(&self, at: Time) -> usize {
        self.commits.partition_point(|end| *end <= at)
    }

    /// A run without commits is one round.
    fn has(&self, at: Time) -> bool {
        self.commits.is_empty() || self.rounds.has(self.round(at))
    }
}

/// What a run tells of its devices and links.
#[derive(Clone, Debug, PartialEq)]
pub struct Profile {
    /// The section `devices`.
    pub devices: Value,
    /// The section `network`.
    pub network: Value,
    /// A message and a job that were each delayed far more than any other. Nothing that happened meanwhile was fitted.
    pub pauses: Vec<Interval>,
}

impl Profile {
    /// Fitted to what happened in `run`. Another one with the same nodes, in which all worked at once, tells what lines carry at most; and,
    /// if all its rounds are given, more of lost packets.
    #[must_use]
    pub fn fit(plan: &Plan, run: Sample<'_>, crowded: Option<Sample<'_>>) -> Self {
        let (observed, of) = (run.observed, |at| run.has(at));
        let mut jobs: Vec<_> = observed.jobs.iter().filter(|job| of(job.begin)).collect();
        let mut messages: Vec<_> = observed.messages.iter().filter(|message| of(message.at)).collect();
        let mut pings: Vec<_> = observed.pings.iter().filter(|ping| of(ping.sent)).collect();
        let of_links = pause::find(links::latencies(&messages, &pings).into_values());
        let pauses: Vec<_> = of_links.into_iter().chain(pause::find(devices::alike(&jobs))).collect();
        let is_calm = |begin, end| !pauses.iter().any(|pause| pause.overlaps(Interval { begin, end }));
        jobs.retain(|job| is_calm(job.begin, job.end));
        messages.retain(|message| is_calm(message.at, message.heard.unwrap_or(message.at)));
        pings.retain(|ping| is_calm(ping.sent, ping.back));
        // Kernels count for a whole run.
        let whole = crowded.filter(|other| other.rounds == Rounds::All).map(|other| other.observed);
        let runs: Vec<&Observed> = [observed].into_iter().chain(whole).collect();
        // In the first round a server sends to all at once, whatever its policy.
        let crowded = crowded.unwrap_or(run);
        let is_used = |at| crowded.has(at) || crowded.round(at) == 0;
        let traffic = lines::Traffic {
            calm: messages,
            crowded: crowded.observed.messages.iter().filter(|message| is_used(message.at)).collect(),
            delivered: runs.iter().flat_map(|run| run.rates.iter().copied()).collect(),
            arrived: runs.iter().flat_map(|run| run.arrived.iter().copied()).collect(),
        };
        let network = links::section(plan, &traffic, &pings, links::Wire::of(&runs));
        Self { devices: devices::section(plan, &jobs), network, pauses }
    }

    /// Its sections.
    #[must_use]
    pub fn sections(&self) -> Value {
        serde_json::json!({"devices": self.devices, "network": self.network})
    }
}

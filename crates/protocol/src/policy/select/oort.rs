//! Oort: children that still have much to learn from and answer quickly, and some that were never tried (Lai et al., Oort:
//! Efficient Federated Learning via Guided Participant Selection, OSDI 2021, arXiv 2010.06081, algorithm 1).
//!
//! Utility of a child that was tried: U + sqrt(0.1 ln R / L), with U = |B| loss, R rounds so far and L the round in which
//! it took part last; times (T / D)^alpha if it takes D > T. T is relaxed by a pace whenever the utility of the last W
//! rounds is below that of the W before. Of those above a share of the cut-off, the chosen are drawn by utility.
//!
//! The paper's |B| sqrt(mean loss^2) needs the loss of each sample; an update tells their mean, which stands for it here.

use super::{Answer, Selector, SelectorRow, draw};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, NodeId, OptionError, Span, Tables, math, options};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "oort",
    summary: "prefers fast clients with high statistical utility, and explores untried ones (Oort)",
    example: "{name: oort, explore: 0.9, explore_decay: 0.98, explore_least: 0.2, penalty: 2, cutoff: 0.95, pace: 10s, window: 20}",
    positional: &[],
    options: options::<Options>,
    build,
};

#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Initial fraction of each round reserved for untried clients.
    explore: f64,
    /// Factor applied to the exploration fraction after each round.
    explore_decay: f64,
    /// Minimum exploration fraction.
    explore_least: f64,
    /// Straggler penalty (alpha) for clients slower than the preferred duration; 0 ignores speed.
    penalty: f64,
    /// Clients are excluded if their utility is below this fraction of that of the last client that would be selected.
    cutoff: f64,
    /// Preferred round duration, and the step by which it is relaxed. Default: the mean duration of the first responses.
    pace: Option<Duration>,
    /// Number of rounds over which utility is compared with the preceding window.
    window: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            explore: 0.9,
            explore_decay: 0.98,
            explore_least: 0.2,
            penalty: 2.0,
            cutoff: 0.95,
            pace: None,
            window: 20,
        }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let options: Options = choice.options()?;
    for (key, share) in [
        ("explore", options.explore),
        ("explore_decay", options.explore_decay),
        ("explore_least", options.explore_least),
        ("cutoff", options.cutoff),
    ] {
        OptionError::check((0.0..=1.0).contains(&share), key, share, "0 to 1")?;
    }
    OptionError::check(options.penalty >= 0.0, "penalty", options.penalty, "0 or more")?;
    OptionError::check(options.window > 0, "window", options.window, "1 or more")?;
    let explore = options.explore;
    let tried = BTreeMap::new();
    Ok(Box::new(Oort { options, explore, tried, preferred: None, pace: 0.0, recent: VecDeque::new() }))
}

#[derive(Debug, Serialize, Deserialize)]
struct Oort {
    options: Options,
    /// The share of the next round that goes to children that were never tried.
    explore: f64,
    tried: BTreeMap<NodeId, Tried>,
    /// T: seconds that an answer may take; none before the first answers.
    preferred: Option<f64>,
    /// By how many seconds it is relaxed.
    pace: f64,
    /// Utility of each of the last rounds, twice the window.
    recent: VecDeque<f64>,
}

/// What is known of a child.
#[derive(Debug, Serialize, Deserialize)]
struct Tried {
    /// U.
    utility: f64,
    /// D, in seconds.
    took: f64,
    /// L, from 1.
    round: u64,
    /// It was told to stop when it took part last: it takes longer than `took`.
    stopped: bool,
}

/// Seconds that a child which is never waited for counts as taking at most: a number that its state can be written with, and whose
/// square is one too.
const SLOWEST: f64 = 1e150;

impl Oort {
    /// Relaxes the time that answers may take when what they bring falls.
    fn keep_pace(&mut self) {
        if self.preferred.is_none() && !self.tried.is_empty() {
            let mean = self.tried.values().map(|t| t.took).sum::<f64>() / self.tried.len() as f64;
            self.pace = self.options.pace.map_or(mean, |pace| pace.0.seconds());
            self.preferred = Some(self.pace);
        }
        let window = self.options.window;
        if self.recent.len() >= 2 * window {
            let before: f64 = self.recent.iter().take(window).sum();
            let now: f64 = self.recent.iter().skip(window).sum();
            if before > now {
                self.preferred = self.preferred.map(|t| t + self.pace);
            }
            self.recent.drain(..window);
        }
        self.recent.push_back(0.0);
    }

    fn utility(&self, tried: &Tried, round: u64) -> f64 {
        let uncertain = (0.1 * math::ln(round as f64) / tried.round as f64).sqrt();
        let utility = tried.utility + uncertain;
        match self.preferred {
            Some(preferred) if tried.took > preferred => {
                utility * math::pow(preferred / tried.took, self.options.penalty)
            }
            _ => utility,
        }
    }
}

impl Selector for Oort {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        self.keep_pace();
        let mut stream = view.stream("select", round);
        let mut known: Vec<(NodeId, f64)> = Vec::new();
        let mut unknown: Vec<(NodeId, f64)> = Vec::new();
        for child in candidates {
            match self.tried.get(child) {
                Some(tried) => known.push((*child, self.utility(tried, round + 1))),
                None => unknown.push((*child, 1.0)),
            }
        }
        // Rounded at random, so that few places are shared out as many would be.
        let explored = ((self.explore * wanted as f64 + stream.uniform()) as usize).min(unknown.len());
        let exploited = (wanted - explored).min(known.len());
        self.explore = (self.explore * self.options.explore_decay).max(self.options.explore_least);
        known.sort_by(|a, b| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0)));
        if let Some(last) = exploited.checked_sub(1).map(|last| known[last].1) {
            known.retain(|(_, utility)| *utility >= self.options.cutoff * last);
        }
        let mut chosen = draw(exploited, &known, &mut stream);
        chosen.extend(draw(wanted - exploited, &unknown, &mut stream));
        chosen
    }

    fn heard(&mut self, answer: &Answer) {
        let utility = answer.samples as f64 * answer.loss.unwrap_or(1.0).clamp(0.0, 1e9);
        if let Some(sum) = self.recent.back_mut() {
            *sum += utility;
        }
        let took = answer.took.seconds();
        self.tried.insert(answer.child, Tried { utility, took, round: answer.round + 1, stopped: false });
    }

    /// It takes longer than that. What it would have brought is not known: what it brought last, or what the others do.
    /// Who is stopped again and again counts as twice as slow each time.
    fn gave_up(&mut self, child: NodeId, worked: Span) {
        let worked = worked.seconds();
        let mean = self.tried.values().map(|t| t.utility).sum::<f64>() / self.tried.len().max(1) as f64;
        let last = self.tried.values().map(|t| t.round).max().unwrap_or(1);
        let new = Tried { utility: mean, took: worked, round: last, stopped: false };
        let tried = self.tried.entry(child).or_insert(new);
        let least = if tried.stopped { (2.0 * tried.took).min(SLOWEST) } else { tried.took };
        (tried.took, tried.stopped) = (worked.max(least), true);
    }

    state_is_self!();

    fn uses_losses(&self) -> bool {
        true
    }
}

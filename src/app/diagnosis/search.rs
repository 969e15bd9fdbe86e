//! Finds the cause whose removal gains most, with as few simulations as the critical path allows.

use super::removal::Baseline;
use hcddl_report::read::timeline::Timeline;
use hcddl_report::run::diagnosis::{Diagnosis, GAIN_MIN, Kind, Limit};
use hcddl_report::run::path::Piece;

const CANDIDATES_MAX: usize = 4;

/// The share of the time that a gain saves.
fn saving(gain: f64) -> f64 {
    1.0 - 1.0 / gain
}

/// `None` if the first candidate cannot be simulated, and no other is confirmed.
pub(super) fn best(baseline: &Baseline<'_>, timeline: &Timeline, path: &[Piece]) -> Option<Diagnosis> {
    let simulated = |cause: Diagnosis| Diagnosis { gain: baseline.gain(&cause, None), ..cause };
    // Under a barrier a cause saves at most its share of the path. Without one, that share is an estimate.
    let margin = if baseline.is_synchronous() { 1.0 } else { 2.0 };
    let mut tried: Vec<Diagnosis> = Vec::new();
    for rank in 0..CANDIDATES_MAX {
        let Some(whole) = Diagnosis::candidate(timeline, path, rank, false) else { break };
        let is_beaten = tried
            .iter()
            .filter_map(|it| it.gain)
            .any(|gain| gain >= GAIN_MIN && saving(gain) >= margin * whole.share);
        if is_beaten || whole.kind == Kind::Wait {
            continue;
        }
        let narrow = simulated(Diagnosis::candidate(timeline, path, rank, true)?);
        let is_hidden_by_peers = narrow.gain < Some(GAIN_MIN) && narrow.members != whole.members;
        tried.push(if is_hidden_by_peers { simulated(whole) } else { narrow });
    }
    let first_gain = tried.first()?.gain;
    let mut best = tried.into_iter().reduce(|best, next| if next.gain > best.gain { next } else { best })?;
    let gain = best.gain?;
    if gain < GAIN_MIN {
        return first_gain.map(|_| Diagnosis {
            kind: Kind::None,
            cause: "no single cause".to_owned(),
            share: 0.0,
            ..best
        });
    }
    if best.kind == Kind::Link {
        let limits = [Limit::Latency, Limit::Bandwidth, Limit::Loss].into_iter();
        // Other links may share a port or a loss rate, but their gain does not count.
        best.gains =
            limits.filter_map(|limit| Some((limit, baseline.gain(&best, Some(limit))?.min(gain)))).collect();
        let confirmed = || best.gains.iter().filter(|(_, gain)| **gain >= GAIN_MIN);
        // Loss costs round trips, so a link without latency has lost that cost too.
        let loss =
            confirmed().find(|(limit, own)| **limit == Limit::Loss && saving(**own) >= saving(gain) / 2.0);
        best.limit = loss.or_else(|| confirmed().max_by(|a, b| a.1.total_cmp(b.1))).map(|(limit, _)| *limit);
    }
    Some(best)
}

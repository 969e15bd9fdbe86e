//! Finds what delays the target, by training again without each cause.
//!
//! Without a barrier, faster commits say nothing about that: a faster WAN may only put less work into each of them.

use super::removal::{simulate, without};
use hcddl_domain::Span;
use hcddl_learn::Learner;
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_report::read::timeline::Timeline;
use hcddl_report::run::diagnosis::{DEVICE_SPEED_UP, Diagnosis, Kind, Measure};
use hcddl_report::run::path::Piece;
use std::sync::Arc;

const CANDIDATES_MAX: usize = 3;
/// Another order of messages alone often gains less than this.
const GAIN_MIN: f64 = 1.5;
/// Only a run within these limits is repeated. They are counts, so that the answer does not depend on the machine.
const FORWARD_FLOPS_MAX: f64 = 2e9;
const EVENTS_MAX: u64 = 50_000;
/// A repetition may take so many times the run's events.
const EVENTS_FACTOR: u64 = 7;
/// Servers and LANs are often on the critical path for almost no time.
const SHARE_MIN: f64 = 0.02;

/// `None` if the run missed its target, or is too costly to repeat.
pub(super) fn best(
    registry: &Registry,
    (plan, record): (&Plan, &RunRecord),
    learner: &Arc<dyn Learner>,
    (timeline, path): (&Timeline, &[Piece]),
) -> Option<Diagnosis> {
    let (cost, totals) = (learner.cost(), &record.totals);
    let flops = totals.gradient_steps as f64 * cost.batch as f64 * cost.forward_flops;
    let is_cheap = flops <= FORWARD_FLOPS_MAX
        && totals.events <= EVENTS_MAX
        && learner.capabilities().user_code.is_none();
    let time = record.time_to_target_s.filter(|time| is_cheap && *time > 0.0)?;
    let mut best = Diagnosis {
        kind: Kind::None,
        cause: "no single cause".to_owned(),
        share: 0.0,
        ..Diagnosis::of(timeline, path)?
    };
    let candidates = (0..CANDIDATES_MAX).map_while(|rank| Diagnosis::candidate(timeline, path, rank, false));
    // Faster workers put more work into each commit, even if no commit waits for them.
    let workers = Diagnosis::of_workers(timeline, path);
    let is_other = |cause: &Diagnosis| workers.as_ref().is_none_or(|workers| workers.cause != cause.cause);
    let candidates =
        candidates.filter(|cause| cause.kind != Kind::Wait && cause.share >= SHARE_MIN && is_other(cause));
    let mut is_settled = true;
    for cause in workers.clone().into_iter().chain(candidates) {
        let mut plan = without(plan, &cause, None, 1.0 / DEVICE_SPEED_UP)?;
        // It stops once it can no longer be the best.
        plan.stop.time = Some(Span::from_seconds(time / best.gain.unwrap_or(GAIN_MIN)));
        (plan.stop.rounds, plan.evaluation.baselines, plan.evaluation.keep_models) = (None, false, false);
        let (_, again) = simulate(registry, &plan, learner, EVENTS_FACTOR * totals.events)?;
        is_settled &= again.end.is_complete();
        if let Some(sooner) = again.time_to_target_s {
            best = Diagnosis { gain: Some(time / sooner.max(1e-9)), ..cause };
        }
    }
    (is_settled || best.gain.is_some()).then_some(Diagnosis { measure: Measure::Target, ..best })
}

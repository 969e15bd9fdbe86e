//! Chooses the levels of a study's tuned axes from their trials, by the ranking of a search.

use super::ranking::{Score, sorted};
use super::state::Run;
use hcddl_domain::math;
use hcddl_report::read::Study;
use hcddl_report::study::Criterion;
use hcddl_sim::study::axis::Axis;
use hcddl_sim::study::design::stage::candidate;
use hcddl_sim::study::trial::BEST_SCORE;

const NAMED_MAX: usize = 3;

/// The number of the best candidate for each setting. `is_minimised` says that the target is an upper bound.
pub fn choose(trials: &Study, tuned: &[Axis], is_minimised: bool) -> Vec<usize> {
    let criterion = Criterion::of(trials, trials);
    let score = |setting: usize| {
        let mut log_costs = Vec::new();
        let mut scores = Vec::new();
        for run in trials.of_setting(setting).into_iter().map(|run| &trials.runs[run]) {
            let last = run.value(criterion.column());
            let (time, score) = match &criterion {
                Criterion::Target if is_minimised => (run.value("time_to_target_s"), -run.value(BEST_SCORE)),
                Criterion::Target if trials.head.target_accuracy.is_some() => {
                    (run.value("time_to_target_s"), run.value("best_accuracy"))
                }
                Criterion::Target => (run.value("time_to_target_s"), run.value(BEST_SCORE)),
                _ if run.status != "finished" => (f64::NAN, f64::NAN),
                Criterion::Time => (last, 0.0),
                Criterion::Score(by) => (f64::NAN, -by.better.cost(last)),
            };
            log_costs.extend(time.is_finite().then(|| math::ln(time.max(1e-9))));
            scores.push(if score.is_finite() { score } else { Run::NO_SCORE });
        }
        Score::new(&log_costs, &scores)
    };
    let count = candidates(tuned);
    let best = |first: usize| sorted((0..count).map(|number| (number, score(first + number))))[0].0;
    (0..trials.settings.len()).step_by(count).map(best).collect()
}

fn candidates(tuned: &[Axis]) -> usize {
    tuned.iter().map(|axis| axis.levels.len()).product()
}

/// A warning for each end of a numeric axis that was chosen.
pub fn edges(trials: &Study, tuned: &[Axis], chosen: &[usize]) -> Vec<String> {
    let label = |setting: usize| {
        let levels = trials.head.axes.iter().zip(&trials.settings[setting * candidates(tuned)].levels);
        let others = levels.take(trials.head.axes.len() - tuned.len());
        others.map(|(axis, level)| axis.levels[*level].as_str()).collect::<Vec<_>>().join(", ")
    };
    let mut warnings = Vec::new();
    for (index, axis) in tuned.iter().enumerate() {
        let Some(scale) = axis.scale() else { continue };
        let mut order: Vec<usize> = (0..scale.len()).collect();
        order.sort_by(|a, b| scale[*a].total_cmp(&scale[*b]));
        for (level, further) in [(order[0], "smaller"), (order[order.len() - 1], "larger")] {
            let settings =
                (0..chosen.len()).filter(|setting| candidate(tuned, chosen[*setting])[index] == level);
            let mut names: Vec<String> = settings.map(label).collect();
            let count = names.len();
            if count > 0 && scale[level] != 0.0 {
                names.truncate(NAMED_MAX);
                names.extend((count > NAMED_MAX).then(|| "...".to_owned()));
                let whose = if chosen.len() > 1 {
                    format!(" for {count} of {} settings ({})", chosen.len(), names.join("; "))
                } else {
                    String::new()
                };
                warnings.push(format!(
                    "the best `{}` is {}, at the edge of its range{whose}; add a {further} level",
                    axis.name, axis.levels[level].label
                ));
            }
        }
    }
    warnings
}

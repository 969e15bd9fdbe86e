//! Chooses the levels of a study's tuned axes from their trials, by the ranking of a search.

use super::ranking::{Score, sorted};
use super::state::Run;
use hcddl_domain::math;
use hcddl_report::read::Study;
use hcddl_report::study::Criterion;
use hcddl_sim::study::axis::Axis;
use hcddl_sim::study::design::stage::candidate;
use hcddl_sim::study::options::Options;
use hcddl_sim::study::trial::BEST_SCORE;

const NAMED_MAX: usize = 3;

/// The number of the best candidate for each setting. `is_minimised` says that the target is an upper bound.
pub fn choose(trials: &Study, tuned: &[Axis], is_minimised: bool) -> Vec<usize> {
    let criterion = Criterion::of(trials, trials);
    let cost = trials.outline().rank_by.unwrap_or_default().column();
    let score = |setting: usize| {
        let mut log_costs = Vec::new();
        let mut scores = Vec::new();
        for run in trials.of_setting(setting).into_iter().map(|run| &trials.runs[run]) {
            let last = run.value(criterion.column());
            let (time, score) = match &criterion {
                Criterion::Target if is_minimised => (run.value(cost), -run.value(BEST_SCORE)),
                Criterion::Target if trials.head.target_accuracy.is_some() => {
                    (run.value(cost), run.value("best_accuracy"))
                }
                Criterion::Target => (run.value(cost), run.value(BEST_SCORE)),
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

/// For each tuned axis and setting, whether all its levels gave the same runs, as where the user's code overrides the key.
pub fn without_effect(trials: &Study, tuned: &[Axis]) -> Vec<Vec<bool>> {
    let mut results = vec![Vec::new(); trials.settings.len()];
    for run in &trials.runs {
        results[run.setting].push((
            &run.weight_digest,
            ["virtual_time_s", "energy_j"].map(|column| run.value(column).to_bits()),
        ));
    }
    let of_axis = |(index, axis): (usize, &Axis)| {
        let stride = candidates(&tuned[index + 1..]);
        let are_equal = |own: &[Vec<_>]| {
            (0..own.len()).all(|at| own[at] == own[at - stride * candidate(tuned, at)[index]])
        };
        results.chunks(candidates(tuned)).map(|own| axis.levels.len() > 1 && are_equal(own)).collect()
    };
    tuned.iter().enumerate().map(of_axis).collect()
}

/// The smallest and the largest level of a numeric axis, and the direction beyond each. Nothing lies below 0.
fn ends(axis: &Axis) -> Vec<(usize, &'static str)> {
    let Some(scale) = axis.scale() else { return Vec::new() };
    let mut order: Vec<usize> = (0..scale.len()).collect();
    order.sort_by(|a, b| scale[*a].total_cmp(&scale[*b]));
    [(order[0], "smaller"), (order[order.len() - 1], "larger")]
        .into_iter()
        .filter(|(level, _)| scale[*level] != 0.0)
        .collect()
}

/// Names the options of levels for which most conditions chose the same end.
fn edges_of_options(
    own: &Options,
    axes: &[Axis],
    tuned: &[Axis],
    chosen: &[usize],
    is_idle: &[bool],
) -> Option<String> {
    let owner = axes.iter().find(|axis| axis.name == own.owner)?;
    let mut found = Vec::new();
    for (level, options) in own.axes.iter().enumerate() {
        let settings =
            (0..chosen.len()).filter(|setting| own.level_in(axes, *setting) == level && !is_idle[*setting]);
        let picks = Vec::from_iter(
            settings.filter_map(|setting| Some(candidate(options, candidate(tuned, chosen[setting]).pop()?))),
        );
        for (index, option) in options.iter().enumerate() {
            let is_usual = |(end, _): &(usize, &str)| {
                2 * picks.iter().filter(|pick| pick[index] == *end).count() > picks.len()
            };
            let name = option.name.rsplit('.').next().unwrap_or_default();
            found.extend(ends(option).into_iter().filter(is_usual).map(|(end, _)| {
                format!("{name}={} for {}", option.levels[end].label, owner.levels[level].label)
            }));
        }
    }
    (!found.is_empty()).then(|| format!("under most conditions the best option is at the edge of its range: {}; add a value beyond it, if there is one", found.join(", ")))
}

/// A warning for each end of a numeric axis that was chosen.
pub fn edges(trials: &hcddl_sim::study::Study<'_>, chosen: &[usize], is_idle: &[Vec<bool>]) -> Vec<String> {
    let (tuned, own) = (trials.tuned_axes(), trials.own_options());
    let axes = &trials.axes[..trials.axes.iter().take_while(|axis| !tuned.contains(axis)).count()];
    let label = |setting: usize| {
        let levels = axes.iter().zip(candidate(axes, setting));
        levels.map(|(axis, level)| axis.levels[level].label.as_str()).collect::<Vec<_>>().join(", ")
    };
    let mut warnings =
        Vec::from_iter(own.and_then(|own| edges_of_options(own, axes, tuned, chosen, is_idle.last()?)));
    for (index, axis) in tuned.iter().enumerate().take(tuned.len() - usize::from(own.is_some())) {
        if !is_idle[index].contains(&false) {
            warnings.push(format!("all levels of `{}` gave the same runs, so none is the best; it has no effect on this training", axis.name));
        }
        for (level, further) in ends(axis) {
            let settings = (0..chosen.len()).filter(|setting| {
                candidate(tuned, chosen[*setting])[index] == level && !is_idle[index][*setting]
            });
            let mut names: Vec<String> = settings.map(label).collect();
            let count = names.len();
            if count > 0 {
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

//! Doubts about the scores of the saved model.

use crate::measure::evaluation::{EvaluationSummary, SiteSummary, THRESHOLD};
use crate::measure::metrics::Values;
use crate::measure::record::RunRecord;
use crate::measure::score::{BUILT_IN, Score};
use crate::plan::Plan;
use hcddl_domain::text::in_line;
use hcddl_learn::data::readers::{listed, quoted};
use hcddl_learn::tally::REFERENCES;

/// This many times the planned share of alarms draws a warning.
pub const ALARM_EXCESS: f64 = 3.0;
/// A site with fewer test samples may score badly by chance.
const JUDGED_SAMPLES_MIN: u64 = 50;

/// Rules that count the classes, and thresholds from the sites' validation samples, would have no noise.
const PRIVATE_REMEDY: &str = "a rare class needs a written weight, as in `dataset.class_weights: {rare: 5}`";

/// Scores that cannot be, and those that the run needs and lacks.
pub(super) fn unusable(record: &RunRecord, plan: &Plan) -> Vec<String> {
    let scores = record.scores();
    let is_exact = record.evaluation.as_ref().is_none_or(|details| !details.is_noisy);
    let mut warnings = Vec::from_iter(
        BUILT_IN.iter().filter(|_| is_exact).filter_map(|score| score.out_of_range(*scores.get(score.name)?)),
    );
    if record.end.is_complete() && record.evaluation.as_ref().is_none_or(|details| !details.are_own_models) {
        let measured = Vec::from_iter(scores.keys().filter(|name| !name.contains('[')));
        let own = measured
            .iter()
            .find(|name| !Score::of(name).is_built_in())
            .filter(|_| plan.learning.learner.is_some());
        for (key, named) in
            plan.named_metrics().iter().filter(|(_, named)| record.value(&named.metric).is_none())
        {
            let (name, measured) = (in_line(&named.metric), listed(&measured, 12));
            warnings.push(format!("`{key}` names `{name}`, but the last evaluation has only {measured}"));
        }
        match (&record.objective, own) {
                (None, Some(own)) => warnings.push(format!(
                    "the run has no objective; say which way a metric is better, as in `evaluation.objective: {{maximize: {}}}`",
                    in_line(own)
                )),
                (Some(_), _) if plan.extension().is_personal && plan.extension().objective.is_none() && !scores.contains_key("client_loss_mean") => warnings.push(
                    "the score is that of the server's model, and leaves out the clients' personal models; a simulation scores \
                     those with the metric `clients` and `partition.test_share`"
                        .to_owned(),
                ),
                _ => {}
            }
    }
    warnings
}

/// What stands beside a headline score: its class, its interval and the score of a constant prediction.
pub fn context(record: &RunRecord, metric: &str) -> String {
    let Some(details) = record.evaluation.as_ref().filter(|details| !details.are_own_models) else {
        return String::new();
    };
    let parts = [
        details
            .positive
            .as_ref()
            .filter(|_| ["f1", THRESHOLD].contains(&metric))
            .map(|class| format!("of {}", quoted(class))),
        details.intervals.get(metric).map(|[low, high]| format!("95 %: {low:.3} to {high:.3}")),
        details.trivial.get(metric).map(|trivial| format!("trivial: {trivial:.3}")),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join("; ")) }
}

/// Warnings about a model that never predicts some class, or that is no better than a constant.
#[must_use]
pub fn doubts(record: &RunRecord) -> Vec<String> {
    let Some(details) = record.evaluation.as_ref().filter(|details| !details.are_own_models) else {
        return Vec::new();
    };
    if details.is_noisy {
        return Vec::from_iter(of_noisy_scores(record, details));
    }
    let remedy = if record.privacy.is_empty() {
        "add such samples, or see `dataset.class_weights` and `evaluation.threshold`"
    } else {
        PRIVATE_REMEDY
    };
    let matrix = &details.confusion_matrix;
    let is_ignored = |class: usize| {
        matrix.get(class).is_some_and(|row| row.iter().any(|count| *count > 0))
            && matrix.iter().all(|row| row.get(class) == Some(&0))
    };
    let ignored: Vec<&String> = details
        .classes
        .iter()
        .enumerate()
        .filter(|(class, _)| is_ignored(*class))
        .map(|(_, name)| name)
        .collect();
    let ignored = (!ignored.is_empty())
        .then(|| format!("the model never predicts {} on the test samples; {remedy}", listed(&ignored, 5)));
    // With a rare class, a useful model may be less accurate than a constant.
    let trivial = ["auroc", "r2", "balanced_accuracy"].into_iter().find_map(|metric| {
        let (score, trivial) = (&record.value(metric)?, details.trivial.get(metric)?);
        let verdict = if score <= trivial { "is" } else { "may be" };
        (details.intervals.get(metric).map_or(score, |interval| &interval[0]) <= trivial).then(|| {
            format!(
                "the model {verdict} no better than a constant prediction: {metric} {score:.3}{}",
                context(record, metric)
            )
        })
    });
    ignored
        .filter(|_| details.quantile.is_none())
        .into_iter()
        .chain(trivial.or_else(|| of_sites(details)))
        .chain(details.quantile.into_iter().flat_map(|share| of_log(record.scores(), share)))
        .collect()
}

/// A good total may only show that the sites differ from each other.
fn of_sites(details: &EvaluationSummary) -> Option<String> {
    let is_forecast = details.sites.iter().any(|site| site.metrics.contains_key(REFERENCES[0]));
    let is_trivial = |site: &&SiteSummary| {
        let score = |metric: &str| site.metrics.get(metric);
        site.test_samples >= JUDGED_SAMPLES_MIN
            && match is_forecast {
                true => score("mae") >= score(REFERENCES[0]) && score("mae").is_some(),
                false => [("r2", 0.0), ("auroc", 0.5)]
                    .iter()
                    .any(|(metric, trivial)| score(metric).is_some_and(|score| score <= trivial)),
            }
    };
    let names = Vec::from_iter(details.sites.iter().filter(is_trivial).map(|site| &site.name));
    let rival = if is_forecast { "\"no change\"" } else { "a constant of that site" };
    (!names.is_empty()).then(|| format!("at {}, the model is no better than {rival}; `evaluation.baselines` shows what a site can do alone", listed(&names, 5)))
}

fn of_noisy_scores(record: &RunRecord, details: &EvaluationSummary) -> Option<String> {
    let metric = ["auroc", "r2", "balanced_accuracy", "accuracy"]
        .into_iter()
        .find(|metric| details.trivial.contains_key(*metric))?;
    let score = record.value(metric)?;
    // The trivial accuracy has noise too.
    let deviations = if metric == "accuracy" { 4.0 } else { 2.0 };
    let least = score - deviations * record.value(&format!("{metric}_noise_std"))?;
    let remedy = if metric == "accuracy" {
        format!("{PRIVATE_REMEDY}, and the metric `auroc`")
    } else {
        "more rows or a larger budget would tell".to_owned()
    };
    (least <= details.trivial[metric]).then(|| {
        format!(
            "the model may be no better than a constant prediction: {metric} {score:.3}{}{}; {remedy}",
            noise(record.scores(), metric),
            context(record, metric)
        )
    })
}

/// Warnings about a forecast that a naive one beats, and about a threshold that does not hold on the test windows.
fn of_log(scores: &Values, share: f64) -> impl Iterator<Item = String> {
    let naive = [("mae_no_change", "no change"), ("mae_yesterday", "same time yesterday")]
        .into_iter()
        .find_map(|(metric, name)| {
            let (own, other) = (scores.get("mae")?, scores.get(metric)?);
            (own >= other).then(|| {
                format!("the forecast is no better than \"{name}\": mae {own:.4} against {other:.4}")
            })
        });
    let coverage = scores.get("coverage").filter(|held| 1.0 - **held > 2.0 * (1.0 - share)).map(|held| {
        format!("the interval holds {:.0} % of the test values, not {:.0} %: they are harder to predict than the validation rows", 100.0 * held, 100.0 * share)
    });
    let alarms = [("false_alarm_rate", "normal ", ""), ("alarm_rate", "", "they hold anomalies, or ")].into_iter().find_map(|(metric, which, or)| {
        let rate = scores.get(metric).filter(|rate| **rate > ALARM_EXCESS * (1.0 - share))?;
        Some(format!("{:.1} % of the {which}test windows raise an alarm, not {:.2} %: {or}the training rows do not show all normal conditions", 100.0 * rate, 100.0 * (1.0 - share)))
    });
    naive.into_iter().chain(coverage).chain(alarms)
}

/// What follows a score that has privacy noise: its standard deviation.
pub fn noise(values: &Values, metric: &str) -> String {
    values
        .get(&format!("{metric}_noise_std"))
        .map_or_else(String::new, |deviation| format!(" ± {deviation:.4}"))
}

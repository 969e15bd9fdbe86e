//! Warns of runs that end at chance level or far below their own best.
//!
//! The curve is read from the stored evaluations, so it includes those from before a resume.

use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::rundir::file;
use hcddl_sim::study::entry::Entry;
use hcddl_sim::study::{Study, StudyDir, StudyError};
use std::collections::BTreeMap;
use std::path::Path;

/// An accuracy within this distance of 1 / classes is chance level.
const CHANCE_MARGIN: f64 = 0.05;
/// A collapse loses this much accuracy, and this fraction of the best. Smaller dips are common with non-IID cohorts.
const DROP_MIN: f64 = 0.1;
const DROP_FRACTION_MIN: f64 = 0.2;
/// A model without known classes has learned if its loss fell by this much.
const LOSS_GAIN_MIN: f64 = 0.01;
/// Combinations of a study that get a warning of their own.
const LISTED_MAX: usize = 5;

const DIVERGED: &str = "try a lower learning rate, and check for faulty clients";
const NOT_LEARNED: &str = "check the learning rate, the number of rounds and the data";

/// Versions and the values of a metric.
type Curve = [(u64, f64)];

/// Adds to a record what the run's whole curve shows. `classes` may load data and is called only if it matters.
pub(super) fn review(
    dir: &Path,
    plan: &Plan,
    record: &mut RunRecord,
    classes: impl FnOnce() -> Option<usize>,
) {
    let text = std::fs::read_to_string(dir.join(file::METRICS)).unwrap_or_default();
    let curve = |metric: &str| -> Vec<(u64, f64)> {
        let rows = hcddl_files::columns::read(&text, ["version", metric]);
        rows.filter_map(|[version, value]| Some((version.parse().ok()?, value.parse().ok()?))).collect()
    };
    if plan.learning.init_from.is_some() || plan.learning.model.name == "pretrained" {
        let first = record.objective.as_ref().and_then(|objective| curve(&objective.metric).first().copied());
        record.initial_score =
            first.filter(|(version, value)| *version == 0 && value.is_finite()).map(|(_, value)| value);
    }
    // Other endings are reported already. The loss of reinforcement learning does not measure progress.
    if record.end.is_complete() && record.value("reward").is_none() && !is_noisy(record) {
        let course =
            has_plain_curve(record).then(|| diagnose(&curve("accuracy"), &curve("loss"), classes)).flatten();
        record.warnings.extend(course.into_iter().chain(hcddl_report::doubts(record)));
    }
}

/// The end of the curve says nothing about a version that was kept from before, and accuracy jumps with a threshold.
fn has_plain_curve(record: &RunRecord) -> bool {
    record
        .evaluation
        .as_ref()
        .is_none_or(|details| !details.is_noisy && !details.is_best && details.best_threshold.is_none())
}

/// Privacy noise on the scores would look like a collapse.
fn is_noisy(record: &RunRecord) -> bool {
    record.evaluation.as_ref().is_some_and(|evaluation| evaluation.is_noisy)
}

/// The warnings about a study's finished runs, one for each combination of levels.
pub(super) fn of_study(study: &Study<'_>, dir: &StudyDir) -> Result<Vec<String>, StudyError> {
    // A search expects many of its runs to diverge.
    if study.trial().is_some() {
        return Ok(Vec::new());
    }
    let mut classes_by_learner = BTreeMap::new();
    let mut found: BTreeMap<u64, (String, u64)> = BTreeMap::new();
    dir.entries(|Entry { finished: run, record, .. }| {
        let cell = study.cell(run.run);
        let load = || {
            let written = study.scenario(&cell).ok()?;
            written.learner(&study.plan_of(&cell, &written).ok()?, study.registry()).ok()?.classes()
        };
        let classes = || *classes_by_learner.entry(study.learner_key(&cell).0).or_insert_with(load);
        let points = || run.curve.iter().filter(|point| point.reward.is_none());
        let accuracy: Vec<_> = points().filter_map(|point| Some((point.version, point.accuracy?))).collect();
        let loss: Vec<_> = points().filter_map(|point| Some((point.version, point.loss?))).collect();
        if let Some(text) =
            diagnose(&accuracy, &loss, classes).filter(|_| record.as_ref().is_none_or(has_plain_curve))
        {
            let first = format!("run {} ({}): {text}", run.run, study.levels(&cell));
            found.entry(cell.combination).or_insert((first, 0)).1 += 1;
        }
        Ok(())
    })?;
    let runs: u64 = found.values().map(|(_, count)| count).sum();
    let mut warnings: Vec<String> = found.into_values().take(LISTED_MAX).map(|(text, _)| text).collect();
    if runs > warnings.len() as u64 {
        warnings.push(format!(
            "in all, {runs} runs ended at chance level or far below their best; see curves.csv"
        ));
    }
    Ok(warnings)
}

fn diagnose(accuracy: &Curve, loss: &Curve, classes: impl FnOnce() -> Option<usize>) -> Option<String> {
    // The test loss of a good classifier may rise as it overfits, so accuracy decides where there is one.
    // A custom learner that measures none reports 0 throughout.
    if accuracy.iter().all(|(_, value)| *value == 0.0) {
        loss_rose(loss)
    } else {
        accuracy_fell(accuracy).or_else(|| at_chance(accuracy, loss, classes))
    }
}

fn accuracy_fell(curve: &Curve) -> Option<String> {
    let (_, last) = *curve.last()?;
    let (version, best) = *curve.iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
    (best - last >= DROP_MIN.max(DROP_FRACTION_MIN * best)).then(|| {
        format!(
            "the final accuracy {last:.3} is far below the best, {best:.3} in round {version}; {DIVERGED}"
        )
    })
}

fn at_chance(curve: &Curve, loss: &Curve, classes: impl FnOnce() -> Option<usize>) -> Option<String> {
    let (_, last) = *curve.last().filter(|(version, _)| *version > 0)?;
    let is_near = |chance: f64| last <= chance + CHANCE_MARGIN.min(chance / 2.0);
    if !is_near(0.5) {
        return None;
    }
    let has_learned =
        loss.first().zip(loss.last()).is_some_and(|(first, last)| first.1 - last.1 >= LOSS_GAIN_MIN);
    let level = match (classes(), curve[0]) {
        (Some(classes), _) if is_near(1.0 / classes as f64) => format!("chance level for {classes} classes"),
        // Fine-tuning a language model lowers its loss, but rarely changes the likeliest token.
        (None, _) if has_learned => return None,
        // Custom learners do not state their classes, and a random model may be lucky.
        (_, (0, initial)) if is_near(initial) => format!("that of the initial model, {initial:.3}"),
        _ => return None,
    };
    Some(format!("the final accuracy {last:.3} is near or below {level}; {NOT_LEARNED}"))
}

/// The loss has doubled from its best, and half of the progress is lost: near 0, noise alone doubles it.
fn loss_rose(curve: &Curve) -> Option<String> {
    let (first, last) = (curve.first()?.1, curve.last()?.1);
    let (version, best) =
        *curve.iter().filter(|point| point.1.is_finite()).min_by(|a, b| a.1.total_cmp(&b.1))?;
    (last.is_nan() || last - best > best.abs().max((first - best) / 2.0)).then(|| {
        format!("the final loss {last:.3e} is far above the best, {best:.3e} in round {version}; {DIVERGED}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn curve(values: &[f64]) -> Vec<(u64, f64)> {
        (0..).zip(values.iter().copied()).collect()
    }

    #[test]
    fn accuracy_is_compared_with_its_best_and_with_chance() {
        let warning = |values: &[f64], classes| diagnose(&curve(values), &[], || classes).unwrap_or_default();
        assert!(warning(&[0.5, 0.95, 0.7], Some(2)).contains("0.950 in round 1"));
        assert!(warning(&[0.4, 0.52], Some(2)).contains("chance level"));
        assert!(warning(&[0.1, 0.11], None).contains("initial model"));
        assert_eq!(warning(&[0.1, 0.9, 0.8], Some(10)), "");
        assert_eq!(warning(&[0.001, 0.04, 0.02], Some(1000)), "");
        assert_eq!(warning(&[0.9, 0.9], None), "");
        assert_eq!(diagnose(&curve(&[0.3, 0.3]), &curve(&[4.6, 4.5]), || None), None);
        assert_eq!(warning(&[0.0, 0.0], None), "");
    }

    #[test]
    fn without_accuracy_the_loss_decides() {
        let warns = |values: &[f64]| diagnose(&[], &curve(values), || None).is_some();
        assert!(warns(&[1.0, 0.1, 0.9]) && warns(&[1.0, 30.0]) && warns(&[1.0, f64::NAN]));
        assert!(!warns(&[1.0, 1e-6, 1e-4]) && !warns(&[1.0, 0.5, 0.6]) && !warns(&[]));
    }
}

//! Finds runs that end at chance level or far below their own best.

use super::{Finding, FindingKind, MISSING_SITES};
use crate::measure::metrics::Values;
use crate::measure::record::RunRecord;
use serde::{Deserialize, Serialize};

/// An accuracy within this distance of 1 / classes is chance level.
const CHANCE_MARGIN: f64 = 0.05;
/// A collapse loses this much accuracy, and this fraction of the best. Smaller dips are common with non-IID cohorts.
const DROP_MIN: f64 = 0.1;
const DROP_FRACTION_MIN: f64 = 0.2;
/// A model without known classes has learned if its loss fell by this much.
const LOSS_GAIN_MIN: f64 = 0.01;

/// Versions and the values of a metric.
type Curve = [(u64, f64)];

/// What the review needs of a run's evaluations. It has a fixed size, because checkpoints hold it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Course {
    /// The first, the best and the last point.
    accuracy: Option<[(u64, f64); 3]>,
    loss: Option<[(u64, f64); 3]>,
    pub(super) evaluations: u64,
    pub(super) partial: u64,
}

impl Course {
    pub fn add(&mut self, version: u64, values: &Values) {
        self.evaluations += 1;
        if values.contains_key(MISSING_SITES) {
            self.partial += 1;
            return;
        }
        for (points, name, sign) in [(&mut self.accuracy, "accuracy", 1.0), (&mut self.loss, "loss", -1.0)] {
            let Some(point) = values.get(name).map(|value| (version, *value)) else { continue };
            let [_, best, last] = points.get_or_insert([point; 3]);
            if sign * point.1 >= sign * best.1 || best.1.is_nan() {
                *best = point;
            }
            *last = point;
        }
    }

    pub(super) fn finding(
        &self,
        record: &RunRecord,
        has_cause: bool,
        classes: impl FnOnce() -> Option<usize>,
    ) -> Option<Finding> {
        // The end of the curve says nothing about a version that was kept from before, and accuracy jumps with a threshold.
        if record.is_partial()
            || record
                .evaluation
                .as_ref()
                .is_some_and(|details| details.is_best || details.best_threshold.is_some())
        {
            return None;
        }
        let (kind, text) =
            diagnose(self.accuracy.as_slice().as_flattened(), self.loss.as_slice().as_flattened(), classes)?;
        let advice = match kind {
            _ if has_cause => "another warning of this run names the likely cause",
            FindingKind::Collapse => "try a lower learning rate, and check for faulty clients",
            _ => "check the learning rate, the number of rounds and the data",
        };
        Some(Finding::about(kind, "model", format!("{text}; {advice}")))
    }
}

fn diagnose(
    accuracy: &Curve,
    loss: &Curve,
    classes: impl FnOnce() -> Option<usize>,
) -> Option<(FindingKind, String)> {
    // The test loss of a good classifier may rise as it overfits, so accuracy decides where there is one.
    // A custom learner that measures none reports 0 throughout.
    if accuracy.iter().all(|(_, value)| *value == 0.0) {
        loss_rose(loss).map(|text| (FindingKind::Collapse, text))
    } else {
        let fell = accuracy_fell(accuracy).map(|text| (FindingKind::Collapse, text));
        fell.or_else(|| Some((FindingKind::NotLearned, at_chance(accuracy, loss, classes)?)))
    }
}

fn accuracy_fell(curve: &Curve) -> Option<String> {
    let (_, last) = *curve.last()?;
    let (version, best) = *curve.iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
    (best - last >= DROP_MIN.max(DROP_FRACTION_MIN * best))
        .then(|| format!("the final accuracy {last:.3} is far below the best, {best:.3} in round {version}"))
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
    Some(format!("the final accuracy {last:.3} is near or below {level}"))
}

/// The loss has doubled from its best, and half of the progress is lost: near 0, noise alone doubles it.
fn loss_rose(curve: &Curve) -> Option<String> {
    let (first, last) = (curve.first()?.1, curve.last()?.1);
    let (version, best) =
        *curve.iter().filter(|point| point.1.is_finite()).min_by(|a, b| a.1.total_cmp(&b.1))?;
    (last.is_nan() || last - best > best.abs().max((first - best) / 2.0))
        .then(|| format!("the final loss {last:.3e} is far above the best, {best:.3e} in round {version}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn curve(values: &[f64]) -> Vec<(u64, f64)> {
        (0..).zip(values.iter().copied()).collect()
    }

    #[test]
    fn accuracy_is_compared_with_its_best_and_with_chance() {
        let warning =
            |values: &[f64], classes| diagnose(&curve(values), &[], || classes).unzip().1.unwrap_or_default();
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

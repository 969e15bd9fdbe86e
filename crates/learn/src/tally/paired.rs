//! How far the difference between two models may be from that on new samples. Both are scored on the same samples, so most
//! of their errors cancel. The delete-a-group jackknife (P. Kott, 2001) measures what remains, for any metric.

use super::Tally;
use hcddl_stats::special::student_quantile;
use std::collections::BTreeMap;

/// Independent samples are dealt into so many groups, which give the standard error to about a tenth.
pub const GROUPS: usize = 64;

type Values = BTreeMap<String, f64>;

/// For each group, the sum of all others.
fn without_each(groups: &[Tally]) -> impl Iterator<Item = Tally> {
    (0..groups.len()).map(|left_out| groups[..left_out].iter().chain(&groups[left_out + 1..]).sum())
}

/// By metric, half the width of a 95 % interval of the difference. `scores` gets the number of the model and a tally of it.
/// A metric that needs one of the groups, as AUROC needs the only positive sample, gets none.
pub fn paired_margins([first, second]: [Vec<Tally>; 2], scores: impl Fn(usize, &Tally) -> Values) -> Values {
    let mut differences = BTreeMap::<String, Vec<f64>>::new();
    for (own, other) in without_each(&first).zip(without_each(&second)) {
        let other = scores(1, &other);
        for (metric, value) in scores(0, &own) {
            let difference = other.get(&metric).map(|other| value - other);
            differences.entry(metric).or_default().extend(difference);
        }
    }
    let whole = differences.into_iter().filter(|(_, all)| all.len() == first.len());
    whole.filter_map(|(metric, all)| Some((metric, margin(&all)?))).collect()
}

fn margin(differences: &[f64]) -> Option<f64> {
    let count = differences.len() as f64;
    let mean = differences.iter().sum::<f64>() / count;
    let [squares, fourths] =
        [2, 4].map(|power| differences.iter().map(|value| (value - mean).powi(power)).sum::<f64>());
    // Where a few groups carry the variance, as with a rare class, it is known less well (F. Satterthwaite, 1946).
    let freedom = (3.0 * squares * squares / fourths - 1.0).min(count - 1.0);
    (fourths > 0.0 && fourths.is_finite())
        .then(|| student_quantile(0.975, freedom) * (squares * (count - 1.0) / count).sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::EvalPart;
    use crate::tally::Statistics;
    use hcddl_domain::Stream;
    use hcddl_stats::quantile::{deviation, mean};

    /// The z of a paired test on a site's rows (for AUROC, that of E. DeLong et al., 1988), and whether the margin shows a gain.
    /// The second model has more noise of its own.
    fn site(seed: u64, metric: &str, noise: f64) -> (f64, bool) {
        let mut stream = Stream::new(seed, "paired", 0, 0);
        let mut groups = [(); 2].map(|()| vec![Tally::default(); GROUPS]);
        let mut rows = Vec::new();
        for row in 0..200 {
            let truth = f64::from(row % 11 == 0);
            let shared = truth + 0.4 * stream.normal();
            let outputs = [0.2, noise].map(|size| shared + size * stream.normal());
            for (own, output) in groups.iter_mut().map(|own| &mut own[row % GROUPS]).zip(outputs) {
                own.add_logits(Statistics::default().with(metric), &[0.5, output as f32], truth as usize);
                own.add_number(0, output, truth);
                own.merge(
                    &EvalPart {
                        loss_sum: 0.0,
                        correct: f64::from((output > 0.5) == (truth > 0.5)),
                        count: 1,
                    }
                    .into(),
                );
            }
            rows.push((truth, outputs));
        }
        let merit = |(truth, outputs): &(f64, [f64; 2]), model: usize| match metric {
            "mae" => -(outputs[model] - truth).abs(),
            "accuracy" => f64::from((outputs[model] > 0.5) == (*truth > 0.5)),
            _ => {
                let others = rows.iter().filter(|other| other.0 != *truth);
                mean(&Vec::from_iter(
                    others.map(|other| f64::from((outputs[model] > other.1[model]) == (*truth > 0.5))),
                ))
            }
        };
        let strata: &[&[f64]] = if metric == "auroc" { &[&[0.0], &[1.0]] } else { &[&[0.0, 1.0]] };
        let gains = |classes: &[f64]| {
            Vec::from_iter(
                rows.iter().filter(|row| classes.contains(&row.0)).map(|row| merit(row, 0) - merit(row, 1)),
            )
        };
        let variance: f64 = strata
            .iter()
            .map(|classes| gains(classes))
            .map(|own| deviation(&own).powi(2) / own.len() as f64)
            .sum();
        let gain = mean(&gains(strata[0]));
        let margins = paired_margins(groups, |_, tally| {
            Values::from([(String::new(), tally.score(metric, 2).unwrap())])
        });
        (gain / variance.sqrt(), gain > margins[""])
    }

    #[test]
    fn gains_are_found_and_seldom_made_up() {
        for (metric, noise) in [("accuracy", 0.5), ("mae", 0.35), ("auroc", 1.0)] {
            let claimed = (0..100).filter(|seed| site(*seed, metric, 0.2).1).count();
            let clear =
                Vec::from_iter((0..100).map(|seed| site(seed, metric, noise)).filter(|(z, _)| *z > 3.0));
            let found = clear.iter().filter(|(_, is_found)| *is_found).count();
            println!(
                "{metric}: claimed at {claimed} of 100 sites without a gain, and at {found} of {} with one",
                clear.len()
            );
            assert!(claimed <= 10 && clear.len() >= 20 && 10 * found >= 8 * clear.len());
        }
    }
}

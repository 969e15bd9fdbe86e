//! How alike clients fare: what a model is worth to each, and how much each took part.

use super::metrics::{Values, is_counter};
use super::score::{Better, Score};
use crate::plan::Target;
use hcddl_domain::Time;
use std::collections::BTreeSet;

/// In front of what is measured on a client's own samples.
pub const CLIENT: &str = super::score::CLIENT;

/// Values of a metric of every client, as `client_accuracy[worker1]`.
fn of_clients<'a>(values: &'a Values, metric: &str) -> Vec<(&'a str, f64)> {
    let start = format!("{CLIENT}{metric}[");
    let found = values.range(start.clone()..).take_while(|(name, _)| name.starts_with(&start));
    found.filter_map(|(name, value)| Some((name.strip_prefix(&start)?.strip_suffix(']')?, *value))).collect()
}

/// Adds what follows from the accuracy and loss of each client: mean, variance and the mean of the worst tenth (at least
/// one), as in Li et al., Fair Resource Allocation in Federated Learning, arXiv 1905.10497; and when each client first had
/// the target accuracy, as far as `before` (the last evaluation) did not know it.
pub fn summarise(values: &mut Values, before: &Values, at: Time, target: Option<f64>) {
    summarise_each(values, |metric| Score::of(metric).better);
    if let Some(accuracy) = target {
        add_times_to_target(values, before, at, &Target::accuracy(accuracy));
    }
}

/// The mean and variance of every score that clients have. The worst tenth needs the score's direction.
#[doc(hidden)]
pub fn summarise_each(values: &mut Values, better: impl Fn(&str) -> Option<Better>) {
    let mut more = Values::new();
    let scores = values.keys().filter(|name| name.starts_with(CLIENT) && !is_counter(name));
    for metric in BTreeSet::from_iter(scores.filter_map(|name| Some(name[CLIENT.len()..].split_once('[')?.0)))
    {
        let mut all: Vec<f64> = of_clients(values, metric).into_iter().map(|(_, value)| value).collect();
        all.sort_by(f64::total_cmp);
        if better(metric) == Some(Better::Lower) {
            all.reverse();
        }
        let mean = |all: &[f64]| all.iter().sum::<f64>() / all.len() as f64;
        let middle = mean(&all);
        let variance =
            all.iter().map(|value| (value - middle) * (value - middle)).sum::<f64>() / all.len() as f64;
        let worst = mean(&all[..all.len().div_ceil(10)]);
        for (name, value) in [("mean", middle), ("variance", variance)]
            .into_iter()
            .chain(better(metric).map(|_| ("worst_tenth", worst)))
        {
            more.insert(format!("{CLIENT}{metric}_{name}"), value);
        }
    }
    values.extend(more);
}

/// Adds when each client's own score first met the target's bound. `before` is the last evaluation.
#[doc(hidden)]
pub fn add_times_to_target(values: &mut Values, before: &Values, at: Time, target: &Target) {
    let time = |(client, score)| {
        let name = format!("{CLIENT}time_to_target_s[{client}]");
        let time = before.get(&name).copied().or(target.is_met_by(score).then_some(at.seconds()))?;
        Some((name, time))
    };
    let times: Values = of_clients(values, target.base()).into_iter().filter_map(time).collect();
    values.extend(times);
}

/// Jain's index of fairness, (sum x)^2 / (n sum x^2): 1 where all have the same, 1/n where one has everything (Jain, Chiu
/// and Hawe, DEC-TR-301, 1984).
#[must_use]
pub fn jain(shares: &[f64]) -> f64 {
    let (sum, squares) = shares.iter().fold((0.0, 0.0), |(sum, squares), x| (sum + x, squares + x * x));
    if squares == 0.0 { 1.0 } else { sum * sum / (shares.len() as f64 * squares) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Accuracies .5, .7, .9, .9: mean .75, variance (.0625 + .0025 + .0225 + .0225) / 4 = .0275, worst tenth .5.
    #[test]
    fn clients_by_hand() {
        let name = |metric: &str, i: usize| format!("client_{metric}[worker{i}]");
        let accuracies = [0.5, 0.7, 0.9, 0.9].into_iter().enumerate().map(|(i, a)| (name("accuracy", i), a));
        let losses = [2.0, 1.0, 0.0, 1.0].into_iter().enumerate().map(|(i, a)| (name("loss", i), a));
        let mut values: Values = accuracies.chain(losses).collect();
        let before = Values::from([(name("time_to_target_s", 2), 1.0)]);
        summarise(&mut values, &before, Time::ZERO + hcddl_domain::Span::from_millis(3000), Some(0.9));
        let close = |name: &str, expected: f64| {
            assert!((values[name] - expected).abs() < 1e-12, "{name}: {}", values[name]);
        };
        close("client_accuracy_mean", 0.75);
        close("client_accuracy_variance", 0.0275);
        close("client_accuracy_worst_tenth", 0.5);
        close("client_loss_mean", 1.0);
        close("client_loss_worst_tenth", 2.0);
        close("client_time_to_target_s[worker2]", 1.0);
        close("client_time_to_target_s[worker3]", 3.0);
        assert!(!values.contains_key("client_time_to_target_s[worker0]"));
    }

    /// (1 + 2 + 3)^2 / (3 x 14) = 36/42.
    #[test]
    fn jain_by_hand() {
        assert_eq!([jain(&[2.0, 2.0]), jain(&[5.0, 0.0, 0.0, 0.0]), jain(&[0.0])], [1.0, 0.25, 1.0]);
        assert!((jain(&[1.0, 2.0, 3.0]) - 36.0 / 42.0).abs() < 1e-12);
    }
}

//! Epsilons are true, and noise is fresh. `deploy/privacy.rs` has the same for real processes.

mod defaults;
mod history;
pub mod spy;

use crate::common::{inline, quadratic};
use hcddl::domain::Stream;
use hcddl::domain::noise::NoiseSource;
use hcddl::domain::{Choice, math};
use hcddl::policy::fold::Slice;
use hcddl::stats::privacy::{epsilon, tree_epsilon};
use hcddl_domain::sweep;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Mutex;

#[test]
fn no_epsilon_is_below_that_of_dp_accounting_or_opacus() {
    let references: Value = serde_json::from_str(include_str!("privacy/references.json")).unwrap();
    for case in references["cases"].as_array().unwrap() {
        let mut scenario = case["scenario"].clone();
        scenario["model"] = "softmax".into();
        let (summary, metric) =
            (inline(&scenario.to_string()).run().summary, case["metric"].as_str().unwrap());
        let found = summary.metrics[metric];
        // The slack is for rounding alone.
        let is_at_least = |reference: f64| found >= reference * (1.0 - 1e-9);
        assert!(is_at_least(case["lower"].as_f64().unwrap()), "{found}: {case}");
        if let Some(expected) = case["expected"].as_f64() {
            assert!(is_at_least(expected) && found < expected * 1.001, "{found}: {case}");
        }
        let table = hcddl::report::terminal::table(&summary);
        assert!(
            table.contains(&summary.privacy[metric].neighbouring_relation) && table.contains("no guarantee"),
            "{table}"
        );
    }
}

#[test]
fn secret_noise_is_gaussian_and_never_the_same() {
    let source = NoiseSource::secret([7; 32]);
    let draw = |source: &NoiseSource| {
        let mut values = vec![0.0; 40_001];
        source.fresh(Stream::new(1, "privacy", 0, 0)).add_gaussian(&mut values, 0.5);
        values
    };
    let first = draw(&source);
    assert!(first != draw(&source.clone()) && first != draw(&NoiseSource::secret([8; 32])));
    assert!(!format!("{source:?}").contains('7'));
    for mut values in [first, draw(&NoiseSource::default())] {
        let count = values.len() as f64;
        let covariance = values.windows(2).map(|pair| f64::from(pair[0] * pair[1])).sum::<f64>() / count;
        assert!(covariance.abs() < 0.005 && !values.contains(&0.0), "{covariance}");
        // Kolmogorov-Smirnov at a level of 0.1 %.
        values.sort_by(f32::total_cmp);
        for (rank, value) in values.iter().enumerate() {
            let below = 0.5 * math::erfc(-f64::from(*value) / (0.5 * 2f64.sqrt()));
            assert!((below - rank as f64 / count).abs() < 1.95 / count.sqrt(), "{value} at {rank}");
        }
    }
}

/// The variance of the sum of so many aggregates of zero updates, with secret noise.
fn variance(aggregator: &str, expected: Option<usize>, clients: usize, commits: usize) -> f32 {
    let registry = hcddl::Registry::default();
    let rule =
        (registry.folds.get(aggregator).unwrap().build)(&Choice::named(aggregator), &registry).unwrap();
    let rule = rule.with_noise(NoiseSource::secret([7; 32]), expected).unwrap();
    let zeros = vec![0.0; 4000];
    let inputs = vec![Slice { values: &zeros, weight: 1.0, snapshot: None }; clients];
    let (mut state, mut sum, mut out) = (vec![Vec::new(); rule.slots()], zeros.clone(), zeros.clone());
    for _ in 0..commits {
        rule.fold(&inputs, &zeros, &mut state, &mut out);
        sum.iter_mut().zip(&out).for_each(|(sum, value)| *sum += value);
    }
    sum.iter().map(|value| value * value).sum::<f32>() / 4000.0
}

#[test]
fn the_noise_does_not_show_the_size_of_a_poisson_cohort() {
    for clients in [0, 1, 5] {
        assert!((variance("private", Some(2), clients, 1) - 0.25).abs() < 0.025, "{clients}");
    }
}

/// Seven commits are covered by three nodes of the tree, eight by one.
#[test]
fn the_secret_noise_of_a_tree_cancels() {
    for (commits, nodes) in [(7, 3.0), (8, 1.0)] {
        assert!((variance("dp_ftrl", None, 4, commits) / nodes - 1.0).abs() < 0.1, "{commits}");
    }
}

#[test]
fn poisson_cohorts_vary_and_empty_ones_commit() {
    let case = quadratic(
        "topology: flat(10)\ntraining: {rounds: 500}\nevaluation: {every: 0}\n\
         tiers: {global: {policy: fedavg(2), select: poisson, fold: private}}\n",
    );
    let (result, log) = case.logged();
    let sizes: Vec<usize> = log
        .commits
        .iter()
        .map(|commit| commit.contributors.iter().filter(|part| part.weight > 0.0).count())
        .collect();
    assert!(BTreeSet::from_iter(&sizes).len() > 4 && (900..1100).contains(&sizes.iter().sum::<usize>()));
    // 500 x 0.8^10 = 54
    assert!((30..80).contains(&sizes.iter().filter(|size| **size == 0).count()), "{sizes:?}");
    assert_eq!(
        case.repeats(10).summary.metrics["epsilon_clients"],
        result.summary.metrics["epsilon_clients"]
    );
}

#[test]
fn every_server_that_adds_noise_has_an_epsilon() {
    for (tier, noise, uncovered) in [("local", 4.0, 0), ("local1", 4.0, 2), ("global", 2.0, 0)] {
        let text = format!(
            "topology: {{name: tree, fanout: [2, 2]}}\ntraining: {{rounds: 10}}\ntiers: {{{tier}: {{fold: 'private(1, 4)'}}}}\n"
        );
        let summary = quadratic(&text).run().summary;
        assert_eq!(summary.metrics["epsilon_clients"], epsilon(1.0, noise, 10, 1e-5), "{tier}");
        assert_eq!(summary.privacy["epsilon_clients"].clients_not_covered, uncovered, "{tier}");
    }
}

#[test]
fn the_trees_of_all_incarnations_count() {
    let case = quadratic(
        "topology: flat(2)\ntraining: {rounds: 16}\ndevices: {workers: fixed(1s)}\ntiers: {global: {fold: dp_ftrl}}\n\
         faults: {detection: 10ms, events: [{at: 8500ms, crash: global}, {at: 9s, restart: global}]}\n",
    );
    let two_trees = tree_epsilon(4.0 / 2f64.sqrt(), 8, 8, 1e-5);
    assert!((case.run().summary.metrics["epsilon_clients"] - two_trees).abs() < 1e-9);
}

#[test]
fn noise_cannot_hide_in_another_aggregator() {
    for outer in ["bucketing", "by_child"] {
        let text = format!(
            "topology: flat(8)\nmodel: softmax\ntiers: {{global: {{fold: {{name: {outer}, then: private}}}}}}"
        );
        let written = hcddl::scenario::parse("scenario.yml", &text, &[]).unwrap();
        let error = hcddl::scenario::resolve(&written, &hcddl::Registry::default()).unwrap_err();
        assert!(error.to_string().contains("privacy needs individual updates"), "{error}");
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn no_noise_or_mask_repeats_across_a_simulated_crash() {
    static SEEN: Mutex<Vec<String>> = Mutex::new(Vec::new());
    for (text, node) in spy::scenarios() {
        // At several points of a round.
        for at in sweep::sample(4, [300, 320, 340, 360]) {
            let mut case = inline(&format!(
                "{text}network: {{lan: {{latency: 10ms}}}}\n\
                 faults: {{detection: 30ms, events: [{{at: {at}ms, crash: {node}}}, {{at: 450ms, restart: {node}}}]}}\n"
            ));
            case.registry.around = Some(|_, node| spy::around(node, |line| SEEN.lock().unwrap().push(line)));
            assert_eq!(case.run().summary.commits, 40, "{}", case.line);
            let seen = std::mem::take(&mut *SEEN.lock().unwrap());
            spy::assert_fresh(&text, seen.iter().map(String::as_str));
        }
    }
}

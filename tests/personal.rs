//! Clients with unlike data: models of their own beside the common one, and common ones that serve all about as well.

use crate::common::{Case, Log, digests, direct, inline, quadratic};
use hcddl::measure::outcome::{RunnerKind, SimOptions};
use std::collections::BTreeMap;

/// Ten clients with digits of two classes each, who hold a fifth of them out.
fn clients(policy: &str, rounds: u64) -> Case {
    inline(&format!(
        "topology: flat(10)\nmodel: {{name: mlp, hidden: [32]}}\npartition: {{name: shards, per_node: 2, test_share: 0.2}}\n\
         training: {{rounds: {rounds}, local: {{epochs: 1}}}}\ntiers: {{global: {{policy: {policy}}}}}\n\
         evaluation: {{every: 0, metrics: [accuracy, clients]}}\n"
    ))
}

fn metrics(policy: &str, rounds: u64) -> BTreeMap<String, f64> {
    clients(policy, rounds).run().summary.metrics
}

#[test]
fn a_model_of_ones_own_fits_better() {
    let common = metrics("fedavg", 15);
    for policy in ["ditto", "fedper", "{name: fedper, own: [linear1]}"] {
        let own = metrics(policy, 15);
        let (own, common) = (own["client_accuracy_mean"], common["client_accuracy_mean"]);
        assert!(own > 0.9 && own > common + 0.1, "{policy}: {own}, the common model has {common}");
    }
    // What is sent is that of FedAvg.
    assert_eq!(metrics("ditto", 3)["accuracy"], metrics("fedavg", 3)["accuracy"]);
}

#[test]
fn own_models_are_the_same_whoever_computes_them() {
    for policy in ["ditto", "fedper"] {
        let case = clients(policy, 4);
        let actors = SimOptions { threads: 2, runner: RunnerKind::Actors, ..SimOptions::default() };
        let (one, two) = (case.run(), case.run_with(&actors));
        assert_eq!(digests(&one), digests(&two), "{}", case.line);
        assert_eq!(one.summary.metrics, two.summary.metrics, "{}", case.line);
    }
}

/// Each client has a quadratic function of its own. FedAvg finds the least mean; these care for the client that fares worst.
#[test]
#[ignore = "gate: takes many seconds"]
fn clients_that_fare_badly_count_more() {
    let losses = |policy: &str| {
        let text = format!(
            "topology: flat(6)\ntraining: {{rounds: 1500}}\nevaluation: {{every: 0, metrics: [loss, clients]}}\n\
             tiers: {{global: {{policy: {policy}}}}}\n"
        );
        let metrics = quadratic(&text).run().summary.metrics;
        [metrics["client_loss_mean"], metrics["client_loss_worst_tenth"]]
    };
    let [mean, worst] = losses("fedavg");
    for policy in ["q_fedavg(5)", "afl(0.01)"] {
        let fair = losses(policy);
        assert!(fair[1] < 0.9 * worst && fair[0] > mean, "{policy}: {fair:?}, FedAvg has {mean} and {worst}");
    }
}

#[test]
fn agnostic_weights_do_not_depend_on_the_order_of_arrival() {
    // With these data, some mixture weights lie halfway between two floats.
    let [first, second] = [0, 1].map(|seed| {
        let case = inline(&format!(
            "topology: flat(6)\nmodel: softmax\ndataset: {{name: digits, limit_train: 60, limit_test: 10}}\n\
             training: {{rounds: 20}}\ntiers: {{global: {{policy: afl}}}}\nseeds: {{data: 7, interleaving: {seed}}}\n\
             devices: {{workers: {{name: fixed, step_time: 'lognormal(5ms, 1)'}}}}\n"
        ));
        case.run().summary.weight_digest
    });
    assert_eq!(first, second);
}

#[test]
fn a_layer_that_is_not_there_is_named() {
    let mut case = clients("fedper", 1);
    // `check` would refuse it in a scenario.
    case.plan.tiers[0].policy.options.insert("own".to_owned(), ["linear9"].into());
    let error = case.try_run(&direct(), &mut Log::default(), None).unwrap_err().to_string();
    assert!(error.contains("no `linear9`") && error.contains("linear1, linear2"), "{error}");
}

#[test]
fn a_common_model_that_clients_fit_to_themselves_is_worth_more() {
    let mean = |steps: u64| {
        let text = format!("evaluation: {{every: 0, metrics: [accuracy, clients], fine_tune: {steps}}}");
        let case = inline(&format!(
            "topology: flat(10)\nmodel: {{name: mlp, hidden: [32]}}\npartition: {{name: shards, per_node: 2, test_share: 0.2}}\n\
             training: {{rounds: 10, local: {{epochs: 1}}}}\ntiers: {{global: {{policy: fedavg}}}}\n{text}\n"
        ));
        let run = case.run();
        (digests(&run).1, run.summary.metrics["accuracy"], run.summary.metrics["client_accuracy_mean"])
    };
    let (before, after) = (mean(0), mean(20));
    assert_eq!(
        (&before.0, before.1),
        (&after.0, after.1),
        "what is tried beside the run changes nothing in it"
    );
    assert!(after.2 > before.2 + 0.1, "{before:?} {after:?}");
}

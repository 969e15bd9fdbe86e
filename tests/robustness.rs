//! One faulty worker of eight: robust aggregators and clipping cover everything that it sends.

use crate::common::{Case, quadratic_with};
use hcddl::domain::work::{FoldInput, UpdateKind};
use hcddl::domain::{Choice, Params};
use hcddl::policy::fold::{self, Demands, Fold};
use hcddl::registry::Registry;
use hcddl::scenario::{parse, resolve};
use hcddl_domain::sweep;

/// Every coordinate of every honest minimum is within 0.1 of this.
const OPTIMUM: f32 = 5.0;

fn scenario(tier: &str, rounds: u32) -> String {
    format!(
        "topology: flat(8)\nevaluation: {{every: 0}}\ntiers: {{global: {{{tier}}}}}\n\
         training: {{rounds: {rounds}, optimizer: sgd(0.1), local: {{steps: 2}}}}\n"
    )
}

/// The last worker's data is wrong, which spoils its update and all that it sends beside it.
fn with_faulty_worker(text: &str) -> Case {
    quadratic_with(text, |mut learner| {
        for (i, function) in learner.functions.iter_mut().enumerate() {
            function.a.fill(1.0);
            function.b.fill(if i == 7 { -1000.0 } else { OPTIMUM + 0.01 * i as f32 });
        }
        learner.noise = 0.5;
        learner
    })
}

fn error(case: &Case) -> f32 {
    case.model().iter().map(|value| (value - OPTIMUM).abs()).sum::<f32>() / 5.0
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn every_policy_that_accepts_median_keeps_learning() {
    let registry = Registry::default();
    let (mut learned, mut failed) = (0, Vec::new());
    for row in registry.policies.rows() {
        let policy = match row.name {
            "deadline" => "{name: deadline, minimum: 5}".to_owned(),
            // Its default steps are too short to get there, even without a fault.
            "fedadagrad" => "{name: fedadagrad, lr: 1}".to_owned(),
            "decoupled_diloco" => "decoupled_diloco(8)".to_owned(),
            "k_sync" | "k_async" => format!("{}(5)", row.name),
            name => name.to_owned(),
        };
        let text = scenario(&format!("policy: {policy}, aggregator: median"), 200);
        let written = parse("inline.yml", &format!("model: softmax\n{text}"), &[]).unwrap();
        match resolve(&written, &registry) {
            Err(refusal) => assert!(refusal.to_string().contains("aggregator"), "{refusal}"),
            Ok(plan) if plan.warnings.iter().any(|text| text.contains("commits updates on arrival")) => {}
            Ok(_) => match error(&with_faulty_worker(&text)) {
                error if error < 1.0 => learned += 1,
                error => failed.push((policy, error)),
            },
        }
    }
    assert!(failed.is_empty() && learned >= 25, "{learned} learned, but not {failed:?}");
}

#[test]
fn commits_that_may_be_too_small_for_a_median_draw_a_warning() {
    for policy in ["async", "waves", "decoupled_diloco", "k_batch_sync(2)"] {
        let plan = with_faulty_worker(&scenario(&format!("policy: {policy}, aggregator: median"), 1)).plan;
        assert!(plan.warnings.iter().any(|text| text.contains("compares 3 or more")), "{policy}");
    }
}

/// The runs are long because errors in the server's copy of its clients' state would add up slowly.
#[test]
#[ignore = "gate: takes many seconds"]
fn every_defence_covers_the_state_of_drift_correction() {
    let aggregators =
        ["median", "trimmed_mean", "krum", "geometric_median", "bulyan", "zeno", "centred_clipping(0.1)"];
    for defence in sweep::sample(7, aggregators.iter().chain(&["mean, max_norm: 0.5"])) {
        for policy in ["scaffold", "feddyn", "mime"] {
            let case =
                with_faulty_worker(&scenario(&format!("policy: {policy}, aggregator: {defence}"), 400));
            let error = error(&case);
            assert!(error < 1.0, "{error}: {}", case.line);
        }
    }
}

#[test]
fn robust_variants_resume() {
    for policy in ["scaffold", "feddyn"] {
        let tier = format!("policy: {{name: {policy}, clients: 5}}, aggregator: median");
        assert_eq!(with_faulty_worker(&scenario(&tier, 8)).repeats(3).summary.commits, 8);
    }
}

/// Aggregates equal updates with these running variances, on a server whose own is 1.
fn aggregated_variance(aggregator: &str, max_norm: Option<f64>, variances: &[f32]) -> f32 {
    let table = fold::table();
    let rule = (table.get(aggregator).unwrap().build)(&Choice::named(aggregator), &table).unwrap();
    let inputs = variances.iter().map(|variance| FoldInput::new(Params::new(vec![0.1, *variance]), 1.0, 1));
    let plain = Fold::combination(rule, inputs.collect(), Params::new(vec![0.0, 1.0]));
    let job = Fold { kind: UpdateKind::Delta, demands: Some(Demands { max_norm }), ..plain };
    fold::run(job, std::slice::from_ref(&(1..2))).aggregate.unwrap().values().unwrap()[1]
}

#[test]
fn every_defence_covers_running_statistics() {
    let variances = [3.0, 3.0, 3.0, 3.0, 3.0, 3.0, 3.0, -8021.0];
    let table = fold::table();
    for row in table.rows() {
        if (row.build)(&Choice::named(row.name), &table).unwrap().least() > 1 {
            assert_eq!(aggregated_variance(row.name, None, &variances), 3.0, "{}", row.name);
        }
    }
    assert_eq!(aggregated_variance("zeno", None, &[3.0, 1e6, 1e6]), 3.0);
    assert_eq!(aggregated_variance("mean", None, &variances), -1000.0);
    assert_eq!(aggregated_variance("mean", Some(0.5), &variances), 3.0);
    assert_eq!(aggregated_variance("mean", Some(0.5), &[1e6]), 1.5);
}

#[test]
fn clipping_bounds_the_weight_that_a_client_claims() {
    let largest_weight = |clipping: &str| {
        let case = crate::common::inline(&format!(
            "topology: flat(8)\nmodel: softmax\ntiers: {{global: {{policy: sync, aggregator: weighted, update: gradient{clipping}}}}}\n\
             training: {{rounds: 1, batch: 1, local: {{steps: 1}}, nodes: {{worker8: {{batch: 93}}}}}}\n"
        ));
        case.logged().1.commits[0].contributors.iter().map(|part| part.weight).fold(0.0, f32::max)
    };
    assert_eq!([largest_weight(""), largest_weight(", max_norm: 1")], [0.93, 4.0 / 11.0]);
}

#[test]
fn clipping_adds_no_vector_that_would_bypass_private_aggregation() {
    let bytes = |clipping: &str| {
        let tier = format!("policy: feddyn, aggregator: private{clipping}");
        with_faulty_worker(&scenario(&tier, 2)).run().summary.bytes_up
    };
    assert_eq!(bytes(", max_norm: 1"), bytes(""));
}

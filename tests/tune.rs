//! `hcddl tune`: its claims hold in plain simulations, its choice ignores the test data, and it keeps what is fixed.

use hcddl::Registry;
use hcddl::app::{
    self, Budget, CancelToken, Context, ErrorKind, Event, Objective, Scenario, TuneOptions, TuneResult,
    TuneVerdict,
};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const SCENARIO: &str = "
topology: flat(4)
model: softmax
dataset: {name: digits, limit_train: 400, limit_test: 100}
training: {rounds: 40, target_accuracy: 0.75}
tiers: {global: {policy: fedavg}}
network: {lan: {bandwidth: 1Mbps, latency: 20ms}, contention: fair_share}
";

fn options(dir: &Path, sets: &[&str]) -> TuneOptions {
    let mut options = TuneOptions::new(Scenario::text(SCENARIO));
    options.sets = sets.iter().map(ToString::to_string).collect();
    (options.out, options.budget, options.candidates) = (Some(dir.to_owned()), Budget::Steps(4000), 6);
    options
}

fn with_space(dir: &Path, sets: &[&str], axes: &str) -> TuneOptions {
    let mut options = options(&dir.join("out"), sets);
    fs::write(options.space.insert(dir.join("space.yml")), format!("axes:\n  {axes}\n")).unwrap();
    options
}

fn tune(options: &TuneOptions) -> Result<TuneResult, app::Error> {
    app::tune(&Context::new(&Registry::default()), options)
}

fn read(dir: &Path, name: &str) -> Value {
    hcddl_yaml::flow(&fs::read_to_string(dir.join(name)).unwrap())
}

fn stages(dir: &Path) -> Vec<Value> {
    let mut stages = read(dir, "tune.json")["stages"].as_array().unwrap().clone();
    stages.iter_mut().for_each(|stage| stage["wall_time_s"] = Value::Null);
    stages
}

#[test]
fn plain_simulations_of_both_scenarios_give_the_reported_gain() {
    let dir = tempfile::tempdir().unwrap();
    let tuned = tune(&options(dir.path(), &[])).unwrap();
    assert_eq!(tuned.verdict, TuneVerdict::Improved, "{}", tuned.summary);
    let mut stages = stages(dir.path());
    let seeds = stages.pop().unwrap()["seeds"].as_array().unwrap().clone();
    assert!(
        stages.iter().flat_map(|stage| stage["seeds"].as_array().unwrap()).all(|seed| !seeds.contains(seed))
    );
    let time = |name: &str, seed: &Value| {
        let case = crate::common::scenario(&dir.path().join(name), &[&format!("seed={seed}")]);
        case.run().summary.time_to_target_s.unwrap()
    };
    let logs: Vec<f64> = seeds
        .iter()
        .map(|seed| hcddl::domain::math::ln(time("scenario.yml", seed) / time("best.yml", seed)))
        .collect();
    let (count, gain) = (logs.len() as f64, tuned.gain.unwrap());
    let mean = logs.iter().sum::<f64>() / count;
    let error = (logs.iter().map(|log| (log - mean).powi(2)).sum::<f64>() / (count - 1.0) / count).sqrt();
    // Student's t for four seeds.
    for (found, log) in [(gain.factor, mean), (gain.interval[0], mean - 3.18245 * error)] {
        assert!((found - hcddl::domain::math::exp(log)).abs() < 1e-4, "{gain:?} {logs:?}");
    }
    let (own, best) = (read(dir.path(), "scenario.yml"), read(dir.path(), "best.yml"));
    assert!(
        ["data", "model", "network", "topology"]
            .iter()
            .all(|key| own[key] == best[key] && !own[key].is_null())
    );
}

#[test]
fn wrong_test_labels_change_the_verdict_but_not_the_choice() {
    let dir = tempfile::tempdir().unwrap();
    let table = |name: &str, shift: usize| {
        let rows = (0..240).map(|row| {
            format!("{},{},{}\n", row % 4 % 2 * 9 + row % 7, row % 4 / 2 * 9 + row % 5, (row + shift) % 4)
        });
        fs::write(dir.path().join(name), format!("a,b,label\n{}", rows.collect::<String>())).unwrap();
        dir.path().join(name)
    };
    let [right, wrong] = [0, 1].map(|shift| {
        let data = json!({"name": "csv", "train": table("train.csv", 0), "test": table("test.csv", shift), "label": "label", "standardise": true});
        let sets = [&format!("dataset={data}"), "training.target_accuracy=0.95", "training.optimizer=sgd(0.01)"];
        let mut options = with_space(dir.path(), &sets, "training.optimizer: [sgd(0.1), sgd(0.2), sgd(0.3)]");
        options.out = Some(dir.path().join(shift.to_string()));
        tune(&options).unwrap()
    });
    assert_eq!([right.verdict, wrong.verdict], [TuneVerdict::Improved, TuneVerdict::Unconfirmed]);
    assert_eq!(stages(&right.dir).split_last().unwrap().1, stages(&wrong.dir).split_last().unwrap().1);
    assert_eq!(read(&right.dir, "best.yml"), read(&wrong.dir, "best.yml"));
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_cancelled_search_continues_to_the_same_result_and_a_larger_budget_extends_it() {
    let (dir, registry) = (tempfile::tempdir().unwrap(), Registry::default());
    let whole = tune(&options(&dir.path().join("whole"), &[])).unwrap();
    let mut options = options(&dir.path().join("parts"), &[]);
    options.threads = 1;
    let (token, ended) = (CancelToken::default(), AtomicUsize::new(0));
    let cx = Context::new(&registry).with_cancel_token(token.clone()).with_observer(Arc::new(
        move |event: Event<'_>| {
            if matches!(event, Event::StudyRunEnded { .. }) && ended.fetch_add(1, Ordering::SeqCst) == 2 {
                token.cancel();
            }
        },
    ));
    assert_eq!(app::tune(&cx, &options).unwrap_err().kind(), ErrorKind::Cancelled);
    for _ in 0..2 {
        assert_eq!(stages(&tune(&options).unwrap().dir), stages(&whole.dir));
    }
    options.budget = Budget::Steps(read(&whole.dir, "result.json")["gradient_steps"].as_u64().unwrap() * 3);
    let longer = stages(&tune(&options).unwrap().dir);
    assert!(longer.len() > stages(&whole.dir).len() && longer.starts_with(&stages(&whole.dir)));
    options.minimize = Objective::Bytes;
    assert!(tune(&options).unwrap_err().to_string().contains("different objective"));
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_worse_setting_is_stopped_early_by_each_cost_and_the_scenario_stays() {
    for (index, objective) in [Objective::Time, Objective::Energy, Objective::Bytes].into_iter().enumerate() {
        let dir = tempfile::tempdir().unwrap();
        let mut options = with_space(dir.path(), &[], "training.optimizer.learning_rate: [0.0001]");
        options.minimize = objective;
        options.budget = Budget::Steps(500);
        let tuned = tune(&options).unwrap();
        assert_eq!((tuned.verdict, tuned.gain), (TuneVerdict::Unchanged, None));
        assert_eq!(read(&tuned.dir, "best.yml"), read(&tuned.dir, "scenario.yml"));
        let cost = |stage: usize| stages(&tuned.dir)[stage]["runs"][0]["costs"][index].as_f64().unwrap();
        assert!((1.0..1.6).contains(&(cost(1) / cost(0))), "{objective:?}");
    }
}

#[test]
fn an_unreached_target_leaves_a_report_and_no_scenario() {
    let dir = tempfile::tempdir().unwrap();
    let tuned = tune(&with_space(
        dir.path(),
        &["training={rounds: 2, target_accuracy: 1}"],
        "training.local.steps: [2]",
    ))
    .unwrap();
    assert_eq!((tuned.verdict, tuned.best), (TuneVerdict::Unreached, None));
    assert!(fs::read_to_string(tuned.dir.join("report.html")).unwrap().contains("Neither your scenario"));
}

#[test]
fn a_lucky_initial_model_is_not_a_free_run() {
    let dir = tempfile::tempdir().unwrap();
    let tuned =
        tune(&with_space(dir.path(), &["training.target_accuracy=0.14"], "training.local.steps: [8]"))
            .unwrap();
    let stages = stages(&tuned.dir);
    assert!(
        stages.iter().flat_map(|stage| stage["runs"].as_array().unwrap()).all(|run| run["costs"][0] != 0.0)
    );
    let error = tune(&options(&dir.path().join("low"), &["training.target_accuracy=0.001"])).unwrap_err();
    assert!(error.to_string().contains("already reaches"));
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_faster_setting_may_not_spend_more_privacy() {
    for (budget, counts) in [("null", false), ("1000", true)] {
        let dir = tempfile::tempdir().unwrap();
        let training = format!(
            "training={{rounds: 40, target_accuracy: 0.4, optimizer: sgd(1), privacy: {{epsilon: {budget}}}}}"
        );
        let mut options = with_space(dir.path(), &[&training], "training.local.steps: [32]");
        options.budget = Budget::Steps(1);
        let run = &stages(&tune(&options).unwrap().dir)[1]["runs"][0];
        assert!(run["best_accuracy"].as_f64().unwrap() >= 0.4 && run["reached"] == counts, "{run}");
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn the_topology_changes_on_the_same_hosts() {
    let hosts = "global: a, worker1: b, worker2: c, worker3: d, worker4: e";
    let best = |sets: &[&str]| {
        let dir = tempfile::tempdir().unwrap();
        let mut options = options(dir.path(), sets);
        (options.only, options.budget) = (vec!["topology".to_owned()], Budget::Steps(1));
        tune(&options).map(|tuned| read(&tuned.dir, "best.yml")["deploy"]["placement"].clone())
    };
    let tree =
        best(&[&format!("deploy.placement={{{hosts}}}"), "network.access_links.global.bandwidth=50kbps"])
            .unwrap();
    assert_eq!([&tree["local1"], &tree["local2"]], ["b", "d"]);
    let placement = format!("deploy.placement={{{hosts}, local1: f, local2: g}}");
    let mut sets =
        vec![placement.as_str(), "topology={name: tree, fanout: [2, 2]}", "tiers.local.policy=fedavg"];
    assert_eq!(best(&sets).unwrap().as_object().unwrap().len(), 5);
    // A flat topology would bypass the slow links.
    sets.push("network.wan.bandwidth=50kbps");
    assert!(best(&sets).unwrap_err().to_string().contains("`network.wan` describes this topology only"));
}

#[test]
fn mistakes_are_refused_before_anything_is_written() {
    let dir = tempfile::tempdir().unwrap();
    for (set, axes, expected) in [
        ("training.target_accuracy=null", "training.local.steps: [2]", "needs a target"),
        ("timing_only=true", "training.local.steps: [2]", "timing-only"),
        ("seed=1", "model: [mlp]", "keeps `model` fixed"),
        ("seed=1", "training.privacy.noise_multiplier: [0.1]", "fixed"),
        ("seed=1", "topology: [flat(2)]", "number of clients"),
        ("tiers.global.secure.threshold=0.7", "tiers.global: [{policy: fedavg}]", "privacy settings"),
        ("seed=1", "tiers.global.policy: [fedavg, fedbuf]", "did you mean `fedbuff`"),
    ] {
        let error = tune(&with_space(dir.path(), &[set], axes)).unwrap_err();
        assert!(error.to_string().contains(expected) && error.location().is_some(), "{error}");
        assert!(!dir.path().join("out").exists());
    }
    assert!(tune(&options(dir.path(), &[])).unwrap_err().to_string().contains("is not empty"));
    assert!(["5", "0s", "-1min", "steps", "0steps"].iter().all(|text| text.parse::<Budget>().is_err()));
}

//! Evaluation at the sites is made of ordinary messages and jobs.

use super::{folder, number};
use crate::sites::{Farms, SCENARIO, table, write};

const EVERY: &str = "--set=evaluation.every=1";
const WIDE: &str = "--set=model={name: mlp, hidden: [2000]}";

#[test]
#[ignore = "gate: takes many seconds"]
fn a_site_is_sent_only_the_models_that_it_does_not_get_for_training() {
    let farms = folder(&SCENARIO.replace("flat(2)", "flat(3)"));
    for part in ["train", "test"] {
        write(&farms.path(&format!("farms/north/{part}.csv")), table(20, ["cat", "fox"], "short"));
    }
    for (name, more, models) in [
        ("broadcast", "tiers.global.traffic=broadcast", 3),
        ("pull", "tiers.global.traffic=pull", 3),
        ("secure", "tiers.global.secure={}", 3),
        ("tree", "topology={name: tree, fanout: [1, 3]}", 4),
        ("sampled", "tiers.global.policy={name: fedavg, clients: 1}", 11),
        ("lossy codec", "tiers.global.compression.down=fp16", 15),
    ] {
        let with = farms.train("sim", name, &[WIDE, EVERY, "--set", more]);
        let without = farms.train(
            "sim",
            &format!("{name}-none"),
            &[WIDE, "--set=evaluation.metrics=[]", "--set", more],
        );
        let model = std::fs::metadata(farms.path(&format!("{name}/model.safetensors"))).unwrap().len() as f64;
        let extra = number(&with["bytes_down"]) - number(&without["bytes_down"]);
        assert_eq!((extra / model).round(), f64::from(models), "{name}");
        assert!(number(&with["bytes_up"]) > number(&without["bytes_up"]), "{name}");
        assert_eq!(with["weight_digest"], without["weight_digest"], "{name}");
        let timed =
            farms.train("sim", &format!("{name}-timed"), &[WIDE, EVERY, "--set", more, "--timing-only"]);
        for key in ["virtual_time_s", "messages", "bytes_up", "bytes_down"] {
            assert_eq!(timed[key], with[key], "{name}: {key}");
        }
    }
}

#[test]
fn a_slow_site_delays_the_scores_and_not_the_training() {
    let farms = Farms::new();
    let sets = [
        EVERY,
        "--set=injections=[{where: worker2, add: 1s}]",
        "--set=tiers.global.policy={name: fedavg, wait_for: 1}",
        "--set=training.target={metric: loss, at_most: 0}",
    ];
    for summary in [
        farms.train("sim", "simulated", &sets),
        farms.train("deploy", "real", &[&sets[..], &["--local"]].concat()),
    ] {
        let (training, after) =
            (number(&summary["virtual_time_s"]), number(&summary["metrics"]["final_evaluation_s"]));
        assert!(after >= 2.0 && training < after, "{summary}");
        assert_eq!(summary["evaluation"]["sites"].as_array().unwrap().len(), 2);
    }
    let long = farms.train("sim", "long", &[&sets[..], &["--set=training.rounds=50"]].concat());
    assert_eq!(
        (number(&long["metrics"]["skipped_evaluations"]), number(&long["evaluation"]["version"])),
        (18.0, 50.0)
    );
}

#[test]
fn a_synchronous_run_ends_with_the_version_that_reached_the_target_however_late_the_scores_come() {
    let farms = Farms::new();
    let sets = [
        EVERY,
        "--set=training.rounds=200",
        "--set=training.target={metric: worst_site_loss, at_most: 0.03}",
        "--set=evaluation.baselines=true",
    ];
    let prompt = farms.train("sim", "prompt", &sets);
    // Steps are fast on this device, and evaluations so slow that their backlog fills.
    let slow = "--set=devices.workers={name: pc, step_time: 1us, gflops: 0.0001}";
    let late = farms.train("sim", "late", &[&sets[..], &[slow]].concat());
    let real = farms.train("deploy", "real", &[&sets[..], &["--local"]].concat());
    assert_eq!(
        (prompt["reason"].as_str(), number(&late["metrics"]["commits_after_target"])),
        (Some("Target"), 32.0)
    );
    for other in [&late, &real] {
        for key in ["/weight_digest", "/commits", "/loss", "/reason", "/evaluation/sites/0/alone"] {
            assert_eq!(other.pointer(key).unwrap(), prompt.pointer(key).unwrap(), "{key}");
        }
    }
    farms.run(&["replay", "real"], true, &[prompt["weight_digest"].as_str().unwrap()]);
}

#[test]
fn the_simulator_scores_a_failed_site_and_a_restarted_node_asks_again() {
    let farms = Farms::new();
    for (name, events, absent) in [
        ("gone", "{at: 150ms, crash: worker2}", 1),
        ("back", "{at: 150ms, crash: worker2}, {at: 2s, restart: worker2}", 0),
        ("root", "{at: 150ms, crash: global}, {at: 2s, restart: global}", 0),
    ] {
        let faults = format!("--set=faults={{detection: 10ms, events: [{events}]}}");
        let summary = farms.train("sim", name, &[EVERY, "--set=network.lan.latency=50ms", &faults]);
        assert_eq!(summary["evaluation"]["filled_in"].as_array().map_or(0, Vec::len), absent, "{name}");
        assert!(summary["metrics"]["worst_site_accuracy"].is_number(), "{name}");
        let rows = std::fs::read_to_string(farms.path(&format!("{name}/metrics.csv"))).unwrap();
        assert_eq!(rows.lines().skip(1).map(|row| &row[..1]).collect::<String>(), "01234", "{name}");
    }
}

#[test]
fn work_outside_the_time_has_lines_of_its_own() {
    let farms = folder(
        "topology: flat(2)\nmodel: mlp\ntraining: {rounds: 60}\nevaluation: {every: 1}\ndevices: {servers: {name: pc, gflops: 1}}",
    );
    farms.run(
        &["sim", "s.yml", "--out", "simulated"],
        true,
        &["evaluation: takes no virtual time", "pause training for"],
    );
    let lines = [
        "evaluation beside it",
        "evaluation after it",
        "paused for checkpoints",
        "to connect and push",
        "bottleneck",
    ];
    farms.run(&["deploy", "s.yml", "--local", "--out", "real"], true, &lines);
}

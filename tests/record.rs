//! Facts about a run that its record, its provenance and its study must agree on.

use crate::prediction::folder;
use crate::sites::write;
use serde_json::json;
use std::fs;

const SCENARIO: &str = "topology: flat(3)\nmodel: softmax\ndataset: {name: digits, limit_train: 150, validation: 0.2}\n\
    training: {rounds: 8}\ntiers: {global: {policy: fedavg}}\nevaluation: {every: 1, metrics: [accuracy, clients]}";

#[test]
fn the_first_line_says_that_a_target_was_missed() {
    let farms = folder(SCENARIO);
    for command in [&["sim"][..], &["deploy", "--local"]] {
        let said =
            farms.run(&[command, &["s.yml", "--set=training.target_accuracy=0.999"]].concat(), true, &[]);
        let first = said.lines().next().unwrap();
        assert!(first.starts_with("The model has accuracy 0."), "{said}");
        assert!(first.ends_with("The target, accuracy at least 0.999, was not reached."), "{said}");
        assert_eq!(
            said.contains("unknown"),
            command[0] == "deploy",
            "only a simulation knows idle time: {said}"
        );
    }
}

#[test]
fn both_ways_to_write_a_target_give_the_clients_times() {
    let farms = folder(SCENARIO);
    let old = farms.train("sim", "old", &["--set=training.target_accuracy=0.2"]);
    let new = farms.train("sim", "new", &["--set=training.target={metric: accuracy, at_least: 0.2}"]);
    assert!(old["result"]["counters"].to_string().contains("client_time_to_target_s"), "{old}");
    assert_eq!(new["result"], old["result"]);
}

#[test]
fn the_kept_version_has_the_scores_and_personal_models_of_a_run_that_ends_there() {
    let farms =
        folder(&SCENARIO.replace("fedavg", "ditto").replace("every: 1", "every: 1, own_models: true"));
    let rate = "--set=training.optimizer=sgd(30)";
    let best =
        farms.train("sim", "best", &[rate, "--set=evaluation.keep=best", "--set=evaluation.patience=1"]);
    let model = &best["result"]["model"];
    assert_eq!(best["result"]["end"], json!({"kind": "early_stopping"}));
    let short = farms.train("sim", "short", &[rate, &format!("--set=training.rounds={}", model["version"])]);
    assert_eq!(model["scores"], short["result"]["model"]["scores"]);
    let own = |run: &str| fs::read(farms.path(&format!("{run}/own_models/worker1.safetensors"))).unwrap();
    assert!(own("best") == own("short"));
}

#[test]
fn the_default_of_an_added_key_is_recorded_and_restored() {
    let farms = folder(&format!(
        "{SCENARIO}\nfaults: {{events: [{{at: 0s, crash: worker1}}, {{at: 9s, restart: worker1}}]}}"
    ));
    farms.train("sim", "run", &["--set=deploy.min_workers=3"]);
    farms.run(&["replay", "run"], true, &[]);
    let mut provenance = farms.json("run/provenance.json");
    let defaults = &mut provenance["scenarios"][0]["defaults"];
    assert_eq!(defaults["evaluation.keep"], "last");
    assert!(defaults["deploy.max_pause"].is_string());
    defaults["deploy.max_pause"] = "1s".into();
    write(&farms.path("run/provenance.json"), provenance.to_string());
    farms.run(&["replay", "run"], false, &["the run had"]);
}

#[test]
fn a_study_of_0_3_0_with_min_workers_continues_unless_that_has_changed() {
    let farms = folder(
        "scenario: {topology: flat(4), model: softmax, training: {rounds: 2}, deploy: {min_workers: 3}}\n\
         seeds: {data: 1, init: 1, interleaving: 1}",
    );
    let study = ["study", "s.yml", "--out", "study"];
    farms.run(&study, true, &[]);
    // What release 0.3.0 wrote for this file.
    for (file, key, value) in
        [("study", "digest", json!("8953205ced549e7f7fb6c30830051ff9")), ("provenance", "revision", json!(4))]
    {
        let name = format!("study/{file}.json");
        let mut stored = farms.json(&name);
        stored[key] = value;
        write(&farms.path(&name), stored.to_string());
    }
    farms.run(&study, true, &["continued"]);
    for set in ["--set=deploy.min_workers=4", "--set=deploy.min_workers=null"] {
        farms.run(&[&study[..], &[set]].concat(), false, &["changed"]);
    }
}

#[test]
fn a_run_without_a_commit_says_so_first() {
    let farms = folder("{topology: flat(2), model: softmax, training: {max_time: 1us}}");
    farms.run(&["sim", "s.yml"], true, &["Nothing was committed: the initial model has accuracy"]);
}

#[test]
fn a_study_lists_each_end_and_may_have_an_axis_of_that_name() {
    let farms = folder(
        "{scenario: {topology: flat(2), model: softmax}, seeds: {data: 1, init: 1, interleaving: 1},
          axes: {end: {counted: {training.rounds: 2}, timed: {training.max_time: 2ms}}}}",
    );
    farms.run(&["study", "s.yml", "--out", "study"], true, &[]);
    farms.run(&["report", "study"], true, &[]);
    let runs = std::fs::read_to_string(farms.path("study/runs.csv")).unwrap();
    assert!([",result.end", ",rounds", ",time_limit"].iter().all(|cell| runs.contains(cell)), "{runs}");
}

//! A model's epsilon covers the runs that it descends from.

use crate::prediction::folder;
use crate::sites::write;
use hcddl_learn::safetensors::{PRIVACY, metadata, with_metadata};
use serde_json::{Value, json};

const SCENARIO: &str = "topology: flat(3)\nmodel: softmax\ntraining: {rounds: 5, privacy: {noise: 2}}";

#[test]
#[ignore = "gate: takes many seconds"]
fn three_runs_state_the_epsilon_of_dp_accounting() {
    let references: Value = include_str!("references.json").parse().unwrap();
    for accountant in ["rdp", "pld"] {
        let farms = folder(SCENARIO);
        for (at, run) in references["chain"]["runs"].as_array().unwrap().iter().enumerate() {
            let privacy = json!({"noise": run[1], "accountant": accountant});
            let set =
                format!("--set=training={}", json!({"batch": run[0], "rounds": run[2], "privacy": privacy}));
            let from = format!("--from={at}");
            let flags = [set.as_str(), &from, "--local"];
            farms.train(if at == 2 { "deploy" } else { "sim" }, &(at + 1).to_string(), &flags[..=at]);
        }
        let label: Value = metadata(&std::fs::read(farms.path("3/model.safetensors")).unwrap(), PRIVACY)
            .unwrap()
            .parse()
            .unwrap();
        let ratio =
            label["epsilon"]["epsilon"].as_f64().unwrap() / references["chain"][accountant].as_f64().unwrap();
        assert!((1.0 - 1e-9..1.02).contains(&ratio), "{accountant}: {ratio} {label}");
        assert_eq!(label["epsilon"]["secret_noise"], false, "two of the runs were simulated");
    }
}

#[test]
fn an_ancestor_without_privacy_voids_the_guarantee_unless_it_is_declared() {
    let farms = folder(SCENARIO);
    let epsilon = |out: &str, flags: &[&str]| farms.train("sim", out, flags)["metrics"]["epsilon"].as_f64();
    epsilon("plain", &["--set=training.privacy=null"]);
    farms.run(
        &["sim", "s.yml", "--from=plain", "--out=void"],
        true,
        &["no guarantee: the initial model was not trained"],
    );
    assert_eq!(epsilon("grandchild", &["--from=void"]), None);
    let alone = epsilon("alone", &[]);
    assert_eq!(epsilon("public", &["--from=plain", "--set=training.init_data=public"]), alone);
    assert_eq!(epsilon("disjoint", &["--from=alone", "--set=training.init_data=disjoint"]), alone);
    farms.run(&["sim", "--from=public", "--out=two"], true, &["of 2 runs together"]);
    farms.run(&["sim", "--from=disjoint", "--out=three"], true, &["of 3 runs together"]);
}

#[test]
fn a_model_without_a_history_adds_its_epsilon_and_delta() {
    let farms = folder(SCENARIO);
    let own = farms.train("sim", "first", &[])["metrics"]["epsilon"].as_f64().unwrap();
    let model = std::fs::read(farms.path("first/model.safetensors")).unwrap();
    for (out, unit, public, expected) in [
        ("added", "sample", "timing", Some(own + 2.0)),
        ("other unit", "record", "timing", None),
        ("continued", "sample", "the initial model (add its epsilon)", None),
    ] {
        let terms = json!({"epsilon": 2, "delta": 1e-5, "unit": unit, "neighbouring_relation": "add or remove one", "secret_noise": true,
            "clients_not_covered": 0, "public": [public], "may_be_too_low": false});
        write(
            &farms.path("old.safetensors"),
            with_metadata(&model, PRIVACY, &json!({"epsilon": terms}).to_string()).unwrap(),
        );
        let found = farms.train("sim", out, &["--from=old.safetensors"])["metrics"]["epsilon"].as_f64();
        assert_eq!(found.map(|found| found as f32), expected.map(|expected| expected as f32), "{out}");
    }
    assert_eq!(farms.json("added/summary.json")["privacy"]["epsilon"]["delta"], 2e-5);
}

#[test]
fn a_continued_simulation_draws_new_noise() {
    let farms = folder(&SCENARIO.replace("noise: 2", "noise: 10000"));
    let variance = |out: &str, flags: &[&str]| -> f32 {
        farms.train("sim", out, flags);
        let bytes = std::fs::read(farms.path(out).join("model.safetensors")).unwrap();
        bytes.rchunks(4).take(650).map(|value| f32::from_le_bytes(value.try_into().unwrap()).powi(2)).sum()
    };
    let first = variance("first", &[]);
    // The same noise twice would give 4.
    assert!((1.6..2.4).contains(&(variance("second", &["--from=first"]) / first)));
}

//! A budget alone gives a private model that is worth having.

use crate::prediction::folder;
use crate::sites::{Farms, write};
use hcddl::domain::Stream;
use serde_json::Value;

const BUDGET: &str =
    "topology: flat(3)\nmodel: softmax\ntraining: {rounds: 30, batch: 48, privacy: {epsilon: 2}}";

fn multipliers(summary: &Value) -> Vec<f64> {
    let nodes = summary["privacy"]["epsilon"]["history"][0]["nodes"].as_array().unwrap();
    nodes.iter().map(|node| node["noise_multiplier"].as_f64().unwrap()).collect()
}

/// Two clinics of unequal size, whose patients come twice. One in ten is ill.
fn clinics() -> Farms {
    let farms = folder("");
    for (site, patients) in [("east", 2000), ("west", 800)] {
        let mut stream = Stream::new(patients, "clinic", 0, 0);
        let mut text = "patient_id;alias;E-Mail;pulse;ward;ill\n".to_owned();
        for patient in 0..patients {
            let pulse = 70.0 + 10.0 * stream.normal();
            let ill = if pulse + 10.0 * stream.normal() > 88.0 { "yes" } else { "no" };
            let ward = if patient == 0 { "isolation" } else { ["a: b", "no"][patient as usize % 2] };
            text += &format!("{patient};Ann{patient};m{};{pulse:.1};{ward};{ill}\n", patient / 9)
                .replace('.', ",")
                .repeat(if patient == 0 { 9 } else { 2 });
        }
        write(&farms.path(&format!("clinics/{site}/rows.csv")), text);
    }
    farms.run(
        &["init", "s.yml", "--force", "--data=clinics", "--label=ill", "--epsilon=3"],
        true,
        &["`alias`, `E-Mail` may identify"],
    );
    farms
}

#[test]
fn the_noise_is_that_of_opacus_and_is_really_added() {
    let farms = folder(BUDGET);
    let summary = farms.train("sim", "derived", &[]);
    let noise = multipliers(&summary)[0];
    let references: Value = include_str!("references.json").parse().unwrap();
    assert!((noise / references["calibrated_noise"].as_f64().unwrap() - 1.0).abs() < 0.002, "{noise}");
    assert_eq!((&summary["commits"], &summary["reason"]), (&30.into(), &"Rounds".into()));
    let written = farms.train("sim", "written", &[&format!("--set=training.privacy={{noise: {noise}}}")]);
    assert!(summary["weight_digest"].is_string() && written["weight_digest"] == summary["weight_digest"]);
}

#[test]
fn a_budget_that_is_too_small_is_refused_or_announced() {
    let farms = folder(BUDGET);
    farms.run(
        &["check", "s.yml", "--set=training.privacy.noise_multiplier=1"],
        false,
        &["allows no commit", "remove `noise_multiplier`"],
    );
    farms.run(
        &["check", "s.yml", "--set=training.privacy.epsilon=0.01"],
        false,
        &["allows no commit", "raise the budget"],
    );
    let buffered = [
        "sim",
        "s.yml",
        "--out=buffered",
        "--set=tiers.global.policy=fedbuff(6)",
        "--set=training.local.steps=1",
    ];
    farms.run(&buffered, true, &["one that trains more often ends the run"]);
    assert!(farms.json("buffered/summary.json")["commits"].as_u64() >= Some(28));
    let noise = "--set=training.privacy.noise=1.4";
    let commits = &farms.train("sim", "short", &[noise])["commits"];
    farms.run(&["check", "s.yml", noise], true, &[&format!("has done {commits} of up to 30 jobs")]);
}

#[test]
#[ignore = "gate: takes many seconds"]
fn init_writes_a_private_scenario_that_finds_the_rare_class() {
    let farms = clinics();
    assert!(!std::fs::read_to_string(farms.path("s.yml")).unwrap().contains("isolation"));
    let summary = farms.train("sim", "run", &[]);
    assert!((2.9..=3.0).contains(&summary["metrics"]["epsilon"].as_f64().unwrap()));
    assert!(multipliers(&summary)[0] > 1.5 * multipliers(&summary)[1], "the small site needs more noise");
    assert!(summary["privacy"]["epsilon"]["public"].to_string().contains("drafted from the data"));
    assert!((0.85..0.95).contains(&summary["evaluation"]["trivial"]["accuracy"].as_f64().unwrap()));
    write(&farms.path("site.yml"), "budget: {epsilon: 1, delta: 1e-5, group: patient_id}");
    farms.run(
        &["node", "--preview=s.yml", "--data-dir=clinics/east", "--policy=site.yml"],
        true,
        &["ends or refuses the run at 1"],
    );
    write(&farms.path("new.csv"), "pulse;ward\n65,0;no\n83,0;no\n");
    let said = farms.run(&["predict", "run", "new.csv"], true, &[]);
    assert_eq!(
        hcddl_files::columns::read(&said, ["prediction"])
            .take(2)
            .map(|[cell]| cell.to_string())
            .collect::<Vec<_>>(),
        ["no", "yes"]
    );
    let deployed = farms.train("deploy", "deployed", &["--local", "--set=deploy.noise=seeded"]);
    assert_eq!(
        (multipliers(&deployed), &deployed["weight_digest"]),
        (multipliers(&summary), &summary["weight_digest"])
    );
}

#[test]
#[ignore = "gate: takes many seconds"]
fn noise_reaches_no_target() {
    let farms = clinics();
    for (metric, bound) in [("accuracy", 0.85), ("auroc", 0.9)] {
        let target = format!("--set=training.target={{metric: {metric}, at_least: {bound}}}");
        let summary = farms.train("sim", metric, &[&target, "--set=evaluation.every=1"]);
        let rows = std::fs::read_to_string(farms.path(&format!("{metric}/metrics.csv"))).unwrap();
        assert!(
            hcddl_files::columns::read(&rows, [metric])
                .any(|[cell]| cell.parse::<f64>().is_ok_and(|score| score > bound))
        );
        assert_eq!(summary["time_to_target_s"], Value::Null, "{rows}");
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_search_keeps_the_noise_whatever_rounds_it_tries() {
    let farms = folder(BUDGET);
    let tune = [
        "tune",
        "s.yml",
        "--out=out",
        "--budget=300steps",
        "--candidates=2",
        "--set=training.target_accuracy=0.99",
    ];
    farms.run(&tune, false, &["has the noise multiplier 1.63"]);
    assert!(std::fs::read_to_string(farms.path("out/scenario.yml")).unwrap().contains("noise: 1.63"));
}

#[test]
fn an_asynchronous_tree_keeps_its_budget_for_all_commits() {
    let farms = folder(
        "topology: {name: tree, fanout: [2, 2]}\nmodel: softmax\ninjections: [{where: global, add: 50ms}]\n\
        training: {rounds: 30, local: {steps: 2}, privacy: {epsilon: 3}}\ntiers: {global: {policy: fedasync}, local: {policy: fedasync}}",
    );
    assert_eq!(farms.train("sim", "run", &[])["commits"], 30);
}

//! Runs, studies and searches aim at any metric.

use super::number;
use crate::sites::{Farms, SCENARIO, write};

fn regression() -> Farms {
    let text = SCENARIO
        .replace("label: kind", "target: mass")
        .replace("model: softmax", "model: linear")
        .replace("rounds: 4", "rounds: 60");
    let text = text.replace("learning_rate: 0.5}", "learning_rate: 0.01}, target: {metric: mae, at_most: 2}");
    super::folder(&(text + "evaluation: {every: 1}\nnetwork: {lan: {latency: 20ms}}\n"))
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_target_is_held_and_need_not_end_the_run() {
    let farms = regression();
    let first = farms.train("sim", "first", &[]);
    assert!(first["reason"] == "Target" && number(&first["metrics"]["mae"]) <= 2.0, "{first}");
    for (set, commits) in [("hold=3", number(&first["commits"]) + 2.0), ("stop=false", 60.0)] {
        let other = farms.train("sim", set, &[&format!("--set=training.target.{set}")]);
        assert_eq!(
            (number(&other["commits"]), &other["time_to_target_s"]),
            (commits, &first["time_to_target_s"])
        );
    }
    for (target, said) in [
        ("{metric: mae}", "exactly one bound"),
        ("{metric: mae, at_least: 1}", "use `at_most`"),
        ("{metric: auroc, at_least: 0.9}", "needs classes"),
        ("{metric: rmse, at_most: 1}", "does not measure `rmse`"),
        ("{metric: val_loss, at_most: 1}", "validation set"),
        ("{metric: r2, at_least: 80}", "up to 1"),
    ] {
        farms.run(&["check", "s.yml", &format!("--set=training.target={target}")], false, &[said]);
    }
    write(
        &farms.path("study.yml"),
        "scenario: s.yml\naxes: {training.optimizer.learning_rate: [0.00001, 0.02]}\nseeds: {data: 2, init: 1, interleaving: 2}",
    );
    farms.run(
        &["study", "study.yml", "--out", "study"],
        true,
        &["reached mae at most 2", "not reached", "100 %"],
    );
    farms.run(&["report", "study", "--out", "page"], true, &[]);
    assert!(
        std::fs::read_to_string(farms.path("page/report.html"))
            .unwrap()
            .contains("have reached mae at most 2")
    );
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_search_for_the_worst_site_shows_sites_and_what_plain_tuning_gains() {
    let farms = regression();
    let command = [
        "tune",
        "s.yml",
        "--budget=30000steps",
        "--out=tuned",
        "--set=training.target.metric=worst_site_mae",
    ];
    farms.run(
        &command,
        true,
        &["cuts the time", "FedAvg with a tuned learning rate", "\neast ", "\nwest ", "until evaluated"],
    );
    let result = farms.json("tuned/result.json");
    assert!(number(&result["gain_over_fedavg"]["factor"]) < number(&result["gain"]["factor"]), "{result}");
    let sites = result["tuned"]["sites"].as_array().unwrap();
    assert!(sites.len() == 2 && sites.iter().all(|site| number(&site["score"]) <= 2.0), "{result}");
    farms.run(&[&command[..], &["--hold=2"]].concat(), false, &["different --hold"]);
    let tiny = ["--out=edge", "--only=learning_rate", "--set=training.optimizer.learning_rate=0.001"];
    farms.run(&[&command[..3], &tiny].concat(), true, &["on the edge of the space in"]);
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_winner_uses_the_data_of_every_site_unless_that_is_waived() {
    let farms = regression();
    write(&farms.path("space.yml"), "axes: {tiers.global.policy: [{name: fedavg, wait_for: 1}]}");
    let command = [
        "tune",
        "s.yml",
        "--space=space.yml",
        "--budget=30000steps",
        "--set=training.target.at_most=6",
        "--set=injections=[{where: worker2, add: 200ms}]",
    ];
    farms.run(
        &[&command[..], &["--out=strict"]].concat(),
        true,
        &["best.yml is your scenario", "without some site's data"],
    );
    farms.run(
        &[&command[..], &["--out=lax", "--allow-unused-sites"]].concat(),
        true,
        &["fedavg(wait_for=1)"],
    );
    assert_eq!(farms.json("lax/result.json")["tuned"]["sites"][1]["share"], 0.0);
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_small_budget_is_not_spent_on_plain_fedavg_and_a_larger_one_adds_it() {
    let farms = super::folder(include_str!("../../bench/tune/stragglers.yml"));
    let command = ["tune", "s.yml", "--out=tuned", "--seed=1"];
    farms.run(&[&command[..], &["--budget=40000steps"]].concat(), true, &["too small to tune FedAvg"]);
    let result = farms.json("tuned/result.json");
    // Only a policy that does not wait for the stragglers gains so much.
    assert!(number(&result["gain"]["factor"]) > 10.0 && result["gain_over_fedavg"].is_null(), "{result}");
    farms.run(&[&command[..], &["--budget=120000steps"]].concat(), true, &["Over FedAvg with a tuned"]);
    assert!(number(&farms.json("tuned/result.json")["gain_over_fedavg"]["factor"]) > 2.0);
}

//! `evaluation.every` as a duration or a growth.

use super::{folder, numbers};
use crate::sites::Farms;

/// Four commits at once, every 100 ms.
const BURSTS: &str = "{topology: flat(4), model: softmax, dataset: {name: digits, limit_test: 50}, training: {rounds: 400}, \
    tiers: {global: {policy: async}}, devices: {workers: fixed(100ms)}}";

fn rows(farms: &Farms, every: &str) -> Vec<String> {
    farms.train("sim", every, &[&format!("--set=evaluation.every={every}"), "--no-timeline"]);
    std::fs::read_to_string(farms.path(&format!("{every}/metrics.csv")))
        .unwrap()
        .lines()
        .map(str::to_owned)
        .collect()
}

#[test]
fn the_model_that_stands_at_each_time_is_evaluated() {
    let farms = folder(BURSTS);
    let all = rows(&farms, "1");
    let grown = rows(&farms, "5%");
    assert!(grown.len() < 80 && grown.iter().all(|row| all.contains(row)), "{grown:#?}");
    assert_eq!(numbers(&farms, "5%/metrics.csv", "version")[..5], [0.0, 1.0, 4.0, 5.0, 8.0]);
    rows(&farms, "2550ms");
    assert_eq!(numbers(&farms, "2550ms/metrics.csv", "version"), [0.0, 100.0, 200.0, 304.0, 400.0]);
    for wrong in ["0s", "0%", "often"] {
        farms.run(
            &["check", "s.yml", &format!("--set=evaluation.every={wrong}")],
            false,
            &[wrong, "a duration above 0"],
        );
    }
}

#[test]
fn sites_and_peers_evaluate_the_first_version_after_each_interval() {
    let peers = folder("{topology: ring(3), model: softmax}");
    let sets = [
        "--set=evaluation.every=350ms",
        "--set=devices.workers=fixed(100ms)",
        "--set=training={rounds: 9, local: {steps: 1}}",
    ];
    for farms in [&peers, &Farms::new()] {
        farms.train("sim", "run", &sets);
        assert_eq!(numbers(farms, "run/metrics.csv", "version"), [0.0, 4.0, 7.0, 9.0]);
    }
    peers.run(&["deploy", "s.yml", "--local", sets[0]], false, &["no common clock"]);
}

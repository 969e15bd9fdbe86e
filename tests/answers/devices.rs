//! The same study as deployments.

use super::{column, folder, numbers, run, study};
use std::fs;

#[test]
#[ignore = "gate: takes many seconds"]
fn runs_take_turns_continue_and_are_laid_over_the_simulation() {
    let farms = folder(
        "scenario: {topology: flat(1), model: softmax, tiers: {global: {policy: fedavg}}, training: {rounds: 2}}\n\
        axes: {network.lan.latency: [1ms, 200ms]}\nseeds: {data: 2, init: 1, interleaving: 1}\ntarget_accuracy: 0.5",
    );
    run(&farms, "sim", &[], &[]);
    run(&farms, "real", &["--local"], &["measured time", "emulated"]);
    let path = farms.path("real/finished.jsonl");
    let journal = fs::read_to_string(&path).unwrap();
    let levels: Vec<u64> = journal
        .lines()
        .map(|line| line.parse::<serde_json::Value>().unwrap()["run"].as_u64().unwrap() / 2)
        .collect();
    assert!(levels == [0, 1, 1, 0] || levels == [1, 0, 0, 1], "{levels:?}");
    fs::write(&path, &journal[..journal.len() - 9]).unwrap();
    run(&farms, "real", &["--local"], &["3 of 4 runs are done"]);
    for (file, name) in [
        ("runs", "weight_digest"),
        ("runs", "commits_to_target"),
        ("curves", "accuracy"),
        ("staleness", "count"),
    ] {
        assert_eq!(
            column(&farms, &format!("real/{file}.csv"), name),
            column(&farms, &format!("sim/{file}.csv"), name)
        );
    }
    assert!(
        numbers(&farms, "real/runs.csv", "time_to_target_s")[2..]
            .iter()
            .all(|time| (0.4..1e3).contains(time))
    );
    assert_eq!(column(&farms, "real/runs.csv", "bytes_to_target"), [""; 4]);
    farms.run(
        &["compare", "real", "sim", "--figure", "both.svg"],
        true,
        &["1 of 1 decided comparisons", "median error"],
    );
    assert!(fs::read_to_string(farms.path("both.svg")).unwrap().contains("measured"));
    farms.run(&["study", "s.yml", "--local", "--out", "sim"], false, &["another directory"]);
    // Measurements in which the slow link is the faster one.
    let path = farms.path("real/runs.csv");
    let swapped = fs::read_to_string(farms.path("sim/runs.csv"))
        .unwrap()
        .replace(",1ms,", ",X,")
        .replace(",200ms,", ",1ms,")
        .replace(",X,", ",200ms,");
    fs::write(path, swapped).unwrap();
    farms.run(&["compare", "sim", "real"], true, &["The conclusion does not hold"]);
}

#[test]
fn an_axis_that_devices_would_ignore_is_refused() {
    for (axis, set, what) in [
        ("network.lan.loss: [0, 0.01]", "name=s", "packet loss"),
        ("network.contention: [tcp, fifo]", "name=s", "contention"),
        ("faults.events: [[], [{at: 1s, crash: worker1}]]", "name=s", "faults"),
        ("traces: [[], [{where: worker1, records: [{at: 0s, bandwidth: 1Mbps}]}]]", "name=s", "traces"),
        ("network.lan.latency: [1ms, 9ms]", "deploy.emulate_network=false", "emulate_network: true"),
        ("devices.slowdown.worker1: [1, 9]", "deploy.paced=false", "paced: true"),
    ] {
        study(axis, "").run(&["study", "s.yml", "--local", "--set", set], false, &["would ignore", what]);
    }
}

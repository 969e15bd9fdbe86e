//! Simulated servers wait for their workers. The storm and `deploy/federation.rs` cover deployments.

use crate::sites::{Farms, write};
use serde_json::Value;

const AWAY: &str = "{at: 45ms, crash: worker1}, {at: 60ms, crash: worker2}, {at: 2s, restart: worker1}, {at: 3s, restart: worker2}";

/// The summary, and each commit's server, time and number of contributors.
fn simulate(rest: &str, events: &str, succeeds: bool) -> (Value, Vec<(String, f64, usize)>) {
    let farms = Farms::new();
    let common = "model: softmax\ndata: blobs\ntraining: {rounds: 40, local: {steps: 1}}\ndevices: {workers: fixed(10ms)}";
    write(&farms.path("s.yml"), format!("{common}\n{rest}\nfaults: {{detection: 5ms, events: [{events}]}}"));
    farms.run(&["sim", "s.yml", "--out=run"], succeeds, &[]);
    let summary = farms.json("run/summary.json");
    assert_eq!(
        farms.json("run/live/history.json").to_string().contains("too few workers"),
        summary["metrics"]["pauses"].is_number()
    );
    let table = std::fs::read_to_string(farms.path("run/commits.csv")).unwrap();
    let rows = hcddl_files::columns::read(&table, ["node", "virtual_time_s", "contributors"]);
    (
        summary,
        rows.map(|[node, time, names]| (node.to_string(), time.parse().unwrap(), names.split(';').count()))
            .collect(),
    )
}

#[test]
#[ignore = "gate: takes many seconds"]
fn no_policy_commits_while_workers_are_missing() {
    for (tier, least) in [
        ("policy: fedavg", 4),
        ("policy: scaffold", 4),
        ("policy: sync, traffic: overlay", 4),
        ("policy: fedavg, traffic: pull", 4),
        ("policy: fedavg, secure: {threshold: 0.6}", 4),
        ("policy: fedavg(2)", 2),
        ("policy: deadline(30ms)", 4),
        ("policy: fedbuff(2)", 1),
        ("policy: async", 1),
        ("policy: ssp(1)", 1),
    ] {
        let (summary, commits) = simulate(
            &format!("topology: flat(4)\ntiers: {{global: {{{tier}}}}}\ndeploy: {{min_workers: 4}}"),
            AWAY,
            true,
        );
        assert!(
            commits.iter().all(|(_, time, count)| *count >= least && !(0.06..3.0).contains(time)),
            "{tier}: {commits:?}"
        );
        assert_eq!(summary["commits"], 40, "{tier}");
        assert!((2.9..3.1).contains(&summary["metrics"]["paused_s"].as_f64().unwrap()), "{tier}: {summary}");
    }
}

#[test]
fn a_root_counts_the_workers_of_all_clusters() {
    let tree = "topology: {name: tree, fanout: [2, 2]}\ndeploy: {min_workers: 3}";
    let (_, commits) = simulate(tree, &AWAY.replace("worker2", "worker3"), true);
    assert!(
        commits.iter().all(|(node, time, _)| node != "global" || !(0.2..2.0).contains(time)),
        "{commits:?}"
    );
    assert!(
        commits.iter().any(|(node, time, _)| node == "global" && (2.0..3.0).contains(time)),
        "{commits:?}"
    );
}

#[test]
fn a_secure_cluster_waits_for_its_third_worker() {
    let tree = "topology: {name: tree, fanout: [3, 3]}\ntiers: {global: {policy: fedavg}, local: {policy: fedavg, secure: {threshold: 0.6}}}";
    let (summary, commits) = simulate(tree, AWAY, true);
    assert!(summary["commits"] == 40 && commits.iter().all(|(.., count)| *count == 3), "{commits:?}");
}

#[test]
fn a_pause_that_lasts_too_long_ends_the_run() {
    let (summary, _) = simulate("topology: flat(4)\ndeploy: {min_workers: 3, max_pause: 1s}", AWAY, false);
    assert!(
        summary["reason"]
            .to_string()
            .contains("`deploy.max_pause`: global has too few workers for `deploy.min_workers: 3`"),
        "{summary}"
    );
}

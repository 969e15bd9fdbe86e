//! Clocks and deadlines of policies: whose time they count.

use crate::common::{inline, quadratic};
use std::collections::BTreeMap;

/// Updates of each worker in commits.
fn parts(text: &str) -> BTreeMap<String, f64> {
    let case = quadratic(&format!("{text}evaluation: {{every: 1000000, metrics: [participation]}}\n"));
    let result = case.run();
    let parts = result.summary.metrics.iter();
    let named = parts.filter_map(|(name, parts)| {
        Some((name.strip_prefix("participation[")?.trim_end_matches(']').to_owned(), *parts))
    });
    named.collect()
}

/// Who was started again counts its updates from 0, and nobody else has to wait until it has caught up with itself.
#[test]
#[ignore = "gate: takes many seconds"]
fn who_comes_back_goes_on_with_the_slowest() {
    for (topology, tiers, who) in [
        ("flat(4)", "{global: {policy: ssp(2)}}", "worker2"),
        ("{name: tree, fanout: [2, 2]}", "{global: {policy: ssp(2)}, local: {policy: async}}", "worker3"),
    ] {
        for faults in ["", "{at: 1s, crash: X}, {at: 1200ms, restart: X}", "{at: 1200ms, join: X}"] {
            let text = format!(
                "topology: {topology}\ntraining: {{max_time: 3s, local: {{steps: 1}}}}\ntiers: {tiers}\n\
                 devices: {{workers: fixed(10ms), servers: instant}}\nfaults: {{detection: 1ms, events: [{}]}}\n",
                faults.replace('X', who)
            );
            for (worker, parts) in parts(&text) {
                let least = if worker == who { 150.0 } else { 240.0 };
                assert!(parts > least, "{worker} has a part in {parts} commits: {text}");
            }
        }
    }
}

/// A local server's deadline is about its children's work, however far away its parent is.
#[test]
fn deadlines_do_not_count_the_way_to_the_parent() {
    for policy in ["{name: fedavg, timeout: 50ms}", "deadline(50ms)"] {
        for latency in [1, 60, 500] {
            let text = format!(
                "topology: {{name: tree, fanout: [1, 4]}}\ntraining: {{rounds: 20, local: {{steps: 1}}}}\n\
                 tiers: {{local: {{policy: {policy}}}, global: {{policy: fedavg}}}}\n\
                 devices: {{workers: fixed(1ms), servers: instant, slowdown: {{worker2: 1.1, worker3: 1.2, worker4: 1.3}}}}\n\
                 network: {{wan: {{latency: {latency}ms}}}}\n"
            );
            assert_eq!(parts(&text).into_values().collect::<Vec<_>>(), [20.0; 4], "{text}");
        }
    }
}

/// A server that waits for others as long as the quorum took does not wait longer from round to round.
#[test]
fn a_grace_window_does_not_grow_by_itself() {
    let text = "topology: flat(4)\ntraining: {rounds: 12}\ntiers: {global: {policy: {name: decoupled_diloco, quorum: 3}}}\n\
                devices: {workers: fixed(10ms), servers: instant, slowdown: {worker4: 1000}}\n";
    let seconds = quadratic(text).run().summary.virtual_time_s;
    // The first round has no window.
    assert!((0.12..0.3).contains(&seconds), "12 rounds of 10 ms and a window take {seconds} s");
}

/// Where nothing takes time, all have their turns: the order of a moment must not prefer who is named first.
#[test]
fn nobody_starves_when_nothing_takes_time() {
    for (topology, tiers) in [
        ("flat(4)", "{global: {policy: async}}"),
        ("flat(4)", "{global: {policy: basgd(4)}}"),
        ("{name: tree, fanout: [4, 1]}", "{global: {policy: async}, local: {policy: async}}"),
    ] {
        let text = format!(
            "topology: {topology}\ntraining: {{rounds: 40, local: {{steps: 1}}}}\ntiers: {tiers}\n\
             devices: {{default: instant}}\nnetwork: {{contention: none, lan: {{profile: ideal}}}}\n"
        );
        let parts = parts(&text);
        assert!(parts.len() == 4 && parts.values().all(|parts| *parts >= 10.0), "{parts:?}: {text}");
    }
}

/// A limit of time ends no run in which none passes.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_clock_that_stands_still_ends_a_run_that_waits_for_it() {
    let text = "topology: flat(2)\ntraining: {max_time: 1s, local: {steps: 1}}\ntiers: {global: {policy: async}}\n\
                devices: {default: instant}\nnetwork: {contention: none, lan: {profile: ideal}}\nevaluation: {every: 0}\n";
    let reason = quadratic(text).run_alone().summary.reason.to_string();
    assert!(reason.contains("virtual time is stuck at 0 ns"), "{reason}");
}

/// What takes time in a run takes it where nothing is computed, too, and nobody is told otherwise.
#[test]
fn timing_only_takes_as_long() {
    for (training, partition) in [
        ("optimizer: adamw", "iid"),
        ("privacy: {clip: 1.0, noise: 1.0}", "iid"),
        ("privacy: {clip: 1.0, noise: 1.0, epsilon: 30}", "iid"),
        // The last batch of an epoch is a short one.
        ("split: turns(1)", "quantity(0.5)"),
        ("split: together(1)", "quantity(0.5)"),
    ] {
        let run = |more: &str| {
            let text = format!(
                "topology: flat(3)\nmodel: {{name: mlp, hidden: [24, 16]}}\npartition: {partition}\n\
                 tiers: {{global: {{policy: fedavg}}}}\n\
                 training: {{rounds: 6, batch: 16, shard_limit: 50, {training}}}\n{more}"
            );
            let case = inline(&text);
            let warnings = case.plan.warnings.join("\n");
            assert!(!warnings.contains("timing-only run computes no gradients"), "{warnings}");
            case.run().summary
        };
        let (whole, timed) = (run(""), run("timing_only: true\n"));
        assert_eq!(whole.virtual_time_s, timed.virtual_time_s, "{training}");
        assert_eq!(whole.reason, timed.reason, "{training}");
    }
}

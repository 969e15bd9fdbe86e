//! Children who pass their server's models on to each other, and add up their updates: what it brings, and that it changes nothing else.

use crate::common::{Case, inline, quadratic};
use hcddl::node::Reason;

fn digits(traffic: &str, more: &str) -> Case {
    inline(&format!(
        "topology: flat(12)\nmodel: {{name: mlp, hidden: [64]}}\ntraining: {{rounds: 12}}\nevaluation: {{every: 0}}\n\
         tiers: {{global: {{policy: sync, traffic: {traffic}, compression: {{up: top_k(0.01)}}}}}}\n{more}"
    ))
}

/// Updates are short, so models are what fills the server's line: it sends one to some, and these to the others.
#[test]
fn a_slow_server_is_helped() {
    let slow = "network: {lan: {rate: 10mbit}}\ndevices: {workers: fixed(5ms), servers: fixed(1ms)}\n";
    let [one, other] = ["broadcast", "relay"].map(|traffic| digits(traffic, slow).run().summary);
    assert_eq!((&one.weight_digest, one.commits), (&other.weight_digest, other.commits));
    assert!(
        other.virtual_time_s < 0.5 * one.virtual_time_s,
        "{} {}",
        other.virtual_time_s,
        one.virtual_time_s
    );
}

/// Whole updates as well: the server's line carries a few sums in the place of twelve updates.
#[test]
fn updates_are_added_up_on_their_way() {
    let run = |traffic| {
        let text = format!(
            "topology: flat(12)\nmodel: {{name: mlp, hidden: [64]}}\ntraining: {{rounds: 12}}\nevaluation: {{every: 0}}\n\
             tiers: {{global: {{policy: fedavg, traffic: {traffic}}}}}\nnetwork: {{lan: {{rate: 10mbit}}}}\n\
             devices: {{workers: fixed(5ms), servers: fixed(1ms)}}\n"
        );
        let result = inline(&text).run();
        (result.summary.virtual_time_s, result.model.values().unwrap().to_vec())
    };
    let [(one, weights), (down, _), (both, others)] = ["broadcast", "relay", "overlay"].map(run);
    assert!(both < 0.8 * one && both < 0.8 * down, "{one} {down} {both}");
    let off = weights.iter().zip(&others).map(|(a, b)| (a - b).abs()).fold(0.0, f32::max);
    assert!(off > 0.0 && off < 1e-4, "up to rounding: {off}");
}

/// Ways are unlike: the other room's workers are slow to reach, but for one of them.
#[test]
#[ignore = "gate: takes many seconds"]
fn fast_ways_are_found() {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/two_rooms.yml");
    let text = std::fs::read_to_string(path).unwrap();
    let time = |traffic: &str| {
        let case = inline(&text.replace("traffic: overlay", &format!("traffic: {traffic}")));
        case.run().summary.virtual_time_s
    };
    let [one, down, both] = ["broadcast", "relay", "overlay"].map(time);
    assert!(down < 0.8 * one && both < 0.55 * one, "{one} {down} {both}");
}

/// From one cluster to another a model takes the lines of both to the outside.
#[test]
fn clusters_have_no_line_of_their_own_between_them() {
    let time = |fanout: u32, traffic: &str| {
        let text = format!(
            "timing_only: true\ntopology: {{name: tree, fanout: [{fanout}, 1]}}\nmodel: {{name: mlp, hidden: [256]}}\n\
             training: {{rounds: 20}}\ntiers: {{global: {{policy: fedavg, traffic: {traffic}}}, local: {{policy: fedavg}}}}\n\
             network: {{contention: fair_share, lan: {{rate: 1gbit}}, wan: {{rate: 1mbit}}}}\ndevices: {{default: instant}}\n"
        );
        inline(&text).run().summary.virtual_time_s
    };
    let [one, passed_on] = [time(1, "broadcast"), time(2, "relay")];
    assert!(
        passed_on > 1.4 * one,
        "{one} s for one cluster, {passed_on} s for two of which one passes models on"
    );
}

const WORLD: &str = "devices: {workers: fixed(20ms), servers: fixed(1ms), heterogeneity: 'uniform(1, 3)'}\n\
                     network: {lan: {latency: 'uniform(1ms, 9ms)', rate: 10mbit}}\n";

/// Whatever the policy, threads, interruptions and faults, in trees as well. Of relayed policies each meets one kind of fault.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn runs_repeat_continue_and_survive() {
    let events = "{at: 150ms, crash: worker2}, {at: 400ms, restart: worker2}, {at: 800ms, crash: global}, {at: 1s, restart: global}, \
                  {at: 1100ms, link_down: [worker1, worker3]}, {at: 1400ms, link_up: [worker1, worker3]}";
    let faults = [
        String::new(),
        format!("faults: {{detection: 30ms, events: [{events}]}}\n"),
        "faults: {detection: 30ms, messages: [{loss: 0.1, duplicate: 0.1}]}\n".to_owned(),
    ];
    let relayed = hcddl::policy::trials().into_iter().flatten().enumerate();
    let relayed = relayed.map(|(i, policy)| (*policy, "relay", &faults[i % 3..=i % 3]));
    let rounds = ["sync", "fedavg", "{name: sync, wait_for: 2}", "deadline(60ms)", "k_sync(2)"];
    for (policy, traffic, faults) in relayed.chain(rounds.map(|policy| (policy, "overlay", &faults[..]))) {
        for faults in faults {
            let case = quadratic(&format!(
                "topology: flat(5)\ntraining: {{rounds: 150}}\nevaluation: {{every: 50}}\n\
                 tiers: {{global: {{policy: {policy}, traffic: {traffic}}}}}\n{WORLD}{faults}"
            ));
            let result = case.repeats(10);
            assert_eq!(
                (&result.summary.reason, result.summary.commits),
                (&Reason::Rounds, 150),
                "{}",
                case.line
            );
        }
        if ["sync", "async", "fedavg"].contains(&policy) {
            let case = quadratic(&format!(
                "topology: {{name: tree, fanout: [3, 3]}}\ntraining: {{rounds: 80}}\nevaluation: {{every: 20}}\n\
                 tiers: {{global: {{policy: {policy}, traffic: {traffic}}}, local: {{policy: sync, traffic: {traffic}}}}}\n{WORLD}"
            ));
            assert_eq!(case.repeats(10).summary.reason, Reason::Rounds, "{}", case.line);
        }
    }
}

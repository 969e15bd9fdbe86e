//! Secure aggregation in whole runs: the model is that of a plain run, whoever is lost.

use crate::common::{digests, direct, inline, quadratic};
use hcddl::measure::outcome::{RunnerKind, SimOptions};
use hcddl::node::Reason;
use hcddl_domain::sweep;

const DIGITS: &str = "topology: flat(5)\nmodel: {name: mlp, hidden: [16]}\nevaluation: {every: 0}\n";

fn text(policy: &str, secure: &str) -> String {
    format!("{DIGITS}training: {{rounds: 10}}\ntiers: {{global: {{policy: {policy}{secure}}}}}\n")
}

#[test]
#[ignore = "gate: takes many seconds"]
fn the_model_is_that_of_a_plain_run() {
    let policies = ["sync", "fedavg", "{name: fedavg, clients: 4}", "fedadam", "local_sgd"];
    for (policy, scheme) in sweep::sample(
        5,
        policies.iter().flat_map(|policy| ["pairwise", "coded"].map(|scheme| (policy, scheme))),
    ) {
        let plain = inline(&text(policy, "")).run();
        let case = inline(&text(policy, &format!(", secure: {{scheme: {scheme}}}")));
        let hidden = case.run();
        assert_eq!(hidden.summary.reason, Reason::Rounds, "{}", case.line);
        let values = |result: &hcddl::sim::RunResult| result.model.values().unwrap().to_vec();
        let apart =
            values(&plain).iter().zip(values(&hidden)).map(|(a, b)| (a - b).abs()).fold(0.0, f32::max);
        assert!(apart < 1e-4, "{apart}: {}", case.line);
        assert_eq!(hidden.summary.lost_updates, 0, "{}", case.line);
        let actors = SimOptions { threads: 2, runner: RunnerKind::Actors, ..SimOptions::default() };
        assert_eq!(digests(&hidden), digests(&case.run_with(&actors)), "{}", case.line);
    }
}

/// Seven workers, of which some crash, come back, leave and join at different moments.
#[test]
#[ignore = "gate: takes many seconds"]
fn runs_go_on_without_who_is_lost() {
    for seed in 1..=sweep::size(2, 16) {
        let scheme = if seed % 2 == 0 { "coded" } else { "pairwise" };
        let case = quadratic(&format!(
            "seed: {seed}\ntopology: flat(7)\ntraining: {{rounds: 40}}\n\
             tiers: {{global: {{policy: fedavg, secure: {{threshold: 0.6, scheme: {scheme}}}}}}}\n\
             devices: {{workers: fixed(20ms), servers: instant, heterogeneity: 'uniform(1, 3)'}}\n\
             network: {{lan: {{latency: 'uniform(1ms, 9ms)', rate: 10mbit}}}}\n\
             faults: {{detection: 30ms, events: [{{at: 100ms, crash: worker1}}, {{at: 333ms, crash: worker2}}, {{at: 400ms, restart: worker1}}, \
             {{at: 555ms, leave: worker3}}, {{at: 700ms, restart: worker2}}, {{at: 901ms, join: worker3}}]}}\n"
        ));
        assert_eq!(case.run().summary.reason, Reason::Rounds, "{}", case.line);
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn lost_messages_are_sent_again() {
    for seed in 1..=5 {
        let case = quadratic(&format!(
            "seed: {seed}\ntopology: flat(5)\ntraining: {{rounds: 40}}\ntiers: {{global: {{policy: fedavg, secure: {{}}}}}}\n\
             faults: {{messages: [{{loss: 0.2, duplicate: 0.2}}]}}\nnetwork: {{resend_after: 50ms}}\n"
        ));
        let summary = case.run().summary;
        assert_eq!((summary.reason, summary.lost_updates), (Reason::Rounds, 0), "{}", case.line);
    }
}

#[test]
fn with_too_few_left_a_run_ends_with_the_reason() {
    let case = quadratic(
        "topology: flat(4)\ntraining: {rounds: 1000}\ntiers: {global: {policy: fedavg, secure: {threshold: 1.0}}}\n\
         faults: {detection: 10ms, events: [{at: 1s, crash: worker1}, {at: 2s, crash: worker2}]}\n\
         devices: {workers: fixed(100ms), servers: instant}\n",
    );
    let reason = case.run_with(&direct()).summary.reason;
    assert!(
        matches!(&reason, Reason::Stalled(why) if why.contains("secure aggregation")),
        "{reason}: {}",
        case.line
    );
}

/// Bytes and time are charged: 4 bytes a value, and a key, a share and more for each other child.
#[test]
fn hiding_costs_bytes_and_time() {
    let run = |secure: &str| inline(&format!("{}timing_only: true\n", text("fedavg", secure))).run().summary;
    let (plain, hidden) = (run(""), run(", secure: {}"));
    // Ten rounds of five children: keys 64, shares 4 x 84, opened 5 x 36, each with two heads of 128 bytes together.
    let more = 10 * 5 * (64 + 4 * 84 + 5 * 36 + 3 * 128);
    assert_eq!(hidden.bytes_up - plain.bytes_up, more);
    assert!(hidden.virtual_time_s > plain.virtual_time_s);
}

/// A local server is then inside two wrappers, each with a state of its own.
#[test]
#[ignore = "gate: takes many seconds"]
fn a_secure_server_continues_below_any_global_tier() {
    for (servers, traffic) in [(1, "relay"), (1, "overlay"), (2, "broadcast")] {
        let case = inline(&format!(
            "topology: {{name: tree, fanout: [2, 3], global_servers: {servers}}}\nmodel: linear\ntraining: {{rounds: 12}}\n\
             evaluation: {{every: 1}}\n\
             tiers: {{global: {{policy: fedavg, traffic: {traffic}}}, local: {{policy: fedavg, secure: {{}}}}}}\n"
        ));
        assert_eq!(case.repeats(10).summary.reason, Reason::Rounds, "{}", case.line);
    }
}

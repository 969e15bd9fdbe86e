//! A latency costs the same wherever it is written.

use super::{folder, number};
use hcddl::test::Sim;

fn sim(contention: &str, loss: f64) -> Sim {
    Sim::yaml(
        "{topology: flat(2), model: {name: mlp, hidden: [256, 256]}, timing_only: true, training: {rounds: 12},
          devices: {default: instant}, network: {lan: {latency: 1ms, bandwidth: 100Mbps}}}",
    )
    .set("network.contention", contention)
    .set("network.lan.loss", loss)
}

fn seconds(sim: Sim) -> f64 {
    sim.run().unwrap().summary.virtual_time_s
}

const MODELS: [&str; 4] = ["tcp", "{name: tcp, resolution: packets}", "fair_share", "none"];

#[test]
fn a_constant_delay_takes_the_same_time_from_every_source() {
    let sources = [
        ("injections", "[{where: all, replace: 50ms}]"),
        ("injections", "[{where: lan, add: 49ms}]"),
        ("injections", "[{where: all, scale: 50}]"),
        ("traces", "[{where: workers, records: [{at: 0s, latency: 50ms}]}]"),
        (
            "network.latencies",
            "{rows: [[0ms, 50ms, 50ms], [50ms, 0ms, 50ms], [50ms, 50ms, 0ms]], round_trip: false}",
        ),
    ];
    for contention in MODELS {
        for loss in [0.0, 0.005] {
            let own = seconds(sim(contention, loss).latency("lan", "50ms"));
            for (key, value) in sources {
                let time = seconds(sim(contention, loss).set(key, value));
                assert!(
                    (time / own - 1.0).abs() < 0.05,
                    "{contention}, loss {loss}, {value}: {time} s, not {own} s"
                );
            }
        }
    }
}

#[test]
fn an_open_connection_follows_an_injection_that_begins_or_ends() {
    for contention in MODELS {
        let with = |when: &str| {
            seconds(sim(contention, 0.005).inject(&format!("{{where: all, add: 99ms, {when}}}")))
        };
        let always = with("from: 0s");
        assert!(with("from: 100ms") > 0.6 * always, "{contention}");
        assert!(with("until: 100ms") < 0.4 * always, "{contention}");
    }
}

#[test]
fn a_run_of_0_3_0_keeps_its_round_trips() {
    let farms = folder(
        "{topology: flat(2), model: mlp, training: {rounds: 5}, injections: [{where: all, add: 50ms}]}",
    );
    farms.train("sim", "run", &[]);
    let mut provenance = farms.json("run/provenance.json");
    provenance["revision"] = 4.into();
    crate::sites::write(&farms.path("run/provenance.json"), provenance.to_string());
    // The digest that release 0.3.0 gives.
    farms.run(&["replay", "run"], false, &["trace: 4fa8a930bd2728658122ed8393af6299"]);
}

#[test]
fn a_local_deployment_emulates_its_network_or_says_that_it_does_not() {
    let farms = folder(
        "{topology: flat(1), model: softmax, training: {rounds: 3},
          network: {contention: none, lan: {latency: 100ms, bandwidth: 200kbps}}}",
    );
    farms.train("sim", "simulated", &[]);
    farms.run(&["deploy", "s.yml", "--local", "--out", "plain"], true, &["ignores the links of `network`"]);
    let emulated = ["deploy", "s.yml", "--local", "--out", "emulated", "--set=deploy.emulate_network=true"];
    farms.run(&emulated, true, &["packet loss"]);
    let time = |run: &str| number(&farms.json(&format!("{run}/summary.json"))["virtual_time_s"]);
    // Latency and bandwidth each make half of the time. A busy machine can only add to it.
    assert!(time("emulated") > 0.95 * time("simulated"));
    farms.run(&["replay", "emulated"], true, &[]);
}

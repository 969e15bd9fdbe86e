//! Users' policies in Rust. `twins.rs` is a program of its own, which Python's tests compare with their classes.

#[allow(dead_code, reason = "the guide's program, with its `main`")]
mod damped;
mod decisions;
mod rules;

use hcddl::test::Sim;

fn flat() -> Sim {
    Sim::yaml("{topology: flat(4), learner: {name: quadratic, dimensions: 4}, training: {rounds: 6, local: {steps: 2}}}")
        .set("devices", "{workers: fixed(10ms), slowdown: {worker1: 3}}")
}

fn tree() -> Sim {
    flat().set("topology", "{name: tree, fanout: [2, 2]}").set("tiers.local.policy", "fedavg")
}

#[track_caller]
fn assert_fails(sim: Sim, expected: &str) {
    let error = sim.run().map(drop).expect_err(expected).to_string();
    assert!(error.contains(expected), "{error}");
}

#[track_caller]
fn assert_same_model(one: Sim, other: Sim) {
    let [one, other] = [one, other].map(|sim| sim.run().unwrap().weights);
    assert!(
        !one.is_empty() && one.iter().zip(&other).all(|(a, b)| (a - b).abs() < 1e-5),
        "{one:?} {other:?}"
    );
}

#[test]
fn the_guide_shows_the_tested_program() {
    assert!(include_str!("../../docs/how-to/write-a-policy.md").contains(include_str!("damped.rs")));
}

//! A robust aggregator keeps its minimum, or the run says that it did not.

use super::findings::flat;
use super::kinds;
use hcddl::test::{FindingKind, Sim};

fn defended(policy: &str) -> Sim {
    let tier = format!("{{policy: {policy}, aggregator: median}}");
    flat().set("topology", "flat(4)").set("tiers.global", tier).latency("lan", "lognormal(10ms, 0.7)")
}

fn without_two(policy: &str) -> Sim {
    defended(policy).set("faults.detection", "5ms").crash("worker1", "100ms").crash("worker2", "100ms")
}

#[test]
fn timeouts_and_failures_shrink_no_round_below_the_minimum() {
    for policy in [
        "{name: fedavg, timeout: 1ms}",
        "{name: fedprox, timeout: 1ms}",
        "deadline(1ms)",
        "fedavg(3)",
        "{name: sync, backup: 1}",
        "hierfavg",
    ] {
        for sim in [
            defended(policy),
            defended(policy).set("faults.dropout", 0.3),
            without_two(policy).restart("worker1", "2s").restart("worker2", "2s"),
        ] {
            let sizes =
                Vec::from_iter(sim.run().unwrap().commits.iter().map(|commit| commit.contributors.len()));
            assert!(sizes.len() == 20 && sizes.iter().all(|size| *size >= 3), "{policy}: {sizes:?}");
        }
    }
}

#[test]
fn a_local_server_keeps_it_too() {
    let tiers =
        "{global: {policy: fedasync}, local: {policy: {name: fedavg, timeout: 1ms}, aggregator: median}}";
    let sim = defended("fedavg")
        .set("topology", "{name: tree, fanout: [2, 4]}")
        .set("tiers", tiers)
        .set("faults.dropout", 0.3);
    assert!(
        sim.run().unwrap().commits.iter().all(|commit| commit.node.0 == 0 || commit.contributors.len() >= 3)
    );
    sim.explore(4).unwrap();
}

#[test]
fn too_few_clients_end_the_run_with_the_aggregators_name() {
    let error = without_two("fedavg").run().unwrap_err().to_string();
    assert!(error.contains("`median`, which needs 3 clients"), "{error}");
}

#[test]
fn a_policy_that_does_not_wait_draws_a_finding() {
    assert!(kinds(&defended("fedasync").run().unwrap()).contains(&FindingKind::SmallCommits));
}

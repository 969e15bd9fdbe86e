//! Each finding, beside a run that must not have it.

use super::kinds;
use hcddl::test::FindingKind::{NotLearned, SilentClients, StrandedWorkers, UnusedInjection, UnusedUpdates};
use hcddl::test::Sim;

pub fn flat() -> Sim {
    Sim::yaml(
        "{topology: flat(8), learner: {name: quadratic, dimensions: 4}, training: {rounds: 20}, devices: {workers: fixed(10ms)}}",
    )
}

fn tree() -> Sim {
    flat()
        .set("topology", "{name: tree, fanout: [2, 4]}")
        .set("tiers", "{global: {policy: fedavg}, local: {policy: fedasync}}")
}

#[test]
fn clients_that_never_contribute_are_named() {
    let sim = flat().set("tiers.global.policy", "fedasync").latency("lan", "1s");
    assert_eq!(kinds(&sim.run().unwrap()), []);
    let run = sim.set("hosts.hub.nodes", "[global, worker1]").run().unwrap();
    assert!(
        kinds(&run).contains(&SilentClients) && run.warnings.concat().contains("7 of 8 workers"),
        "{:?}",
        run.warnings
    );
    let distant =
        tree().set("tiers.global.policy", "fedasync").inject("{where: local2, add: 1h}").run().unwrap();
    assert!(
        distant.warnings.concat().contains("1 of 2 local servers got work and never contributed (`local2`)")
    );
    let sampled = flat()
        .set("topology", "flat(200)")
        .set("tiers.global.policy", "{name: fedbuff, k: 2, concurrency: 8}");
    assert!(!kinds(&sampled.run().unwrap()).contains(&SilentClients));
}

#[test]
fn workers_without_their_server_are_counted() {
    let broken = tree().set("faults.detection", "5ms").crash("local2", "50ms");
    assert!(kinds(&broken.run().unwrap()).contains(&StrandedWorkers));
    assert_eq!(kinds(&broken.restart("local2", "60ms").run().unwrap()), []);
    let cut = tree().set("faults.detection", "5ms").fault("{at: 50ms, link_down: [global, local2]}");
    assert!(kinds(&cut.run().unwrap()).contains(&StrandedWorkers));
    assert_eq!(kinds(&cut.fault("{at: 60ms, link_up: [global, local2]}").run().unwrap()), []);
}

#[test]
fn an_update_that_an_aggregator_discards_is_no_contribution() {
    let sim = Sim::yaml(
        "{topology: flat(12), model: softmax, training: {rounds: 5}, tiers: {global: {policy: fedavg}}}",
    )
    .set("attacks", "[{attack: sign_flip(9), by: [worker1]}]");
    for aggregator in ["krum", "multi_krum", "three_sigma", "bulyan"] {
        let run = sim.clone().set("tiers.global.aggregator", aggregator).run().unwrap();
        let attacker = run.participation.workers["worker1"];
        assert_eq!((attacker.contributions, attacker.rejected, kinds(&run)), (0, 5, vec![]), "{aggregator}");
    }
}

#[test]
fn a_known_cause_replaces_the_advice_about_the_learning_rate() {
    let sim = Sim::yaml(
        "{topology: flat(4), model: softmax, training: {rounds: 5}, devices: {workers: fixed(10ms)}}",
    );
    let zeno = sim.clone().set("tiers.global", "{policy: {name: fedavg, timeout: 200ms}, aggregator: zeno}");
    assert_eq!(kinds(&zeno.run().unwrap()), []);
    let run = zeno.set("devices.slowdown.worker1", 99).run().unwrap();
    assert_eq!(kinds(&run), [SilentClients, UnusedUpdates, NotLearned]);
    assert_eq!(run.participation.workers["worker2"].rejected, 5);
    assert!(!run.warnings.concat().contains("learning rate"));
    assert!(
        sim.set("tiers.global.optimizer", "sgd(1e-9)")
            .run()
            .unwrap()
            .warnings
            .concat()
            .contains("learning rate")
    );
}

#[test]
fn a_test_fails_if_a_fault_fires_in_none_of_its_runs() {
    let sim = flat().latency("lan", "uniform(1ms, 9ms)");
    for (unfired, name) in [
        (sim.clone().crash("worker2", "1h"), "crash: worker2"),
        (sim.clone().set("faults.messages", "[{loss: 0.5, from: 1h}]"), "faults.messages.0"),
        (sim.clone().fault("{at: 1ms, partition: [[worker1], [worker2]]}"), "cut no link"),
        (sim.clone().set("faults.dropout", 1e-9), "faults.dropout"),
    ] {
        for error in
            [unfired.run().unwrap_err(), unfired.seeds(1..3).unwrap_err(), unfired.explore(2).unwrap_err()]
        {
            assert!(error.to_string().contains(name), "{error}");
        }
    }
    let [a, b] = [1, 2].map(|seed| sim.clone().seed(seed).run().unwrap().summary.virtual_time_s);
    let sometimes =
        sim.clone().fault(&format!("{{at: {:.6}s, slow_down: {{node: worker1, factor: 2}}}}", (a + b) / 2.0));
    assert_eq!(sometimes.seeds([1, 2]).unwrap().iter().filter(|run| kinds(run).is_empty()).count(), 1);
    let run = sim
        .inject("{where: worker1, add: 1ms}")
        .inject("{where: worker2, add: 1ms, from: 1h}")
        .run()
        .unwrap();
    assert_eq!((kinds(&run), run.findings[0].subject.as_str()), (vec![UnusedInjection], "injections.1"));
}

#[test]
fn a_bound_on_staleness_holds_at_every_tier() {
    let sim = tree().latency("lan", "uniform(1ms, 2ms)");
    let found = sim.explore(2).unwrap();
    assert!(found.staleness_max == 0 && found.staleness_max_by_tier["local"] >= 3);
    let bounded = sim.set("expect.staleness_mean_max", 1);
    for error in [bounded.run().unwrap_err(), bounded.explore(1).unwrap_err()] {
        assert!(error.to_string().contains("mean staleness at the local tier"), "{error}");
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn shipped_scenarios_have_only_the_findings_that_they_announce() {
    // Those in subfolders need downloads, and train for minutes.
    for path in
        crate::common::scenarios().into_iter().filter(|path| path.parent().unwrap().ends_with("scenarios"))
    {
        let is_announced = std::fs::read_to_string(&path).unwrap().contains("the run warns");
        let run = Sim::file(&path).run().unwrap();
        assert_eq!(
            kinds(&run),
            Vec::from_iter(is_announced.then_some(SilentClients)),
            "{path:?}: {:?}",
            run.warnings
        );
    }
}

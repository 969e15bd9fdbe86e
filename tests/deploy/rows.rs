//! Every rule of servers and every algorithm of peers as processes, and peers whose links come and go.

use super::{Registry, Run, slow_peers};
use hcddl_domain::sweep;
use std::sync::Mutex;
use std::time::Duration;

/// The digest of the weights of a simulation.
fn simulated(text: &str) -> String {
    let written = hcddl::scenario::parse("scenario.yml", text, &[]).unwrap();
    let plan =
        hcddl::scenario::resolve(&written, &Registry::default()).unwrap_or_else(|e| panic!("{text}\n{e}"));
    super::simulate(&plan, &Registry::default(), written.learner(&plan, &Registry::default()).unwrap())
        .summary
        .weight_digest
}

/// Deploys a run and executes it again. Where time decides nothing, its weights are those of its simulation.
fn deployed(text: &str) {
    let expected = simulated(text);
    let run = Run::new(text);
    run.wait(run.start_all());
    let summary = run.gather().summary;
    assert!(run.replayed() >= summary.commits, "{text}\n{}", run.logs());
    let slow = "injections: [{where: all, add: 'uniform(0ms, 900ms)'}, {where: 1, slow_down: 1000000}]\n";
    let first = &run.plan.nodes.last().unwrap().name;
    // Which updates are added up before others is a matter of time, and so is their rounding.
    if !text.contains("overlay")
        && simulated(&format!("{text}{}", slow.replace("where: 1", &format!("where: {first}")))) == expected
    {
        assert_eq!(summary.weight_digest, expected, "{text}\n{}", run.logs());
    }
}

/// Two at a time; tells all that fail.
fn all(texts: Vec<String>) {
    let texts: Vec<String> = sweep::sample(4, texts).collect();
    let (left, failed) = (Mutex::new(texts), Mutex::new(Vec::new()));
    let next = || left.lock().unwrap().pop();
    let work = || {
        while let Some(text) = next() {
            if std::panic::catch_unwind(|| deployed(&text)).is_err() {
                failed.lock().unwrap().push(text);
            }
        }
    };
    std::thread::scope(|scope| (0..2).for_each(|_| _ = scope.spawn(work)));
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "see above:\n{}", failed.join("\n"));
}

/// Outputs of a convolution, and pieces of masks for many children, are longer than the model.
#[test]
fn messages_that_are_longer_than_the_model_are_deployed() {
    let split = |how: &str, layers: &str| {
        format!(
            "topology: flat(2)\nmodel: {{name: layers, layers: [{layers}, relu, linear(classes)]}}\n\
             training: {{rounds: 2, batch: 400, split: {how}, local: {{steps: 1}}}}\n"
        )
    };
    all(vec![
        split("together(1)", "'conv2d(8, 3)'"),
        split("u_shaped", "linear(2), linear(100)"),
        split("columns", "linear(8)"),
        "topology: flat(11)\nmodel: {name: mlp, hidden: [32]}\ntraining: {rounds: 1}\n\
         tiers: {global: {policy: fedavg, secure: {scheme: coded, threshold: 0.51}}}\n"
            .to_owned(),
    ]);
}

#[test]
#[ignore = "gate: a real deployment"]
fn every_policy_is_deployed() {
    let text = |name: &str| {
        format!(
            "name: {name}\ntopology: flat(3)\nmodel: softmax\ntraining: {{rounds: 6, batch: 16}}\n\
             tiers: {{global: {{policy: {name}}}}}\n"
        )
    };
    all(Registry::default().policies.rows().iter().map(|row| text(row.name)).collect());
}

/// What liars agree on is decided in the server's process, what one makes of its samples and updates in its own.
#[test]
fn lies_and_privacy_are_deployed() {
    let text = |name: &str, more: &str| {
        format!(
            "name: {name}\ntopology: flat(4)\nmodel: softmax\n{more}\ntiers: {{global: {{policy: sync, fold: median}}}}\n"
        )
    };
    let rounds = "training: {rounds: 6, batch: 16}\nattacks: [{attack: backdoor(1), by: worker1}";
    all(vec![
        text(
            "liars",
            &format!("{rounds}, {{attack: alie(2), by: worker2}}, {{attack: noise(0.1), by: worker3}}]"),
        ),
        text("private", "training: {rounds: 6, batch: 16, privacy: {noise: 0.5}}\ndeploy: {noise: seeded}"),
        "name: secure\ntopology: flat(4)\nmodel: softmax\ntraining: {rounds: 6, batch: 16}\n\
         tiers: {global: {policy: fedavg, secure: {}}}\n"
            .to_owned(),
        text(
            "budget",
            "training: {rounds: 60, batch: 64, privacy: {noise: 1.0, epsilon: 3}}\ndeploy: {noise: seeded}",
        ),
    ]);
}

/// Networks that workers and servers share, and models that several servers hold.
#[test]
#[ignore = "gate: a real deployment"]
fn parts_are_deployed() {
    let split = |how: &str| {
        format!(
            "name: {how}\ntopology: flat(3)\nmodel: mlp\ntraining: {{rounds: 5, batch: 64, split: {{name: {how}{}}}}}\n",
            if how == "columns" { "" } else { ", layers: 1" }
        )
    };
    let servers = |name: &str, topology: &str, policy: &str| {
        format!(
            "name: {name}\ntopology: {{{topology}}}\nmodel: mlp\ntraining: {{rounds: 12, batch: 16}}\nevaluation: {{every: 5}}\n\
             tiers: {{global: {{policy: {policy}, whole_below: 100}}}}\n"
        )
    };
    let flat = "name: flat, workers: 3, servers: 3";
    all(vec![
        split("turns"),
        split("u_shaped").replace("model: mlp", "model: {name: mlp, hidden: [16, 16]}"),
        split("together"),
        split("columns"),
        servers("rounds", flat, "fedavg, compression: {up: top_k(0.1), down: fp16}"),
        servers("asynchronous", flat, "async"),
        servers("sliced", flat, "sync")
            .replace("batch: 16", "batch: 16, overlap: true")
            .replace("whole_below: 100", "fold: mean")
            .replace("model: mlp", "model: {name: mlp, hidden: [16, 16]}"),
        "name: alone\ntopology: flat(3)\nmodel: {name: mlp, hidden: [16, 16]}\ntraining: {rounds: 12, batch: 16, overlap: true}\ntiers: {global: {policy: sync}}\n"
            .to_owned(),
        "name: buckets\ntopology: ring(3)\nmodel: {name: mlp, hidden: [16, 16]}\ntraining: {rounds: 12, batch: 16, overlap: true}\npeers: {algorithm: ring_all_reduce}\n"
            .to_owned(),
        "name: relay\ntopology: flat(4)\nmodel: mlp\ntraining: {rounds: 12, batch: 16}\ntiers: {global: {policy: sync, traffic: relay}}\n"
            .to_owned(),
        "name: overlay\ntopology: flat(4)\nmodel: mlp\ntraining: {rounds: 12, batch: 16}\ntiers: {global: {policy: fedavg, traffic: overlay}}\n"
            .to_owned(),
        servers("datagrams", "name: flat, workers: 3", "async, compression: {up: {name: dgt, share: 0.3, block: 128}}"),
        servers("background", flat, "fedavg, compression: {up: {name: dgt, share: 0.3, block: 128, rest: background, patience: 60s}}"),
        servers("parties", "name: tree, fanout: [2, 2], global_servers: 2", "sync"),
    ]);
}

#[test]
#[ignore = "gate: a real deployment"]
fn every_peer_algorithm_is_deployed() {
    let registry = Registry::default();
    let text = |name: &str, topology: &str| {
        format!(
            "name: {name}\ntopology: {topology}\nmodel: softmax\ntraining: {{rounds: 6, batch: 16}}\n\
             peers: {{algorithm: {name}}}\n"
        )
    };
    // Some need more links than a ring has.
    let legal = |text: &String| {
        let written = hcddl::scenario::parse("scenario.yml", text, &[]).unwrap();
        hcddl::scenario::resolve(&written, &registry).is_ok()
    };
    let row = |name| ["ring(4)", "complete(4)"].map(|graph| text(name, graph)).into_iter().find(legal);
    all(registry.peers.rows().iter().map(|peer| row(peer.name).expect(peer.name)).collect());
}

/// What is said to a neighbour that is not there yet is said again: who has finished alone does not wait for ever.
#[test]
fn a_peer_that_starts_late_hears_who_has_finished() {
    let text = "name: late\ntopology: ring(4)\nmodel: softmax\ntraining: {rounds: 6, batch: 16}\npeers: {algorithm: local}\n";
    let run = Run::new(text);
    let mut children: Vec<_> = ["peer1", "peer2", "peer3"].map(|name| run.start(name)).into();
    std::thread::sleep(Duration::from_secs(2));
    children.push(run.start("peer4"));
    run.wait(children);
}

/// The last peer drives from one end of a line to the other and back, so that links are made and cut while it runs.
const MOVING: &str = "{name: moving, radius: 1.5, tracks: [[[0, 0, 0]], [[0, 1, 0]], [[0, 2, 0]], \
                      [[0, 3, 0], [20, 0, 1], [40, 3, 0]]]}";

#[test]
#[ignore = "gate: a real deployment"]
fn links_come_and_go() {
    all(["dsgt(0.1)", "dinno", "d_psgd"]
        .map(|algorithm| {
            format!(
                "name: moving\ntopology: {MOVING}\nmodel: softmax\ntraining: {{rounds: 40, batch: 16}}\n\
                 peers: {{algorithm: {algorithm}}}\n"
            )
        })
        .into());
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_killed_peer_comes_back_to_a_moving_graph() {
    let run = slow_peers("dsgt(0.1)", MOVING, 150);
    run.strike("peer2", ("peer1", 30), Duration::from_millis(1500));
    assert!(run.replayed() > 0, "{}", run.logs());
    assert!(run.gather().summary.commits >= 150, "{}", run.logs());
}

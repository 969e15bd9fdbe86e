//! The same scenario and seeds give the same trace and the same weights: over runs, threads, runners, processes
//! and build profiles. Another interleaving moves events and nothing else.

use crate::common::{Case, digests, direct, file, inline, scenario, scenarios};
use hcddl::domain::NodeId;
use hcddl::domain::digest::of_values;
use hcddl::measure::outcome::{RunnerKind, SimOptions};
use hcddl::node::Train;
use hcddl::node::work::UpdateKind;
use hcddl_domain::sweep;
use std::path::Path;
use std::process::Command;

const MATRIX: [(usize, RunnerKind); 5] = [
    (1, RunnerKind::Actors),
    (2, RunnerKind::Actors),
    (4, RunnerKind::Actors),
    (1, RunnerKind::Direct),
    (4, RunnerKind::Direct),
];

/// Runs a case in every way and expects one pair of digests; returns it.
fn same_in_every_way(case: &Case) -> (String, String) {
    let first = digests(&case.run_with(&direct()));
    for (threads, runner) in MATRIX {
        let options = SimOptions { threads, runner, ..SimOptions::default() };
        let again = digests(&case.run_with(&options));
        assert_eq!(again, first, "trace and weights with {threads} threads, {runner:?}: {}", case.line);
    }
    first
}

/// Cut short; `hcddl/` trains LeNet on Fashion-MNIST, which is not part of the crate.
fn short(path: &Path, more: &[&str]) -> Case {
    let name = path.file_stem().expect("a file").to_string_lossy().into_owned();
    let rounds = match name.as_str() {
        "quickstart" | "ten_thousand_workers" => "2",
        "three_tier" => "4",
        "faults" => "40",
        _ => "16",
    };
    let rounds = format!("training.rounds={rounds}");
    let mut sets = vec![rounds.as_str()];
    sets.extend(more);
    scenario(path, &sets)
}

fn sampled_scenarios() -> impl Iterator<Item = std::path::PathBuf> {
    // This one takes longer than all others together.
    sweep::sample(3, scenarios())
        .filter(|path| sweep::is_full() || !path.ends_with("ten_thousand_workers.yml"))
}

fn is_hcddl(path: &Path) -> bool {
    path.parent().is_some_and(|folder| folder.ends_with("hcddl"))
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_scenario_is_the_same_over_runs_threads_and_runners() {
    for path in sampled_scenarios() {
        if is_hcddl(&path) {
            let digits = ["data=digits", "model=mlp", "training.shard_limit=200"];
            same_in_every_way(&short(&path, &digits));
        } else {
            same_in_every_way(&short(&path, &[]));
        }
    }
}

#[test]
fn every_scenario_is_the_same_timing_only() {
    let digits = ["data=digits", "model=mlp", "training.shard_limit=200"];
    for path in sampled_scenarios() {
        let mut case = short(&path, if is_hcddl(&path) { &digits } else { &[] });
        // Not by `--set`: a scenario that expects an accuracy refuses it.
        case.plan.timing_only = true;
        let first = digests(&case.run_with(&direct()));
        let options = SimOptions { threads: 2, runner: RunnerKind::Actors, ..SimOptions::default() };
        assert_eq!(digests(&case.run_with(&options)), first, "{}", case.line);
    }
}

#[test]
#[ignore = "needs data: fashion_mnist in HCDDL_DATA"]
fn fashion_mnist_is_the_same_over_threads_and_runners() {
    for path in scenarios().into_iter().filter(|path| is_hcddl(path)) {
        let case = short(&path, &["training.rounds=4"]);
        let first = digests(&case.run_with(&direct()));
        let options = SimOptions { threads: 4, runner: RunnerKind::Actors, ..SimOptions::default() };
        assert_eq!(digests(&case.run_with(&options)), first, "{}", case.line);
    }
}

/// Digest of the initial model, samples and first gradient of every node.
fn beginnings(case: &Case) -> (String, Vec<(usize, String)>) {
    let init = case.learner.init(case.plan.seeds.init);
    let model = hcddl::domain::Params::new(init.clone());
    let nodes = (0..case.plan.nodes.len() as u32).map(NodeId);
    let shards = nodes.filter(|id| case.plan.nodes[id.index()].shard.is_some()).map(|id| {
        let job = Train::new(model.clone(), 1, UpdateKind::Gradient);
        let trained = case.learner.train(id, &job).unwrap_or_else(|error| panic!("{}: {error}", case.line));
        let gradient = of_values(trained.tensor.values().expect("values")).to_string();
        (case.learner.shard_len(id), gradient)
    });
    (of_values(&init).to_string(), shards.collect())
}

#[test]
fn another_interleaving_moves_events_but_neither_data_nor_model() {
    for name in ["quickstart", "gossip", "faults", "straggler", "three_tier"] {
        let path = file(&format!("scenarios/{name}.yml"));
        let (one, other) = (short(&path, &[]), short(&path, &["seeds.interleaving=77"]));
        assert_eq!(beginnings(&one), beginnings(&other), "{}", other.line);
        let (a, b) = (one.run(), other.run());
        assert_ne!(a.summary.trace_digest, b.summary.trace_digest, "{}", other.line);
        let data = short(&path, &["seeds.data=77"]);
        assert_eq!(beginnings(&one).0, beginnings(&data).0, "{}", data.line);
        assert_ne!(beginnings(&one).1, beginnings(&data).1, "{}", data.line);
        let init = short(&path, &["seeds.init=77"]);
        assert_ne!(beginnings(&one).0, beginnings(&init).0, "{}", init.line);
    }
}

/// With barriers everywhere the weights do not depend on who arrives first.
#[test]
fn a_synchronous_run_has_the_same_weights_whatever_the_interleaving() {
    for name in ["three_tier", "ring", "gossip", "hcddl/flat_sync", "hcddl/2x2_sync_sync"] {
        let path = file(&format!("scenarios/{name}.yml"));
        let digits = ["data=digits", "model=mlp", "training.shard_limit=200", "devices.heterogeneity=none"];
        let mut traces = std::collections::BTreeSet::new();
        let mut weights = std::collections::BTreeSet::new();
        for seed in ["1", "2", "3"] {
            let seed = format!("seeds.interleaving={seed}");
            let mut sets: Vec<&str> = if is_hcddl(&path) { digits.to_vec() } else { vec![] };
            sets.push(&seed);
            let (trace, digest) = digests(&short(&path, &sets).run());
            traces.insert(trace);
            weights.insert(digest);
        }
        assert_eq!((traces.len(), weights.len()), (3, 1), "traces and weights of 3 interleavings: {name}");
    }
}

/// A process of its own, with other threads and runner, from the program that users run.
#[test]
fn two_processes_agree() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |out: &str, threads: &str, runner: &str| -> (String, String) {
        let output = Command::new(env!("CARGO_BIN_EXE_hcddl"))
            .args(["sim", "--json", "--set", "training.rounds=4", "--threads", threads, "--runner", runner])
            .args(["--out", out])
            .arg(file("scenarios/quickstart.yml"))
            .current_dir(folder.path())
            .output()
            .expect("the program starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let summary: serde_json::Value = serde_json::from_slice(&output.stdout).expect("a summary");
        let digest = |key: &str| summary[key].as_str().expect("a digest").to_owned();
        (digest("trace_digest"), digest("weight_digest"))
    };
    let first = run("a", "1", "direct");
    assert_eq!(run("b", "4", "actors"), first);
    let case = scenario(&file("scenarios/quickstart.yml"), &["training.rounds=4"]);
    assert_eq!(digests(&case.run()), first, "in this process: {}", case.line);
}

/// Digests that were seen before: another machine, profile or compiler must see them too. A change that is meant
/// to move them updates this table and says why.
const GOLDEN: &[(&str, &str, &str)] = &[
    // Since several trains of TCP are on their way at once, moments have moved (but those of the ring), and no weights.
    ("quickstart", "4a3eec60abb4a240a94963789b6f5c04", "00d5a54108cdc55c37e16fca2b574700"),
    ("gossip", "0384d9613398c740f76e0582250ab0ac", "fd8d2a25082f4711c410c168be54dd1f"),
    ("ring", "569419cac8a1698c07626b119e0a52bf", "d60953520d1deb377fb8fdeec5ae59b5"),
    ("faults", "d5d35ce4b9b3fab1eb170bf9290fbbbf", "6b3888693c21e75684e87eda47be907e"),
];

/// The same under the models that were the default before, which are still there and have not moved.
const GOLDEN_BEFORE: &[(&str, &str, &str)] = &[
    ("quickstart", "35ef16e78894bf48b14698a2e85c7988", "be81735f60c4a8cedc044ec045c269ab"),
    ("gossip", "15fa061e900a9f0d194b2f1c95ec99ff", "fd8d2a25082f4711c410c168be54dd1f"),
    ("ring", "c2d5bfee12ab952aa1fed9481dd90fe5", "d60953520d1deb377fb8fdeec5ae59b5"),
    // Since a cell of WiFi is one medium that all its stations share, transfers of this one take longer.
    ("faults", "0e1ecc81371646f18b4b87191a2f2ed5", "7944166ef4f5f49ae893bbdad4614146"),
];

fn digests_are(golden: &[(&str, &str, &str)], sets: impl Fn(&str) -> Vec<&'static str>) {
    let run = |name| digests(&short(&file(&format!("scenarios/{name}.yml")), &sets(name)).run());
    let seen: Vec<(&str, (String, String))> = golden.iter().map(|(name, _, _)| (*name, run(name))).collect();
    let seen: Vec<(&str, &str, &str)> = seen.iter().map(|(n, (t, w))| (*n, t.as_str(), w.as_str())).collect();
    assert_eq!(seen, golden, "name, trace, weights");
}

#[test]
fn digests_are_those_of_every_machine() {
    digests_are(GOLDEN, |_| Vec::new());
    let by_packets = ("faults", "e739a4a44bf896d0c085113cd6ae96ab", "7944166ef4f5f49ae893bbdad4614146");
    digests_are(&[by_packets], |_| vec!["network.contention={name: tcp, resolution: packets}"]);
}

#[test]
fn digests_of_the_models_before_have_not_moved() {
    digests_are(GOLDEN_BEFORE, |name| {
        let devices: &[&str] = match name {
            "quickstart" => {
                &["devices.workers={name: pi-4b, efficiency: 1}", "devices.servers={name: pc, efficiency: 1}"]
            }
            _ => &["devices.default={name: pi-4b, efficiency: 1}"],
        };
        [&["network.contention=fair_share"], devices].concat()
    });
}

/// From 4,096 nodes on the simulator looks ahead in its queues. These digests pin what it computes then;
/// TCP's own looking ahead has a test beside it.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn looking_ahead_in_a_large_run_changes_nothing() {
    let large = "timing_only: true\ntopology: {name: tree, fanout: [42, 100]}\nmodel: softmax\ntraining: {rounds: 2}\n\
         tiers:\n  global: {policy: fedavg}\n  \
           local: {policy: fedavg, compression: {up: {name: dgt, share: 0.5, block: 64, rest: background}}}\n\
         network: {lan: {rate: 100mbit, latency: 1ms, loss: 0.01}}\ndevices: {heterogeneity: lognormal(0.3)}\n\
         faults: {detection: 20ms, events: [{at: 10ms, crash: worker7}, {at: 90ms, restart: worker7}]}\n";
    let fluid = large.replace("network: {", "network: {contention: fair_share, ");
    assert_eq!(digests(&inline(&fluid).run()).0, "55cd848ff2d206affa598ddf7976b2ac");
    assert_eq!(digests(&inline(large).repeats(1)).0, "825718a5a482f8544777529ee53c017a");
}

/// Who is in which group depends on the threads. The digests are those of a program that computed every job by itself.
#[test]
fn groups_of_small_jobs_change_nothing() {
    let case = inline(
        "topology: flat(40)\ndata: digits\nmodel: {name: mlp, hidden: [24]}\ntraining: {rounds: 12, batch: 4, local: {steps: 1}}\n\
         tiers: {global: {policy: {name: fedavg, wait_for: 25, cancel: true}}}\n\
         attacks: [{attack: sign_flip, by: [worker3]}, {attack: backdoor, by: [worker5]}]\n\
         devices: {heterogeneity: lognormal(0.5)}\nnetwork: {contention: none}\n\
         faults: {detection: 1ms, events: [{at: 2ms, crash: worker7}, {at: 5ms, restart: worker7}]}\n",
    );
    let alone =
        ("d0da9d3655d12a77449e27a07d027c78".to_owned(), "3a3fc16cd4e9e30a41d9c43864f3dcc7".to_owned());
    assert_eq!(same_in_every_way(&case), alone);
    assert_eq!(digests(&case.repeats(3)), alone);
}

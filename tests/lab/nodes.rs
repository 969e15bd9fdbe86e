//! Real nodes: deployed runs have the weights of their simulation or are executed again to the bit, whatever happens to hosts and
//! cables.

use super::hosts::Lab;
use crate::common::{end_of, eventually};
use std::fs;
use std::process::Stdio;
use std::time::Duration;

impl Lab {
    /// Starts a deployed run, strikes once the root has committed so often, and waits for its end: whether the controller
    /// was content, and what was said.
    fn strike(&self, scenario: &str, commits: u64, blow: impl FnOnce(&Lab)) -> (bool, String) {
        let inventory = self.inventory();
        let log = fs::File::create(self.work.path().join("controller.txt")).unwrap();
        let mut controller = self
            .program(&["deploy", scenario, "-i", &inventory, "--out", "run"])
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap();
        let said = || fs::read_to_string(self.work.path().join("controller.txt")).unwrap_or_default();
        let has_reached =
            || ["global", "peer1"].iter().any(|node| self.progress("h1", node, "commits") >= commits);
        if !eventually(has_reached) {
            let _ = controller.kill().and_then(|()| controller.wait());
            panic!("the first node does not reach {commits} commits: {}", said());
        }
        blow(self);
        let status = end_of(&mut controller);
        let said = said() + &self.node_logs();
        (status.unwrap_or_else(|| panic!("the run does not end: {said}")).success(), said)
    }

    /// Executes the run again.
    fn replay(&self) {
        let said = self.hcddl(&["replay", "run"]);
        assert!(said.contains("have the digests of the run"), "{said}");
        assert!(!said.contains("not executed") && !said.contains("divergence"), "{said}");
    }
}

const SLOW: &str = "model: softmax\n\
    devices: {workers: {name: fixed, step_time: 10ms}, servers: instant}\n\
    deploy: {detection: 2s, heartbeat: 200ms, paced: true, checkpoint_every: 5}\n";

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn synchronous_runs_have_the_weights_of_their_simulation() {
    let lab = Lab::up(5);
    let flat = "name: flat\ntopology: flat(4)\nmodel: {name: mlp, hidden: [16]}\n\
                training: {rounds: 20, batch: 16}\ntiers: {global: {policy: sync}}\n";
    let tree = "name: tree\ntopology: {name: tree, servers: [{workers: 2}, {workers: 1}]}\nmodel: softmax\n\
                training: {rounds: 20, batch: 16}\ntiers: {global: {policy: sync}, local: {policy: sync}}\n\
                deploy: {placement: {local1: h2, local2: h2}}\n";
    for (name, text) in [("flat", flat), ("tree", tree)] {
        lab.write(&format!("{name}.yml"), text);
        let scenario = format!("{name}.yml");
        lab.hcddl(&["deploy", &scenario, "-i", &lab.inventory(), "--out", name]);
        lab.hcddl(&["sim", &scenario, "--out", &format!("{name}-sim"), "-q"]);
        let digest = |dir: &str| lab.summary(dir, "weight_digest");
        assert_eq!(digest(name), digest(&format!("{name}-sim")), "{name}");
        for host in ["h1", "h2", "h5"] {
            assert_eq!(lab.left_on(host), "", "{host}");
        }
    }
    // What a profile takes TCP's round trips from.
    let trace = fs::read_to_string(lab.work.path().join("flat/nodes/global/life0/trace.csv")).unwrap();
    let handshakes = trace.lines().filter(|row| row.starts_with("handshake,"));
    let mut others: Vec<_> = handshakes.filter_map(|row| row.split(',').nth(3)).collect();
    others.dedup();
    assert_eq!(others, ["1", "2", "3", "4"], "{trace}");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn asynchronous_runs_survive_what_happens_to_hosts_and_cables() {
    let lab = Lab::up(4);
    lab.write(
        "async.yml",
        &format!(
            "name: async\ntopology: flat(3)\ntraining: {{rounds: 1500, batch: 8}}\n\
             tiers: {{global: {{policy: async}}}}\n{SLOW}"
        ),
    );
    let (good, said) = lab.strike("async.yml", 100, |lab| {
        // A stalled worker: silent for longer than the detection, then there again.
        lab.signal("h2", "worker1", "-STOP");
        // A cable that is out for a moment, and is noticed by nobody.
        lab.lab(&["partition", "h1", "h3"]);
        std::thread::sleep(Duration::from_millis(700));
        lab.lab(&["heal"]);
        // A host without power, for good.
        lab.lab(&["crash", "h4"]);
        std::thread::sleep(Duration::from_millis(2500));
        lab.signal("h2", "worker1", "-CONT");
    });
    assert_eq!(lab.summary("run", "commits"), 1500);
    // It has all its commits, but the results of a host are missing, which is said and is not success.
    assert!(!good && said.contains("worker3 left no result"), "{said}");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn a_partition_in_mid_round_heals() {
    let lab = Lab::up(3);
    lab.write(
        "sync.yml",
        &format!(
            "name: sync\ntopology: flat(2)\ntraining: {{rounds: 300, batch: 8}}\n\
             tiers: {{global: {{policy: sync}}}}\n{SLOW}"
        ),
    );
    let (good, said) = lab.strike("sync.yml", 40, |lab| {
        lab.lab(&["partition", "h1", "h3"]);
        std::thread::sleep(Duration::from_secs(4));
        lab.lab(&["heal"]);
    });
    assert!(good, "{said}");
    assert_eq!(lab.summary("run", "commits"), 300);
    lab.replay();
}

/// Six workers whose updates nobody sees, on a host each; two of them are killed in mid run.
#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn secure_aggregation_goes_on_without_two_of_seven_hosts() {
    let lab = Lab::up(7);
    lab.write(
        "secure.yml",
        &format!(
            "name: secure\ntopology: flat(6)\ntraining: {{rounds: 40, batch: 8}}\n\
             tiers: {{global: {{policy: fedavg, secure: {{threshold: 0.6}}}}}}\n{SLOW}"
        ),
    );
    let (good, said) = lab.strike("secure.yml", 10, |lab| {
        lab.lab(&["crash", "h4"]);
        lab.lab(&["crash", "h6"]);
    });
    assert_eq!(lab.summary("run", "commits"), 40, "{said}");
    assert!(!good && said.contains("worker3 left no result"), "{said}");
}

/// Three peers, of which one drives around, so that links also come and go by themselves.
#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn peers_go_on_after_a_partition() {
    let lab = Lab::up(3);
    let tracks = "[[[0, 0, 0]], [[0, 1, 0]], [[0, 2, 0], [100, 0, 1], [200, 2, 0]]]";
    lab.write(
        "peers.yml",
        &format!(
            "name: peers\ntopology: {{name: moving, radius: 1.5, tracks: {tracks}}}\n\
             training: {{rounds: 300, batch: 8}}\npeers: {{algorithm: dsgt(0.1)}}\n{}",
            SLOW.replace(
                "{workers: {name: fixed, step_time: 10ms}, servers: instant}",
                "{default: {name: fixed, step_time: 10ms}}"
            )
        ),
    );
    let (good, said) = lab.strike("peers.yml", 40, |lab| {
        lab.lab(&["partition", "h1", "h3"]);
        std::thread::sleep(Duration::from_secs(4));
        lab.lab(&["heal"]);
    });
    assert!(good, "{said}");
    assert!(lab.summary("run", "commits").as_u64() >= Some(300), "{said}");
    lab.replay();
}

//! Trees: clusters that part from their root and come back.

use super::{TIERS, finishes, tree};
use crate::common::{inline, quadratic};
use hcddl::domain::{NodeId, Time};
use hcddl::node::Reason;

const TREE_FAULTS: &[(&str, &str)] = &[
    ("nothing", "events: []"),
    ("crash of a worker", "events: [{at: 203ms, crash: worker2}]"),
    ("crash of a local server", "events: [{at: 203ms, crash: local2}]"),
    ("restart of a local server", "events: [{at: 203ms, crash: local2}, {at: 400ms, restart: local2}]"),
    (
        "restart of a local server before its loss is noticed",
        "events: [{at: 203ms, crash: local2}, {at: 210ms, restart: local2}]",
    ),
    (
        "a local server and its worker",
        "events: [{at: 203ms, crash: local2}, {at: 210ms, crash: worker3}, {at: 400ms, restart: local2}]",
    ),
    ("restart of the root", "events: [{at: 203ms, crash: global}, {at: 400ms, restart: global}]"),
    (
        "restart of the root before its loss is noticed",
        "events: [{at: 203ms, crash: global}, {at: 210ms, restart: global}]",
    ),
    (
        "the wide line is cut",
        "events: [{at: 203ms, link_down: [global, local1]}, {at: 400ms, link_up: [global, local1]}]",
    ),
    ("loss and duplication", "messages: [{loss: 0.2, duplicate: 0.2}]"),
    (
        "the wide line is cut for a moment",
        "events: [{at: 203ms, link_down: [global, local1]}, {at: 230ms, link_up: [global, local1]}]",
    ),
    (
        "the wide line is cut again and again",
        "events: [{at: 203ms, link_down: [global, local1]}, {at: 300ms, link_up: [global, local1]}, \
      {at: 340ms, link_down: [global, local1]}, {at: 420ms, link_up: [global, local1]}, \
      {at: 430ms, link_down: [global, local1]}, {at: 600ms, link_up: [global, local1]}]",
    ),
    (
        "restart of the root behind a line that is cut",
        "events: [{at: 203ms, link_down: [global, local1]}, {at: 300ms, crash: global}, {at: 400ms, restart: global}, \
      {at: 600ms, link_up: [global, local1]}]",
    ),
    (
        "loss of a child that a new local server has not met yet",
        "events: [{at: 203ms, crash: local2}, {at: 400ms, restart: local2}, {at: 410ms, crash: worker4}, \
      {at: 600ms, restart: worker4}]",
    ),
    (
        "a cluster leaves and comes back",
        "events: [{at: 203ms, leave: local2}, {at: 204ms, leave: worker3}, {at: 204ms, leave: worker4}, \
      {at: 300ms, join: worker3}, {at: 350ms, join: local2}, {at: 390ms, join: worker4}]",
    ),
];

#[test]
fn every_mix_of_tiers_survives_every_fault() {
    for (root, local, uplink) in TIERS {
        for (_, faults) in TREE_FAULTS {
            finishes(&tree(root, local, uplink, faults));
        }
    }
}

/// Whoever was lost and is back contributes again: to end on the work of the others would be a cluster lost in silence.
#[test]
fn a_cluster_that_was_lost_contributes_again() {
    for (root, local, uplink) in TIERS {
        for (what, faults) in TREE_FAULTS {
            if !faults.contains("restart") && !what.contains("cut") {
                continue;
            }
            let text = tree(root, local, uplink, faults);
            let (_, log, line) = finishes(&text);
            for (i, node) in quadratic(&text).plan.nodes.iter().enumerate().filter(|(_, n)| n.parent == ROOT)
            {
                let late =
                    log.commits.iter().filter(|row| Some(row.node) == ROOT && row.at > Time(700_000_000));
                let mut contributors = late.flat_map(|row| &row.contributors);
                let some = contributors.any(|c| c.node.index() == i);
                assert!(some, "{what}: nothing of {} any more: {line}", node.name);
            }
        }
    }
}

const ROOT: Option<NodeId> = Some(NodeId(0));

/// Workers beside local servers under one root (HiPS), and a local server whose workers come late.
#[test]
fn workers_at_the_root_survive_faults() {
    for policy in ["sync", "async", "deadline(100ms)", "k_async(2)"] {
        for (_, faults) in TREE_FAULTS {
            let text = tree(policy, "sync", "", faults).replace(
                "topology: {name: tree, fanout: [2, 2]}",
                "topology: {name: tree, workers: 2, servers: [{workers: 2}, {workers: 2}]}",
            );
            finishes(&text);
        }
    }
    let late = "events: [{at: 203ms, join: worker3}, {at: 203ms, join: worker4}]";
    for (root, local, uplink) in TIERS {
        finishes(&tree(root, local, uplink, late));
    }
}

/// One cluster has lost all its workers, and the other one would train for ever while the root waits.
#[test]
fn a_run_ends_although_a_cluster_goes_on_alone() {
    let crashes = "events: [{at: 5ms, crash: worker1}, {at: 5ms, crash: worker2}]";
    let case = quadratic(&tree("fedavg", "fedasync", "push: every(4)", crashes));
    let reason = case.run_alone().summary.reason.to_string();
    assert!(
        reason.contains("the root makes no progress") && reason.contains("worker1, worker2 down"),
        "{reason}"
    );
}

/// Parts of a model have different lengths, and the parent's model comes while some are on their way.
#[test]
fn a_cluster_may_send_parts_of_a_model_and_not_wait_for_its_parent() {
    let case = inline(
        "topology: {name: tree, fanout: [2, 3]}\nmodel: {name: mlp, hidden: [16]}\ntraining: {rounds: 10, local: {steps: 3}}\n\
         devices: {heterogeneity: 'uniform(1, 4)'}\nevaluation: {every: 0}\n\
         tiers: {global: {policy: fedavg}, local: {policy: streaming_diloco, uplink: {wait: false}}}",
    );
    assert_eq!(case.run().summary.reason, Reason::Rounds, "{}", case.line);
}

/// Its new life got a model before its server had noticed the loss of the old one.
#[test]
fn who_asks_a_server_that_does_not_know_it_yet_is_not_forgotten() {
    let (_, log, line) = finishes(
        "topology: {name: tree, fanout: [2, 2]}\ntraining: {rounds: 200}\n\
         tiers: {global: {policy: sync}, local: {policy: esync(20ms)}}\n\
         network: {lan: {latency: 2ms}, wan: {latency: 20ms}}\ndevices: {default: fixed(10ms)}\n\
         faults: {detection: 46ms, events: [{at: 1ms, crash: worker1}, {at: 4ms, restart: worker1}]}",
    );
    let heard = log.commits.iter().flat_map(|row| &row.contributors).filter(|c| c.node == NodeId(3)).count();
    assert!(heard > 190, "worker1 has {heard} updates: {line}");
}

/// Its children keep what they know of the server's memory, so that has to survive a crash as well. (Of updates that get lost with the
/// server only they know; at this moment there are none.)
#[test]
fn a_local_server_remembers_what_its_children_count_on() {
    let loss = |policy: &str, faults: &str| {
        let (result, _, _) = finishes(&format!(
            "topology: {{name: tree, fanout: [1, 4]}}\n\
             training: {{rounds: 400, local: {{steps: 3}}, optimizer: {{lr: 0.05}}}}\n\
             tiers: {{global: {{policy: fedavg}}, local: {{policy: {policy}}}}}\n\
             network: {{lan: {{latency: 1ms}}, wan: {{latency: 1ms}}}}\ndevices: {{default: fixed(10ms)}}\n{faults}"
        ));
        result.summary.loss.unwrap()
    };
    let faults =
        "faults: {detection: 10ms, events: [{at: 110ms, crash: local1}, {at: 200ms, restart: local1}]}";
    for policy in ["scaffold", "feddyn(0.1)"] {
        let (with, without) = (loss(policy, faults), loss(policy, ""));
        assert!((with - without).abs() < 1e-3, "{policy}: {with} with a crash, {without} without");
    }
}

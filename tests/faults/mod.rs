//! Whatever goes wrong, a run ends, and for the reason it should. Every policy of the table meets every fault.

mod dropout;

use crate::common::{ENDLESS, Log, composition, direct, quadratic};
use hcddl::domain::work::UpdateKind;
use hcddl::node::Reason;
use hcddl::sim::RunResult;
use hcddl_domain::sweep;
use std::collections::BTreeSet;

/// Every policy with settings that reach its branches.
fn policies() -> Vec<&'static str> {
    hcddl::policy::trials().concat()
}

const NETWORK: &str = "network: {lan: {latency: 'uniform(5ms, 15ms)', rate: 10mbit}, resend_after: 100ms}";

const DEVICES: &str = "devices: {workers: fixed(20ms), servers: instant, heterogeneity: 'uniform(1, 2)'}";

const ROUNDS: u64 = 60;

/// A flat run of four workers with these faults.
fn flat(policy: &str, more: &str, faults: &str) -> String {
    format!(
        "topology: flat(4)\ntiers: {{global: {{policy: {policy}{more}}}}}\n\
         training: {{rounds: {ROUNDS}, local: {{steps: 1}}}}\n\
         {NETWORK}\n{DEVICES}\nfaults: {{detection: 50ms, {faults}}}"
    )
}

/// Two local servers with two workers each.
fn tree(root: &str, local: &str, uplink: &str, faults: &str) -> String {
    format!(
        "topology: {{name: tree, fanout: [2, 2]}}\n\
         tiers: {{global: {{policy: {root}}}, local: {{policy: {local}, uplink: {{{uplink}}}}}}}\n\
         training: {{rounds: {ROUNDS}, local: {{steps: 1}}}}\n\
         {NETWORK}\n{DEVICES}\nfaults: {{detection: 50ms, {faults}}}"
    )
}

/// Runs a small case, which must end by itself.
fn bounded(text: &str) -> (RunResult, Log, String) {
    let case = quadratic(text);
    let mut log = Log::default();
    let result =
        case.try_run(&direct(), &mut log, None).unwrap_or_else(|error| panic!("{}: {error}", case.line));
    assert!(result.summary.events < ENDLESS, "{} events: {}", result.summary.events, case.line);
    (result, log, case.line)
}

/// Runs a small case to its last round.
fn finishes(text: &str) -> (RunResult, Log, String) {
    let (result, log, line) = bounded(text);
    let summary = &result.summary;
    let at = summary.virtual_time_s;
    assert_eq!(summary.reason, Reason::Rounds, "after {} commits, {at} s: {line}", summary.commits);
    (result, log, line)
}

/// What a flat run can meet and must survive.
const SURVIVED: &[(&str, &str)] = &[
    ("crash", "events: [{at: 203ms, crash: worker2}]"),
    (
        "crash of all but one",
        "events: [{at: 203ms, crash: worker1}, {at: 203ms, crash: worker2}, {at: 204ms, crash: worker4}]",
    ),
    ("crash and restart", "events: [{at: 203ms, crash: worker2}, {at: 400ms, restart: worker2}]"),
    (
        "restart before the loss is noticed",
        "events: [{at: 203ms, crash: worker2}, {at: 210ms, restart: worker2}]",
    ),
    (
        "crash of all and restart",
        "events: [{at: 203ms, crash: worker1}, {at: 203ms, crash: worker2}, {at: 204ms, crash: worker3}, \
      {at: 209ms, crash: worker4}, {at: 400ms, restart: worker3}, {at: 402ms, restart: worker1}]",
    ),
    ("leave and join", "events: [{at: 203ms, leave: worker2}, {at: 400ms, join: worker2}]"),
    ("join", "events: [{at: 203ms, join: worker4}]"),
    (
        "partition and heal",
        "events: [{at: 203ms, partition: [[global, worker1], [worker2, worker3]]}, {at: 400ms, heal: true}]",
    ),
    (
        "short partition",
        "events: [{at: 203ms, partition: [[global], [worker1, worker2, worker3, worker4]]}, {at: 220ms, heal: true}]",
    ),
    (
        "link down and up",
        "events: [{at: 203ms, link_down: [global, worker2]}, {at: 400ms, link_up: [global, worker2]}]",
    ),
    (
        "link down for a moment",
        "events: [{at: 203ms, link_down: [global, worker2]}, {at: 230ms, link_up: [global, worker2]}]",
    ),
    (
        "restart behind a broken link",
        "events: [{at: 203ms, link_down: [global, worker2]}, {at: 300ms, crash: worker2}, \
      {at: 400ms, restart: worker2}, {at: 600ms, link_up: [global, worker2]}]",
    ),
    (
        "slow",
        "events: [{at: 203ms, slow_down: {node: worker2, factor: 10}}, {at: 400ms, slow_down: {node: worker2, factor: 1}}]",
    ),
    ("loss", "messages: [{loss: 0.2}]"),
    ("duplication", "messages: [{duplicate: 0.3}]"),
    (
        "loss, duplication and a restart",
        "messages: [{loss: 0.2, duplicate: 0.2}], \
      events: [{at: 203ms, crash: worker2}, {at: 400ms, restart: worker2}]",
    ),
    ("restart of the root", "events: [{at: 203ms, crash: global}, {at: 400ms, restart: global}]"),
    (
        "restart of the root before its loss is noticed",
        "events: [{at: 203ms, crash: global}, {at: 210ms, restart: global}]",
    ),
    (
        "loss of a child that the new root has not met yet",
        "events: [{at: 203ms, crash: global}, {at: 400ms, restart: global}, {at: 402ms, crash: worker2}]",
    ),
    (
        "restart of a child that the new root has not met yet",
        "events: [{at: 203ms, crash: global}, {at: 400ms, restart: global}, {at: 402ms, crash: worker2}, \
      {at: 420ms, restart: worker2}]",
    ),
];

#[test]
#[ignore = "gate: takes many seconds"]
fn every_policy_survives_every_fault() {
    for policy in sweep::sample(16, policies()) {
        for (_, faults) in SURVIVED {
            finishes(&flat(policy, "", faults));
        }
    }
}

/// The other ways that models and updates travel: every policy and every fault meets each of them, though not every policy with
/// every fault.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn pulling_and_compression_survive_every_fault() {
    let ways = [
        ", traffic: pull",
        ", compression: {up: 'top_k(0.4)', down: fp16}",
        ", traffic: pull, compression: {up: fp16, down: fp16}",
    ];
    for (i, policy) in policies().into_iter().enumerate() {
        let composition = composition(policy);
        // Parts of models go with no codec: the program says so.
        let is_streamed = composition.local.method.is_some_and(|method| method.streams());
        for (j, (_, faults)) in SURVIVED.iter().enumerate() {
            let way = if is_streamed { ways[0] } else { ways[(i + j) % ways.len()] };
            // Of a whole model nothing may be left out.
            let is_whole = composition.update == UpdateKind::Model;
            let way = if is_whole { way.replace("top_k(0.4)", "fp16") } else { way.to_owned() };
            finishes(&flat(policy, &way, faults));
        }
    }
}

/// Reliable delivery makes losses and repetitions invisible: nothing is lost, nothing is applied twice.
#[test]
fn with_reliable_delivery_every_update_is_applied_once() {
    for policy in sweep::sample(8, policies()) {
        for faults in [
            "messages: [{loss: 0.2}]",
            "messages: [{duplicate: 0.3}]",
            "messages: [{loss: 0.2, duplicate: 0.2}]",
        ] {
            let (result, log, line) = finishes(&flat(policy, "", faults));
            assert_eq!(result.summary.lost_updates, 0, "{line}");
            // The count below holds whether a client may train twice on the same version or not.
            if !composition(policy).claims.repeats {
                assert_unique(&log, &line);
            }
            let applied: usize = log.commits.iter().map(|row| row.contributors.len()).sum();
            let dropped: u64 = result.summary.dropped_updates.values().sum();
            let fits = result.summary.client_fits;
            assert!(
                applied as u64 + dropped <= fits,
                "{applied} applied, {dropped} dropped of {fits}: {line}"
            );
        }
    }
}

/// A worker computes on one version once, so (worker, base) names an update.
fn assert_unique(log: &Log, line: &str) {
    let mut seen = BTreeSet::new();
    for row in &log.commits {
        for c in &row.contributors {
            let fresh = seen.insert((row.node, c.node, c.base));
            assert!(fresh, "an update of {} on version {} was applied twice: {line}", c.node, c.base.0);
        }
    }
    assert!(!seen.is_empty(), "{line}");
}

/// A model may take longer to send than `resend_after`; sending it again would only fill the line.
#[test]
fn a_slow_line_is_not_filled_with_repetitions() {
    let text = "topology: flat(2)\ntiers: {global: {policy: sync}}\ntraining: {rounds: 5, local: {steps: 1}}\n\
                network: {reliable: true, resend_after: 100ms, lan: {latency: 5ms, rate: 1kbit}}";
    let (result, _, line) = finishes(text);
    assert_eq!(result.summary.metrics.get("resends"), None, "{line}");
}

/// What a link that is down was carrying goes on when it is up again, and not meanwhile.
#[test]
fn a_transfer_takes_as_much_longer_as_its_link_was_down() {
    for contention in ["tcp", "fair_share", "fifo"] {
        let time = |events: &str| {
            let text = format!(
                "topology: flat(1)\ntiers: {{global: {{policy: sync}}}}\ntraining: {{rounds: 1, local: {{steps: 1}}}}\n\
                 network: {{contention: {contention}, lan: {{latency: 5ms, rate: 1kbit}}}}\n{DEVICES}\n\
                 faults: {{detection: 5s, events: [{events}]}}"
            );
            let (result, _, _) = finishes(&text);
            result.summary.virtual_time_s
        };
        let down = "{at: 100ms, link_down: [global, worker1]}, {at: 600ms, link_up: [global, worker1]}";
        let later = time(down) - time("");
        assert!((0.45..0.55).contains(&later), "{contention}: {later} s later");
    }
}

#[test]
fn a_root_that_does_not_come_back_ends_the_run() {
    for policy in policies() {
        let (result, _, line) = bounded(&flat(policy, "", "events: [{at: 203ms, crash: global}]"));
        stalled(&result, "global", &line);
    }
    for (root, local, uplink) in TIERS {
        let (result, _, line) = bounded(&tree(root, local, uplink, "events: [{at: 203ms, crash: global}]"));
        stalled(&result, "global", &line);
    }
}

#[test]
fn nobody_left_ends_the_run() {
    let faults = "events: [{at: 203ms, crash: worker1}, {at: 203ms, leave: worker2}, {at: 204ms, crash: worker3}, \
                  {at: 209ms, crash: worker4}]";
    for policy in policies() {
        let (result, _, line) = bounded(&flat(policy, "", faults));
        stalled(&result, "worker3", &line);
    }
}

fn stalled(result: &RunResult, name: &str, line: &str) {
    match result.summary.reason.problem() {
        Some(why) => assert!(why.contains(name), "`{why}` does not name {name}: {line}"),
        None => panic!("{:?} instead of stalled: {line}", result.summary.reason),
    }
}

/// Mixes of policies above and below: root, local, uplink.
const TIERS: &[(&str, &str, &str)] = &[
    ("sync", "sync", ""),
    ("sync", "async", ""),
    ("async", "sync", ""),
    ("async", "async", ""),
    ("async", "async", "push: on_request, wait: false"),
    ("sync", "async", "push: every(3), wait: true"),
    ("fedavg", "fedavg", "push: every(2)"),
    ("fedavg", "fedasync", "push: every(4), wait: true"),
    ("fedasync", "fedavg", "send: model"),
    ("fedbuff(2)", "fedbuff(2)", "send: delta, wait: false"),
    ("fedasync", "fedasync", "send: model, adopt: 0.5"),
    ("ssp(2)", "k_async(2)", ""),
    ("deadline(200ms)", "deadline(100ms)", ""),
    ("dc_asgd", "ssp(1)", ""),
    ("{name: sync, wait_for: 1, cancel: true}", "sync", ""),
    ("fedasync", "async", "push: every(2), send: delta, wait: false"),
    ("async", "async", "push: every(2), send: delta, wait: false"),
    ("fedavg", "async", "push: every(2), send: delta, wait: false"),
];

#[test]
#[ignore = "gate: takes many seconds"]
fn a_network_that_loses_everything_ends_the_run() {
    for policy in policies() {
        let (result, _, line) = bounded(&flat(policy, "", "messages: [{loss: 1.0}]"));
        stalled(&result, "get lost", &line);
        bounded(&flat(policy, "", "messages: [{loss: 0.99}]"));
    }
    for (root, local, uplink) in TIERS {
        let (result, _, line) = bounded(&tree(root, local, uplink, "messages: [{loss: 1.0}]"));
        stalled(&result, "get lost", &line);
    }
}

/// Its last words arrive after the others know that it has left.
#[test]
fn who_leaves_at_once_stops_nobody() {
    for (algorithm, leaves) in
        [("d_psgd", "leave"), ("d_psgd", "crash"), ("dsgt", "leave"), ("gossip", "leave")]
    {
        let (result, _, line) = finishes(&format!(
            "topology: ring(5)\ntraining: {{rounds: {ROUNDS}}}\npeers: {{algorithm: {algorithm}}}\n{DEVICES}\n\
             network: {{lan: {{latency: 'uniform(50ms, 90ms)'}}}}\n\
             faults: {{detection: 1s, events: [{{at: 30ms, {leaves}: peer2}}]}}"
        ));
        assert_eq!(result.summary.commits, ROUNDS, "{line}");
    }
}

#[test]
fn who_comes_and_goes_faster_than_a_loss_is_noticed_takes_part() {
    for policy in ["sync", "async", "fedavg"] {
        finishes(&format!(
            "topology: flat(4)\ntraining: {{rounds: {ROUNDS}}}\ntiers: {{global: {{policy: {policy}}}}}\ndevices: {{default: fixed(5ms)}}\n\
             traces: [{{where: workers, available: 'poisson(50ms, 10ms)'}}]"
        ));
    }
}

//! Updates of which parts may get lost: what comes of them, and what that costs.

use crate::common::{inline, quadratic};
use hcddl::node::Reason;
use hcddl_domain::sweep;

/// Three workers on a line that loses one packet of twenty.
fn lossy(codec: &str, more: &str) -> (f64, f64, f64, String) {
    let text = format!(
        "topology: flat(3)\nmodel: {{name: mlp, hidden: [64]}}\ntraining: {{rounds: 40}}\nevaluation: {{every: 40}}\n\
         tiers: {{global: {{policy: sync, compression: {codec}}}}}\n\
         network: {{lan: {{rate: 20mbit, latency: 20ms, loss: 0.05}}}}\n{more}"
    );
    let result = inline(&text).run();
    let lost = result.summary.metrics.get("lost_pieces").copied().unwrap_or_default();
    let accuracy = result.summary.accuracy.expect("it is evaluated");
    (result.summary.virtual_time_s, accuracy, lost, result.summary.weight_digest)
}

/// TCP waits until each lost packet has been sent again; what may get lost does not. The model learns all the same.
#[test]
fn what_may_get_lost_holds_nobody_up() {
    let (plain, accuracy, none, weights) = lossy("{}", "");
    let (all, _, some, same) = lossy("{up: {name: dgt, share: 1, block: 256}}", "");
    assert_eq!((none, some, &weights), (0.0, 0.0, &same), "blocks that all arrive change nothing");
    let (pieces, other, lost, different) = lossy("{up: {name: dgt, share: 0.2, block: 256}}", "");
    assert!(lost > 50.0 && weights != different, "{lost}");
    assert!(pieces < 0.9 * plain.min(all), "{pieces} s, {plain} s and {all} s where everything arrives");
    assert!(other > accuracy - 0.05, "{other} for {accuracy}");
    let (_, _, late, background) =
        lossy("{up: {name: dgt, share: 0.2, block: 256, rest: background, patience: 10s}}", "");
    assert_eq!((late, background), (0.0, weights), "who waits long enough gets all of it");
}

/// Pieces give way: where the server waits for none, a round takes as long as the rest of its updates.
#[test]
fn pieces_let_everything_else_pass() {
    let with = |codec: &str| {
        let text = format!(
            "topology: flat(4)\nmodel: {{name: mlp, hidden: [64]}}\ntraining: {{rounds: 60}}\nevaluation: {{every: 0}}\n\
             tiers: {{global: {{policy: sync, compression: {{up: {codec}}}}}}}\nnetwork: {{lan: {{rate: 10mbit, latency: 1ms}}}}\n\
             devices: {{workers: fixed(1ms), servers: fixed(1ms)}}\n"
        );
        inline(&text).run().summary.virtual_time_s
    };
    let all = with("{name: dgt, share: 1, block: 256}");
    let few = with("{name: dgt, share: 0.1, block: 256, patience: 0ms}");
    assert!(few < 0.9 * all, "{few} s, {all} s with everything");
}

/// Pieces that wait for a line which carries nothing any more do not keep a stalled run going.
#[test]
fn a_line_that_stops_for_ever_ends_the_run() {
    let case = inline(
        "topology: flat(2)\nmodel: {name: mlp, hidden: [64]}\ntraining: {rounds: 200}\nevaluation: {every: 0}\n\
         tiers: {global: {policy: sync, compression: {up: {name: dgt, share: 0.1, block: 64}}}}\nnetwork: {lan: {rate: 1mbit}}\n\
         traces: [{where: worker1, records: [{at: 0s, rate: 1mbit}, {at: 300ms, rate: 0mbit}]}]\n",
    );
    let reason = case.run().summary.reason;
    assert!(matches!(reason, Reason::Stalled(_)), "{reason:?}: {}", case.line);
}

const LOST: &str = "devices: {workers: fixed(20ms), servers: fixed(1ms)}\nnetwork: {lan: {latency: 5ms, loss: 0.1}}\n\
    faults: {detection: 30ms, events: [{at: 150ms, crash: worker2}, {at: 400ms, restart: worker2}, {at: 800ms, crash: global}, \
    {at: 1s, restart: global}, {at: 1100ms, link_down: [worker1, global]}, {at: 1400ms, link_up: [worker1, global]}]}\n";

#[test]
#[ignore = "gate: takes many seconds"]
fn runs_with_pieces_survive_faults() {
    for policy in sweep::sample(3, ["sync", "async", "fedavg", "ssp(1)"]) {
        for servers in [1, 3] {
            let case = quadratic(&format!(
                "topology: {{name: flat, workers: 3, servers: {servers}}}\ntraining: {{rounds: 150}}\nevaluation: {{every: 50}}\n\
                 tiers: {{global: {{policy: {policy}, whole_below: 1, compression: {{up: {{name: dgt, share: 0.3, block: 2}}}}}}}}\n{LOST}"
            ));
            let result = case.repeats(10);
            assert_eq!(
                (&result.summary.reason, result.summary.commits),
                (&Reason::Rounds, 150),
                "{}",
                case.line
            );
        }
    }
}

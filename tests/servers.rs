//! Several servers hold one model, each a part of it: what is learned, under which faults, and what it costs.

use crate::common::{Case, composition, inline, quadratic};
use hcddl::node::Reason;
use hcddl_domain::sweep;

/// Policies that several servers may follow, with their settings.
fn policies() -> Vec<&'static str> {
    let registry = hcddl::registry::Registry::default();
    let can = |policy: &&str| {
        let made = composition(policy);
        let (row, choice) = registry.folds.resolve(&made.fold).unwrap();
        let rule = (row.build)(&choice, &registry).unwrap();
        made.local.method.is_none() && rule.is_by_value() && !rule.knows_children()
    };
    hcddl::policy::trials().into_iter().flatten().copied().filter(can).collect()
}

/// Those of them whose commits do not depend on who comes first.
fn of_all() -> Vec<&'static str> {
    let sampled = |policy: &&str| policy.contains("clients: 2}") || policy.contains("fraction: 0.5}");
    policies().into_iter().filter(|policy| composition(policy).claims.everybody || sampled(policy)).collect()
}

fn digits(topology: &str, tier: &str, more: &str) -> Case {
    inline(&format!(
        "topology: {topology}\nmodel: {{name: mlp, hidden: [16]}}\nevaluation: {{every: 4}}\n\
         training: {{rounds: 10}}\ntiers: {{global: {{{tier}}}}}\n{more}"
    ))
}

fn flat(servers: u64) -> String {
    format!("{{name: flat, workers: 4, servers: {servers}}}")
}

/// Whoever holds what: a value is folded by the same rule from the same updates in the same order.
#[test]
#[ignore = "gate: takes many seconds"]
fn in_rounds_the_weights_are_those_of_one_server() {
    let found = of_all();
    assert!(found.len() > 5, "{found:?}");
    for policy in found {
        let tier = format!("policy: {policy}");
        let one = digits(&flat(1), &tier, "").run();
        for (servers, whole_below) in [(2, 1), (3, 100), (5, 1000)] {
            let case = digits(&flat(servers), &format!("{tier}, whole_below: {whole_below}"), "");
            let several = case.run();
            assert_eq!(several.summary.reason, Reason::Rounds, "{}", case.line);
            assert_eq!(several.summary.weight_digest, one.summary.weight_digest, "{}", case.line);
            assert_eq!(several.summary.metrics.get("accuracy"), one.summary.metrics.get("accuracy"));
            assert_eq!((several.summary.lost_updates, several.summary.commits), (0, 10), "{}", case.line);
        }
    }
}

/// Codecs that look at each value alone, running statistics, trees, children that pull.
#[test]
fn whatever_travels_and_whoever_the_children_are() {
    let normalised = "{name: layers, layers: [linear(16), batch_norm, relu, linear(classes)]}";
    let trees = |servers: u64| format!("{{name: tree, fanout: [3, 2], global_servers: {servers}}}");
    for (tier, more) in [
        ("policy: fedavg, compression: {up: fp16, down: bf16}", String::new()),
        ("policy: fedavg, fold: median", format!("model: {normalised}\n")),
        ("policy: sync, traffic: pull", String::new()),
        ("policy: fedavg, fold: trimmed_mean(0.25), optimizer: adam", String::new()),
    ] {
        for topology in [&flat as &dyn Fn(u64) -> String, &trees] {
            let run = |servers: u64| {
                let text = format!(
                    "topology: {}\nevaluation: {{every: 0}}\ntraining: {{rounds: 6}}\ntiers: {{{}global: {{{tier}}}}}\n{}",
                    topology(servers),
                    if topology(1).contains("tree") { "local: {policy: fedavg}, " } else { "" },
                    if more.is_empty() { "model: {name: mlp, hidden: [16]}\n" } else { &more }
                );
                let case = inline(&text);
                let result = case.run();
                assert_eq!(result.summary.reason, Reason::Rounds, "{}", case.line);
                result.summary.weight_digest
            };
            assert_eq!(run(3), run(1), "{tier} {}", topology(3));
        }
    }
}

const WORLD: &str = "devices: {workers: fixed(20ms), servers: fixed(1ms), heterogeneity: 'uniform(1, 3)'}\n\
                     network: {lan: {latency: 'uniform(1ms, 9ms)', rate: 10mbit}}\n";

/// Whatever the policy, the threads and the interruptions.
#[test]
fn runs_repeat_and_continue() {
    for policy in sweep::sample(20, policies()) {
        let tree = "{name: tree, fanout: [3, 2], global_servers: 2}".to_owned();
        // Only workers can ask how long they shall train, and make steps that can be counted.
        let made = composition(policy);
        let trees = Some(tree).filter(|_| !made.local.asks && made.fold.name != "nova");
        for topology in [flat(3)].into_iter().chain(trees) {
            let case = quadratic(&format!(
                "topology: {topology}\ntraining: {{rounds: 60}}\nevaluation: {{every: 20}}\n\
                 tiers: {{global: {{policy: {policy}, whole_below: 1}}}}\n{WORLD}"
            ));
            let result = case.repeats(10);
            assert_eq!(result.summary.reason, Reason::Rounds, "{}", case.line);
            assert_eq!((result.summary.lost_updates, result.summary.commits), (0, 60), "{}", case.line);
            assert_eq!(result.summary.metrics.get("missing_parts"), None, "{}", case.line);
            assert!(result.model.values().unwrap().iter().all(|value| value.is_finite()), "{}", case.line);
        }
    }
}

/// Servers and workers crash, links break, messages get lost: training waits for a part that is away, and goes on.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_server_that_is_lost_keeps_its_part() {
    let events = "{at: 150ms, crash: global2}, {at: 400ms, restart: global2}, {at: 500ms, crash: worker1}, \
                  {at: 700ms, restart: worker1}, {at: 800ms, crash: global}, {at: 1s, restart: global}, \
                  {at: 1100ms, link_down: [global3, worker2]}, {at: 1300ms, link_up: [global3, worker2]}";
    for seed in 1..=6 {
        for policy in policies() {
            for faults in
                [format!("events: [{events}]"), "messages: [{loss: 0.1, duplicate: 0.1}]".to_owned()]
            {
                let case = quadratic(&format!(
                    "seed: {seed}\ntopology: {}\ntraining: {{rounds: 50}}\nevaluation: {{every: 7}}\n\
                     tiers: {{global: {{policy: {policy}, whole_below: 1}}}}\nfaults: {{detection: 30ms, {faults}}}\n{WORLD}",
                    flat(3)
                ));
                assert_eq!(case.run().summary.reason, Reason::Rounds, "{}", case.line);
            }
        }
    }
}

/// Two servers that lose each other for a while have the weights of servers that did not.
#[test]
#[ignore = "gate: takes many seconds"]
fn servers_that_were_apart_miss_nothing() {
    // How long children train that ask depends on the time.
    for policy in of_all().into_iter().filter(|policy| !composition(policy).local.asks) {
        let run = |faults: &str| {
            let case = quadratic(&format!(
                "topology: {}\ntraining: {{rounds: 30}}\nevaluation: {{every: 7}}\n\
                 tiers: {{global: {{policy: {policy}, whole_below: 1}}}}\n{faults}{WORLD}",
                flat(3)
            ));
            let summary = case.run().summary;
            assert_eq!((&summary.reason, summary.commits), (&Reason::Rounds, 30), "{}", case.line);
            assert_eq!(summary.metrics.get("missing_parts"), None, "{}", case.line);
            summary
        };
        let apart = "{at: 300ms, link_down: [global, global2]}, {at: 900ms, link_up: [global, global2]}";
        let broken = run(&format!("faults: {{detection: 50ms, events: [{apart}]}}\n"));
        let whole = run("");
        assert!(broken.virtual_time_s > whole.virtual_time_s + 0.3, "{policy}");
        assert_eq!(broken.weight_digest, whole.weight_digest, "{policy}");
    }
}

/// What one card had to carry for all workers is shared; every message has a head of its own.
#[test]
fn a_narrow_card_is_no_bottleneck_any_more() {
    let run = |servers: u64| {
        let more =
            "devices: {default: instant}\nnetwork: {lan: {latency: 0ms, rate: 1gbit}}\ntiming_only: true\n";
        let case = inline(&format!(
            "topology: {{name: flat, workers: 16, servers: {servers}}}\nmodel: {{name: mlp, hidden: [1000, 1000]}}\n\
             tiers: {{global: {{policy: fedavg}}}}\ntraining: {{rounds: 5}}\nevaluation: {{every: 0}}\n{more}"
        ));
        case.run().summary
    };
    let (one, four) = (run(1), run(4));
    let faster = one.virtual_time_s / four.virtual_time_s;
    assert!((3.0..4.1).contains(&faster), "{faster}");
    assert_eq!(four.bytes_up - one.bytes_up, 5 * 16 * 3 * 128 + parts(&four));
}

/// What other servers have sent to the first one: the last version of their parts.
fn parts(summary: &hcddl::measure::outcome::Summary) -> u64 {
    summary.bytes_by_tier["between global servers"]
}

/// Slices of layers, one server each: the same weights as with one server, sooner. Dropout, bucketed sequences and several layers in a
/// slice are the same, too.
#[test]
fn computing_slice_by_slice_changes_no_weights() {
    let layers = "{name: layers, layers: [conv2d(4, 3), relu, max_pool(2), flatten, linear(120), dropout(0.3), relu, linear(classes)]}";
    for (model, policy) in [
        ("{name: mlp, hidden: [128, 128]}", "sync"),
        ("{name: mlp, hidden: [128, 128]}", "{name: sync, optimizer: adam}"),
        (layers, "sync"),
    ] {
        let run = |servers: u64, overlap: bool| {
            let policy = policy.replace("{name: sync, optimizer: adam}", "sync, optimizer: adam");
            let case = inline(&format!(
                "topology: {}\nhosts: {{server: {{nodes: [global{}]}}}}\nmodel: {model}\ntraining: {{rounds: 12, overlap: {overlap}}}\nevaluation: {{every: 6}}\n\
                 tiers: {{global: {{policy: {policy}}}}}\nnetwork: {{lan: {{rate: 10mbit}}}}\ndevices: {{default: pi-4b}}\n",
                flat(servers),
                if servers == 1 { "" } else { ", global2, global3" }
            ));
            let result = case.run();
            assert_eq!(result.summary.reason, Reason::Rounds, "{}", case.line);
            (result.summary.weight_digest, result.summary.virtual_time_s, result.summary.client_fits)
        };
        let (one, several, alone) = (run(1, false), run(3, true), run(1, true));
        assert_eq!((&several.0, several.2), (&one.0, one.2), "{model} {policy}");
        assert_eq!((&alone.0, alone.2), (&one.0, one.2), "{model} {policy}, one server");
        // Where little is sent, parts that wait for an answer each gain nothing.
        let is_sooner = several.1 < 0.9 * one.1 || model == layers;
        assert!(is_sooner, "{model} {policy}: {} s, {} s with whole models", several.1, one.1);
    }
}

/// Where computing takes about as long as sending, it pays to do both at the same time.
#[test]
fn what_is_ready_travels_while_the_rest_is_computed() {
    let servers = "topology: flat(4)\ntiers: {global: {policy: sync}}";
    for nodes in [servers, "topology: ring(4)\npeers: {algorithm: ring_all_reduce}"] {
        let time = |overlap: bool| {
            let case = inline(&format!(
                "{nodes}\nmodel: {{name: mlp, hidden: [1024, 1024, 1024]}}\ntraining: {{rounds: 5, batch: 128, overlap: {overlap}}}\n\
                 timing_only: true\nnetwork: {{lan: {{rate: 1gbit, latency: 200us}}}}\ndevices: {{default: pi-4b}}\n"
            ));
            case.run().summary.virtual_time_s
        };
        let (before, after) = (time(false), time(true));
        assert!(after < 0.95 * before, "{nodes}: {after} s, {before} s one after the other");
    }
}

/// Peers that exchange some layers while they compute others have the weights of those that do not, up to the order of sums.
#[test]
#[ignore = "gate: takes many seconds"]
fn all_reduces_in_buckets_change_no_weights() {
    let algorithms = [
        ("ring_all_reduce", "ring(4)"),
        ("tree_all_reduce", "complete(5)"),
        ("two_level_all_reduce(2)", "complete(4)"),
    ];
    for (algorithm, topology) in sweep::sample(2, algorithms) {
        let run = |overlap: bool| {
            let case = inline(&format!(
                "topology: {topology}\nmodel: {{name: mlp, hidden: [1024, 512, 128]}}\ntraining: {{rounds: 3, overlap: {overlap}}}\n\
                 evaluation: {{every: 3}}\npeers: {{algorithm: {algorithm}}}\n"
            ));
            let result = case.run();
            assert_eq!(result.summary.reason, Reason::Rounds, "{}", case.line);
            result.model.values().unwrap().to_vec()
        };
        let (weights, others) = (run(false), run(true));
        let off = weights.iter().zip(&others).map(|(a, b)| (a - b).abs()).fold(0.0, f32::max);
        assert!(off < 1e-5, "{algorithm}: {off}");
        let case = quadratic(&format!(
            "topology: {topology}\ntraining: {{rounds: 150, overlap: true}}\nevaluation: {{every: 50}}\npeers: {{algorithm: {algorithm}}}\n{WORLD}"
        ));
        assert_eq!(case.repeats(10).summary.commits, 150, "{}", case.line);
    }
}

/// Policies that take plain gradients, with workers that compute slice by slice.
fn overlapped(policy: &str, topology: &str, more: &str) -> Case {
    inline(&format!(
        "topology: {topology}\nmodel: {{name: mlp, hidden: [8, 8]}}\ntraining: {{rounds: 90, batch: 8, overlap: true}}\n\
         evaluation: {{every: 7}}\ntiers: {{global: {{policy: {policy}}}}}\n{WORLD}{more}"
    ))
}

/// Every policy meets two worlds, and every world each topology, though not everything meets everything.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn slices_repeat_continue_and_survive() {
    let plain = |policy: &&&'static str| {
        let made = composition(policy);
        made.update == hcddl::node::work::UpdateKind::Gradient
            && !made.local.asks
            && made.local.method.is_none()
    };
    let policies: Vec<&str> = policies().iter().filter(plain).copied().collect();
    assert!(policies.len() > 8, "{policies:?}");
    let events = "{at: 150ms, crash: global2}, {at: 400ms, restart: global2}, {at: 500ms, crash: worker1}, \
                  {at: 700ms, restart: worker1}, {at: 800ms, crash: global}, {at: 1s, restart: global}";
    let worlds = [
        String::new(),
        format!("faults: {{detection: 30ms, events: [{events}]}}\n"),
        "faults: {detection: 30ms, messages: [{loss: 0.1, duplicate: 0.1}]}\n".to_owned(),
    ];
    let cases = policies
        .iter()
        .enumerate()
        .flat_map(|(i, policy)| [(*policy, flat(3), i), (*policy, "flat(3)".to_owned(), i + 1)]);
    let tree = (0..worlds.len()).map(|world| ("async", "{name: tree, fanout: [2, 2]}".to_owned(), world));
    for (policy, topology, world) in cases.chain(tree) {
        let mut world = worlds[world % worlds.len()].clone();
        if !topology.contains("servers") {
            world = world.replace("global2", "worker2");
        }
        let case = overlapped(policy, &topology, &world);
        let result = case.repeats(10);
        assert_eq!((&result.summary.reason, result.summary.commits), (&Reason::Rounds, 90), "{}", case.line);
    }
}

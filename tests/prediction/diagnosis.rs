//! The diagnosis finds a planted bottleneck, and its gain is that of removing it.

use super::{folder, number};
use hcddl::domain::Stream;
use hcddl_domain::sweep;

fn pick<'a>(stream: &mut Stream, options: &[&'a str]) -> &'a str {
    options[stream.below(options.len() as u64) as usize]
}

/// A scenario, and the causes that are right for it. None is listed for a straggler, which must not be named.
fn planted(kind: &str, stream: &mut Stream) -> (String, String, Vec<String>) {
    let (clusters, size) = (2 + stream.below(2), 2 + stream.below(3));
    let is_tree = kind == "wan" || kind != "straggler" && stream.below(2) == 0;
    let index = stream.below(clusters * size);
    let (worker, factor) = (format!("worker{}", index + 1), 1 + stream.below(4));
    let server = if is_tree { format!("local{}", index / size + 1) } else { "global".to_owned() };
    let topology = if is_tree {
        format!("{{name: tree, fanout: [{clusters}, {size}]}}")
    } else {
        format!("flat({})", clusters * size)
    };
    let policy = match kind {
        "straggler" => pick(stream, &["async", "fedasync", "fedbuff(2)", "{name: fedavg, wait_for: 3}"]),
        "server" => pick(stream, &["fedavg", "sync", "fedasync"]),
        _ => pick(stream, &["fedavg", "sync", "fedavgm", "fedadam"]),
    };
    let (mut devices, mut network) = (String::new(), String::new());
    let causes = match kind {
        "device" | "straggler" => {
            devices = format!("slowdown: {{{worker}: {}}}", 30 * factor);
            (kind == "device").then(|| format!("computing on {worker}")).into_iter().collect()
        }
        "uplink" | "downlink" => {
            network =
                format!("access_links: {{{worker}: {{{}: {}kbps}}}}", &kind[..kind.len() - 4], 300 * factor);
            let (from, to) = if kind == "uplink" { (&worker, &server) } else { (&server, &worker) };
            vec![format!("the link from {from} to {to}")]
        }
        "server" => {
            devices = format!("slowdown: {{global: {}}}", 400 * factor);
            vec!["computing on global".to_owned()]
        }
        _ => {
            network =
                format!("wan: {{{}}}", pick(stream, &["latency: 80ms", "bandwidth: 1Mbps, latency: 2ms"]));
            vec!["the links between global and the local servers".to_owned()]
        }
    };
    if is_tree && kind != "wan" {
        network = format!("wan: {{latency: 2ms, bandwidth: 100Mbps}}, {network}");
    }
    let scenario = format!(
        "topology: {topology}\nseed: {}\ntiming_only: true\nmodel: {{name: mlp, hidden: [{}]}}\ntraining: {{rounds: 40, local: {{steps: 8}}}}\n\
         tiers: {{global: {{policy: {policy}}}}}\ndevices: {{heterogeneity: 'uniform(1, 2)', {devices}}}\n\
         network: {{lan: {{bandwidth: 100Mbps, latency: '{}'}}, {network}}}\n",
        stream.below(1000),
        pick(stream, &["32", "64", "128"]),
        pick(stream, &["1ms", "lognormal(2ms, 0.5)", "uniform(1ms, 4ms)"]),
    );
    (scenario, worker, causes)
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_planted_bottleneck_is_found_in_nine_of_ten_scenarios_of_each_kind() {
    let seeds = sweep::size(2, 20);
    for kind in ["device", "uplink", "downlink", "server", "wan", "straggler"] {
        let mut wrong = Vec::new();
        for seed in 0..seeds {
            let (scenario, worker, causes) = planted(kind, &mut Stream::new(seed, kind, 0, 0));
            let farms = folder(&scenario);
            farms.train("sim", "run", &[]);
            let found = farms.json("run/diagnosis.json")["cause"].as_str().unwrap().to_owned();
            let is_right = causes.contains(&found)
                || causes.is_empty() && !found.split([' ', ',']).any(|word| word == worker);
            wrong.extend((!is_right).then(|| format!("{found}\n{scenario}")));
        }
        println!("{kind}: {} of {seeds} wrong", wrong.len());
        assert!(10 * wrong.len() as u64 <= seeds, "{kind}: {}", wrong.join("\n"));
    }
}

/// A setting, the cause that it plants, and the limit of that link.
const PLANTS: [(&str, &str, Option<&str>); 8] = [
    ("network.wan.latency=400ms", "the links between global and the local servers", Some("latency")),
    ("network.wan.bandwidth=500kbps", "the links between global and the local servers", Some("bandwidth")),
    ("network.wan.loss=0.2", "global", Some("loss")),
    ("network.lan.latency=400ms", "the links between the local servers and the workers", Some("latency")),
    ("devices.workers=fixed(200ms)", "computing on the workers", None),
    ("devices.slowdown={global: 4000}", "computing on global", None),
    ("devices.slowdown={local1: 4000, local2: 4000}", "computing on the local servers", None),
    ("devices.slowdown={worker2: 200}", "computing on worker2", None),
];

#[test]
#[ignore = "gate: takes many seconds"]
fn a_planted_bottleneck_is_found_in_nine_of_ten_trees_of_each_mix() {
    let families = [("sync", ["sync", "fedavg", "fedavgm"]), ("async", ["async", "fedasync", "fedbuff(2)"])];
    let count = sweep::size(3, 5 * PLANTS.len());
    let mut failures = Vec::new();
    for (root, local) in families.iter().flat_map(|root| families.iter().map(move |local| (root, local))) {
        let mix = format!("{} over {}", root.0, local.0);
        let mut wrong = Vec::new();
        for (seed, (plant, cause, limit)) in (0..).zip(PLANTS.into_iter().cycle().take(count)) {
            let stream = &mut Stream::new(seed, &mix, 0, 0);
            let scenario = format!(
                "{{topology: {{name: tree, fanout: [2, {}]}}, seed: {seed}, timing_only: true, model: {{name: mlp, hidden: [{}]}},
                  training: {{rounds: 20, local: {{steps: 8}}}}, tiers: {{global: {{policy: {}}}, local: {{policy: {}}}}},
                  devices: {{heterogeneity: 'uniform(1, 1.3)'}},
                  network: {{lan: {{bandwidth: 100Mbps, latency: 'uniform(1ms, 4ms)'}}, wan: {{bandwidth: 100Mbps, latency: 4ms}}}}}}",
                2 + stream.below(3),
                pick(stream, &["64", "128"]),
                pick(stream, &root.1),
                pick(stream, &local.1),
            );
            let farms = folder(&scenario);
            farms.train("sim", "run", &["--set", plant]);
            let found = farms.json("run/diagnosis.json");
            let is_named =
                found["cause"].as_str().unwrap().contains(cause) && found["limit"].as_str() == limit;
            // Only barriers at both tiers make everybody wait for one worker.
            let matters = !plant.contains("worker2") || mix == "sync over sync";
            wrong.extend((is_named != matters).then(|| format!("{plant}: {found}\n{scenario}")));
        }
        println!("{mix}: {} of {count} wrong", wrong.len());
        failures.extend((10 * wrong.len() > count).then(|| wrong.join("\n")));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn a_cause_that_another_would_replace_is_not_named() {
    let farms = folder(
        "{topology: flat(2), model: softmax, training: {rounds: 10}, network: {lan: {profile: ideal}},
          devices: {default: fixed(1ms), slowdown: {worker1: 100}}, injections: [{where: worker2, add: 48ms}]}",
    );
    farms.run(&["sim", "s.yml", "--out", "run"], true, &["bottleneck: no single cause"]);
    farms.run(&["report", "run", "--out", "page"], true, &[]);
    assert!(std::fs::read_to_string(farms.path("page/report.html")).unwrap().contains("no single cause"));

    let of_0_3_0 = r#"{"kind": "compute", "cause": "computing on worker1", "share": 1.0, "gain": 1.03}"#;
    crate::sites::write(&farms.path("run/diagnosis.json"), of_0_3_0);
    farms.run(&["report", "run", "--out", "old"], true, &[]);
    assert!(std::fs::read_to_string(farms.path("old/report.html")).unwrap().contains("Bottleneck: unknown"));
}

#[test]
fn the_gain_is_simulated_and_the_report_repeats_it() {
    let farms = folder(
        "topology: flat(4)\nmodel: softmax\ntraining: {rounds: 10}\nnetwork: {lan: {profile: ideal}}\n\
         devices: {default: fixed(10ms), slowdown: {worker2: 6, worker3: 2}}",
    );
    // The next slowest takes over, so the gain is 3 although the whole path is one device's.
    let line = "computing on worker2 (100 % of the critical path); without that cost, commits come 3.0 times as fast";
    farms.run(&["sim", "s.yml", "--out", "run"], true, &[line]);
    assert!((number(&farms.json("run/diagnosis.json")["gain"]) - 3.0).abs() < 1e-6);
    farms.run(&["report", "run", "--out", "page"], true, &[]);
    assert!(std::fs::read_to_string(farms.path("page/report.html")).unwrap().contains(line));
    farms.run(
        &["sim", "s.yml", "--out", "equal", "--set=devices.slowdown={}"],
        true,
        &["computing on the workers"],
    );
}

#[test]
fn the_latency_of_one_direction_is_removed_alone() {
    let farms = folder(
        "{topology: flat(1), model: softmax, training: {rounds: 5}, devices: {default: instant},
          network: {contention: none, lan: {profile: ideal, latency: 10ms}, access_links: {worker1: {up: 1Mbps}}},
          injections: [{where: all, direction: up, add: 80ms}]}",
    );
    farms.run(&["sim", "s.yml", "--out", "run"], true, &["from worker1 to global", "the limit is latency"]);
    // The slow uplink keeps this below the gain of the whole link, which would cap a wrong figure.
    let round = number(&farms.json("run/summary.json")["virtual_time_s"]) / 5.0;
    let gain = number(&farms.json("run/diagnosis.json")["gains"]["latency"]);
    assert!((gain - round / (round - 0.09)).abs() < 0.01, "{gain} for rounds of {round} s");
}

//! The account of drawn trees, recomputed from their traces alone.

use super::Project;
use hcddl::domain::Stream;
use serde_json::Value;
use std::collections::BTreeMap;

const STEPS: u64 = 4;

/// The scenario, and each worker's milliseconds for a step.
fn draw(seed: u64) -> (String, BTreeMap<String, u64>) {
    let mut stream = Stream::new(seed, "trees", 0, 0);
    let (servers, workers) = if seed == 0 { (5, 20) } else { (2 + stream.below(2), 3 + stream.below(3)) };
    let speeds = BTreeMap::from_iter(
        (1..=servers * workers).map(|i| (format!("worker{i}"), [3, 4, 7, 23][stream.below(4) as usize])),
    );
    let mut pick = |all: &[&'static str]| all[stream.below(all.len() as u64) as usize];
    let local = [
        "fedasync",
        "{name: fedavg, backup: 1, cancel: true}",
        "fedbuff(2)",
        "{name: fedavg, timeout: 30ms}",
        "ringmaster(3)",
    ][seed as usize % 5];
    let events = [
        "{at: 70ms, crash: local2}",
        "{at: 31ms, crash: worker1}, {at: 90ms, restart: worker1}",
        "",
        "{at: 40ms, crash: local1}, {at: 99ms, restart: local1}",
    ][seed as usize % 4];
    let scenario = format!(
        "topology: {{name: tree, fanout: [{servers}, {workers}]}}\nlearner: {{name: quadratic, dimensions: 4}}\n\
         training: {{rounds: {}, local: {{steps: {STEPS}}}}}\ntiers: {{global: {{policy: {}}}, local: {{policy: {local}}}}}\n\
         devices: {{workers: fixed(1ms), slowdown: {speeds:?}}}\nnetwork: {{lan: {{latency: 'uniform(1ms, 3ms)'}}, wan: {{latency: 9ms}}}}\n\
         faults: {{detection: 11ms, dropout: {}, events: [{events}]}}\nevaluation: {{metrics: [loss, wasted_work]}}",
        8 * servers,
        pick(&["fedasync", "fedbuff(2)", "fedavg"]),
        pick(&["0", "0.2"]),
    );
    (scenario, speeds)
}

#[derive(Default)]
struct Recount {
    /// At the root, and at the local servers.
    staleness: [Vec<u64>; 2],
    contributions: BTreeMap<String, u64>,
    cancelled_steps: BTreeMap<String, u64>,
    finished_steps: u64,
    bytes: BTreeMap<String, u64>,
}

fn recount(trace: &str, step_ms: &BTreeMap<String, u64>) -> Recount {
    let (mut all, mut running) = (Recount::default(), BTreeMap::new());
    let depth =
        |name: &str| ["global", "local", "worker"].iter().position(|role| name.starts_with(role)).unwrap();
    for line in trace.lines().filter_map(|line| line.parse::<Value>().ok()) {
        let text = |key: &str| line[key].as_str().unwrap_or_default().to_owned();
        let (node, nanos) = (text("node"), (line["time_s"].as_f64().unwrap_or(0.0) * 1e9).round() as u64);
        match (text("message").as_str(), text("kind").as_str()) {
            ("commit", _) => {
                all.staleness[depth(&node)]
                    .extend(line["staleness"].as_array().unwrap().iter().filter_map(Value::as_u64));
                for name in line["contributors"].as_array().unwrap().iter().filter(|_| depth(&node) == 1) {
                    *all.contributions.entry(name.as_str().unwrap().to_owned()).or_default() += 1;
                }
            }
            ("send", _) => {
                let (from, to) = (depth(&node), depth(&text("to")));
                let link = format!("depth {} {}", from.max(to), if from > to { "up" } else { "down" });
                *all.bytes.entry(link).or_default() += line["bytes"].as_u64().unwrap();
            }
            ("begin", "train") => drop(running.insert(node, nanos)),
            ("end", "train") => {
                running.remove(&node);
                all.finished_steps += line["steps"].as_u64().unwrap();
            }
            ("cancel", "train") => {
                let steps = (nanos - running.remove(&node).unwrap()) / (step_ms[&node] * 1_000_000);
                *all.cancelled_steps.entry(node).or_default() += steps;
            }
            _ => {}
        }
    }
    all
}

#[test]
fn the_record_equals_a_recount_of_the_trace() {
    let (mut cancelled, mut stalest) = (0, 0);
    for seed in 0..hcddl_domain::sweep::size(10, 200) {
        let (scenario, step_ms) = draw(seed);
        let project = Project::new(&scenario);
        let own =
            recount(&project.hcddl("sim s.yml -vv --log-format=json --no-timeline --out=run", 0), &step_ms);
        let summary = project.summary("run");
        let account = &summary["result"]["participation"];
        for (depth, all) in own.staleness.iter().enumerate() {
            let (tier, largest) = (&account["tiers"][depth], *all.iter().max().unwrap());
            assert_eq!(
                tier["staleness"]["mean"],
                all.iter().sum::<u64>() as f64 / all.len() as f64,
                "{scenario}"
            );
            assert!(
                tier["staleness"]["max"] == largest && tier["work"]["contributions"] == all.len(),
                "{scenario}"
            );
            stalest = stalest.max(largest);
        }
        for name in step_ms.keys() {
            for (key, counts) in
                [("contributions", &own.contributions), ("cancelled_steps", &own.cancelled_steps)]
            {
                assert_eq!(
                    account["workers"][name][key],
                    *counts.get(name).unwrap_or(&0),
                    "{key} of {name}: {scenario}"
                );
            }
        }
        let [used, lost] =
            [&own.contributions, &own.cancelled_steps].map(|counts| counts.values().sum::<u64>());
        let wasted = 1.0 - (STEPS * used) as f64 / (own.finished_steps + lost) as f64;
        assert!(
            (summary["metrics"]["wasted_work"].as_f64().unwrap() - wasted).abs() < 1e-12,
            "{wasted}: {scenario}"
        );
        assert_eq!(summary["bytes_by_tier"], serde_json::json!(own.bytes), "{scenario}");
        cancelled += lost;
    }
    assert!(cancelled > 50 && stalest > 10, "the draws are too tame: {cancelled}, {stalest}");
}

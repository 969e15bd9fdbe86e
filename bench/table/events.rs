//! Events per second of timing-only runs, and the largest tree.

use crate::common::Ready;
use crate::measure::{median, peak_rss_mib, ready, timed};
use crate::{Line, in_child};
use hcddl::measure::outcome::RunnerKind;

const RUNS: usize = 3;
const RUNNERS: [(&str, RunnerKind); 2] = [("direct", RunnerKind::Direct), ("actors", RunnerKind::Actors)];

/// Workers that differ in speed, one gradient step for each assignment.
fn flat(workers: usize, policy: &str, rounds: u64, network: &str) -> Ready {
    ready(&format!(
        "timing_only: true\ntopology: flat({workers})\nmodel: softmax\n\
         training: {{rounds: {rounds}, local: {{steps: 1}}}}\n\
         tiers: {{global: {{policy: {policy}}}}}\nnetwork: {network}\n\
         devices: {{heterogeneity: \"uniform(1, 2)\"}}\n"
    ))
}

const NETWORKS: [(&str, &str); 3] = [
    ("no contention", "{contention: none, lan: {latency: 1ms, rate: 1gbit}}"),
    ("TCP", "{contention: tcp, lan: {latency: 1ms, rate: 1gbit}}"),
    ("fair share", "{contention: fair_share, lan: {latency: 1ms, rate: 1gbit}}"),
];

pub fn asynchronous() -> Vec<Line> {
    events("async", 200_000)
}

pub fn synchronous() -> Vec<Line> {
    events("sync", 20)
}

fn events(policy: &str, rounds: u64) -> Vec<Line> {
    let mut lines = Vec::new();
    for (network, settings) in NETWORKS {
        let scenario = flat(10_000, policy, rounds, settings);
        let mut costs = [const { Vec::new() }; 2];
        let mut events = 0;
        for _ in 0..RUNS {
            for ((_, runner), costs) in RUNNERS.iter().zip(&mut costs) {
                let (result, cost) = timed(|| scenario.run(*runner, 1));
                events = result.summary.events;
                costs.push(cost);
            }
        }
        for ((name, runner), costs) in RUNNERS.iter().zip(costs) {
            let rate = |seconds: Vec<f64>| events as f64 / median(seconds) / 1e6;
            let cpu = rate(costs.iter().map(|c| c.cpu_s).collect());
            let wall = rate(costs.iter().map(|c| c.wall_s).collect());
            let goal = match (network, runner) {
                ("no contention", RunnerKind::Direct) => "goal 2 M/s",
                ("no contention", RunnerKind::Actors) => "goal 0.5 M/s",
                _ => "",
            };
            let measured = format!("{cpu:.2} M/s of processor time, {wall:.2} M/s of wall time");
            lines.push(Line::new(format!("{network}, {name}, {events} events"), measured, goal));
        }
    }
    lines
}

/// By the number of workers: does an event cost more where there are more of them?
pub fn growth() -> Vec<Line> {
    let line = |(what, policy, network, runner, goal): (&str, &str, usize, RunnerKind, &str)| {
        let [few, more, many] = [100, 10_000, 100_000].map(|workers| {
            let rounds = if policy == "sync" { 200_000 / workers } else { 200_000 + workers };
            let scenario = flat(workers, policy, rounds as u64, NETWORKS[network].1);
            let costs = (0..RUNS).map(|_| timed(|| scenario.run(runner, 1)));
            median(costs.map(|(run, cost)| cost.cpu_s * 1e6 / run.summary.events as f64).collect())
        });
        Line::new(
            what,
            format!("{few:.2}, {more:.2} and {many:.2} us an event, {:.1} times", many / few),
            goal,
        )
    };
    let rows = [
        ("asynchronous, no contention", "async", 0, RunnerKind::Direct, "goal 1.5"),
        ("asynchronous, fair share", "async", 2, RunnerKind::Direct, "goal 1.5; 1.67 times no contention"),
        ("synchronous, fair share", "sync", 2, RunnerKind::Direct, "goal 1.5"),
        ("asynchronous, no contention, actors", "async", 0, RunnerKind::Actors, "goal 2 us"),
    ];
    rows.map(line).into()
}

/// The same question of policies that choose among their children, count or rank them.
pub fn growth_by_policy() -> Vec<Line> {
    let policies = [
        ("{name: fedavg, clients: 10}", 10_000),
        ("{name: fedbuff, concurrency: 50}", 10_000),
        ("k_async(10)", 10_000),
        ("basgd(5)", 10_000),
        ("async_diloco", 100_000),
    ];
    let line = |(policy, rounds): (&str, u64)| {
        let [few, many] = [100, 100_000].map(|workers| {
            let scenario = flat(workers, policy, rounds, NETWORKS[0].1);
            let costs = (0..RUNS).map(|_| timed(|| scenario.run(RunnerKind::Direct, 1)));
            median(costs.map(|(run, cost)| cost.cpu_s * 1e6 / run.summary.events as f64).collect())
        });
        Line::new(policy, format!("{few:.2} and {many:.2} us an event, {:.1} times", many / few), "goal 1.5")
    };
    policies.map(line).into()
}

/// A tree of 13 levels of two, under fair share.
pub fn deep_tree() -> Vec<Line> {
    let scenario = ready(&format!(
        "timing_only: true\ntopology: {{name: tree, fanout: {:?}}}\nmodel: softmax\ntraining: {{rounds: 50}}\n\
         tiers: {{global: {{policy: fedavg}}, local: {{policy: fedavg}}}}\nnetwork: {}\n",
        [2; 13], NETWORKS[2].1
    ));
    let each = |runner| {
        let (run, cost) = timed(|| scenario.run(runner, 1));
        format!("{:.2} us an event", cost.cpu_s * 1e6 / run.summary.events as f64)
    };
    RUNNERS.map(|(name, runner)| Line::new(name, each(runner), "goal 1.5 us")).into()
}

/// Peers whose links share ports, with and without contention.
pub fn peers() -> Vec<Line> {
    let run = |topology: &str, rounds: u64| {
        let times = [NETWORKS[0].1, NETWORKS[1].1].map(|network| {
            let scenario = ready(&format!(
                "timing_only: true\ntopology: {topology}\nmodel: softmax\ntraining: {{rounds: {rounds}}}\n\
                 peers: {{algorithm: d_psgd}}\nnetwork: {network}\n"
            ));
            timed(|| scenario.run(RunnerKind::Direct, 1)).1.cpu_s
        });
        let measured = format!("{:.2} s, {:.1} times no contention", times[1], times[1] / times[0]);
        Line::new(format!("{topology}, {rounds} rounds, TCP"), measured, "goal 30 s, 3 times")
    };
    vec![run("complete(100)", 5), run("random(1000, 0.01)", 100)]
}

pub fn large_tree() -> Vec<Line> {
    let mut lines = Vec::new();
    for (name, network) in NETWORKS {
        for runner in ["direct", "actors"] {
            lines.push(tree(name, network, runner, "[32, 64, 64]", 10, "goal 60 s for 100 rounds, 400 MiB"));
        }
    }
    lines
}

pub fn million() -> Vec<Line> {
    let (name, network) = NETWORKS[1];
    vec![tree(name, network, "direct", "[100, 100, 100]", 10, "goal 60 s, 2 GiB")]
}

fn tree(name: &str, network: &str, runner: &str, fanout: &str, rounds: u64, goal: &str) -> Line {
    let numbers = in_child(&["tree", network, runner, fanout, &rounds.to_string()]);
    let [wall, cpu, mib, events] = numbers[..] else { panic!("the child measures four things") };
    let rate = events / cpu / 1e6;
    let measured = format!("{wall:.1} s ({cpu:.1} s of processor time), {mib:.0} MiB, {rate:.2} M/s");
    Line::new(format!("{name}, {runner}, {rounds} rounds"), measured, goal)
}

/// Seconds from scenario to result, seconds of processor time, peak MiB, events.
pub fn tree_child(arguments: &[String]) -> Vec<f64> {
    let [network, runner, fanout, rounds] = arguments else { panic!("a tree is described by four things") };
    let scenario = format!(
        "timing_only: true\ntopology: {{name: tree, fanout: {fanout}}}\nmodel: {{name: mlp, hidden: [128]}}\n\
         training: {{rounds: {rounds}, local: {{steps: 5}}}}\n\
         tiers: {{global: {{policy: fedavg}}, local: {{policy: fedavg}}}}\n\
         network: {network}\ndevices: {{heterogeneity: lognormal(0.3)}}\n"
    );
    let runner = if runner == "direct" { RunnerKind::Direct } else { RunnerKind::Actors };
    let (result, cost) = timed(|| ready(&scenario).run(runner, 1));
    vec![cost.wall_s, cost.cpu_s, peak_rss_mib(), result.summary.events as f64]
}

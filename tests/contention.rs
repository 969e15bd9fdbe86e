//! Contention as users see it: many workers push at once into one server.

use crate::common::{Case, custom, inline};
use hcddl::domain::{Choice, NodeId, Params};
use hcddl::learn::{Cost, EvalPart, Learner, Split};
use hcddl::measure::outcome::{SpanKind, TimelineSpan};
use hcddl::node::{Train, Trained};
use hcddl_domain::sweep;
use std::sync::Arc;

/// A million parameters whose gradient is zero.
struct Million;

const PARAMS: usize = 1_000_000;
/// 96 bytes of head, 32 of the body's head, the values.
const BYTES: u64 = 4_000_128;
/// 100 Mb/s.
const RATE: f64 = 12.5e6;

impl Learner for Million {
    fn params_len(&self) -> usize {
        PARAMS
    }
    fn init(&self, _: u64) -> Vec<f32> {
        vec![0.0; PARAMS]
    }
    fn train(&self, _: NodeId, job: &Train) -> Result<Trained, String> {
        let tensor = Params::new(vec![0.0; PARAMS]);
        Ok(Trained {
            tensor,
            opt: None,
            steps: job.steps,
            samples: 1,
            loss: 0.0,
            forward_passes: 1,
            skipped: None,
            rates: 0.0,
            around: Default::default(),
            honest: None,
        })
    }
    fn evaluate(&self, _: &[f32], _: Split, _: usize) -> EvalPart {
        EvalPart { loss_sum: 0.0, correct: 0.0, count: 1 }
    }
    fn eval_parts(&self, _: Split) -> usize {
        1
    }
    fn shard_len(&self, _: NodeId) -> usize {
        1
    }
    fn batches_per_epoch(&self, _: NodeId) -> u64 {
        1
    }
    fn cost(&self) -> Cost {
        Cost { forward_flops: 1.0, activation_bytes: 0.0, params: PARAMS, batch: 1 }
    }
    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        vec![("x".to_owned(), vec![PARAMS])]
    }
}

/// Seconds within which the models arrive.
const SLACK: f64 = 1e-3;

/// One synchronous round, whose updates share 100 Mb/s. The models are coded to almost nothing, which no
/// scenario may ask for, so that they arrive at once and only the updates fill the line.
fn round(workers: usize, contention: &str) -> (Case, Vec<TimelineSpan>) {
    let text = format!(
        "topology: flat({workers})\nseed: 4\ntiers: {{global: {{policy: sync}}}}\ntraining: {{rounds: 1}}\n\
         network: {{contention: {contention}, lan: {{profile: {{name: ideal, down: 100mbit}}}}}}\ndevices: {{default: instant}}"
    );
    let mut case = custom(&text, |_| Arc::new(Million));
    let mut codec = Choice::named("top_k");
    codec.options.insert("fraction".to_owned(), 1e-6.into());
    case.plan.codecs = vec![codec];
    case.plan.tiers[0].compress_down = Some(0);
    let (result, log) = case.logged();
    let pushes: Vec<TimelineSpan> =
        log.spans.into_iter().filter(|s| s.kind == SpanKind::Send && s.label == "update").collect();
    assert_eq!(pushes.len(), workers, "{}", case.line);
    let sent: u64 = pushes.iter().map(|s| s.bytes).sum();
    assert_eq!(sent, BYTES * workers as u64, "bytes of the pushes: {}", case.line);
    assert_eq!(result.summary.bytes_up, sent, "bytes towards the root: {}", case.line);
    let (start, end) = (&pushes[0].start, pushes.iter().map(|s| s.end).max());
    assert!(
        pushes.iter().all(|s| (s.start.seconds() - start.seconds()).abs() < SLACK),
        "the pushes start at once: {}",
        case.line
    );
    // Nothing is sent faster than the line, and the line is never idle.
    let busy = end.expect("pushes").since(*start).seconds();
    assert!((busy * RATE - sent as f64).abs() < SLACK * RATE, "{busy} s for {sent} bytes: {}", case.line);
    (case, pushes)
}

const SIZES: [usize; 4] = [2, 4, 8, 16];

#[test]
fn under_fair_share_all_pushes_end_together() {
    for n in SIZES {
        let (case, pushes) = round(n, "fair_share");
        for push in pushes {
            let took = push.end.since(push.start).seconds();
            let expected = n as f64 * BYTES as f64 / RATE;
            assert!((took - expected).abs() < SLACK, "{took} s, expected {expected}: {}", case.line);
        }
    }
}

#[test]
fn under_fifo_pushes_end_one_after_the_other() {
    for n in SIZES {
        let (case, mut pushes) = round(n, "fifo");
        pushes.sort_by_key(|push| push.end);
        for (i, push) in pushes.iter().enumerate() {
            let took = push.end.since(push.start).seconds();
            let expected = (i + 1) as f64 * BYTES as f64 / RATE;
            assert!(
                (took - expected).abs() < SLACK,
                "push {i}: {took} s, expected {expected}: {}",
                case.line
            );
        }
    }
}

/// TCP is not exactly fair: flows differ, but the line is as busy as before.
#[test]
fn unfairness_moves_the_ends_but_not_the_last() {
    let (case, pushes) = round(8, "fair_share(0.35)");
    let ends: std::collections::BTreeSet<_> = pushes.iter().map(|push| push.end).collect();
    assert!(ends.len() > 4, "{ends:?}: {}", case.line);
}

/// Measured with the kernel's TCP, eight pushes of 4 MB at once into 100 Mb/s: the first ends after .61 to .84 of the time
/// that all take, the mean after .86 to 1.07.
#[test]
fn under_tcp_pushes_share_unevenly() {
    let (case, pushes) = round(8, "tcp");
    let all = 8.0 * BYTES as f64 / RATE;
    let took: Vec<f64> = pushes.iter().map(|push| push.end.since(push.start).seconds() / all).collect();
    let (first, mean) = (took.iter().copied().fold(f64::INFINITY, f64::min), took.iter().sum::<f64>() / 8.0);
    assert!((0.5..0.95).contains(&first) && (0.75..1.1).contains(&mean), "{took:?}: {}", case.line);
}

/// Milliseconds for each commit, and the 99th percentile of staleness, of asynchronous workers in a line of
/// `bench/fidelity/cells.csv`: means of the seeds 1 to 5.
fn closed_loop(cell: &str, contention: &str) -> [f64; 2] {
    let numbers: Vec<f64> = cell.split(',').skip(1).map(|number| number.parse().unwrap()).collect();
    let [workers, bytes, step_ms, mbit, delay_ms, loss_percent, seconds] = numbers.try_into().unwrap();
    // Two cables from host to host; each hidden unit has 300 bytes of weights.
    let (hidden, latency_ms, loss) = (bytes as u64 / 300, 2.0 * delay_ms + 0.15, loss_percent / 50.0);
    let run = |seed: u64| {
        let text = format!(
            "topology: flat({workers})\ndata: digits\nmodel: {{name: mlp, hidden: [{hidden}]}}\ntiers: {{global: {{policy: async}}}}\n\
             training: {{max_time: {seconds}s, batch: 1, local: {{steps: 1}}}}\ntiming_only: true\nseed: {seed}\n\
             devices: {{default: {{name: fixed, step_time: {step_ms}ms}}}}\nnetwork: {{contention: {contention}, \
             lan: {{profile: {{name: lan-gige, efficiency: 0.956}}, rate: {mbit}mbit, latency: {latency_ms}ms, loss: {loss}}}}}\n"
        );
        let (result, log) = inline(&text).logged();
        // As in the kernel's runs, the first fifth is left out.
        let times: Vec<f64> =
            log.commits[log.commits.len() / 5..].iter().map(|commit| commit.at.seconds()).collect();
        [
            (times[times.len() - 1] - times[0]) * 1e3 / (times.len() - 1) as f64,
            result.summary.staleness.p99 as f64,
        ]
    };
    means(&(1..=5).map(run).collect::<Vec<_>>())
}

fn means(runs: &[[f64; 2]]) -> [f64; 2] {
    [0, 1].map(|i| runs.iter().map(|run| run[i]).sum::<f64>() / runs.len() as f64)
}

/// The same of the kernel's recorded runs.
fn kernel(cell: &str) -> [f64; 2] {
    let recorded = include_str!("../bench/fidelity/kernel_cubic.csv").lines();
    let runs = recorded.filter_map(|line| line.strip_prefix(cell)?.strip_prefix(','));
    let figures = |run: &str| [1, 4].map(|i| run.split(',').nth(i).unwrap().parse().unwrap());
    means(&runs.map(figures).collect::<Vec<_>>())
}

fn is_as_in_the_kernel(cell: &str, contention: &str) {
    let (found, kernel, allowed) = (closed_loop(cell, contention), kernel(cell), [0.08, 0.3]);
    let is_near = (0..2).all(|i| (found[i] / kernel[i] - 1.0).abs() < allowed[i]);
    assert!(is_near, "{cell}, {contention}, seeds 1 to 5: {found:?}, the kernel {kernel:?}");
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn asynchronous_workers_take_turns_under_tcp_as_they_do_in_the_kernel() {
    let six = "async,6,400000,30,30,0,0,40";
    let fluid = closed_loop(six, "fair_share");
    assert!(fluid[0] > 200.0 && fluid[1] == 5.0, "a fluid lets them fall in step: {fluid:?}");
    is_as_in_the_kernel(six, "{name: tcp, burst: 8kB}");
    is_as_in_the_kernel(six, "{name: tcp, burst: 8kB, resolution: packets}");
    is_as_in_the_kernel("async,3,400000,30,30,0,0,40", "{name: tcp, burst: 8kB}");
}

/// Where a pause leaves too little of a window for a message, its rest waits behind all others, and the workers fall in step.
#[test]
fn messages_a_little_longer_than_the_first_window_pass_as_they_do_in_the_kernel() {
    is_as_in_the_kernel("async,8,20000,100,5,5,0.1,16", "{name: tcp, bottleneck: line}");
}

/// A window doubles with each round trip, so on a long, fast line their number decides.
#[test]
fn round_trips_of_tcp_leave_out_what_passes_in_the_hosts() {
    for resolution in ["windows", "packets"] {
        let first_model = |latency: &str, host_delay: &str| {
            let text = format!(
                "topology: flat(1)\ntraining: {{rounds: 1}}\ndevices: {{default: instant}}\nnetwork: {{lan: {{latency: {latency}}}, \
                 contention: {{name: tcp, resolution: {resolution}, host_delay: {host_delay}}}}}"
            );
            let (_, log) = custom(&text, |_| Arc::new(Million)).logged();
            let span = log.spans.iter().find(|span| span.kind == SpanKind::Send && span.label == "assign");
            span.map(|span| span.end.since(span.start).0).expect("a model was sent")
        };
        assert_eq!(first_model("30ms", "10ms"), first_model("20ms", "0s") + 10_000_000, "{resolution}");
        assert_eq!(first_model("30ms", "1s"), first_model("0s", "0s") + 30_000_000, "{resolution}");
    }
}

/// Payload bytes of all messages of a run over a network of WiFi, for each second of it.
fn throughput(topology: &str, more: &str, contention: &str) -> (Case, f64) {
    let text = format!(
        "topology: {topology}\nseed: 4\ntraining: {{rounds: 3}}\ndevices: {{default: instant}}\n\
         network: {{contention: {contention}, lan: {{profile: wifi5}}{more}}}\n"
    );
    let case = custom(&text, |_| Arc::new(Million));
    let (result, log) = case.logged();
    let bytes: u64 = log.spans.iter().filter(|s| s.kind == SpanKind::Send).map(|s| s.bytes).sum();
    let seconds = result.summary.virtual_time_s;
    (case, bytes as f64 / seconds)
}

const WIFI5: f64 = 90e6 / 8.0;

/// A cell carries what its medium carries, whoever talks to whom; from station to station that is half of it.
#[test]
#[ignore = "gate: takes many seconds"]
fn a_cell_of_wifi_is_one_medium() {
    for contention in sweep::sample(
        2,
        ["tcp", "{name: tcp, resolution: packets}", "fair_share", "fair_share(0.35)", "fifo"],
    ) {
        for (topology, crossings) in sweep::sample(
            4,
            [
                ("ring(12)", 2.0),
                ("{name: tree, fanout: [3, 4]}", 2.0),
                ("flat(12)", 2.0),
                ("{name: random, peers: 12, probability: 0.3}", 2.0),
            ],
        ) {
            let (case, rate) = throughput(topology, "", contention);
            assert!(rate * crossings <= WIFI5, "{topology}, {contention}: {rate} bytes/s: {}", case.line);
            assert!(
                rate * crossings > 0.5 * WIFI5,
                "{topology}, {contention}: {rate} bytes/s: {}",
                case.line
            );
        }
    }
}

/// A wired server, a `wifi4` station, and a second station of the same cell.
fn two_stations(contention: &str, second: &str, cable: &str) -> Case {
    inline(&format!(
        "topology: flat(2)\nmodel: {{name: llm, parameters: 500000}}\ntiming_only: true\ntraining: {{rounds: 3}}\n\
         devices: {{servers: pc, workers: {{name: fixed, step_time: 1ms, nic: wifi4}}, \
         nodes: {{worker2: {{name: fixed, step_time: 1ms, nic: {second}}}}}}}\n\
         network: {{contention: {contention}, cells: {{room: [worker1, worker2]}}, lines: {{global: {{rate: {cable}}}}}}}\n"
    ))
}

#[test]
fn airtime_is_charged_in_the_cell_and_not_on_a_cable() {
    for contention in ["tcp", "{name: tcp, resolution: packets}", "fair_share", "fifo", "none"] {
        let with_faster_station = |cable| {
            let seconds = |second| two_stations(contention, second, cable).repeats(1).summary.virtual_time_s;
            seconds("wifi5") / seconds("wifi4")
        };
        // TCP shares the cable unevenly, so one upload may overlap the other download: 3 transfer times instead of 4.
        let least = if contention.contains("tcp") { 0.75 } else { 0.99 };
        let (narrow, wide) = (with_faster_station("8mbit"), with_faster_station("1gbit"));
        assert!((least..1.02).contains(&narrow), "{contention}: {narrow}");
        // The slow station still needs its airtime: (1/40 + 1/90) / (2/40) of the time.
        let expected = if contention == "none" { 1.0 } else { 0.72 };
        assert!((wide - expected).abs() < 0.1, "{contention}: {wide}");
    }
}

#[test]
fn two_cells_carry_twice_as_much() {
    let (_, one) = throughput("ring(4)", "", "fair_share");
    let apart = ", cells: {east: [peer1, peer2], west: [peer3, peer4]}";
    let (case, two) = throughput("ring(4)", apart, "fair_share");
    assert!(two > 1.2 * one && two <= 2.0 * WIFI5, "{two} bytes/s, in one cell {one}: {}", case.line);
}

/// Four workers with lines of 10 Mb/s, and messages of 4 MB.
#[test]
fn a_server_with_a_faster_line_serves_its_workers_side_by_side() {
    let seconds = |lines: &str| {
        let text = format!(
            "topology: flat(4)\ntiers: {{global: {{policy: sync}}}}\ntraining: {{rounds: 1}}\ndevices: {{default: instant}}\n\
             network: {{contention: fair_share, lan: {{rate: 10mbit}}, lines: {{{lines}}}}}"
        );
        let (_, log) = custom(&text, |_| Arc::new(Million)).logged();
        ["assign", "update"].map(|label| {
            let sent = log.spans.iter().filter(|span| span.kind == SpanKind::Send && span.label == label);
            let shortest = sent.map(|span| span.end.since(span.start)).min().expect("a message");
            (shortest.seconds() * 10.0).round() / 10.0
        })
    };
    assert_eq!(seconds(""), [12.8, 12.8]);
    assert_eq!(seconds("global: {up: 20mbit}"), [6.4, 12.8]);
    assert_eq!(seconds("global: {rate: 1gbit, up: 20mbit}"), [6.4, 3.2]);
}

#[test]
fn lines_and_long_turns_repeat_under_faults_and_when_resumed() {
    let text = "topology: flat(4)\nmodel: softmax\ntraining: {rounds: 24}\n\
         tiers: {global: {policy: fedavg(2), select: round_robin(3)}}\n\
         network: {lan: {rate: 10mbit, latency: 1ms, loss: 0.01}, lines: {global: {rate: 1gbit}, worker2: {up: 2mbit}}}\n\
         faults: {detection: 10ms, events: [{at: 15ms, crash: worker2}, {at: 90ms, restart: worker2}]}\n";
    // Within a turn, while the worker is away, and after its return.
    for commits in [1, 5, 20] {
        assert_eq!(crate::common::inline(text).repeats(commits).summary.commits, 24);
    }
}

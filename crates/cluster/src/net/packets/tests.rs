//! Times that can be worked out by hand, and what must hold whatever happens to flows and lines.

use super::*;
use crate::net::Way;
use crate::net::tests::contention::drain;

/// A segment takes a millisecond.
const RATE: f64 = 1_514_000.0;
const MS: u64 = 1_000_000;

fn lines(rate: f64) -> Packets {
    Packets::new(TcpSettings::default(), 1, &[rate; 4])
}

fn message(segments: u64, connection: u64, ports: &[u32], back: &[u32]) -> FlowSpec {
    let ids = |ports: &[u32]| ports.iter().map(|port| PortId(*port)).collect();
    let way = Way { connection, round_trip: Span::from_millis(40), back: ids(back), ..Way::default() };
    FlowSpec { bytes: segments * SEGMENT_BYTES, ports: ids(ports), weight: 1.0, rate_max: f64::INFINITY, way }
}

/// Milliseconds that a message takes from then on.
fn took(tcp: &mut Packets, from_ms: u64, spec: FlowSpec) -> f64 {
    tcp.start(Time(from_ms * MS), FlowId(0), spec);
    drain(tcp)[0].0 as f64 / 1e6 - from_ms as f64
}

#[test]
fn each_further_line_adds_the_time_of_one_segment() {
    assert_eq!(took(&mut lines(RATE), 0, message(10, 0, &[0], &[])), 10.0);
    assert_eq!(took(&mut lines(RATE), 0, message(10, 0, &[0, 1, 2], &[])), 12.0);
    let limited = FlowSpec { rate_max: RATE / 2.0, ..message(10, 0, &[0], &[]) };
    assert_eq!(took(&mut lines(RATE), 0, limited), 21.0);
    let shaped = TcpSettings { burst: 4 * SEGMENT_BYTES, ..TcpSettings::default() };
    assert_eq!(took(&mut Packets::new(shaped, 1, &[RATE]), 500, message(10, 0, &[0], &[])), 6.0);
}

/// 10, 20, 40 and 80 segments: the last of 140 leave after three round trips.
#[test]
fn slow_start_doubles_and_begins_anew_after_a_long_pause() {
    let mut tcp = lines(f64::INFINITY);
    let mut trips = |from_ms| (took(&mut tcp, from_ms, message(140, 0, &[0], &[1])) / 40.0).round();
    assert_eq!([trips(0), trips(250), trips(60_000)], [3.0, 0.0, 3.0]);
}

/// Messages of 400 kB begin at once from a server to so many workers, or back, over cables of 30 Mb/s with a round trip of 20 ms.
/// Returns the windows at which their slow starts have ended, the largest first.
fn slow_starts(workers: u32, up: bool, seed: u64) -> Vec<u64> {
    let settings = TcpSettings { bottleneck: Bottleneck::Line, ..TcpSettings::default() };
    let mut tcp = Packets::new(settings, seed, &vec![3.75e6; 2 * workers as usize + 2]);
    let key = |worker: u32| u64::from(worker) << if up { 32 } else { 0 };
    for worker in 1..=workers {
        let (from, to) = if up { (worker, 0) } else { (0, worker) };
        let mut spec = message(277, key(worker), &[2 * from, 2 * to + 1], &[2 * to, 2 * from + 1]);
        spec.way.round_trip = Span::from_millis(20);
        tcp.start(Time::ZERO, FlowId(worker.into()), spec);
    }
    drain(&mut tcp);
    let of = |worker| tcp.connections[tcp.connections.slot(&key(worker)).unwrap()].sender.threshold();
    let mut thresholds: Vec<u64> = (1..=workers).map(of).collect();
    thresholds.sort_unstable_by(|a, b| b.cmp(a));
    thresholds
}

/// What `tcp_probe` of Linux 7.3 showed in runs of `hcddl deploy` over such cables: mostly 68 and 28 for two messages, and 28 for all but
/// the first of six; 66 or 68 for a worker's first update.
#[test]
fn slow_start_ends_where_the_kernels_does() {
    let (mut unequal, mut equal) = (0, 0);
    for seed in 0..60 {
        match slow_starts(2, false, seed)[..] {
            [64..=72, 28] => unequal += 1,
            [_, (49..)] => equal += 1,
            _ => {}
        }
        assert_eq!(slow_starts(6, false, seed)[2..], [28; 4], "seed {seed}");
        let alone = slow_starts(1, true, seed)[0];
        assert!((64..=70).contains(&alone), "seed {seed}: {alone}");
    }
    // Of 37 deployed starts of two messages, 4 were equal and 7 nearly so.
    assert!(unequal >= 40 && (3..=15).contains(&equal), "{unequal} starts were unequal, {equal} equal");
}

#[test]
fn who_was_called_acknowledges_in_pairs_but_the_end_of_a_message_at_once() {
    let owed = |replies| {
        let mut receiver = Receiver::new(replies);
        [0, 1, 2, 3, 4].map(|number| {
            receiver.hear(Time::ZERO, number, number == 4);
            receiver.owes
        })
    };
    assert_eq!([owed(true), owed(false)], [[true, false, true, false, false], [false; 5]]);
    let dialled = |connection| Way { connection, ..Way::default() }.is_dialled();
    assert_eq!([dialled((3 << 32) | 1), dialled((1 << 32) | 3)], [true, false]);
}

/// A pause of more than one time-out and less than two.
#[test]
fn two_messages_that_end_a_pause_halve_the_window_once() {
    let mut tcp = lines(f64::INFINITY);
    took(&mut tcp, 0, message(150, 0, &[0], &[1]));
    (0..2).for_each(|id| tcp.start(Time(480 * MS), FlowId(id), message(30, 0, &[0], &[1])));
    assert_eq!(drain(&mut tcp), [(480 * MS, 0), (480 * MS, 1)]);
}

#[test]
fn a_card_holds_a_few_segments_and_a_line_behind_it_the_window() {
    let wait = |bottleneck| {
        let mut tcp = Packets::new(TcpSettings { bottleneck, ..TcpSettings::default() }, 1, &[RATE]);
        tcp.start(Time(0), FlowId(0), message(10_000, 0, &[0], &[]));
        assert_eq!(tcp.next_before(Time(2_000 * MS)), None);
        tcp.wait(Time(2_000 * MS), PortId(0)).0 / MS
    };
    let (card, line) = (wait(Bottleneck::Card), wait(Bottleneck::Line));
    assert!(card <= 6 && (50..=300).contains(&line), "{card} ms and {line} ms");
}

/// Small windows of CUBIC are those of Reno: C / sqrt(p) segments in a round trip, where C lies between .87 and 1.31 by how
/// packets are lost and acknowledged (M. Mathis et al., CCR 27:3, 1997).
#[test]
fn under_loss_the_rate_follows_the_square_root_law() {
    for loss in [0.002, 0.01] {
        let mut spec = message(50_000, 0, &[0], &[1]);
        spec.way.loss = loss;
        let window = 50_000.0 * 40.0 / took(&mut lines(1e9), 0, spec);
        let constant = window * loss.sqrt();
        assert!((0.87..1.31).contains(&constant), "loss {loss}: C is {constant}");
    }
}

/// A time-out is the round trip and 200 ms; the first one is a probe.
#[test]
fn a_single_segment_that_gets_lost_waits_for_time_outs_that_double() {
    let times: std::collections::BTreeSet<u64> = (0..200)
        .map(|connection| {
            let mut spec = message(1, connection, &[0], &[]);
            spec.way.loss = 0.5;
            took(&mut lines(f64::INFINITY), 0, spec) as u64
        })
        .collect();
    assert_eq!(times.into_iter().take(5).collect::<Vec<_>>(), [0, 240, 480, 960, 1920]);
}

#[test]
fn a_line_that_stops_keeps_what_it_had_sent_of_a_segment() {
    let mut tcp = lines(RATE);
    tcp.start(Time(0), FlowId(0), message(10, 0, &[0], &[]));
    tcp.set_capacity(Time(4 * MS + MS / 2), PortId(0), 0.0);
    assert_eq!(tcp.next(), None);
    tcp.set_capacity(Time(1_000 * MS), PortId(0), RATE / 2.0);
    assert_eq!(drain(&mut tcp), [(1_011 * MS, 0)]);
}

#[test]
fn segments_of_a_cancelled_flow_do_not_count_when_it_starts_again() {
    let mut tcp =
        Packets::new(TcpSettings { bottleneck: Bottleneck::Line, ..Default::default() }, 1, &[RATE]);
    tcp.start(Time(0), FlowId(0), message(5, 0, &[0], &[]));
    assert_eq!(tcp.cancel(Time(2 * MS + 1), FlowId(0)), Some(3 * SEGMENT_BYTES));
    assert_eq!(tcp.cancel(Time(2 * MS + 1), FlowId(0)), None);
    assert_eq!(took(&mut tcp, 3, message(3, 0, &[0], &[])), 5.0);
}

fn pick<T: Copy>(stream: &mut Stream, of: &[T]) -> T {
    of[(stream.uniform() * of.len() as f64) as usize]
}

/// Short queues, loss, cancelled flows, lines that stop. Flow i uses connection i % 5.
#[test]
#[ignore = "gate: takes many seconds"]
fn whatever_happens_each_flow_arrives_once_in_order_and_a_saved_state_continues_alike() {
    for seed in 0..300 {
        let draws = &mut Stream::new(seed, "test", 0, 0);
        let settings = TcpSettings {
            queue: Span::from_millis(pick(draws, &[1, 300])),
            burst: pick(draws, &[0, 8_000]),
            bottleneck: pick(draws, &[Bottleneck::Card, Bottleneck::Line]),
            ..TcpSettings::default()
        };
        let (loss, trip) = (pick(draws, &[0.0, 0.02, 0.4]), pick(draws, &[0, 1, MS / 4, 90 * MS]));
        let mut tcp = Packets::new(settings, seed, &[RATE; 4]);
        let (mut now, mut done, mut cancelled) = (Time::ZERO, Vec::new(), 0);
        for id in 0..40 {
            now = now + Span(pick(draws, &[0, MS, 30 * MS, 900 * MS]));
            while let Some((at, flow)) = tcp.next_before(now) {
                tcp.complete(at, flow);
                done.push((at.0, flow.0));
            }
            let port = |hop: u64| ((id % 5 + hop) % 4) as u32;
            let mut spec = message(0, id % 5, &[port(0), port(1)], &[port(2), port(0)]);
            spec.bytes = pick(draws, &[0, 100, 1_515, 20_000, 150_000]);
            (spec.way.loss, spec.way.round_trip) = (loss, Span(trip));
            tcp.start(now, FlowId(id), spec);
            match pick(draws, &[0, 1, 2, 3]) {
                0 => cancelled += tcp.cancel(now, FlowId(id.saturating_sub(5))).iter().count(),
                1 => tcp.set_capacity(now, PortId(port(0)), pick(draws, &[0.0, 1e3, 1e8, f64::INFINITY])),
                _ => {}
            }
        }
        (0..4).for_each(|port| tcp.set_capacity(now, PortId(port), RATE));
        let mut resumed = lines(1.0);
        resumed.load(serde_json::from_str(&serde_json::to_string(&tcp.save()).unwrap()).unwrap());
        let rest = drain(&mut tcp);
        assert_eq!(drain(&mut resumed), rest, "seed {seed}");
        done.extend(rest);
        assert!(
            done.len() + cancelled == 40 && done.is_sorted_by_key(|(at, _)| *at),
            "seed {seed}: {done:?}"
        );
        for connection in 0..5 {
            let flows = done.iter().map(|(_, id)| id).filter(|id| *id % 5 == connection);
            assert!(flows.is_sorted_by(|a, b| a < b), "seed {seed}: {done:?}");
        }
        tcp.advance(Time(u64::MAX));
        assert!(tcp.lines.iter().all(|line| line.due().is_none()), "seed {seed}: a packet is left");
    }
}

#[test]
fn events_that_a_changing_rate_makes_void_do_not_pile_up() {
    let mut tcp = lines(1e3);
    tcp.start(Time::ZERO, FlowId(1), message(1, 1, &[0], &[]));
    (1..=1000).for_each(|change| tcp.set_capacity(Time(change), PortId(0), 1e3 + change as f64));
    assert!(tcp.events.len() < 100, "{} events of one packet", tcp.events.len());
    assert_eq!(drain(&mut tcp)[0].0 / MS, 757);
}

//! What queues and windows must do whatever the constants are.

use super::*;
use crate::net::tests::contention::drain;
use crate::net::{Fabric, FlowSpec, PortId, Way};

/// Lines 0 to 3, of `rate` bytes per second each, with a queue of 300 ms.
fn lines(rate: f64) -> Tcp {
    Tcp::new(TcpSettings::default(), 1, &[rate; 4])
}

fn message(bytes: u64, connection: u64, ports: &[u32], back: &[u32]) -> FlowSpec {
    let ids = |ports: &[u32]| ports.iter().map(|port| PortId(*port)).collect();
    let way = Way { connection, round_trip: Span::from_micros(500), back: ids(back), ..Way::default() };
    FlowSpec { bytes, ports: ids(ports), weight: 1.0, rate_max: f64::INFINITY, way }
}

#[test]
fn alone_a_message_takes_its_bytes_over_the_narrowest_rate() {
    for bytes in [100, 100_000, 10_000_000_u64] {
        let mut tcp = lines(12.5e6);
        tcp.set_capacity(Time(0), PortId(1), 2.5e6);
        tcp.start(Time(0), FlowId(1), message(bytes, 1, &[0, 1], &[2, 3]));
        let done = drain(&mut tcp);
        // Slow start leaves the line idle for some round trips at the beginning.
        let least = bytes as f64 / 2.5e6;
        let found = done[0].0 as f64 / 1e9;
        assert!(found >= least && found < least * 1.01 + 0.004, "{bytes} bytes: {found} s, not {least}");
    }
}

/// Twenty segments over two lines that need 1.514 ms for each, 40 ms apart: ten go at once. The first acknowledgement tells of two,
/// which takes 40 ms and three times 1.514; the other ten need 15.14 ms from then on.
#[test]
fn a_round_trip_has_the_segments_that_an_acknowledgement_tells_of() {
    let mut tcp = lines(1e6);
    let mut spec = message(20 * SEGMENT_BYTES, 1, &[0, 1], &[]);
    spec.way.round_trip = Span::from_millis(40);
    tcp.start(Time(0), FlowId(1), spec);
    assert_eq!(drain(&mut tcp)[0].0, 59_682_000);
}

#[test]
fn short_messages_pass_one_after_another_and_long_ones_share() {
    let ends = |bytes: u64| {
        let mut tcp = lines(3.75e6);
        for id in 0..2 {
            tcp.start(Time(id * 1000), FlowId(id), message(bytes, id, &[id as u32, 3], &[]));
        }
        drain(&mut tcp)
    };
    // 10 kB fit into the initial window: 2.67 ms each.
    let [first, second] = ends(10_000).try_into().unwrap();
    assert_eq!((first.0 / 10_000, second.0 / 10_000), (266, 533));
    let [first, second] = ends(4_000_000).try_into().unwrap();
    assert!(first.0 > second.0 * 8 / 10, "they share: {first:?} {second:?}");
    let total = 8_000_000.0 / 3.75e6;
    assert!((second.0 as f64 / 1e9 / total - 1.0).abs() < 0.02, "the line is never idle: {second:?}");
}

/// Zhang, Shenker and Clark 1991: with data in both directions neither is used fully.
#[test]
fn acknowledgements_wait_behind_data_of_the_other_direction() {
    let end = |both: bool| {
        let mut tcp = lines(3.75e6);
        tcp.start(Time(0), FlowId(0), message(2_000_000, 0, &[0, 1], &[2, 3]));
        if both {
            for id in 1..4 {
                tcp.start(Time(0), FlowId(id), message(20_000_000, id, &[2, 3], &[0, 1]));
            }
        }
        tcp.next().unwrap().0.seconds()
    };
    assert!(end(true) > 1.3 * end(false), "{} s, alone {} s", end(true), end(false));
}

#[test]
fn a_full_queue_loses_what_does_not_fit_and_all_of_it_arrives() {
    let settings = TcpSettings { queue: Span::from_millis(20), burst: 0, ..TcpSettings::default() };
    let mut tcp = Tcp::new(settings, 1, &[3.75e6; 12]);
    for id in 0..8 {
        tcp.start(Time(id), FlowId(id), message(2_000_000, id, &[id as u32 + 1, 0], &[]));
    }
    let done = drain(&mut tcp);
    assert_eq!(done.len(), 8);
    let last = done[7].0 as f64 / 1e9;
    let least = 16_000_000.0 / 3.75e6;
    // Each train's time is rounded to a nanosecond.
    assert!(last >= least - 1e-6 && last < least * 1.5, "{last} s, {least} s without loss");
}

#[test]
fn a_window_is_kept_between_messages_of_a_connection() {
    let took = |pause_ms: u64| {
        let mut tcp = lines(125e6);
        let far = |bytes| {
            let mut spec = message(bytes, 1, &[0, 1], &[]);
            spec.way.round_trip = Span::from_millis(50);
            spec
        };
        tcp.start(Time(0), FlowId(0), far(1_000_000));
        let end = drain(&mut tcp)[0].0;
        let begin = Time(end) + Span::from_millis(pause_ms);
        tcp.start(begin, FlowId(1), far(1_000_000));
        (end, drain(&mut tcp)[0].0 - begin.0)
    };
    let (first, soon) = took(10);
    let (_, late) = took(60_000);
    assert!(soon < first && soon < late, "{first} {soon} {late}");
    assert!(late.abs_diff(first) < first / 2, "after a minute slow start begins anew: {late} {first}");
}

#[test]
fn messages_of_one_connection_go_one_after_another() {
    let mut tcp = lines(1e6);
    for id in 0..3 {
        tcp.start(Time(0), FlowId(id), message(10_000, 7, &[0, 1], &[]));
    }
    assert_eq!(tcp.cancel(Time(0), FlowId(1)), Some(10_000));
    assert_eq!(drain(&mut tcp), [(10_000_000, 0), (20_000_000, 2)]);
}

#[test]
fn a_line_that_stops_holds_everything_until_it_goes_on() {
    let mut tcp = lines(1e6);
    tcp.start(Time(0), FlowId(0), message(10_000, 0, &[0, 1], &[]));
    assert_eq!(tcp.next(), Some((Time(10_000_000), FlowId(0))));
    tcp.set_capacity(Time(4_000_000), PortId(1), 0.0);
    assert_eq!(tcp.next(), None);
    tcp.start(Time(5_000_000), FlowId(1), message(1_000, 1, &[2, 1], &[]));
    assert_eq!(tcp.next(), None);
    tcp.set_capacity(Time(100_000_000), PortId(1), 2e6);
    assert_eq!(drain(&mut tcp), [(103_000_000, 0), (103_500_000, 1)], "6 kB at twice the rate, then 1 kB");
    let mut slower = lines(1e6);
    slower.start(Time(0), FlowId(0), message(10_000, 0, &[0, 1], &[]));
    slower.set_capacity(Time(4_000_000), PortId(1), 0.5e6);
    assert_eq!(drain(&mut slower), [(16_000_000, 0)]);
}

/// A second of 1 MB/s each, whatever stops, and for how long.
#[test]
fn what_comes_while_a_line_stands_still_takes_its_own_time_after_that() {
    let s = |seconds: u64| Time(seconds * 1_000_000_000);
    let mut tcp = lines(1e6);
    tcp.set_capacity(s(2), PortId(0), 0.0);
    tcp.start(s(98), FlowId(0), message(1_000_000, 0, &[0, 1], &[]));
    tcp.set_capacity(s(100), PortId(0), 1e6);
    let (end, _) = tcp.next().unwrap();
    assert!(end >= s(101) && end < s(101) + Span::from_millis(20), "{end:?}");
    // Two lines stop one after the other, and go on in turn.
    let mut tcp = lines(1e6);
    tcp.start(s(0), FlowId(0), message(10_000, 0, &[0, 1], &[]));
    tcp.set_capacity(Time(4_000_000), PortId(0), 0.0);
    tcp.set_capacity(Time(5_000_000), PortId(1), 0.0);
    tcp.set_capacity(s(1), PortId(0), 1e6);
    assert_eq!(tcp.next(), None, "the second one stands still");
    tcp.set_capacity(s(2), PortId(1), 1e6);
    let (end, _) = tcp.next().unwrap();
    assert!(end >= s(2) && end < s(2) + Span::from_millis(11), "{end:?}");
    // A fast line before a slow one.
    let mut tcp = lines(1e4);
    tcp.start(s(0), FlowId(0), message(10_000, 0, &[0, 1], &[]));
    tcp.set_capacity(Time(1_000_000), PortId(0), 1e8);
    assert!(tcp.next().unwrap().0 >= Time(999_000_000));
}

#[test]
fn a_few_bytes_wait_behind_what_is_there() {
    let mut tcp = lines(1e6);
    tcp.start(Time(0), FlowId(0), message(10_000, 0, &[0, 1], &[]));
    assert_eq!(tcp.wait(Time(2_000_000), PortId(1)), Span::from_millis(8));
    assert_eq!(tcp.wait(Time(2_000_000), PortId(2)), Span::ZERO);
}

/// Most of a long window waits in the socket, where it holds nobody up: of a round trip of 20 ms three buffers of two
/// segments lie in the card.
#[test]
fn a_few_bytes_of_others_pass_what_waits_in_a_socket() {
    let mut tcp = lines(1e6);
    let mut spec = message(1_000_000, 0, &[0, 1], &[]);
    spec.way.round_trip = Span::from_millis(20);
    tcp.start(Time(0), FlowId(0), spec);
    while tcp.next_before(Time(400_000_000)).is_some() {}
    let wait = tcp.wait(Time(400_000_000), PortId(0));
    assert_eq!(wait, Span::from_seconds(3.0 * 2.0 * SEGMENT_BYTES as f64 / 1e6));
}

#[test]
fn a_card_is_shared_evenly_between_a_large_window_and_a_new_one() {
    let mut tcp = lines(12.5e6);
    // Behind a slower line its window grows until that queue is full.
    tcp.set_capacity(Time(0), PortId(1), 5e6);
    tcp.start(Time(0), FlowId(0), message(50_000_000, 0, &[0, 1], &[]));
    let begin = Time(drain(&mut tcp)[0].0);
    tcp.set_capacity(begin, PortId(1), 12.5e6);
    (0..2).for_each(|id| tcp.start(begin, FlowId(id), message(20_000_000, id, &[0, 1 + id as u32], &[])));
    let took: Vec<u64> = drain(&mut tcp).iter().map(|(end, _)| end - begin.0).collect();
    assert!(took[0] > took[1] / 10 * 9, "{took:?}");
}

/// In a ring each node sends to the next and receives from the one before, all at once. The kernel's TCP (Linux 6.18, four
/// nodes, 50 Mb/s, messages of 8 MB) needs 1.39 s for each, 1.03 times their bytes on the wire over the rate.
#[test]
fn a_ring_uses_its_lines_both_ways() {
    let rate = 6.25e6;
    let mut tcp = Tcp::new(TcpSettings::default(), 1, &[rate; 8]);
    let (bytes, mut sent, mut end) = (8_400_000, 0, Time::ZERO);
    while sent < 16 {
        for node in 0..4 {
            let next = (node + 1) % 4;
            let way = message(bytes, u64::from(node), &[node, next + 4], &[next, node + 4]);
            tcp.start(end, FlowId(sent), way);
            sent += 1;
        }
        end = Time(drain(&mut tcp).last().unwrap().0);
    }
    let ratio = end.seconds() / 4.0 / (bytes as f64 / rate);
    assert!((1.0..1.1).contains(&ratio), "{ratio} times the bytes over the rate");
}

#[test]
fn nothing_is_worked_in_from_the_horizon_on() {
    let mut tcp = lines(1e6);
    tcp.start(Time(0), FlowId(0), message(200_000, 0, &[0, 1], &[2, 3]));
    let before = tcp.clone();
    assert_eq!(tcp.next_before(Time(1)), None);
    assert_eq!(tcp, before);
    assert_eq!(tcp.next_before(Time(100_000_000)), None);
    assert_ne!(tcp, before, "rounds before it are");
    assert!(tcp.next_before(Time(u64::MAX)).is_some());
}

#[test]
fn a_saved_state_continues_alike() {
    let mut tcp = lines(3.75e6);
    for id in 0..6 {
        let at = Time(id * 1_000_003);
        while tcp.next_before(at).is_some() {}
        tcp.start(at, FlowId(id), message(400_000 + id, id / 2, &[id as u32 % 3, 3], &[(id as u32 + 1) % 3]));
    }
    let json = serde_json::to_string(&tcp.save()).unwrap();
    let mut fresh = lines(1.0);
    fresh.load(serde_json::from_str(&json).unwrap());
    assert_eq!(fresh, tcp);
    let rest = drain(&mut fresh);
    assert_eq!(rest, drain(&mut tcp));
    assert_eq!(rest.len(), 6);
}

/// With nothing that limits it a message takes no time, and the work ends.
#[test]
fn infinite_rates_take_no_time() {
    let mut tcp = lines(f64::INFINITY);
    let mut spec = message(100_000_000, 0, &[0, 1], &[2]);
    spec.way.round_trip = Span::ZERO;
    tcp.start(Time(7), FlowId(0), spec.clone());
    assert_eq!(drain(&mut tcp), [(7, 0)]);
    spec.rate_max = 1e9;
    tcp.start(Time(10), FlowId(1), spec);
    let end = drain(&mut tcp)[0].0;
    assert!((100_000_010..101_000_000).contains(&end), "{end}");
}

#[test]
fn events_that_a_changing_rate_makes_void_do_not_pile_up() {
    let mut tcp = Tcp::new(TcpSettings::default(), 1, &[1e3]);
    tcp.start(Time::ZERO, FlowId(1), message(10_000, 1, &[0], &[]));
    for change in 1..1000 {
        tcp.set_capacity(Time(change), PortId(0), 1e3 + change as f64);
    }
    assert!(tcp.events.len() < 100, "{} events of one flow", tcp.events.len());
    let (end, flow) = tcp.next().expect("it ends");
    assert!((end.seconds() - 10_000.0 / 1999.0).abs() < 1e-3, "{end}");
    tcp.complete(end, flow);
    assert_eq!(tcp.next(), None);
}

/// Seconds that a message of so many segments takes, from `from` on.
fn took(tcp: &mut Tcp, from: Time, segments: u64, round_trip_ms: u64, loss: f64) -> f64 {
    let mut spec = message(segments * SEGMENT_BYTES, 1, &[0, 1], &[2, 3]);
    (spec.way.round_trip, spec.way.loss) = (Span::from_millis(round_trip_ms), loss);
    tcp.start(from, FlowId(from.0), spec);
    Time(drain(tcp)[0].0).since(from).seconds()
}

/// A train that waits for its last line has not arrived, so its acknowledgements cannot hold anybody up yet.
#[test]
fn acknowledgements_do_not_block_the_way_back_before_they_are_sent() {
    let mut tcp = Tcp::new(TcpSettings::default(), 1, &[1e6; 6]);
    (0..8).for_each(|id| tcp.start(Time(0), FlowId(id), message(15_000, id, &[1], &[3])));
    tcp.start(Time(0), FlowId(8), message(1_000, 8, &[3], &[]));
    let (end, id) = drain(&mut tcp)[0];
    assert!(id == 8 && end < 4_000_000, "flow {id} ended first, after {end} ns");
}

/// Linux lets slow start go on to twice what is used, so that a window which a pause has halved still holds the message.
#[test]
fn a_window_grows_to_twice_the_message() {
    let mut tcp = lines(1e9);
    let second = |n: u64| Time::ZERO + Span::from_millis(1000 * n);
    assert!(took(&mut tcp, second(0), 15, 100, 0.0) > 0.1);
    assert!(took(&mut tcp, Time::ZERO + Span::from_millis(300), 15, 100, 0.0) < 0.1);
    assert!(took(&mut tcp, Time::ZERO + Span::from_millis(750), 15, 100, 0.0) < 0.1, "halved once");
    assert!(took(&mut tcp, second(10), 15, 100, 0.0) > 0.1, "back at ten segments");
}

/// Small windows of CUBIC are those of Reno: C / sqrt(p) segments in a round trip, where C lies between .87 and 1.31
/// (M. Mathis et al., CCR 27:3, 1997). BBR takes no notice, and needs about 10 s for what the line passes in 10 s.
#[test]
fn loss_slows_cubic_by_the_square_root_law_and_not_bbr() {
    let rate = 2_500.0 * SEGMENT_BYTES as f64;
    let seconds = |congestion, loss| {
        let mut tcp = Tcp::new(TcpSettings { congestion, ..TcpSettings::default() }, 1, &[rate; 4]);
        took(&mut tcp, Time::ZERO, 25_000, 40, loss)
    };
    let c = 25_000.0 / seconds(Congestion::Cubic, 0.01) * 0.04 * 0.01_f64.sqrt();
    assert!((0.87..1.31).contains(&c), "C = {c}");
    for loss in [0.0, 0.01] {
        let found = seconds(Congestion::Bbr, loss);
        assert!((10.0..11.2).contains(&found), "{found} s at a loss of {loss}");
    }
}

/// The longest and the mean time that a few bytes wait at a line which one connection has for itself.
fn queue_under(congestion: Congestion) -> (u64, u64) {
    let settings = TcpSettings { congestion, bottleneck: Bottleneck::Line, ..TcpSettings::default() };
    let mut tcp = Tcp::new(settings, 1, &[2_500.0 * SEGMENT_BYTES as f64]);
    let mut spec = message(1 << 30, 1, &[0], &[]);
    spec.way.round_trip = Span::from_millis(40);
    tcp.start(Time::ZERO, FlowId(1), spec);
    let wait = |at: u64| {
        assert_eq!(tcp.next_before(Time(at * 10_000_000)), None);
        tcp.wait(Time(at * 10_000_000), PortId(0)).0 / 1_000_000
    };
    let waits: Vec<u64> = (500..3500).map(wait).collect();
    (*waits.iter().max().unwrap(), waits.iter().sum::<u64>() / 3000)
}

#[test]
fn cubic_fills_a_queue_and_bbr_does_not() {
    let (cubic, bbr) = (queue_under(Congestion::Cubic), queue_under(Congestion::Bbr));
    assert!(cubic.1 > 150 && bbr.0 < 80, "longest and mean wait in ms: {cubic:?}, {bbr:?}");
}

/// Whatever happens to lines while several trains are on their way, all arrives, and no sooner than the lines allow.
#[test]
fn long_messages_outlast_changes_of_rates_and_stops() {
    for seed in 0..200 {
        let mut draws = hcddl_domain::Stream::new(seed, "test", 0, 0);
        let congestion = if seed % 4 == 0 { Congestion::Bbr } else { Congestion::Cubic };
        let bottleneck = if seed % 2 == 1 { Bottleneck::Line } else { Bottleneck::Card };
        let settings =
            TcpSettings { congestion, bottleneck, queue: Span::from_millis(20), ..Default::default() };
        let mut tcp = Tcp::new(settings, seed, &[1e6; 4]);
        for id in 0..4 {
            let mut spec = message(300_000, id % 3, &[id as u32 % 3, 3], &[(id as u32 + 1) % 3]);
            spec.way.loss = if seed % 3 == 0 { 0.05 } else { 0.0 };
            tcp.start(Time::ZERO, FlowId(id), spec);
        }
        let (mut now, mut done) = (Time::ZERO, 0);
        for change in 0..44 {
            now = now + Span::from_seconds(0.02 * draws.uniform());
            while let Some((at, id)) = tcp.next_before(now) {
                tcp.complete(at, id);
                done += 1;
            }
            let rate = [0.0, 1e5, 1e6][(3.0 * draws.uniform()) as usize];
            let (port, rate) =
                if change < 40 { ((4.0 * draws.uniform()) as u32, rate) } else { (change - 40, 1e6) };
            tcp.set_capacity(now, PortId(port), rate);
        }
        let rest = drain(&mut tcp);
        assert_eq!(done + rest.len(), 4, "seed {seed}");
        assert!(rest.last().unwrap().0 >= 1_200_000_000, "seed {seed}: {rest:?}");
    }
}

/// Lines that nobody uses make the network large enough for it.
#[test]
fn looking_ahead_changes_nothing() {
    let ends = |lines: usize| {
        let mut tcp = Tcp::new(TcpSettings::default(), 1, &vec![1e7; lines]);
        for id in 0..600 {
            let (own, hub) = (id as u32 + 10, id as u32 % 10);
            tcp.start(Time(0), FlowId(id), message(30_000 + 100 * id, id, &[own, hub], &[hub, own]));
        }
        drain(&mut tcp)
    };
    assert_eq!(ends(10_000), ends(610));
}

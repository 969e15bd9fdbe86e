use super::*;
use hcddl_domain::Span;
use hcddl_plan::fixture;

const MS: u64 = 1_000_000;

#[test]
fn packets_that_get_lost_are_told_from_full_queues() {
    assert_eq!(loss((100_000, 512)), Some(0.0051));
    let of = |runs: [(u64, u64); 2]| {
        Wire::of(&runs.map(|segments| Observed { segments, ..Observed::default() }).each_ref()).loss
    };
    assert_eq!([of([(2_000, 14), (2_000, 6)]), of([(2_000, 0), (2_000, 20)])], [Some(0.005), None]);
    assert_eq!([loss((100_000, 50)), loss((500, 20)), loss((0, 0)), loss((9_000, 9_000))], [None; 4]);
}

#[test]
fn messages_that_were_sent_again_tell_nothing_of_latency() {
    let kept =
        |late: usize, loss| sent_once([vec![300.0; late], vec![45.0; 1000 - late]].concat(), loss).len();
    assert_eq!([kept(7, Some(0.005)), kept(7, None), kept(0, Some(0.005))], [993, 1000, 1000]);
    assert_eq!(kept(100, Some(0.005)), 990, "loss does not explain a tenth");
    assert_eq!(sent_once([vec![100.0; 3], vec![45.0; 997]].concat(), Some(0.005)).len(), 997);
}

/// Most messages lose packets and take a second, few lose none.
#[test]
fn where_packets_get_lost_the_fastest_message_shows_the_rate() {
    let plan = fixture::tree(1, 1);
    let took = |i: u64| if i == 7 { 105 * MS } else { 1005 * MS };
    let messages: Vec<_> = (0..20).map(|i| sent(2, 1, i * 2000 * MS, took(i), 100_000)).collect();
    let ping = |i: u64| {
        let [sent, there, back] = [1500, 1505, 1510].map(|at| Time((i * 2000 + at) * MS));
        Ping { from: NodeId(2), to: NodeId(1), sent, there, back }
    };
    let pings: Vec<_> = (0..20).map(ping).collect();
    let (messages, pings): (Vec<_>, Vec<_>) = (messages.iter().collect(), pings.iter().collect());
    let mut traffic = Traffic { calm: messages, ..Traffic::default() };
    let of = |loss| section(&plan, &traffic, &pings, Wire { loss, ..Wire::default() });
    let rate = |loss| of(loss)["lan"]["rate"].clone();
    assert_eq!([rate(Some(0.005)), rate(None)], [json!("8368201bit"), json!("836820bit")]);
    assert_eq!(of(Some(0.005))["lan"]["loss"], 0.005);
    // A device may say anything.
    traffic.delivered = [0.0, 1_200_000.0, u64::MAX as f64].map(|rate| (NodeId(2), rate)).into();
    let wire = Wire { loss: Some(0.005), ..Wire::default() };
    assert_eq!(section(&plan, &traffic, &pings, wire)["lan"]["rate"], "10041841bit");
    // What arrived from all sides shows more of a line than messages did.
    let answer = sent(1, 2, 60_000 * MS, 1005 * MS, 100_000);
    traffic.calm.push(&answer);
    traffic.arrived = [0.0, 2_390_000.0, u64::MAX as f64].map(|rate| (NodeId(2), rate)).into();
    let lan = |loss| section(&plan, &traffic, &pings, Wire { loss, ..Wire::default() })["lan"].clone();
    assert_eq!([&lan(Some(0.005))["down"], &lan(None)["rate"]], ["20000000bit", "836820bit"]);
}

/// Messages take 5 ms, and 7 when a program wakes up late; node 4 is far away.
#[test]
fn what_messages_take_beyond_handshakes_passes_in_the_hosts() {
    let plan = fixture::tree(1, 3);
    let three = |i: u64| {
        [2, 3, 4].map(|from| sent(from, 1, i * 100 * MS, if from == 4 { 50 } else { 5 + i % 2 * 2 } * MS, 96))
    };
    let messages: Vec<_> = (0..40).flat_map(three).collect();
    let traffic = Traffic { calm: messages.iter().collect(), ..Traffic::default() };
    let of = |trips: &[(u32, u64)]| {
        let handshakes = trips.iter().map(|(node, ms)| (NodeId(*node), NodeId(1), Span(ms * MS))).collect();
        let wire = Wire::of(&[&Observed { handshakes, ..Observed::default() }]);
        section(&plan, &traffic, &[], wire)["contention"]["host_delay"].clone()
    };
    assert_eq!(of(&[(2, 9), (2, 30), (3, 9), (4, 99), (4, 99), (4, 99)]), "1500000ns");
    for (trips, why) in
        [(&[][..], "no kernel told"), (&[(2, 1)], "a tunnel"), (&[(2, 20)], "a card that slept")]
    {
        assert_eq!(of(trips), Value::Null, "{why}");
    }
}

#[test]
fn a_line_has_two_rates_where_they_differ() {
    let of = |down: f64| written(Line { up: 119_500.0, down: 119_500.0 * down }).unwrap();
    assert_eq!(of(1.02), json!({"rate": "1020000bit"}));
    assert_eq!(of(1.1), json!({"up": "1000000bit", "down": "1100000bit"}));
}

/// Payload of gigabit Ethernet, of a shaped line, and of no limit at all.
#[test]
fn queues_are_in_cards_where_lines_are_as_fast_as_these() {
    let (free, card) = (json!({"name": "tcp"}), json!({"name": "tcp", "resolution": "packets"}));
    let line = json!({"name": "tcp", "bottleneck": "line", "resolution": "packets"});
    for (bits, expected) in [(941e6, &card), (28.4e6, &line), (300e6, &line), (1e12, &free)] {
        assert_eq!(contention(Some(bits / 8.0), false), *expected, "{bits}");
    }
    assert_eq!(contention(None, false), free);
    assert_eq!(contention(Some(941e6 / 8.0), true), json!({"name": "tcp", "congestion": "bbr"}));
}

fn sent(from: u32, to: u32, at: u64, took: u64, bytes: u64) -> Sent {
    let (from, to) = (NodeId(from), NodeId(to));
    Sent { from, to, at: Time(at), heard: Some(Time(at + took)), bytes, kind: "update".to_owned() }
}

#[test]
fn latency_and_rate_are_those_of_the_link_also_where_transfers_share() {
    let plan = fixture::tree(1, 2);
    let mut messages = Vec::new();
    let mut pings = Vec::new();
    for i in 0..40u64 {
        let at = i * 1000 * MS;
        // 5 ms, and 1,000,000 bytes per second for two transfers at a time.
        messages.push(sent(2, 1, at, 205 * MS, 100_000));
        messages.push(sent(3, 1, at, 205 * MS, 100_000));
        for (from, at) in [(2, at + 500 * MS), (3, at + 600 * MS), (2, at + 100 * MS)] {
            // The last one meets a transfer, and waits.
            let waits = if at % (1000 * MS) == 100 * MS { 90 * MS } else { 0 };
            let (sent, there, back) = (at, at + 5 * MS + waits, at + 10 * MS + waits);
            let (from, to) = (NodeId(from), NodeId(1));
            pings.push(Ping { from, to, sent: Time(sent), there: Time(there), back: Time(back) });
        }
    }
    let (messages, pings): (Vec<_>, Vec<_>) = (messages.iter().collect(), pings.iter().collect());
    let section = section(&plan, &Traffic { calm: messages, ..Traffic::default() }, &pings, Wire::default());
    assert_eq!(section["lan"]["latency"], "5000000ns", "{section}");
    let rate = section["lan"]["rate"].as_str().unwrap().trim_end_matches("bit").parse::<f64>().unwrap();
    assert!((rate * EFFICIENCY / 8e6 - 1.0).abs() < 0.05, "{section}");
    assert!(section.get("links").is_none(), "{section}");
}

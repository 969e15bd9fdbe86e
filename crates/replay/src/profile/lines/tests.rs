use super::*;
use hcddl_domain::Time;
use hcddl_plan::fixture;

/// A root with the children 1 to 4, and one that says nothing.
fn flat() -> Plan {
    fixture::tree(4, 0)
}

/// Lines in bytes per millisecond, as they are fitted to a server whose four workers each had it alone, and then all at once. Every
/// link has a latency of 1 ms.
fn fitted(server: [u64; 2], workers: [[u64; 2]; 4]) -> ([u64; 2], Vec<(u32, [u64; 2])>) {
    const BYTES: u64 = 1_200_000;
    let (plan, mut calm, mut crowded) = (flat(), Vec::new(), Vec::new());
    for (worker, [up, down]) in (1..).zip(workers) {
        for (way, [from, to, own, shared]) in
            [(0, [worker, 0, up, server[1]]), (1, [0, worker, down, server[0]])]
        {
            let sent = |minute: u64, rate: u64| {
                let at = Time(minute * 60_000_000_000);
                let heard = Some(Time(at.0 + 1_000_000 + BYTES * 1_000_000 / rate));
                Sent {
                    from: NodeId(from as u32),
                    to: NodeId(to as u32),
                    at,
                    heard,
                    bytes: BYTES,
                    kind: String::new(),
                }
            };
            calm.extend((0..4).map(|i| sent(8 * worker + 4 * way + i, own.min(shared))));
            crowded.push(sent(way, own.min(shared / 4)));
        }
    }
    let traffic =
        Traffic { calm: calm.iter().collect(), crowded: crowded.iter().collect(), ..Traffic::default() };
    let latencies = (1..=4).map(|worker| ((NodeId(0), NodeId(worker)), 1e6)).collect();
    let lines = Lines::fit(&plan, &traffic, &latencies, false);
    assert_eq!(lines.narrow, BTreeMap::new());
    let rounded = |line: &Line| [line.up, line.down].map(|rate| (rate / 1e3).round() as u64);
    (rounded(&lines.usual.unwrap()), lines.own.iter().map(|(node, line)| (node.0, rounded(line))).collect())
}

#[test]
fn equal_lines_are_one_kind() {
    assert_eq!(fitted([400, 400], [[400, 400]; 4]), ([400, 400], vec![]));
}

#[test]
fn a_server_that_serves_several_workers_at_their_full_rate_has_a_faster_line() {
    assert_eq!(fitted([1200, 1200], [[400, 400]; 4]), ([400, 400], vec![(0, [1200, 1200])]));
    // Of a line that was never full, what it did carry.
    assert_eq!(fitted([40_000, 40_000], [[100, 400]; 4]), ([100, 400], vec![(0, [1600, 400])]));
}

#[test]
fn a_server_shows_how_fast_lines_like_its_own_are_downstream() {
    assert_eq!(fitted([400, 1200], [[400, 1200]; 4]), ([400, 1200], vec![]));
}

#[test]
fn a_slow_worker_is_named() {
    let workers = [[400, 400], [400, 400], [100, 200], [400, 400]];
    assert_eq!(fitted([400, 400], workers), ([400, 400], vec![(3, [100, 200])]));
}

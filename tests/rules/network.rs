//! The keys of `network`.

use super::Then::Acts;
use super::{Entry, LINKS};

const MUTE: &str = "faults: {messages: [{loss: 0.2}]}";

/// A matrix between the seven nodes of the base.
macro_rules! matrix {
    ($key:literal, $options:literal) => {
        concat!("network: {", $key, ": {", $options, ", rows: [[0, 3, 4, 5, 6, 7, 8], [3, 0, 4, 5, 6, 7, 8], [4, 4, 0, 5, 6, 7, 8], [5, 5, 5, 0, 6, 7, 8], [6, 6, 6, 6, 0, 7, 8], [7, 7, 7, 7, 7, 0, 8], [8, 8, 8, 8, 8, 8, 0]]}}")
    };
}

/// A platform of a host for each node of the base, whose links differ.
fn platform(options: &str) -> &'static str {
    let host = |i: usize| {
        format!(
            "<host id=\"h{i}\" speed=\"{}Mf\"/><link id=\"l{i}\" bandwidth=\"1MBps\" latency=\"{}ms\"/>",
            i + 1,
            i + 1
        )
    };
    let route = |i: usize, j: usize| {
        format!("<route src=\"h{i}\" dst=\"h{j}\"><link_ctn id=\"l{i}\"/><link_ctn id=\"l{j}\"/></route>")
    };
    let hosts: String = (0..7).map(host).collect();
    let routes: String = (0..7).flat_map(|i| (i + 1..7).map(move |j| route(i, j))).collect();
    let xml =
        format!("<platform version=\"4\"><zone id=\"z\" routing=\"Full\">{hosts}{routes}</zone></platform>");
    String::leak(format!("network: {{platform: {{{options}xml: '{xml}'}}}}"))
}

/// One for each key.
pub fn entries() -> Vec<Entry> {
    vec![
        (
            "network.contention",
            Acts,
            LINKS,
            "network: {contention: fifo, lan: {latency: 'uniform(1ms, 4ms)', rate: 20mbit}, wan: {latency: 9ms, rate: 5mbit}}",
        ),
        (
            "network.lan.profile",
            Acts,
            "network: {lan: {profile: lan-gige}}",
            "network: {lan: {profile: wifi4}}",
        ),
        ("network.lan.latency", Acts, "network: {lan: {latency: 2ms}}", "network: {lan: {latency: 3ms}}"),
        ("network.lan.rate", Acts, "network: {lan: {rate: 20mbit}}", "network: {lan: {rate: 2mbit}}"),
        (
            "network.lan.up",
            Acts,
            "network: {lan: {rate: 20mbit}}",
            "network: {lan: {rate: 20mbit, up: 2mbit}}",
        ),
        (
            "network.lan.down",
            Acts,
            "network: {lan: {rate: 20mbit}}",
            "network: {lan: {rate: 20mbit, down: 2mbit}}",
        ),
        (
            "network.lan.loss",
            Acts,
            "network: {lan: {latency: 2ms}}",
            "network: {lan: {latency: 2ms, loss: 0.2}}",
        ),
        ("network.lan.shared", Acts, "network: {lan: {shared: 1mbit}}", "network: {lan: {shared: 2mbit}}"),
        (
            "network.wan.profile",
            Acts,
            "network: {wan: {profile: lan-gige}}",
            "network: {wan: {profile: lte}}",
        ),
        ("network.wan.latency", Acts, "network: {wan: {latency: 2ms}}", "network: {wan: {latency: 3ms}}"),
        ("network.wan.rate", Acts, "network: {wan: {rate: 2mbit}}", "network: {wan: {rate: 1mbit}}"),
        ("network.wan.up", Acts, "network: {wan: {rate: 2mbit}}", "network: {wan: {rate: 2mbit, up: 1mbit}}"),
        (
            "network.wan.down",
            Acts,
            "network: {wan: {rate: 2mbit}}",
            "network: {wan: {rate: 2mbit, down: 1mbit}}",
        ),
        (
            "network.wan.loss",
            Acts,
            "network: {wan: {latency: 2ms}}",
            "network: {wan: {latency: 2ms, loss: 0.2}}",
        ),
        ("network.wan.shared", Acts, "network: {wan: {shared: 1mbit}}", "network: {wan: {shared: 2mbit}}"),
        ("network.lines.NAME.rate", Acts, "", "network: {lines: {local1: {rate: 1mbit}}}"),
        ("network.lines.NAME.up", Acts, "", "network: {lines: {local1: {up: 1mbit}}}"),
        ("network.lines.NAME.down", Acts, "", "network: {lines: {local1: {down: 1mbit}}}"),
        (
            "network.cells",
            Acts,
            "network: {lan: {profile: wifi4}}",
            "network: {lan: {profile: wifi4}, cells: {attic: [worker1, worker2]}}",
        ),
        (
            "network.links.N.between",
            Acts,
            "network: {links: [{between: [worker1, local1], latency: 40ms}]}",
            "network: {links: [{between: [worker2, local1], latency: 40ms}]}",
        ),
        (
            "network.links.N.latency",
            Acts,
            "network: {links: [{between: [worker1, local1], latency: 40ms}]}",
            "network: {links: [{between: [worker1, local1], latency: 41ms}]}",
        ),
        (
            "network.links.N.rate",
            Acts,
            "network: {links: [{between: [worker1, local1], rate: 1mbit}]}",
            "network: {links: [{between: [worker1, local1], rate: 2mbit}]}",
        ),
        (
            "network.links.N.loss",
            Acts,
            "network: {links: [{between: [worker1, local1], rate: 1mbit}]}",
            "network: {links: [{between: [worker1, local1], rate: 1mbit, loss: 0.2}]}",
        ),
        ("network.latencies.rows", Acts, "", matrix!("latencies", "unit: ms, round_trip: false")),
        // A file is read before a scenario is resolved, and its rows lie in its place.
        ("network.latencies.csv", Acts, "", matrix!("latencies", "unit: ms, round_trip: false, by: order")),
        (
            "network.latencies.unit",
            Acts,
            matrix!("latencies", "unit: ms, round_trip: false"),
            matrix!("latencies", "unit: us, round_trip: false"),
        ),
        (
            "network.latencies.by",
            Acts,
            matrix!("latencies", "unit: ms, round_trip: false"),
            matrix!("latencies", "unit: ms, round_trip: false, by: random"),
        ),
        (
            "network.latencies.names",
            Acts,
            matrix!(
                "latencies",
                "unit: ms, round_trip: false, by: name, names: [worker4, worker3, local2, worker2, worker1, local1, global]"
            ),
            matrix!(
                "latencies",
                "unit: ms, round_trip: false, by: name, names: [worker3, worker4, local2, worker2, worker1, global, local1]"
            ),
        ),
        (
            "network.latencies.assign",
            Acts,
            matrix!("latencies", "unit: ms, round_trip: false"),
            matrix!("latencies", "unit: ms, round_trip: false, assign: {worker1: 6}"),
        ),
        ("network.rates.rows", Acts, "", matrix!("rates", "unit: mbit")),
        // A file is read before a scenario is resolved, and its rows lie in its place.
        ("network.rates.csv", Acts, "", matrix!("rates", "unit: mbit, by: order")),
        ("network.rates.unit", Acts, matrix!("rates", "unit: mbit"), matrix!("rates", "unit: kbit")),
        (
            "network.rates.by",
            Acts,
            matrix!("rates", "unit: mbit"),
            matrix!("rates", "unit: mbit, by: random"),
        ),
        (
            "network.rates.names",
            Acts,
            matrix!(
                "rates",
                "unit: mbit, by: name, names: [worker4, worker3, local2, worker2, worker1, local1, global]"
            ),
            matrix!(
                "rates",
                "unit: mbit, by: name, names: [worker3, worker4, local2, worker2, worker1, global, local1]"
            ),
        ),
        (
            "network.rates.assign",
            Acts,
            matrix!("rates", "unit: mbit"),
            matrix!("rates", "unit: mbit, assign: {worker1: 6}"),
        ),
        (
            "network.latencies.round_trip",
            Acts,
            matrix!("latencies", "unit: ms, round_trip: false"),
            matrix!("latencies", "unit: ms, round_trip: true"),
        ),
        (
            "network.reliable",
            Acts,
            "faults: {messages: [{duplicate: 0.2}]}\nnetwork: {reliable: true}",
            "faults: {messages: [{duplicate: 0.2}]}\nnetwork: {reliable: false}",
        ),
        (
            "network.resend_after",
            Acts,
            MUTE,
            "faults: {messages: [{loss: 0.2}]}\nnetwork: {resend_after: 90ms}",
        ),
        ("network.platform.xml", Acts, LINKS, platform("")),
        // A file is read before a scenario is resolved, and its text lies beside its name.
        ("network.platform.file", Acts, LINKS, platform("by: order, ")),
        ("network.platform.by", Acts, platform(""), platform("by: random, ")),
        ("network.platform.assign", Acts, platform(""), platform("assign: {worker1: h6, worker4: 2}, ")),
    ]
}

//! The keys of `faults`, `injections` and `traces`.

use super::Entry;
use super::Then::Acts;

/// One for each key.
pub fn entries() -> Vec<Entry> {
    vec![
        (
            "faults.detection",
            Acts,
            "faults: {events: [{at: 100ms, crash: worker1}, {at: 300ms, restart: worker1}]}",
            "faults: {detection: 70ms, events: [{at: 100ms, crash: worker1}, {at: 300ms, restart: worker1}]}",
        ),
        (
            "faults.events.N.at",
            Acts,
            "faults: {events: [{at: 100ms, crash: worker1}]}",
            "faults: {events: [{at: 110ms, crash: worker1}]}",
        ),
        ("faults.dropout", Acts, "", "faults: {dropout: 0.2}"),
        ("faults.events.N.crash", Acts, "", "faults: {events: [{at: 100ms, crash: worker1}]}"),
        (
            "faults.events.N.restart",
            Acts,
            "faults: {events: [{at: 100ms, crash: worker1}]}",
            "faults: {events: [{at: 100ms, crash: worker1}, {at: 200ms, restart: worker1}]}",
        ),
        ("faults.events.N.leave", Acts, "", "faults: {events: [{at: 100ms, leave: worker1}]}"),
        ("faults.events.N.join", Acts, "", "faults: {events: [{at: 100ms, join: worker1}]}"),
        (
            "faults.events.N.slow_down.node",
            Acts,
            "faults: {events: [{at: 50ms, slow_down: {node: worker1, factor: 3}}]}",
            "faults: {events: [{at: 50ms, slow_down: {node: worker2, factor: 3}}]}",
        ),
        (
            "faults.events.N.slow_down.factor",
            Acts,
            "faults: {events: [{at: 50ms, slow_down: {node: worker1, factor: 3}}]}",
            "faults: {events: [{at: 50ms, slow_down: {node: worker1, factor: 4}}]}",
        ),
        (
            "faults.events.N.link_down",
            Acts,
            "",
            "faults: {events: [{at: 100ms, link_down: [worker1, local1]}]}",
        ),
        (
            "faults.events.N.link_up",
            Acts,
            "faults: {events: [{at: 100ms, link_down: [worker1, local1]}]}",
            "faults: {events: [{at: 100ms, link_down: [worker1, local1]}, {at: 200ms, link_up: [worker1, local1]}]}",
        ),
        (
            "faults.events.N.partition",
            Acts,
            "",
            "faults: {events: [{at: 100ms, partition: [[worker1], [local1, worker2]]}]}",
        ),
        (
            "faults.events.N.heal",
            Acts,
            "faults: {events: [{at: 100ms, partition: [[worker1], [local1, worker2]]}]}",
            "faults: {events: [{at: 100ms, partition: [[worker1], [local1, worker2]]}, {at: 200ms, heal: true}]}",
        ),
        (
            "faults.messages.N.from",
            Acts,
            "faults: {messages: [{delay: 9ms}]}",
            "faults: {messages: [{delay: 9ms, from: 100ms}]}",
        ),
        (
            "faults.messages.N.until",
            Acts,
            "faults: {messages: [{delay: 9ms}]}",
            "faults: {messages: [{delay: 9ms, until: 100ms}]}",
        ),
        (
            "faults.messages.N.sender",
            Acts,
            "faults: {messages: [{delay: 9ms}]}",
            "faults: {messages: [{delay: 9ms, sender: worker1}]}",
        ),
        (
            "faults.messages.N.receiver",
            Acts,
            "faults: {messages: [{delay: 9ms}]}",
            "faults: {messages: [{delay: 9ms, receiver: worker1}]}",
        ),
        (
            "faults.messages.N.loss",
            Acts,
            "faults: {messages: [{loss: 0.1}]}",
            "faults: {messages: [{loss: 'gilbert_elliott(90ms, 10ms)'}]}",
        ),
        ("faults.messages.N.duplicate", Acts, "", "faults: {messages: [{duplicate: 0.2}]}"),
        ("faults.messages.N.delay", Acts, "", "faults: {messages: [{delay: 9ms}]}"),
        (
            "injections.N.where",
            Acts,
            "injections: [{where: all, add: 9ms}]",
            "injections: [{where: wan, add: 9ms}]",
        ),
        (
            "injections.N.direction",
            Acts,
            "injections: [{where: all, add: 9ms}]",
            "injections: [{where: all, direction: up, add: 9ms}]",
        ),
        (
            "injections.N.from",
            Acts,
            "injections: [{where: all, add: 9ms}]",
            "injections: [{where: all, from: 50ms, add: 9ms}]",
        ),
        (
            "injections.N.until",
            Acts,
            "injections: [{where: all, add: 9ms}]",
            "injections: [{where: all, until: 50ms, add: 9ms}]",
        ),
        (
            "injections.N.bursts.on",
            Acts,
            "injections: [{where: all, add: 9ms, bursts: {on: 20ms, off: 30ms}}]",
            "injections: [{where: all, add: 9ms, bursts: {on: 25ms, off: 30ms}}]",
        ),
        (
            "injections.N.bursts.off",
            Acts,
            "injections: [{where: all, add: 9ms, bursts: {on: 20ms, off: 30ms}}]",
            "injections: [{where: all, add: 9ms, bursts: {on: 20ms, off: 40ms}}]",
        ),
        (
            "injections.N.bursts.random",
            Acts,
            "injections: [{where: all, add: 9ms, bursts: {on: 20ms, off: 30ms}}]",
            "injections: [{where: all, add: 9ms, bursts: {on: 20ms, off: 30ms, random: true}}]",
        ),
        ("injections.N.add", Acts, "", "injections: [{where: all, add: 9ms}]"),
        ("injections.N.scale", Acts, "", "injections: [{where: all, scale: 3}]"),
        ("injections.N.replace", Acts, "", "injections: [{where: all, replace: 9ms}]"),
        (
            "injections.N.correlation",
            Acts,
            "injections: [{where: all, add: 'uniform(1ms, 9ms)'}]",
            "injections: [{where: all, add: 'uniform(1ms, 9ms)', correlation: 0.9}]",
        ),
        ("injections.N.slow_down", Acts, "", "injections: [{where: worker1, slow_down: 3}]"),
        (
            "traces.N.where",
            Acts,
            "traces: [{where: worker1, records: [{at: 0s, rate: 1mbit}]}]",
            "traces: [{where: worker2, records: [{at: 0s, rate: 1mbit}]}]",
        ),
        (
            "traces.N.line",
            Acts,
            "traces: [{where: local1, records: [{at: 0s, rate: 1mbit}]}]",
            "traces: [{where: local1, line: access, records: [{at: 0s, rate: 1mbit}]}]",
        ),
        // Files are read before a scenario is resolved, and their records lie in their place.
        ("traces.N.csv", Acts, "", "traces: [{where: workers, records: [{at: 0s, rate: 2mbit}]}]"),
        (
            "traces.N.records.N.at",
            Acts,
            "traces: [{where: workers, records: [{at: 0s, rate: 1mbit}, {at: 200ms, rate: 9mbit}]}]",
            "traces: [{where: workers, records: [{at: 0s, rate: 1mbit}, {at: 90ms, rate: 9mbit}]}]",
        ),
        ("traces.N.records.N.rate", Acts, "", "traces: [{where: workers, records: [{at: 0s, rate: 1mbit}]}]"),
        ("traces.N.records.N.up", Acts, "", "traces: [{where: workers, records: [{at: 0s, up: 1mbit}]}]"),
        ("traces.N.records.N.down", Acts, "", "traces: [{where: workers, records: [{at: 0s, down: 1mbit}]}]"),
        (
            "traces.N.records.N.latency",
            Acts,
            "",
            "traces: [{where: workers, records: [{at: 0s, latency: 9ms}]}]",
        ),
        (
            "traces.N.records.N.available",
            Acts,
            "",
            "traces: [{where: worker1, records: [{at: 0s, available: true}, {at: 90ms, available: false}]}]",
        ),
        (
            "traces.N.repeat",
            Acts,
            "traces: [{where: workers, records: [{at: 0s, rate: 1mbit}, {at: 50ms, rate: 9mbit}, {at: 90ms, rate: 9mbit}]}]",
            "traces: [{where: workers, repeat: true, \
             records: [{at: 0s, rate: 1mbit}, {at: 50ms, rate: 9mbit}, {at: 90ms, rate: 9mbit}]}]",
        ),
        (
            "traces.N.random_start",
            Acts,
            "traces: [{where: workers, repeat: true, \
             records: [{at: 0s, rate: 1mbit}, {at: 50ms, rate: 9mbit}, {at: 90ms, rate: 9mbit}]}]",
            "traces: [{where: workers, repeat: true, random_start: true, \
             records: [{at: 0s, rate: 1mbit}, {at: 50ms, rate: 9mbit}, {at: 90ms, rate: 9mbit}]}]",
        ),
        (
            "traces.N.from",
            Acts,
            "traces: [{where: workers, records: [{at: 0s, rate: 1mbit}]}]",
            "traces: [{where: workers, from: 90ms, records: [{at: 0s, rate: 1mbit}]}]",
        ),
        ("traces.N.rate", Acts, "", "traces: [{where: workers, rate: 'random_walk(500kbit, 2mbit)'}]"),
        ("traces.N.up", Acts, "", "traces: [{where: workers, up: 'random_walk(500kbit, 2mbit)'}]"),
        ("traces.N.down", Acts, "", "traces: [{where: workers, down: 'random_walk(500kbit, 2mbit)'}]"),
        ("traces.N.available", Acts, "", "traces: [{where: worker1, available: 'poisson(90ms, 90ms)'}]"),
    ]
}

//! The keys of `devices` and `hosts`.

use super::Then::{Acts, Contained};
use super::{DEVICES, Entry};

/// A list of a device for each worker of the base, the ith of which is `device(i)`.
fn listed(options: &str, device: impl Fn(u32) -> String) -> &'static str {
    let devices: Vec<String> = (1..=4).map(|i| format!("{{id: d{i}, {}}}", device(i))).collect();
    String::leak(format!("devices: {{list: {{{options}devices: [{}]}}}}", devices.join(", ")))
}

/// One for each key.
pub fn entries() -> Vec<Entry> {
    vec![
        (
            "devices.list.devices.N.compute_ms",
            Contained,
            listed("", |_| "compute_ms: 1".to_owned()),
            listed("", |i| format!("compute_ms: {i}")),
        ),
        (
            "devices.list.devices.N.gflops",
            Contained,
            listed("", |_| "gflops: 0.00001".to_owned()),
            listed("", |i| format!("gflops: 0.0000{i}")),
        ),
        ("devices.list.devices.N.rate", Acts, DEVICES, listed("", |i| format!("rate: {i}mbit"))),
        (
            "devices.list.devices.N.up",
            Acts,
            listed("", |_| "up: 1mbit, down: 1mbit".to_owned()),
            listed("", |i| format!("up: {i}mbit, down: 1mbit")),
        ),
        (
            "devices.list.devices.N.down",
            Acts,
            listed("", |_| "up: 1mbit, down: 1mbit".to_owned()),
            listed("", |i| format!("up: 1mbit, down: {i}mbit")),
        ),
        (
            "devices.list.by",
            Contained,
            listed("", |i| format!("compute_ms: {i}")),
            listed("by: random, ", |i| format!("compute_ms: {i}")),
        ),
        // As of the platform.
        (
            "devices.list.file",
            Contained,
            listed("", |_| "compute_ms: 1".to_owned()),
            listed("by: order, ", |i| format!("compute_ms: {i}")),
        ),
        ("devices.default", Contained, "devices: {default: pi-4b}", "devices: {default: pi-5}"),
        ("devices.workers", Contained, "devices: {workers: fixed(20ms)}", "devices: {workers: fixed(30ms)}"),
        ("devices.servers", Contained, "devices: {servers: pi-4b}", "devices: {servers: pi-5}"),
        (
            "devices.nodes",
            Contained,
            DEVICES,
            "devices: {workers: fixed(20ms), servers: fixed(1ms), nodes: {worker1: fixed(30ms)}}",
        ),
        (
            "devices.heterogeneity",
            Contained,
            DEVICES,
            "devices: {workers: fixed(20ms), servers: fixed(1ms), heterogeneity: 'uniform(1, 2)'}",
        ),
        (
            "devices.slowdown",
            Contained,
            DEVICES,
            "devices: {workers: fixed(20ms), servers: fixed(1ms), slowdown: {worker1: 2}}",
        ),
        (
            "hosts.NAME.nodes",
            Acts,
            "hosts: {one: {nodes: [worker1, worker2]}}",
            "hosts: {one: {nodes: [worker1, worker3]}}",
        ),
        (
            "hosts.NAME.device",
            Contained,
            "hosts: {one: {nodes: [worker1, worker2]}}",
            "hosts: {one: {nodes: [worker1, worker2], device: pi-5}}",
        ),
    ]
}

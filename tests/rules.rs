//! Every setting about delays and fates is consumed by a rule of the chain (`hcddl_runtime::run::rules`): it changes the
//! order of events in a simulation, and it does so when durations of a real run stand in for modelled ones. The keys
//! come from the schema, so a new one fails here until somebody says what it does.

use crate::common::quadratic;
use hcddl::domain::{Lane, NodeId, Span};
use hcddl::measure::outcome::{Silent, SimOptions};
use hcddl::plan::Plan;
use hcddl::run::rules::recorded::{Conditions, Recorded};
use hcddl::scenario::keys_markdown;
use hcddl::sim::{Ended, Imposed, Parts, Start, run_imposed};
use hcddl_domain::sweep;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

mod devices;
mod events;
mod network;

/// What everything is tried on: two clusters of two, asynchronous, with jitter.
const BASE: &str = "topology: {name: tree, fanout: [2, 2]}\ntiers: {global: {policy: async}, local: {policy: async}}\n\
    training: {rounds: 40, local: {steps: 2}, optimizer: {lr: 0.05}}\n";
/// Settings of the base that an entry may take the place of.
const LINKS: &str =
    "network: {lan: {latency: 'uniform(1ms, 4ms)', rate: 20mbit}, wan: {latency: 9ms, rate: 5mbit}}\n";
const DEVICES: &str = "devices: {workers: fixed(20ms), servers: fixed(1ms)}\n";

/// What a setting does where durations of a real run stand in.
#[derive(Clone, Copy, PartialEq)]
enum Then {
    /// The same as without: it acts on top of them.
    Acts,
    /// Nothing: it is in these durations, as long as the machine's network card is of the same kind. `hcddl replay`
    /// refuses another value.
    Contained,
}

/// A key, and two scenarios that differ in it alone.
type Entry = (&'static str, Then, &'static str, &'static str);

/// One for each key.
fn entries() -> Vec<Entry> {
    [network::entries(), devices::entries(), events::entries()].concat()
}

/// A scenario with what an entry says, and the base's settings for the sections that it leaves alone.
fn scenario(entry: &str) -> String {
    let mut text = format!("{BASE}{entry}\n");
    for section in [LINKS, DEVICES] {
        let name = section.split(':').next().unwrap();
        let hosts = name == "devices" && entry.contains("hosts:");
        if !entry.contains(&format!("{name}:")) && !hosts {
            text.push_str(section);
        }
    }
    text
}

#[test]
fn every_setting_about_delays_and_fates_has_an_entry() {
    let page = keys_markdown();
    let paths = page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let paths: Vec<String> = paths.map(hcddl::scenario::aliases::stored_path).collect();
    let keys: BTreeSet<&str> = paths
        .iter()
        .map(String::as_str)
        .filter(|key| {
            let section = key.split('.').next().unwrap();
            ["network", "devices", "hosts", "faults", "injections", "traces"].contains(&section)
                && *key != section
        })
        // A component counts as one setting, with its options.
        .filter(|key| !["injections.N.add.", "injections.N.replace."].iter().any(|of| key.starts_with(of)))
        .collect();
    // Sections themselves say nothing.
    let inner = |key: &&&str| keys.iter().any(|other| other.starts_with(&format!("{key}.")));
    let leaves: BTreeSet<&str> = keys.iter().filter(|key| !inner(key)).copied().collect();
    let mut known: BTreeSet<&str> = entries().iter().map(|entry| entry.0).collect();
    // Matrices have the same keys, but a rate has no way back: there it is an error.
    known.insert("network.rates.round_trip");
    // What a device is called is for readers.
    known.insert("devices.list.devices.N.id");
    assert!(leaves.len() > 50, "{leaves:?}");
    let new: Vec<_> = leaves.difference(&known).collect();
    assert!(new.is_empty(), "no rule is known to consume {new:?}: add what they do to `entries`");
    let old: Vec<_> = known.difference(&leaves).collect();
    assert!(old.is_empty(), "expected keys of a scenario, found {old:?}: take them off the list");
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_setting_about_delays_and_fates_changes_the_order_of_events() {
    for (key, _, without, with) in entries() {
        let digest = |entry: &str| quadratic(&scenario(entry)).run().summary.trace_digest;
        assert_ne!(digest(without), digest(with), "`{key}` changes nothing");
    }
}

/// Durations as a real run of a plan could have had: the same for all jobs, and for all messages of a lane.
fn recorded(plan: &Plan) -> Recorded {
    let mut recorded = Recorded { conditions: Conditions::of(plan), ..Recorded::default() };
    let all = || (0..plan.nodes.len() as u32).map(NodeId);
    for node in all() {
        for label in ["train", "fold"] {
            recorded.usual_jobs.insert((node, label), Span::from_millis(18 + u64::from(node.0)));
        }
        for (lane, ms) in [(Lane::Control, 2), (Lane::Model, 5)] {
            recorded.usual_trips.extend(all().map(|to| ((node, to, lane), Span::from_millis(ms))));
        }
    }
    recorded
}

/// The digest of a scenario's trace when the durations of a run of another one stand in.
fn led(entry: &str, durations: &Arc<Recorded>) -> String {
    let case = quadratic(&scenario(entry));
    let (options, mut silent) = (SimOptions { threads: 1, ..SimOptions::default() }, Silent);
    let parts = Parts {
        plan: &case.plan,
        registry: &case.registry,
        learner: &case.learner,
        options: &options,
        observer: &mut silent,
        director: None,
        interrupt: Arc::new(AtomicBool::new(false)),
    };
    let imposed = Imposed { durations: Some(Arc::clone(durations)), ..Imposed::default() };
    match run_imposed(parts, Start::New, imposed).unwrap().0 {
        Ended::Result(result) => result.record.summary().trace_digest,
        Ended::Reached(_) => unreachable!("no order is imposed"),
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn what_is_new_acts_on_top_of_recorded_durations() {
    for (key, then, without, with) in sweep::sample(5, entries()) {
        let durations = Arc::new(recorded(&quadratic(&scenario(without)).plan));
        let (before, after) = (led(without, &durations), led(with, &durations));
        match then {
            Then::Acts => assert_ne!(before, after, "`{key}` changes nothing on top of recorded durations"),
            Then::Contained => assert_eq!(before, after, "`{key}` is contained in recorded durations"),
        }
    }
}

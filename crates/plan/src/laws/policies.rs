//! Laws that every policy obeys, whatever its rule: the table is walked, so a new row is tested before its author
//! writes a test. A real server node, with the reliable delivery of a deployment, is driven by workers that answer
//! in random order, get lost and come back.

mod world;

use hcddl_domain::sweep;
use hcddl_domain::{
    Choice, Coded, Data, Head, JobId, Lane, Message, NodeId, Params, Pick, Progress, Row, Seeds, Stream,
    Time, Token, Version,
};
use hcddl_protocol::node::kinds::{ASSIGN, CANCEL, UPDATE};
use hcddl_protocol::node::reliable::Reliable;
use hcddl_protocol::node::server::Traffic;
use hcddl_protocol::node::server::{Server, ServerConfig, ServerState};
use hcddl_protocol::node::work::{Outcome, Work};
use hcddl_protocol::node::{Cx, Effect, Effects, Event, Node, NodeState};
use hcddl_protocol::policy::fold::Counting;
use hcddl_protocol::policy::{BuildPolicy, Composition, Policy, table, trials};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use world::{WORKERS, World};

/// Choices that together exercise every branch of every row: each with its defaults, and what it has tests run.
fn choices() -> Vec<Choice> {
    let table = table();
    let tried = trials().concat().into_iter().map(|text| {
        let pick = Pick::<dyn Policy>::from(hcddl_yaml::parse(text).unwrap().value);
        pick.resolve(&table).unwrap_or_else(|error| panic!("{text}: {error}")).1
    });
    table.rows().iter().map(|row| Choice::named(row.name)).chain(tried).collect()
}

fn build(choice: &Choice) -> Composition {
    let table = table();
    let row: &Row<BuildPolicy> = table.get(&choice.name).unwrap();
    (row.build)(choice, &()).unwrap_or_else(|e| panic!("{choice:?}: {e}"))
}

#[test]
fn every_row_builds_from_its_example() {
    for row in table().rows() {
        assert!(row.example.starts_with(&format!("{{name: {}", row.name)), "{}", row.example);
        assert!(row.summary.len() > 10 && !row.summary.ends_with('.'), "{}", row.name);
        build(&Choice::named(row.name));
    }
}

#[test]
fn training_goes_on_and_every_update_is_accounted_for() {
    for choice in choices() {
        for seed in 0..sweep::size(2, 20) {
            let mut world = World::new(&choice, seed);
            for _ in 0..300 {
                assert!(world.happen(), "nobody has anything to do: {}", world.line);
            }
            assert!(world.version > 10, "{} commits: {}", world.version, world.line);
            assert_eq!(world.sent, world.folded + world.dropped + world.waiting(), "{}", world.line);
        }
    }
}

/// Whoever chooses, rounds go on while workers come and go, with as many of them as are wanted.
#[test]
fn every_selector_keeps_rounds_going() {
    let selectors = hcddl_protocol::policy::select::table();
    for row in selectors.rows() {
        for policy in ["{name: sync, clients: 2}", "{name: fedavg, clients: 3, backup: 1, timeout: 1s}"] {
            let pick = Pick::<dyn Policy>::from(hcddl_yaml::parse(policy).unwrap().value);
            let choice = pick.resolve(&table()).unwrap().1;
            for seed in 0..10 {
                let mut composition = build(&choice);
                let selector = (row.build)(&Choice::named(row.name), &selectors).unwrap();
                assert!(composition.policy.choose_by(selector), "{policy}");
                let mut world = World::with(composition, &choice, seed);
                world.line = format!("select {}: {}", row.name, world.line);
                for step in 0..400 {
                    let worker = NodeId(1 + world.stream.below(u64::from(WORKERS)) as u32);
                    match world.stream.below(12) {
                        0 if world.alive.len() > 1 && world.alive.contains(&worker) => world.lose(worker),
                        1 | 2 if !world.alive.contains(&worker) => world.bring(worker),
                        _ => assert!(world.happen(), "step {step}: {}", world.line),
                    }
                }
                assert!(world.version > 20, "{} commits: {}", world.version, world.line);
            }
        }
    }
}

/// A worker that skipped its job says so in an update without steps and samples.
#[test]
#[ignore = "gate: takes many seconds"]
fn void_updates_move_nothing_and_hold_up_nobody() {
    for choice in choices() {
        for (void, seed) in [(1, 0), (2, 1), (4, 2)] {
            let mut world = World::new(&choice, seed);
            world.void = void;
            for _ in 0..300 {
                assert!(world.happen(), "nobody has anything to do: {}", world.line);
            }
            assert!(world.version > 10, "{} commits: {}", world.version, world.line);
            assert_eq!(world.sent, world.folded + world.dropped + world.waiting(), "{}", world.line);
            assert!(world.model.abs() < 1e5, "{}: {}", world.model, world.line);
            assert_eq!(world.model == 0.0, void == 1, "{}: {}", world.model, world.line);
        }
    }
}

/// Whatever one of the workers sends: nobody waits for ever, the model stays finite and within what `max_norm` allows,
/// and it is told whose updates were strange.
#[test]
#[ignore = "gate: takes many seconds"]
fn a_hostile_worker_neither_stops_nor_spoils_the_run() {
    for choice in sweep::sample(5, choices()) {
        let mut noticed = BTreeSet::new();
        for seed in 0..10 {
            let mut world = World::new(&choice, seed);
            world.hostile = true;
            for _ in 0..300 {
                assert!(world.happen(), "nobody has anything to do: {}", world.line);
            }
            assert!(world.version > 10, "{} commits: {}", world.version, world.line);
            assert_eq!(world.sent, world.folded + world.dropped + world.waiting(), "{}", world.line);
            // What a server remembers of changes (FedDyn) may move it again in each round.
            let again = if world.remembers { world.version as f32 } else { 1.0 };
            let reach = 100.0 * world.sent as f32 * again;
            assert!(world.model.abs() < reach, "{}: {}", world.model, world.line);
            noticed.append(&mut world.noticed);
        }
        let all = BTreeSet::from(["refused_updates", "shortened_updates", "unknown_versions"]);
        assert_eq!(noticed, all, "{choice:?}");
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn training_goes_on_while_workers_come_and_go() {
    for choice in choices() {
        for seed in 0..sweep::size(2, 20) {
            let mut world = World::new(&choice, seed);
            for step in 0..400 {
                let worker = NodeId(1 + world.stream.below(u64::from(WORKERS)) as u32);
                match world.stream.below(10) {
                    0 if world.alive.len() > 1 && world.alive.contains(&worker) => world.lose(worker),
                    1 if !world.alive.contains(&worker) => world.bring(worker),
                    _ => assert!(world.happen(), "step {step}, {} alive: {}", world.alive.len(), world.line),
                }
            }
            assert!(world.version > 5, "{} commits: {}", world.version, world.line);
        }
    }
}

#[test]
fn nobody_is_left_is_not_the_end_if_somebody_comes_back() {
    for choice in choices() {
        let mut world = World::new(&choice, 1);
        for _ in 0..50 {
            world.happen();
        }
        (1..=WORKERS).for_each(|w| world.lose(NodeId(w)));
        while world.happen() {}
        let before = world.version;
        (1..=WORKERS).for_each(|w| world.bring(NodeId(w)));
        for _ in 0..100 {
            assert!(world.happen(), "{}", world.line);
        }
        assert!(world.version > before, "{}", world.line);
    }
}

#[test]
fn under_ssp_nobody_is_further_ahead_than_the_slack() {
    for slack in [0u64, 1, 3] {
        for seed in 0..20 {
            let mut choice = Choice::named("ssp");
            choice.options.insert("slack".to_owned(), slack.into());
            let mut world = World::new(&choice, seed);
            let mut largest = 0;
            for _ in 0..400 {
                world.happen();
                let clock = |w: &NodeId| world.clocks.get(w).copied().unwrap_or(0);
                let slowest = (1..=WORKERS).map(|w| clock(&NodeId(w))).min().unwrap();
                for worker in world.working.keys() {
                    assert!(
                        clock(worker) - slowest <= slack,
                        "{} ahead: {}",
                        clock(worker) - slowest,
                        world.line
                    );
                    largest = largest.max(clock(worker) - slowest);
                }
            }
            assert_eq!(largest, slack, "the slack is used: {}", world.line);
        }
    }
}

#[test]
fn a_synchronous_round_waits_for_everybody_and_for_nobody_else() {
    for seed in 0..20 {
        let mut world = World::new(&Choice::named("sync"), seed);
        for _ in 0..300 {
            let before = world.version;
            world.happen();
            if world.version > before {
                assert_eq!(world.folded, world.version * u64::from(WORKERS), "{}", world.line);
                assert_eq!(world.working.len(), WORKERS as usize, "{}", world.line);
            }
        }
        assert_eq!(world.dropped, 0, "{}", world.line);
    }
}

#[test]
fn a_saved_policy_goes_on_as_if_nothing_had_happened() {
    for choice in choices() {
        let mut world = World::new(&choice, 3);
        for _ in 0..37 {
            world.happen();
        }
        let saved = world.state();
        let mut copy = build(&choice).policy;
        copy.load(saved.policy_state()).unwrap_or_else(|e| panic!("{}: {e}", world.line));
        assert_eq!(copy.save(), saved.policy_state(), "{}", world.line);
    }
}

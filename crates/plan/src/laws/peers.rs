//! Laws of every peer algorithm: a new row of the table is tested before its author writes a test. Real nodes run over
//! every kind of legal graph, in whatever order of their names, with messages in random order; what is checked against
//! arithmetic by hand is the mean of all models, which every exact algorithm moves by the mean gradient.

mod world;

use crate::plan::Plan;
use crate::registry::Registry;
use hcddl_domain::sweep;
use hcddl_domain::work::{LossTerms, OptState, Train, Trained, UpdateKind};
use hcddl_domain::{Choice, Message, NodeId, Params, Seeds, Stream, Time};
use hcddl_protocol::node::peer::PeerState;
use hcddl_protocol::node::{Cx, Effect, Effects, Event, Node, NodeState, Outcome, Reason, Work};
use hcddl_protocol::peer::{PeerAlgorithm, PeerSetup, table};
use hcddl_protocol::policy::{fold, optimizer};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use world::World;

const ROUNDS: u64 = 6;
const LR: f64 = 0.1;

/// What peers minimise.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Loss {
    /// Its gradient is another one in each round, the same at every model.
    Slope,
    /// h/2 |x - c|^2, with another c and h for each peer.
    Bowl,
}

/// The gradient of a peer in a round.
fn gradient(peer: usize, round: u64, len: usize) -> Vec<f32> {
    (0..len).map(|i| ((peer * 7 + i * 3) as f32 * 0.25).sin() + round as f32 * 0.125).collect()
}

/// Curvature and centre of a peer's bowl in one direction.
fn bowl(peer: usize, i: usize) -> (f32, f32) {
    (0.5 + (peer % 3) as f32 * 0.5, ((peer * 5 + i * 3) as f32 * 0.5).sin() * 2.0)
}

/// Where the sum of all bowls is least.
fn optimum(peers: usize, i: usize) -> f64 {
    let sum = |of: fn((f32, f32)) -> f32| (0..peers).map(|peer| f64::from(of(bowl(peer, i)))).sum::<f64>();
    sum(|(h, c)| h * c) / sum(|(h, _)| h)
}

fn plan(topology: &str, algorithm: &str) -> Result<Plan, String> {
    let text = format!("topology: {topology}\nmodel: softmax\npeers: {{algorithm: {algorithm}}}\n");
    let written = crate::scenario::parse("law.yml", &text, &[]).map_err(|e| e.to_string())?;
    crate::scenario::resolve(&written, &Registry::default()).map_err(|e| e.to_string())
}

/// Graphs whose nodes are written in whatever order.
const GRAPHS: [&str; 13] = [
    "ring(2)",
    "ring(3)",
    "ring(7)",
    "{name: grid, rows: 2, columns: 2}",
    "{name: links, peers: [a, b, c, d], links: [[a, c], [c, b], [b, d], [d, a]]}",
    "{name: links, peers: [e, d, c, b, a], links: [[e, c], [c, a], [a, d], [d, b], [b, e]]}",
    "complete(4)",
    "complete(5)",
    "complete(6)",
    "complete(8)",
    "star(4)",
    "{name: grid, rows: 2, columns: 3}",
    "{name: random, peers: 8, probability: 0.5}",
];

fn each_world(mut judge: impl FnMut(&str, &Plan, &Choice, usize, u64)) {
    for row in table().rows() {
        let mut legal = 0;
        for graph in GRAPHS {
            // By default all take steps of 0.1 along the gradient, as the expected mean does.
            let Ok(plan) = plan(graph, row.name) else { continue };
            legal += 1;
            let choice = plan.peers.as_ref().unwrap().algorithm.clone();
            // Fewer parameters than peers, and a number that no count of peers divides.
            for (len, seed) in [(1, 1), (5, 2), (11, 3)] {
                judge(
                    &format!("{} on {graph}, {len} parameters, seed {seed}", row.name),
                    &plan,
                    &choice,
                    len,
                    seed,
                );
            }
        }
        assert!(legal >= 5, "{} runs on {legal} of the graphs only", row.name);
    }
}

/// What a neighbour should not have sent ends the run with its name, and nothing panics or is kept without end.
#[test]
fn what_was_not_agreed_ends_the_run_with_a_name() {
    for row in table().rows() {
        let choice = Choice::named(row.name);
        let plan =
            ["ring(4)", "complete(4)"].into_iter().find_map(|graph| plan(graph, row.name).ok()).unwrap();
        for seed in 0..20 {
            let mut world = World::new(&plan, &choice, 10, seed);
            (0..seed).for_each(|_| _ = world.step());
            world.ways.retain(|_, way| !way.is_empty());
            // Of what has a tensor to say.
            let has_tensor = |message: &&mut Message| message.params().is_some_and(|p| !p.is_empty());
            let mut fronts = world.ways.values_mut().filter_map(VecDeque::front_mut);
            let Some(message) = fronts.find(has_tensor) else { continue };
            let data = hcddl_domain::Data::Dense(Params::new(vec![1.0; 77]));
            let (sent, told) = match seed % 2 {
                0 => (Message::with(message.kind.clone(), message.head, "model", data), "77 values"),
                _ => (Message::control(message.kind.clone(), message.head), " 0 values"),
            };
            *message = sent;
            while world.stalled.is_none() && world.step() {}
            let why = world.stalled.expect("a run that ends");
            let named = why.starts_with("peer");
            assert!(named && why.contains(told), "{} with seed {seed}: {why}", row.name);
        }
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_algorithm_ends_and_moves_the_mean_by_the_mean_gradient() {
    each_world(|what, plan, choice, len, seed| {
        let mut world = World::new(plan, choice, len, seed);
        while world.step() {}
        assert_eq!(world.stalled, None, "{what}");
        assert_eq!(world.rounds, vec![ROUNDS; plan.nodes.len()], "{what}");
        if !algorithm(choice).averages() {
            return;
        }
        for (got, expected) in world.mean().into_iter().zip(world.expected()) {
            assert!((got - expected).abs() < 1e-4, "{what}: {got}, expected {expected}");
        }
    });
}

/// What a row's options may name.
fn tables() -> impl hcddl_domain::Tables {
    (optimizer::table(), fold::table())
}

fn algorithm(choice: &Choice) -> Arc<dyn PeerAlgorithm> {
    (table().get(&choice.name).unwrap().build)(choice, &tables()).unwrap()
}

/// What the papers say is kept, in every round: of all duals the sum is 0, the mean tracked gradient is the mean
/// gradient, and all weights add up to the number of peers.
#[test]
#[ignore = "gate: takes many seconds"]
fn sums_over_all_peers_are_kept() {
    each_world(|what, plan, choice, len, seed| {
        let mut world = World::of(plan, choice, len, seed, Loss::Bowl, ROUNDS);
        while world.step() {}
        for k in 0..len {
            let (sum, expected) = match choice.name.as_str() {
                "dinno" | "prox_pda" => (world.sum_of(0, k), 0.0),
                "dsgt" | "next" => (world.sum_of(0, k), world.sum_of(1, k)),
                _ => continue,
            };
            let rounding = world.rounding(0, k);
            assert!((sum - expected).abs() < rounding, "{what}: {sum}, expected {expected} +- {rounding}");
        }
        if choice.name == "push_sum" {
            let weights: f64 = (0..plan.nodes.len()).map(|i| world.state(i).number).sum();
            assert!((weights - plan.nodes.len() as f64).abs() < 1e-9, "{what}: {weights}");
        }
    });
}

/// With data that differ and a constant step, D-PSGD and its like stay at a distance from the common optimum; those with
/// a memory of gradients or duals reach it, at a linear rate: each hundred rounds take away at least nine tenths.
#[test]
#[ignore = "gate: takes many seconds"]
fn who_remembers_reaches_the_exact_optimum() {
    for graph in sweep::sample(3, ["ring(7)", "complete(5)", "{name: grid, rows: 2, columns: 3}"]) {
        let error = |algorithm: &str, rounds: u64| {
            let plan = plan(graph, algorithm).unwrap();
            let choice = plan.peers.as_ref().unwrap().algorithm.clone();
            let mut world = World::of(&plan, &choice, 2, 1, Loss::Bowl, rounds);
            while world.step() {}
            assert_eq!(world.stalled, None, "{algorithm} on {graph}");
            world.error()
        };
        for near in ["d_psgd", "dsgd", "choco", "matcha"] {
            let error = error(near, 400);
            assert!((0.01..0.7).contains(&error), "{near} on {graph}: {error}");
        }
        for exact in ["dsgt(0.05)", "dinno", "extra", "d2", "next(0.5)", "prox_pda(2)"] {
            let [early, late] = [100, 200].map(|rounds| error(exact, rounds));
            assert!(late < 0.1 * early + 1e-5, "{exact} on {graph}: {early}, then {late}");
            let end = error(exact, 600);
            assert!(end < 1e-4, "{exact} on {graph}: {end}");
        }
    }
}

/// Peers that have one model make steps of their own, each with its own optimiser, and combine them: they still have one
/// model afterwards, to the bit, and where changes are averaged it is that of as many steps on the mean gradient.
#[test]
fn replicas_stay_alike_with_optimisers_of_their_own() {
    const OWN: u64 = 3;
    let mut rows = 0;
    each_world(|what, plan, choice, len, seed| {
        let mut choice = choice.clone();
        choice.options.insert("every".to_owned(), OWN.into());
        choice.options.insert("broadcast".to_owned(), true.into());
        let algorithm = match (table().get(&choice.name).unwrap().build)(&choice, &tables()) {
            Ok(algorithm) if algorithm.agrees() => algorithm,
            _ => return,
        };
        rows += 1;
        let mut world = World::new(plan, &choice, len, seed);
        while world.step() {}
        assert_eq!(
            (world.stalled.as_ref(), &world.rounds),
            (None, &vec![ROUNDS; plan.nodes.len()]),
            "{what}"
        );
        let start = Params::new((0..len).map(|i| i as f32 * 0.5).collect());
        assert_ne!(world.models[0], start, "{what}");
        for (i, model) in world.models.iter().enumerate() {
            assert_eq!(model, &world.models[0], "{what}");
            let NodeState::Peer(state) = world.nodes[i].save() else { panic!("a peer") };
            assert_eq!(state.local.map(|local| local.step), Some(ROUNDS * OWN), "{what}");
        }
        if algorithm.averages() {
            for ((value, once), start) in
                world.mean().iter().zip(world.expected()).zip(start.values().unwrap())
            {
                let (start, steps) = (f64::from(*start), OWN as f64);
                assert!((value - start - steps * (once - start)).abs() < 1e-3, "{what}");
            }
        }
    });
    assert!(rows >= 4 * 3, "{rows} worlds");
}

#[test]
fn who_says_so_has_one_model_and_the_mean_if_it_averages() {
    each_world(|what, plan, choice, len, seed| {
        let algorithm = algorithm(choice);
        if !algorithm.agrees() {
            return;
        }
        let mut world = World::new(plan, choice, len, seed);
        while world.step() {}
        for model in &world.models {
            assert_eq!(model, &world.models[0], "{what}");
            if !algorithm.averages() {
                continue;
            }
            for (value, expected) in model.values().unwrap().iter().zip(world.expected()) {
                assert!((f64::from(*value) - expected).abs() < 1e-4, "{what}: {value}, expected {expected}");
            }
        }
    });
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_saved_peer_continues() {
    each_world(|what, plan, choice, len, seed| {
        let mut straight = World::new(plan, choice, len, seed);
        let mut saved = World::new(plan, choice, len, seed);
        let mut steps = 0;
        while straight.step() {
            assert!(saved.step());
            steps += 1;
            if steps % 7 == 0 {
                let i = steps % plan.nodes.len();
                let state = saved.nodes[i].save();
                saved.nodes[i] = saved.build(plan, choice, i, Some(state));
            }
        }
        assert_eq!(saved.models, straight.models, "{what}");
    });
}

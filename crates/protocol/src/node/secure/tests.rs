//! The whole protocol between children and a server, whoever is lost when.

use super::*;
use crate::node::kinds::{ASSIGN, UPDATE};
use crate::node::{Cx, Effect, Effects, Event, Node, NodeState, Outcome, Reason, Work};
use crate::policy::fold::Counting;
use hcddl_domain::{Params, Seeds, Stream, Time};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

const VALUES: usize = 40;
const SCHEMES: [Scheme; 2] = [Scheme::Pairwise, Scheme::Coded];
const SERVER: NodeId = NodeId(0);

/// Answers a model with the same vector always.
struct Says(Vec<f32>);

impl Node for Says {
    fn on(&mut self, _: &Cx, event: Event, out: &mut Effects) {
        if let Event::Received { message, .. } = event {
            assert_eq!(message.kind, ASSIGN);
            let head = Head { steps: 1, samples: 10, base: message.head.version, ..message.head };
            out.send(SERVER, Message::with(UPDATE, head, "delta", Data::Dense(Params::new(self.0.clone()))));
        }
    }

    fn save(&self) -> NodeState {
        NodeState::Custom(Vec::new())
    }
}

type Heard = Arc<Mutex<Vec<(NodeId, Head, Params)>>>;

/// Hands all children a model, and notes what comes back.
struct Hears(Vec<NodeId>, Heard);

impl Node for Hears {
    fn on(&mut self, _: &Cx, event: Event, out: &mut Effects) {
        let assign = |child: NodeId, out: &mut Effects| {
            let model = Data::Dense(Params::new(vec![0.0; VALUES]));
            out.send(
                child,
                Message::with(ASSIGN, Head { version: Version(7), ..Head::default() }, "model", model),
            );
        };
        match event {
            Event::Start => self.0.iter().for_each(|child| assign(*child, out)),
            Event::Up(child) => assign(child, out),
            Event::Received { from, message } => {
                let (head, data, _) = message.open();
                let Some(Data::Dense(mean)) = data else { panic!("the server sees a mean") };
                self.1.lock().unwrap().push((from, head, mean));
            }
            _ => {}
        }
    }

    fn save(&self) -> NodeState {
        NodeState::Custom(Vec::new())
    }
}

/// What came of it.
struct Ended {
    heard: Vec<(NodeId, Head, Params)>,
    failed: Option<String>,
    /// Every message that the server got.
    seen: Vec<(NodeId, Message)>,
}

fn vector(child: u32) -> Vec<f32> {
    let mut stream = Stream::new(5, "vector", u64::from(child), 0);
    (0..VALUES).map(|_| stream.normal() as f32).collect()
}

/// Runs the protocol with so many children. A child is lost when it would send its message of a kind; `seed` decides whose message
/// arrives next.
fn run(scheme: Scheme, children: u32, lost: &[(u32, &Kind)], seed: u64) -> Ended {
    let grid = Grid { range: 10.0, clients: children };
    let counting = Counting::Alike;
    let config = SecureConfig { scheme, grid, threshold: 0.6, counting, most: 1 };
    let heard = Heard::default();
    let ids: Vec<NodeId> = (1..=children).map(NodeId).collect();
    let server = Blind::new(Box::new(Hears(ids.clone(), Arc::clone(&heard))), config.clone(), None);
    let mut nodes: BTreeMap<NodeId, Box<dyn Node>> =
        BTreeMap::from([(SERVER, Box::new(server) as Box<dyn Node>)]);
    for id in &ids {
        let secret = [id.0 as u8; 32];
        nodes.insert(
            *id,
            Box::new(Child::new(Box::new(Says(vector(id.0))), SERVER, config.clone(), secret, None)),
        );
    }
    let (mut order, mut seen, mut failed) = (Stream::new(seed, "order", 0, 0), Vec::new(), None);
    let mut lanes: BTreeMap<(NodeId, NodeId), VecDeque<Event>> =
        BTreeMap::from([((SERVER, SERVER), [Event::Start].into())]);
    while !lanes.is_empty() {
        let at = order.below(lanes.len() as u64) as usize;
        let lane = *lanes.keys().nth(at).unwrap();
        let event = lanes.get_mut(&lane).unwrap().pop_front();
        lanes.retain(|_, waiting| !waiting.is_empty());
        let (Some(event), me) = (event, lane.1) else { continue };
        if let (SERVER, Event::Received { from, message }) = (me, &event) {
            seen.push((*from, message.clone()));
        }
        let Some(node) = nodes.get_mut(&me) else { continue };
        let mut out = Effects::default();
        node.on(&Cx { now: Time::ZERO, me, seeds: Seeds::all(1) }, event, &mut out);
        for effect in out.0 {
            match effect {
                Effect::Send { to, message } => {
                    if lost.iter().any(|(child, kind)| NodeId(*child) == me && message.kind == **kind) {
                        nodes.remove(&me);
                        lanes.entry((me, SERVER)).or_default().push_back(Event::Down(me));
                        break;
                    }
                    lanes.entry((me, to)).or_default().push_back(Event::Received { from: me, message });
                }
                Effect::Run { job, work } => {
                    let outcome = match work {
                        Work::Mask(mask) => Outcome::Encoded { data: mask.masked(), residual: None },
                        Work::Pieces(pieces) => Outcome::Encoded { data: pieces.run(), residual: None },
                        Work::Unmask(unmask) => Outcome::Decoded(unmask.run()),
                        other => panic!("{other:?}"),
                    };
                    lanes.entry((me, me)).or_default().push_back(Event::Done { job, outcome });
                }
                Effect::Finish(Reason::Failed(why)) => failed = Some(why),
                Effect::Dropped { .. } => {
                    assert!(failed.is_some(), "nothing is late in a round that goes on")
                }
                other => panic!("{other:?}"),
            }
        }
    }
    let heard = heard.lock().unwrap().clone();
    Ended { heard, failed, seen }
}

fn mean(of: &[u32]) -> Vec<f32> {
    let all: Vec<Vec<f32>> = of.iter().map(|child| vector(*child)).collect();
    (0..VALUES).map(|at| all.iter().map(|one| one[at]).sum::<f32>() / of.len() as f32).collect()
}

/// Whoever is lost at whatever step, the server learns the mean of those whose updates have come, to the bound of the grid.
#[test]
#[ignore = "gate: takes many seconds"]
fn the_mean_survives_losses_at_every_step() {
    for (lost, of) in [
        (vec![], vec![1, 2, 3, 4, 5]),
        (vec![(2, &KEYS)], vec![1, 3, 4, 5]),
        (vec![(2, &SHARES)], vec![1, 3, 4, 5]),
        (vec![(2, &UPDATE)], vec![1, 3, 4, 5]),
        (vec![(2, &OPEN)], vec![1, 2, 3, 4, 5]),
        (vec![(1, &UPDATE), (5, &OPEN)], vec![2, 3, 4, 5]),
        (vec![(1, &UPDATE), (4, &UPDATE)], vec![2, 3, 5]),
    ] {
        for (seed, scheme) in (0..40).map(|seed| (seed / 2, SCHEMES[seed as usize % 2])) {
            let Ended { heard, failed, .. } = run(scheme, 5, &lost, seed);
            let who: Vec<u32> = heard.iter().map(|one| one.0.0).collect();
            assert_eq!((who, failed), (of.clone(), None), "{scheme:?}, {lost:?}, seed {seed}");
            let expected = mean(&of);
            for (_, _, found) in &heard {
                let apart = found.values().unwrap().iter().zip(&expected).map(|(a, b)| (a - b).abs());
                assert!(apart.fold(0.0, f32::max) < 1e-6, "{scheme:?}, {lost:?}, seed {seed}");
            }
        }
    }
}

#[test]
fn with_too_few_left_nothing_is_unmasked() {
    for lost in [vec![(1, &UPDATE), (2, &UPDATE), (3, &UPDATE)], vec![(1, &OPEN), (2, &OPEN), (3, &OPEN)]] {
        for (seed, scheme) in (0..40).map(|seed| (seed / 2, SCHEMES[seed as usize % 2])) {
            let Ended { heard, failed, .. } = run(scheme, 5, &lost, seed);
            let why = failed.unwrap_or_else(|| panic!("{scheme:?}, {lost:?}, seed {seed}: {heard:?}"));
            assert!(heard.is_empty() && why.contains("needs 3 clients, and 2 of"), "{why}");
        }
    }
    assert!(run(Scheme::Pairwise, 2, &[], 0).failed.is_some(), "two know each other from their sum");
}

/// All that the server gets of a child: keys, sealed shares, numbers under masks, and of each other child one kind of share. None of
/// the numbers is one of the update's, and they are spread over all that there are.
#[test]
fn the_server_sees_no_update() {
    let Ended { seen, .. } = run(Scheme::Pairwise, 5, &[(3, &UPDATE)], 1);
    let grid = Grid { range: 10.0, clients: 5 };
    for child in 1..=5u32 {
        let said = |kind: &Kind| {
            seen.iter().filter(|(from, message)| from.0 == child && message.kind == *kind).collect::<Vec<_>>()
        };
        let plain = Mask {
            tensor: Params::new(vector(child)),
            weight: 1.0,
            grid,
            masks: Vec::new(),
            is_coded: false,
        }
        .masked();
        let numbers = |data: &Data| match data {
            Data::Coded(coded) => {
                coded.payload.as_ref().unwrap().chunks(4).map(<[u8]>::to_vec).collect::<Vec<_>>()
            }
            Data::Dense(_) => panic!("an update without a mask"),
        };
        for (_, message) in said(&UPDATE) {
            assert_eq!(message.bodies.len(), 1);
            let (hidden, plain) = (numbers(&message.bodies[0].data), numbers(&plain));
            assert!(hidden.iter().zip(&plain).all(|(hidden, plain)| hidden != plain), "child {child}");
            let high = hidden.iter().filter(|number| number[3] >= 128).count();
            assert!((8..=32).contains(&high), "{high} of {VALUES} are in the upper half");
        }
        assert!(said(&OPEN).len() <= 1, "a second answer could show what the first one hid");
        for (_, message) in said(&OPEN) {
            let of: Vec<u32> = entries::<32>(payload(message)).map(|(node, _)| node.0).collect();
            assert_eq!(of, [1, 2, 3, 4, 5], "one share of each");
        }
    }
}

//! Who holds what, and what servers and children say to each other about it.

use super::*;
use crate::node::kinds::{ASSIGN, UPDATE};
use crate::node::{Commit, Cx, Effect, Effects, Event, Node, NodeState, Outcome, Reason, Work};
use hcddl_domain::{Data, Head, Kind, Message, NodeId, Params, Seeds, Strange, Time};
use std::sync::Arc;

fn tensors(lens: &[usize]) -> Vec<(String, Vec<usize>)> {
    lens.iter().enumerate().map(|(i, len)| (format!("t{i}"), vec![*len])).collect()
}

fn counted(len: usize) -> Params {
    Params::new((0..len).map(|i| i as f32).collect())
}

/// MXNet's borders: round(n / S (s + 1)) - round(n / S s).
#[test]
fn long_tensors_are_cut_where_mxnet_cuts_them() {
    let cut = Cut::new(&tensors(&[1_000_001]), 3, 1_000_000);
    assert_eq!([0, 1, 2].map(|server| cut.len_of(server)), [333_334, 333_333, 333_334]);
    // 9973 mod 3 = 1, so small ones go round.
    let cut = Cut::new(&tensors(&[10, 20, 30, 40]), 3, 100);
    assert_eq!([0, 1, 2].map(|server| cut.len_of(server)), [50, 20, 30]);
}

#[test]
fn parts_make_the_whole_again() {
    for (lens, bound) in [(&[7, 100, 3, 41][..], 40), (&[5, 5], 1), (&[1], 0), (&[2, 9], 1000)] {
        for servers in 1..5 {
            let cut = Cut::new(&tensors(lens), servers, bound);
            let whole = counted(lens.iter().sum());
            let parts: Vec<Params> = (0..servers).map(|server| cut.part(server, &whole)).collect();
            let what = format!("{lens:?} over {servers}");
            assert_eq!(cut.whole(&parts.iter().collect::<Vec<_>>()), whole, "{what}");
            let named = |server| -> usize {
                cut.tensors_of(server).iter().map(|(_, shape)| shape.iter().product::<usize>()).sum()
            };
            assert!((0..servers).all(|server| named(server) == cut.len_of(server)), "{what}");
            // Where some values lie is found in the parts.
            let range = 3.min(whole.len() - 1)..whole.len();
            let lie = |server: usize| {
                let within = cut.within(server, std::slice::from_ref(&range));
                within
                    .into_iter()
                    .flat_map(|r| parts[server].values().unwrap()[r].to_vec())
                    .collect::<Vec<_>>()
            };
            let mut found: Vec<f32> = (0..servers).flat_map(lie).collect();
            found.sort_by(f32::total_cmp);
            assert_eq!(found, whole.values().unwrap()[range], "{what}");
            assert!(cut.whole(&[&whole, &whole, &whole, &whole, &whole]).is_empty(), "{what}");
        }
    }
}

/// Writes down what it is told, and answers what it shall.
#[derive(Default)]
struct Inner(Arc<std::sync::Mutex<Vec<Event>>>, Vec<Vec<Effect>>);

impl Node for Inner {
    fn on(&mut self, _: &Cx, event: Event, out: &mut Effects) {
        self.0.lock().unwrap().push(event);
        if !self.1.is_empty() {
            out.0.extend(self.1.remove(0));
        }
    }
    fn save(&self) -> NodeState {
        NodeState::Custom(Vec::new())
    }
}

const SERVERS: [NodeId; 2] = [NodeId(0), NodeId(1)];
const CHILDREN: [NodeId; 2] = [NodeId(2), NodeId(3)];

fn tell(node: &mut dyn Node, event: Event) -> Vec<Effect> {
    let mut out = Effects::default();
    node.on(&Cx { now: Time(0), me: NodeId(5), seeds: Seeds::all(1) }, event, &mut out);
    out.0
}

fn model(kind: Kind, gift: u64, version: u64, values: &[f32]) -> Message {
    let head = Head { version: Version(version), base: Version(gift), ..Head::default() };
    Message::with(kind, head, "model", Data::Dense(Params::new(values.to_vec())))
}

fn from(from: NodeId, message: Message) -> Event {
    Event::Received { from, message }
}

fn child(answers: Vec<Vec<Effect>>) -> (Divided, Arc<std::sync::Mutex<Vec<Event>>>) {
    let inner = Inner(Arc::default(), answers);
    let told = Arc::clone(&inner.0);
    let cut = Arc::new(Cut::new(&tensors(&[4]), 2, 1));
    let config = ChildConfig { cut, servers: SERVERS.to_vec(), codecs_up: None, codecs_down: None };
    (Divided::new(Box::new(inner), config, None), told)
}

fn update(base: u64, values: &[f32]) -> Message {
    let head = Head { version: Version(base), base: Version(base), steps: 1, ..Head::default() };
    Message::with(UPDATE, head, "gradient", Data::Dense(Params::new(values.to_vec())))
}

/// The same as the child's update of this number.
fn named(number: u64, update: Message) -> Message {
    Message { head: Head { root: Version(number), ..update.head }, ..update }
}

#[test]
fn a_child_gets_whole_models_and_each_server_its_part_of_the_update() {
    let sends = Effect::Send { to: SERVERS[0], message: update(3, &[1.0, 2.0, 3.0, 4.0]) };
    let (mut child, told) = child(vec![vec![sends]]);
    // Parts of different gifts are no model, and one that comes late is of no use.
    assert_eq!(tell(&mut child, from(SERVERS[1], model(PART_MODEL, 1, 2, &[9.0, 9.0]))), []);
    assert_eq!(tell(&mut child, from(SERVERS[0], model(ASSIGN, 2, 3, &[1.0, 2.0]))), []);
    assert!(told.lock().unwrap().is_empty());
    let sent = tell(&mut child, from(SERVERS[1], model(PART_MODEL, 2, 3, &[3.0, 4.0])));
    assert_eq!(told.lock().unwrap()[..], [from(SERVERS[0], model(ASSIGN, 0, 3, &[1.0, 2.0, 3.0, 4.0]))]);
    let second = Message { kind: PART_UPDATE, ..named(1, update(3, &[3.0, 4.0])) };
    let parts = [(SERVERS[0], named(1, update(3, &[1.0, 2.0]))), (SERVERS[1], second)];
    assert_eq!(sent, parts.map(|(to, message)| Effect::Send { to, message }));
    // A server that was lost gives again what has been worked on.
    tell(&mut child, from(SERVERS[1], model(PART_MODEL, 2, 3, &[3.0, 4.0])));
    tell(&mut child, from(SERVERS[0], model(ASSIGN, 2, 3, &[1.0, 2.0])));
    assert_eq!(told.lock().unwrap().len(), 1);
}

/// The first server starts again, and another one is faster to give its part of what follows than the loss is heard of.
#[test]
fn a_part_of_the_next_life_is_kept() {
    let (mut child, told) = child(Vec::new());
    tell(&mut child, from(SERVERS[0], model(ASSIGN, 1, 3, &[1.0, 2.0])));
    tell(&mut child, from(SERVERS[1], model(PART_MODEL, 2, 3, &[3.0, 4.0])));
    tell(&mut child, Event::Down(SERVERS[0]));
    tell(&mut child, from(SERVERS[0], model(ASSIGN, 2, 3, &[1.0, 2.0])));
    assert_eq!(told.lock().unwrap().len(), 2, "its loss, and a whole model");
}

fn holder(wanted: Wanted) -> Holder {
    let config = HolderConfig {
        lead: SERVERS[0],
        children: CHILDREN.to_vec(),
        rule: Arc::new(crate::policy::fold::Weighted),
        counting: crate::policy::fold::Counting::Behind,
        apply: Some(Arc::new(crate::policy::optimizer::Sgd { lr: 1.0 })),
        update: crate::node::work::UpdateKind::Gradient,
        codec_up: None,
        codec_down: None,
        lies: Arc::new([]),
        wanted,
        answers: false,
    };
    Holder::new(config, Params::new(vec![10.0]), None)
}

/// Runs the folds that a node begins; returns everything else.
fn with_folds(node: &mut dyn Node, event: Event) -> Vec<Effect> {
    let mut rest = Vec::new();
    for effect in tell(node, event) {
        match effect {
            Effect::Run { job, work: Work::Fold(fold) } => {
                let outcome = Outcome::Folded(Box::new(crate::policy::fold::run(*fold, &[])));
                rest.extend(with_folds(node, Event::Done { job, outcome }));
            }
            effect => rest.push(effect),
        }
    }
    rest
}

fn gives(effects: &[Effect]) -> Vec<(NodeId, f32)> {
    let gives = |effect: &Effect| match effect {
        Effect::Send { to, message } if message.kind == PART_MODEL => {
            Some((*to, message.params()?.values()?[0]))
        }
        _ => None,
    };
    effects.iter().filter_map(gives).collect()
}

/// An update of this number, based on that version.
fn chosen(node: NodeId, number: u64, base: u64) -> Chosen {
    let from = Sender { node, base, update: (0, number) };
    Chosen { from, weight: 1.0, samples: 1, steps: 1 }
}

fn fold(version: u64, number: u64, of: &[NodeId]) -> Decision {
    Decision::Fold(Version(version), of.iter().map(|node| chosen(*node, number, version - 1)).collect())
}

fn part_update(number: u64, base: u64, value: f32) -> Message {
    named(number, Message { kind: PART_UPDATE, ..update(base, &[value]) })
}

/// Decisions are carried out in order, each when all that it names is there, or will never be.
#[test]
fn a_holder_does_what_was_decided() {
    let [a, b] = CHILDREN;
    let mut holder = holder(Wanted { every: 2, also: None, last: None });
    let give = |child| Decision::Give(child, Head::default());
    let first = [Decision::Start(Version(0)), give(a), give(b), fold(1, 1, &CHILDREN), give(a), give(b)];
    let out = with_folds(&mut holder, from(SERVERS[0], decided(&first)));
    assert_eq!(gives(&out), [(a, 10.0), (b, 10.0)]);
    assert_eq!(gives(&with_folds(&mut holder, from(b, part_update(1, 0, 3.0)))), []);
    let out = with_folds(&mut holder, from(a, part_update(1, 0, 1.0)));
    assert_eq!(gives(&out), [(a, 8.0), (b, 8.0)], "10 - (1 + 3)/2");
    // One child is lost: what it has not sent by then is not waited for, and it gets its model again when it is back.
    let second = [fold(2, 2, &CHILDREN), give(a)];
    with_folds(&mut holder, from(SERVERS[0], decided(&second)));
    assert_eq!(gives(&with_folds(&mut holder, from(a, part_update(2, 1, 2.0)))), []);
    let out = with_folds(&mut holder, Event::Down(b));
    assert_eq!(gives(&out), [(a, 6.0)]);
    let brought =
        out.iter().any(|effect| matches!(effect, Effect::Send { message, .. } if message.kind == PART));
    assert!(brought, "version 2 is wanted");
    assert_eq!(gives(&with_folds(&mut holder, Event::Up(b))), [(b, 6.0)]);
}

fn strange(effects: &[Effect]) -> usize {
    let is_missing = |effect: &&Effect| matches!(effect, Effect::Noticed { what: Strange::Missing, .. });
    effects.iter().filter(is_missing).count()
}

/// A local server may base an update on an older version than the one before; nobody waits for what has come.
#[test]
fn bases_of_updates_may_go_back() {
    let [a, _] = CHILDREN;
    let mut holder = holder(Wanted::default());
    with_folds(&mut holder, from(a, part_update(1, 44, 1.0)));
    with_folds(&mut holder, from(a, part_update(2, 43, 3.0)));
    let both = Decision::Fold(Version(45), vec![chosen(a, 1, 44), chosen(a, 2, 43)]);
    let both = [both, Decision::Give(a, Head::default())];
    let out = with_folds(&mut holder, from(SERVERS[0], decided(&both)));
    assert_eq!(gives(&out), [(a, 8.0)], "10 - (1 + 3)/2");
}

/// As under FedBuff, where a child that has sent an update may get the same version again. One that is on its way is waited for, one
/// that was lost is not.
#[test]
fn updates_may_be_based_on_one_version() {
    let [a, b] = CHILDREN;
    let mut holder = holder(Wanted::default());
    with_folds(&mut holder, from(a, part_update(1, 0, 1.0)));
    let both = Decision::Fold(Version(1), vec![chosen(a, 1, 0), chosen(a, 2, 0)]);
    let both = [both, Decision::Give(a, Head::default())];
    assert_eq!(gives(&with_folds(&mut holder, from(SERVERS[0], decided(&both)))), []);
    let out = with_folds(&mut holder, from(a, part_update(2, 0, 3.0)));
    assert_eq!((gives(&out), strange(&out)), (vec![(a, 8.0)], 0), "10 - (1 + 3)/2");

    let third = [fold(2, 3, &CHILDREN), Decision::Give(b, Head::default())];
    with_folds(&mut holder, from(SERVERS[0], decided(&third)));
    with_folds(&mut holder, from(b, part_update(3, 1, 2.0)));
    let out = with_folds(&mut holder, from(a, part_update(4, 1, 100.0)));
    assert_eq!((gives(&out), strange(&out)), (vec![(b, 6.0)], 1), "the third one of a was lost");
}

/// The two servers lose each other: what was decided meanwhile is done afterwards, and nothing twice.
#[test]
fn decisions_that_got_lost_are_carried_out() {
    let [a, b] = CHILDREN;
    let mut holder = holder(Wanted::default());
    let give = |child, version| Decision::Give(child, Head { version: Version(version), ..Head::default() });
    let first = [Decision::Start(Version(0)), fold(1, 1, &[a]), give(a, 1)];
    with_folds(&mut holder, from(SERVERS[0], decided(&first)));
    assert_eq!(gives(&with_folds(&mut holder, from(a, part_update(1, 0, 1.0)))), [(a, 9.0)]);
    with_folds(&mut holder, from(b, part_update(1, 0, 3.0)));
    with_folds(&mut holder, from(a, part_update(2, 1, 2.0)));
    let rest = [
        Decision::GoOn(Version(0)),
        fold(1, 1, &[a]),
        give(a, 1),
        fold(2, 1, &[b]),
        give(b, 2),
        fold(3, 2, &[a]),
        give(a, 3),
    ];
    let out = with_folds(&mut holder, from(SERVERS[0], decided(&rest)));
    assert_eq!((gives(&out), strange(&out)), (vec![(a, 9.0), (b, 6.0), (a, 4.0)], 0), "9 - 3, and 6 - 2");
    // Away for longer than the first server remembers.
    let out = with_folds(&mut holder, from(SERVERS[0], decided(&[Decision::GoOn(Version(9)), give(b, 9)])));
    assert_eq!((gives(&out), strange(&out)), (vec![(b, 4.0)], 1));
}

fn commit(version: u64, values: &[f32]) -> Effect {
    let model = if values.is_empty() { Params::absent(0) } else { Params::new(values.to_vec()) };
    Effect::Commit(Commit { version: Version(version), contributors: Vec::new(), model })
}

/// Of three versions every second one is wanted as a whole, and the last.
#[test]
fn the_first_server_declares_versions_in_order_and_ends_the_run() {
    let cut = Arc::new(Cut::new(&tensors(&[4]), 2, 1));
    let wanted = Wanted { every: 2, also: None, last: Some(3) };
    let rounds = Effect::Finish(Reason::Rounds);
    let answers = vec![
        vec![commit(1, &[1.0, 1.0])],
        vec![commit(2, &[2.0, 2.0]), commit(3, &[3.0, 3.0]), rounds.clone()],
    ];
    let mut lead = Lead::new(Box::new(Inner(Arc::default(), answers)), cut, vec![SERVERS[1]], wanted, None);
    assert_eq!(tell(&mut lead, Event::Timer(hcddl_domain::Token(1))), [commit(1, &[])]);
    assert_eq!(
        tell(&mut lead, Event::Timer(hcddl_domain::Token(1))),
        [],
        "version 2 waits for the other part"
    );
    let mut part = |version, value| tell(&mut lead, from(SERVERS[1], model(PART, 0, version, &[value; 2])));
    assert_eq!(part(1, 0.1), []);
    assert_eq!(part(2, 0.2), [commit(2, &[2.0, 2.0, 0.2, 0.2])]);
    assert_eq!(part(3, 0.3), [commit(3, &[3.0, 3.0, 0.3, 0.3]), rounds]);
}

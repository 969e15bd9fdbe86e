//! Who passes a model on to whom, and what becomes of it when somebody is lost.

use super::*;
use crate::node::kinds::ASSIGN;
use crate::node::{Cx, Effect, Effects, Event, Node, NodeState};
use hcddl_domain::{Data, Message, NodeId, Params, Seeds, Time, Version};

const SERVER: NodeId = NodeId(0);

fn cx(me: NodeId, now: u64) -> Cx {
    Cx { now: Time(now * 1_000_000), me, seeds: Seeds::all(1) }
}

/// Hands a model to three children at the start, and takes whatever comes.
struct Inner;

impl Node for Inner {
    fn on(&mut self, _: &Cx, event: Event, out: &mut Effects) {
        if event == Event::Start {
            let head = Head { version: Version(1), loss: f32::NAN, ..Head::default() };
            let model = Message::with(ASSIGN, head, "model", Data::Dense(Params::new(vec![1.0; 100])));
            (1..=3).for_each(|child| out.send(NodeId(child), model.clone()));
        }
    }
    fn save(&self) -> NodeState {
        NodeState::Custom(Vec::new())
    }
}

fn sent(out: Effects) -> Vec<(NodeId, Message)> {
    let send = |effect| if let Effect::Send { to, message } = effect { Some((to, message)) } else { None };
    out.0.into_iter().filter_map(send).collect()
}

fn tell(node: &mut dyn Node, cx: &Cx, event: Event) -> Vec<(NodeId, Message)> {
    let mut out = Effects::default();
    node.on(cx, event, &mut out);
    sent(out)
}

/// The server sends one model; who has it passes it on, and so does the server again, until everybody has it.
#[test]
fn who_has_it_passes_it_on() {
    let mut source = Source::new(Box::new(Inner), None);
    let first = tell(&mut source, &cx(SERVER, 0), Event::Start);
    assert_eq!(first.len(), 1, "one at a time");
    let (child, message) = first.into_iter().next().unwrap();
    let others: Vec<NodeId> = (1..=3).map(NodeId).filter(|other| *other != child).collect();
    let mut hop = Hop::new(Box::new(Inner), SERVER, others.clone(), None);
    let got = tell(&mut hop, &cx(child, 5), Event::Received { from: SERVER, message: message.clone() });
    assert_eq!((got[0].0, &got[0].1.kind), (SERVER, &GOT));
    let again = tell(&mut hop, &cx(child, 6), Event::Received { from: SERVER, message });
    assert_eq!(again, got, "an answer, and no news for the child");
    let next = tell(&mut source, &cx(SERVER, 7), Event::Received { from: child, message: got[0].1.clone() });
    let kinds: Vec<(NodeId, &Kind)> = next.iter().map(|(to, message)| (*to, &message.kind)).collect();
    assert!(kinds.len() == 2 && kinds.contains(&(child, &GIVE)), "{kinds:?}");
    let give = next.iter().find(|(to, _)| *to == child).unwrap().1.clone();
    let passed = tell(&mut hop, &cx(child, 8), Event::Received { from: SERVER, message: give.clone() });
    assert!(others.contains(&passed[0].0) && passed[0].1.params().unwrap().len() == 100);
    // The one that it goes to is lost for the giver, though not for the server, who gives it itself.
    let cannot = tell(&mut hop, &cx(child, 9), Event::Down(passed[0].0));
    let instead =
        tell(&mut source, &cx(SERVER, 10), Event::Received { from: child, message: cannot[0].1.clone() });
    assert_eq!((instead[0].0, &instead[0].1.kind), (passed[0].0, &ASSIGN));
    // A giver that is lost, too.
    let mut source = Source::new(Box::new(Inner), None);
    let (child, message) = tell(&mut source, &cx(SERVER, 0), Event::Start).remove(0);
    tell(
        &mut source,
        &cx(SERVER, 7),
        Event::Received { from: child, message: about(GOT, message.head, child) },
    );
    let instead = tell(&mut source, &cx(SERVER, 9), Event::Down(child));
    assert_eq!((instead.len(), &instead[0].1.kind), (1, &ASSIGN));
    // One that has forgotten the model.
    let mut hop = Hop::new(Box::new(Inner), SERVER, others, None);
    assert_eq!(
        tell(&mut hop, &cx(child, 9), Event::Received { from: SERVER, message: give })[0].1.kind,
        CANNOT
    );
}

/// What a child does with a model that a sibling brings while their server is lost gets lost, so it asks for it again.
#[test]
fn a_model_from_before_the_server_is_back_is_asked_for_again() {
    let sibling = NodeId(2);
    let head = Head { version: Version(1), base: Version(1), ..Head::default() };
    let model = Message::with(ASSIGN, head, "model", Data::Dense(Params::new(vec![1.0; 100])));
    for (from, expected) in [(sibling, vec![AGAIN]), (SERVER, vec![])] {
        let mut hop = Hop::new(Box::new(Inner), SERVER, vec![sibling], None);
        tell(&mut hop, &cx(NodeId(1), 0), Event::Down(SERVER));
        tell(&mut hop, &cx(NodeId(1), 1), Event::Received { from, message: model.clone() });
        let said = tell(&mut hop, &cx(NodeId(1), 2), Event::Up(SERVER));
        let kinds: Vec<Kind> = said.into_iter().map(|(_, message)| message.kind).collect();
        assert_eq!(kinds, expected, "{from}");
    }
}

//! Updates in pieces: what the server is told of them, whatever gets lost or comes in another order.

use super::*;
use crate::node::kinds::{ASSIGN, UPDATE};
use crate::node::{Effect, Effects};
use hcddl_domain::{Params, Progress, Seeds};
use std::sync::Mutex;

const SERVER: NodeId = NodeId(0);
const CHILD: NodeId = NodeId(1);
const PIECES: Pieces =
    Pieces { first: 4, each: 2, count: 3, lane: Lane::Datagram, patience: Span::from_millis(50) };

/// Answers a model with an update of ten bytes; notes what it gets.
struct Inner(Arc<Mutex<Vec<Message>>>);

impl Node for Inner {
    fn on(&mut self, _: &Cx, event: Event, out: &mut Effects) {
        match event {
            Event::Received { message, .. } if message.kind == ASSIGN => {
                let payload = Some(Arc::new((0..10).collect()));
                let data = Data::Coded(Coded { codec: "dgt".into(), len: 10, bytes: 10, payload });
                let head = Head { base: message.head.version, ..message.head };
                out.send(SERVER, Message::with(UPDATE, head, "gradient", data));
            }
            Event::Received { message, .. } => self.0.lock().unwrap().push(message),
            _ => {}
        }
    }

    fn save(&self) -> NodeState {
        NodeState::Custom(Vec::new())
    }
}

struct Both {
    child: Lossy,
    server: Lossy,
    heard: Arc<Mutex<Vec<Message>>>,
}

impl Both {
    fn new() -> Self {
        let heard = Arc::default();
        let up = LossyConfig { up: [(SERVER, PIECES)].into(), own: None };
        let own = LossyConfig { own: Some(PIECES), ..LossyConfig::default() };
        let inner = |heard: &Arc<Mutex<Vec<Message>>>| Box::new(Inner(heard.clone()));
        let child = Lossy::new(inner(&Arc::default()), up, None);
        Self { child, server: Lossy::new(inner(&heard), own, None), heard }
    }

    /// What the child sends for the model of a version.
    fn sent(&mut self, version: u64) -> Vec<Message> {
        let detail = Progress { clock: version, ..Progress::default() }.into();
        let head = Head { version: Version(version), detail, loss: 0.5, ..Head::default() };
        let model = Message::with(ASSIGN, head, "model", Data::Dense(Params::new(vec![0.0; 10])));
        let out = tell(&mut self.child, 0, Event::Received { from: SERVER, message: model });
        out.into_iter()
            .filter_map(|e| if let Effect::Send { message, .. } = e { Some(message) } else { None })
            .collect()
    }

    fn gets(&mut self, now: u64, message: &Message) -> Vec<Effect> {
        tell(&mut self.server, now, Event::Received { from: CHILD, message: message.clone() })
    }

    /// The payloads that the server was told of since the last time.
    fn told(&self) -> Vec<Vec<u8>> {
        let payload = |mut message: Message| coded(&mut message).unwrap().payload.clone().unwrap().to_vec();
        std::mem::take(&mut *self.heard.lock().unwrap()).into_iter().map(payload).collect()
    }
}

fn tell(node: &mut Lossy, now: u64, event: Event) -> Vec<Effect> {
    let mut out = Effects::default();
    node.on(&Cx { now: Time(now * 1_000_000), me: SERVER, seeds: Seeds::all(1) }, event, &mut out);
    out.0
}

#[test]
fn the_server_is_told_when_all_is_there() {
    let mut both = Both::new();
    let sent = both.sent(1);
    let lanes: Vec<Lane> = sent.iter().map(Message::lane).collect();
    assert_eq!(lanes, [Lane::Model, Lane::Datagram, Lane::Datagram, Lane::Datagram]);
    assert_eq!(sent.iter().map(|message| message.bodies[0].data.bytes()).sum::<u64>(), PIECES.bytes());
    for order in [[0, 1, 2, 3], [1, 2, 3, 0], [2, 1, 0, 3]] {
        let mut both = Both::new();
        for (at, place) in order.into_iter().enumerate() {
            assert!(both.told().is_empty());
            both.gets(at as u64, &sent[place]);
        }
        assert_eq!(both.told(), [(0..10).collect::<Vec<u8>>()], "{order:?}");
        both.gets(9, &sent[1]);
        assert!(both.told().is_empty(), "a piece that comes twice is no news");
    }
}

#[test]
fn nobody_waits_long_for_a_piece() {
    let mut both = Both::new();
    let sent = both.sent(1);
    let timer = Event::Timer(timer(CHILD));
    assert!(
        matches!(both.gets(0, &sent[0])[..], [Effect::SetTimer { after, .. }] if after == PIECES.patience)
    );
    both.gets(30, &sent[2]);
    let again = tell(&mut both.server, 50, timer.clone());
    assert!(matches!(again[..], [Effect::SetTimer { after, .. }] if after == Span::from_millis(30)));
    let lost = tell(&mut both.server, 80, timer);
    assert!(lost.contains(&Effect::Record(Metric { name: "lost_pieces".into(), value: 2.0 })));
    assert_eq!(both.told(), [vec![0, 1, 2, 3, 255, 255, 6, 7, 255, 255]]);
    both.gets(90, &sent[1]);
    assert!(both.told().is_empty(), "too late");
    let next = both.sent(4);
    [0, 1, 3].iter().for_each(|place| drop(both.gets(95, &next[*place])));
    assert_eq!(both.told(), [vec![0, 1, 2, 3, 4, 5, 255, 255, 8, 9]], "nothing comes behind the last one");
    // The next update ends the wait for the one before; what is left of that is nobody's any more.
    let (second, third) = (both.sent(2), both.sent(3));
    both.gets(100, &second[0]);
    both.gets(101, &third[0]);
    assert_eq!(both.told().len(), 1);
    both.gets(102, &second[1]);
    for piece in &third[1..] {
        both.gets(103, piece);
    }
    assert_eq!(both.told(), [(0..10).collect::<Vec<u8>>()]);
}

/// Who lies about pieces makes the server keep no more of them than an update has.
#[test]
fn pieces_of_another_size_or_number_are_not_kept() {
    let mut both = Both::new();
    let sent = both.sent(1);
    let mut wrong = sent[1].clone();
    wrong.head.samples = 3;
    both.gets(0, &wrong);
    let mut long = sent[1].clone();
    coded(&mut long).unwrap().bytes = 5;
    both.gets(0, &long);
    assert!(both.server.state.coming.is_empty());
    both.gets(0, &sent[0]);
    tell(&mut both.server, 1, Event::Down(CHILD));
    assert!(both.server.state.coming.is_empty() && both.told().is_empty(), "a lost child's update is void");
}

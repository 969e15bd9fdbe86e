//! Around every node between which updates travel in pieces, of which some may get lost: cuts what goes out, and puts together what comes
//! in. What must arrive goes as the update itself, whose encoding is cut short; the pieces follow behind everything else.
//!
//! The server is told of the update when all of it is there, when the last datagram is (as in GeoMX, what is missing then does not come any
//! more), or when no piece has come for as long as the codec has patience.

use super::kinds::UPDATE;
use super::parts::PART_UPDATE;
use super::{Action, Actions, Cx, Event, Metric, Node, NodeState, Purpose};
use crate::compress::Pieces;
use hcddl_domain::{Coded, Data, Head, Kind, Lane, Message, NodeId, Span, Time, Token, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Tokens of its own timers have this bit; below it is the child.
const TIMER_BIT: u64 = 1 << 62;

/// What a node knows of updates in pieces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LossyConfig {
    /// How updates travel to each server.
    pub up: BTreeMap<NodeId, Pieces>,
    /// How those of its own children come.
    pub own: Option<Pieces>,
}

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LossyState {
    /// The newest update of each child.
    coming: BTreeMap<NodeId, Coming>,
}

impl LossyState {
    /// Updates that wait for pieces.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        self.coming.values().filter(|coming| coming.update.is_some()).count() as u64
    }
}

/// What names an update: base, version of the root, and the detail of its kind. Its pieces have the same.
type Name = (Version, Version, u64, u32);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Coming {
    name: Name,
    /// What must arrive, while pieces are awaited.
    update: Option<Message>,
    pieces: BTreeMap<u64, Option<Arc<Vec<u8>>>>,
    /// The server was told of it.
    is_over: bool,
    /// When something of it came last.
    heard: Time,
}

impl Coming {
    fn new(name: Name, heard: Time) -> Self {
        Self { name, update: None, pieces: BTreeMap::new(), is_over: false, heard }
    }

    /// Whether nothing more is to be expected.
    fn has_all(&self, pieces: &Pieces) -> bool {
        let has_last = self.pieces.contains_key(&(pieces.count - 1));
        self.pieces.len() as u64 == pieces.count || has_last && pieces.lane == Lane::Datagram
    }
}

/// See the module.
pub struct Lossy {
    inner: Box<dyn Node>,
    config: LossyConfig,
    state: LossyState,
}

fn name(head: &Head) -> Name {
    (head.base, head.root, head.detail.long, head.detail.short)
}

fn timer(child: NodeId) -> Token {
    Token(TIMER_BIT | u64::from(child.0))
}

impl Lossy {
    /// Wraps a node.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, config: LossyConfig, state: Option<LossyState>) -> Self {
        Self { inner, config, state: state.unwrap_or_default() }
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Send { to, message } => self.send(to, message, out),
                effect => out.push(effect),
            }
        }
    }

    fn send(&self, to: NodeId, mut message: Message, out: &mut Actions) {
        let Some(pieces) = self.config.up.get(&to) else { return out.send(to, message) };
        let Some(coded) = coded(&mut message).filter(|coded| coded.bytes == pieces.bytes()) else {
            return out.send(to, message);
        };
        let (codec, whole) = (coded.codec.clone(), coded.payload.clone());
        let cut = |from: u64, len: u64| {
            let part = |whole: &Arc<Vec<u8>>| Arc::new(whole[from as usize..(from + len) as usize].to_vec());
            whole.as_ref().map(part)
        };
        (coded.bytes, coded.payload) = (pieces.first, cut(0, pieces.first));
        let (head, kind) = (message.head, kind_of(pieces.lane));
        out.send(to, message);
        for number in 0..pieces.count {
            let payload = cut(pieces.first + number * pieces.each, pieces.each);
            let len = pieces.each as usize / 4;
            let data = Data::Coded(Coded { codec: codec.clone(), len, bytes: pieces.each, payload });
            out.send(to, Message::with(kind.clone(), Head { samples: number, ..head }, "piece", data));
        }
    }

    /// The part of an update that must arrive has come.
    fn update(&mut self, cx: &Cx, from: NodeId, message: Message, out: &mut Actions) {
        // Who sends another one has no more pieces of the former.
        self.go_on(cx, from, out);
        let name = name(&message.head);
        let coming = self.state.coming.entry(from).or_insert_with(|| Coming::new(name, cx.now));
        if coming.name != name || coming.is_over {
            *coming = Coming::new(name, cx.now);
        }
        (coming.update, coming.heard) = (Some(message), cx.now);
        self.look(cx, from, out);
    }

    fn piece(&mut self, cx: &Cx, from: NodeId, mut message: Message, out: &mut Actions) {
        let Some(pieces) = self.config.own else { return };
        let (name, number) = (name(&message.head), message.head.samples);
        let fits = |coded: &&mut Coded| coded.bytes == pieces.each && number < pieces.count;
        let Some(payload) = coded(&mut message).filter(fits).map(|coded| coded.payload.take()) else {
            return;
        };
        let coming = self.state.coming.entry(from).or_insert_with(|| Coming::new(name, cx.now));
        if coming.name != name {
            if coming.update.is_some() {
                return;
            }
            // It has overtaken its update.
            *coming = Coming::new(name, cx.now);
        }
        if coming.is_over {
            return;
        }
        coming.pieces.insert(number, payload);
        coming.heard = cx.now;
        if coming.has_all(&pieces) {
            self.look(cx, from, out);
        }
    }

    /// Goes on if everything is there or nothing has come for long enough; else looks again when that may be.
    fn look(&mut self, cx: &Cx, from: NodeId, out: &mut Actions) {
        let (Some(pieces), Some(coming)) = (self.config.own, self.state.coming.get(&from)) else { return };
        if coming.update.is_none() {
            return;
        }
        let quiet = cx.now.since(coming.heard);
        if coming.has_all(&pieces) || quiet >= pieces.patience {
            return self.go_on(cx, from, out);
        }
        out.push(Action::SetTimer { after: Span(pieces.patience.0 - quiet.0), token: timer(from) });
    }

    /// Tells the server of an update, with what is there of it.
    fn go_on(&mut self, cx: &Cx, from: NodeId, out: &mut Actions) {
        let (Some(pieces), Some(coming)) = (self.config.own, self.state.coming.get_mut(&from)) else {
            return;
        };
        let Some(mut update) = coming.update.take() else { return };
        coming.is_over = true;
        let there = std::mem::take(&mut coming.pieces);
        let missing = pieces.count - there.len() as u64;
        if let Some(coded) = coded(&mut update) {
            coded.bytes = pieces.bytes();
            coded.payload = coded.payload.take().map(|first| {
                let mut whole = Vec::with_capacity(pieces.bytes() as usize);
                whole.extend_from_slice(&first);
                whole.resize(pieces.bytes() as usize, Pieces::MISSING);
                for (number, piece) in there {
                    let start = (pieces.first + number * pieces.each) as usize;
                    if let Some(piece) = piece {
                        whole[start..start + pieces.each as usize].copy_from_slice(&piece);
                    }
                }
                Arc::new(whole)
            });
        }
        if missing > 0 {
            out.push(Action::Record(Metric { name: "lost_pieces".into(), value: missing as f64 }));
        }
        out.push(Action::ClearTimer(timer(from)));
        self.pass_on(cx, Event::Received { from, message: update }, out);
    }
}

/// The encoding that a message carries first.
fn coded(message: &mut Message) -> Option<&mut Coded> {
    match message.bodies.first_mut().map(|body| &mut body.data) {
        Some(Data::Coded(coded)) => Some(coded),
        _ => None,
    }
}

fn kind_of(lane: Lane) -> Kind {
    if lane == Lane::Datagram { Kind::PIECE } else { Kind::LATE_PIECE }
}

impl Node for Lossy {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } if message.lane().is_behind() => {
                self.piece(cx, from, message, out);
            }
            Event::Received { from, mut message } if [UPDATE, PART_UPDATE].contains(&message.kind) => {
                let first = self.config.own.map(|pieces| pieces.first);
                match coded(&mut message).filter(|coded| Some(coded.bytes) == first) {
                    Some(_) => self.update(cx, from, message, out),
                    // One that was skipped has nothing to code.
                    None => {
                        self.go_on(cx, from, out);
                        self.pass_on(cx, Event::Received { from, message }, out);
                    }
                }
            }
            Event::Timer(Token(token)) if token & TIMER_BIT != 0 => {
                self.look(cx, NodeId((token & !TIMER_BIT) as u32), out);
            }
            Event::Down(node) => {
                if self.state.coming.remove(&node).is_some_and(|coming| coming.update.is_some()) {
                    out.push(Action::ClearTimer(timer(node)));
                }
                self.pass_on(cx, Event::Down(node), out);
            }
            event => self.pass_on(cx, event, out),
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Lossy(Box::new((self.state.clone(), self.inner.state(purpose))))
    }
}

#[cfg(test)]
#[path = "lossy_tests.rs"]
mod tests;

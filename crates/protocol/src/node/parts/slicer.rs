//! Around one server of workers that compute slice by slice ([`super::Layered`]): cuts its models into parts, of which those of the first
//! layers go first, and puts the parts of their gradients together. The server inside knows whole ones.

use super::{GOT, PART_MODEL, PART_UPDATE, update_name};
use crate::node::kinds::{ASSIGN, UPDATE};
use crate::node::{Action, Actions, Cx, Event, Node, NodeState, Purpose};
use hcddl_domain::{Data, Head, Message, NodeId, Params, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// Values of a part: what P3 found to be best (Jayarajan et al., arXiv 1905.03960, section 5.6).
const SLICE: usize = 50_000;
/// Fewest and most parts of a model: each costs a message.
const PARTS: (usize, usize) = (2, 16);

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SlicerState {
    /// Models given so far: numbers them.
    gifts: u64,
    /// With which head each worker got its last one.
    given: BTreeMap<NodeId, Head>,
    /// The update of each worker of which something is still to come.
    coming: BTreeMap<NodeId, Coming>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Coming {
    name: (u32, u64),
    parts: BTreeMap<usize, Params>,
    is_counted: bool,
}

impl SlicerState {
    /// Updates of which a part is missing, and the one that counts is there.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        self.coming.values().filter(|coming| coming.is_counted).count() as u64
    }
}

/// See the module.
pub struct Slicer {
    inner: Box<dyn Node>,
    parts: Vec<Range<usize>>,
    state: SlicerState,
}

impl Slicer {
    /// Wraps a server whose children are such workers, with a model of so many values.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, len: usize, state: Option<SlicerState>) -> Self {
        Self { inner, parts: Self::parts(len), state: state.unwrap_or_default() }
    }

    /// The parts of a model of so many values.
    #[must_use]
    pub fn parts(len: usize) -> Vec<Range<usize>> {
        super::Cut::parts(len, len.div_ceil(SLICE).clamp(PARTS.0, PARTS.1))
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Send { to, message } if message.kind == ASSIGN => self.give(to, &message, out),
                effect => out.push(effect),
            }
        }
    }

    fn give(&mut self, worker: NodeId, message: &Message, out: &mut Actions) {
        let Some(model) = message.params() else { return out.send(worker, message.clone()) };
        self.state.gifts += 1;
        let head = Head { base: Version(self.state.gifts), ..message.head };
        self.state.given.insert(worker, message.head);
        for (place, range) in self.parts.iter().enumerate() {
            let kind = if place == 0 { ASSIGN } else { PART_MODEL };
            let head = Head { samples: place as u64, ..head };
            out.send(worker, Message::with(kind, head, "model", Data::Dense(model.part(range))));
        }
    }

    /// A part of an update has come.
    fn part(&mut self, cx: &Cx, from: NodeId, message: &Message, out: &mut Actions) {
        let place = message.head.base.0;
        let head = Head { samples: place, ..Head::default() };
        out.send(from, Message::control(GOT, head));
        let (Some(range), Some(part)) = (self.parts.get(place as usize), message.params()) else { return };
        // What has another length is told to the server as it is, once nothing is missing.
        let part = if part.len() == range.len() { part.clone() } else { Params::absent(0) };
        let name = update_name(&message.head);
        let fresh = || Coming { name, parts: BTreeMap::new(), is_counted: false };
        let coming = self.state.coming.entry(from).or_insert_with(fresh);
        if coming.name != name {
            *coming = fresh();
        }
        coming.is_counted |= message.kind == UPDATE;
        coming.parts.insert(place as usize, part);
        if coming.parts.len() < self.parts.len() {
            return;
        }
        let Some(coming) = self.state.coming.remove(&from) else { return };
        let root = self.state.given.get(&from).map_or(Version::default(), |given| given.root);
        let head = Head { base: message.head.version, root, ..message.head };
        let whole = Message::with(UPDATE, head, "gradient", Data::Dense(joined(coming.parts)));
        self.pass_on(cx, Event::Received { from, message: whole }, out);
    }
}

/// Parts as one vector.
fn joined(parts: BTreeMap<usize, Params>) -> Params {
    let values: Option<Vec<&[f32]>> = parts.values().map(Params::values).collect();
    let len = parts.values().map(Params::len).sum();
    values.map_or(Params::absent(len), |values| Params::new(values.concat()))
}

impl Node for Slicer {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } if message.kind == UPDATE || message.kind == PART_UPDATE => {
                self.part(cx, from, &message, out);
            }
            event => {
                if let Event::Down(worker) = &event {
                    self.state.coming.remove(worker);
                }
                self.pass_on(cx, event, out);
            }
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Sliced(Box::new((self.state.clone(), self.inner.state(purpose))))
    }
}

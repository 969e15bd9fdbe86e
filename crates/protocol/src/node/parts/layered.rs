//! A worker that computes slice by slice, some layers at a time: what is ready of the gradient goes out while the
//! layers below are still being gone through, and the next step begins when the first layers are there. Of the parts that are ready
//! those of the first layers go first, since they are needed first again, and one is on its way at a time, so that it comes back while
//! others still go out. This is P3 (Jayarajan et al.: Priority-based Parameter Propagation for Distributed DNN Training,
//! arXiv 1905.03960); its slices are the parts here.

use super::{GOT, PART_MODEL, PART_UPDATE, gift};
use crate::node::kinds::{ASSIGN, CANCEL, PULL, READY, UPDATE};
use crate::node::{Action, Actions, Cx, Event, Jobs, Node, NodeState, Outcome, Purpose, Work};
use hcddl_domain::work::{Passed, SliceMade, SliceStep, SliceWay, Trained};
use hcddl_domain::{Data, Head, JobId, Message, NodeId, Params, Progress, Version};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What it is told once.
#[derive(Clone, Debug)]
pub struct LayeredConfig {
    /// Where the parameters of each slice of the network lie, those of the first layers first.
    pub slices: Vec<Range<usize>>,
    /// The parts of the model: [`super::Cut::parts`].
    pub parts: Vec<Range<usize>>,
    /// Who has each place: of several servers the first has the last part, the second the first one and so on, since the first decides
    /// about all; of one server the parts have their own order.
    pub servers: Vec<NodeId>,
    /// Batch of its shard that it starts with: not 0 after a restart.
    pub first_batch: u64,
}

impl LayeredConfig {
    /// Whether one server has all parts: see [`super::Slicer`].
    fn is_one(&self) -> bool {
        self.servers.iter().all(|server| *server == self.servers[0])
    }

    /// Parts that are on their way at a time. To several servers one: more would share the line, and all come late. To one server two, so
    /// that its line carries the second while the first one's receipt comes back.
    fn at_once(&self) -> usize {
        if self.is_one() { 2 } else { 1 }
    }

    /// The place of a part.
    fn place(&self, part: usize) -> usize {
        if self.is_one() { part } else { (part + 1) % self.parts.len() }
    }

    /// The place that a message is about.
    fn place_of(&self, from: NodeId, head: &Head) -> Option<usize> {
        let place = match self.is_one() {
            true => usize::try_from(head.samples).ok().filter(|_| self.servers[0] == from),
            false => self.servers.iter().position(|server| *server == from),
        };
        place.filter(|place| *place < self.parts.len())
    }
}

/// Everything it knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LayeredState {
    /// Batches consumed.
    cursor: u64,
    /// Updates sent.
    clock: u64,
    /// The newest part of each place.
    came: BTreeMap<usize, Message>,
    /// The gift of a model that the last step was about that came to its end, or was called off.
    over: (u32, u64),
    step: Option<Step>,
    /// Parts of gradients that wait for the line, by the update that they belong to, and the place of their server.
    queue: BTreeMap<(u64, usize), Message>,
    /// Of which places parts are on their way: see [`LayeredConfig::at_once`].
    on_way: BTreeSet<usize>,
    /// Servers that are lost now: nothing reaches them, and their updates go on without these parts.
    lost: BTreeSet<NodeId>,
    jobs: Jobs,
}

/// A step under way.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Step {
    gift: (u32, u64),
    head: Head,
    /// Parameters of the slices that were reached and not yet gone back through.
    params: Vec<Params>,
    /// What the way forward through them has left.
    passed: Vec<Passed>,
    /// Gradients of the slices from this one on, the last one first.
    gradients: Vec<Params>,
    /// Parts whose gradients were not sent yet.
    unsent: usize,
    job: Option<JobId>,
    samples: u64,
    loss: f32,
}

/// See the module.
pub struct Layered {
    config: LayeredConfig,
    state: LayeredState,
}

/// What there is of the parameters of a slice.
enum Found {
    All(Params),
    /// A part is still to come.
    Part,
    /// A part of a newer model has taken the place of one.
    Newer,
}

/// The values of a range, of vectors that follow each other from `start` on; none if these have other lengths.
fn gathered(mut start: usize, pieces: &[&Params], wanted: &Range<usize>) -> Params {
    let mut values = Vec::with_capacity(wanted.len());
    for piece in pieces {
        let own = wanted.start.max(start)..wanted.end.min(start + piece.len());
        match piece.values() {
            _ if own.is_empty() => {}
            Some(_) if own == *wanted && own.len() == piece.len() => return (*piece).clone(),
            Some(all) => values.extend_from_slice(&all[own.start - start..own.end - start]),
            None => return Params::absent(wanted.len()),
        }
        start += piece.len();
    }
    if values.len() == wanted.len() { Params::new(values) } else { Params::absent(0) }
}

fn overlap(a: &Range<usize>, b: &Range<usize>) -> bool {
    a.start.max(b.start) < a.end.min(b.end)
}

impl Layered {
    /// A new worker, or one that continues.
    #[must_use]
    pub fn new(config: LayeredConfig, state: Option<LayeredState>) -> Self {
        let state = state.unwrap_or_else(|| LayeredState {
            cursor: config.first_batch,
            clock: 0,
            came: BTreeMap::new(),
            over: (0, 0),
            step: None,
            queue: BTreeMap::new(),
            on_way: BTreeSet::new(),
            lost: BTreeSet::new(),
            jobs: Jobs::default(),
        });
        Self { config, state }
    }

    /// The parameters of a slice, of this gift of a model.
    fn params(&self, slice: usize, wanted: (u32, u64)) -> Found {
        let range = &self.config.slices[slice];
        let parts = self.config.parts.iter().enumerate().filter(|(_, part)| overlap(part, range));
        let (mut start, mut pieces) = (None, Vec::new());
        let missing = Params::absent(0);
        for (part, own) in parts {
            start.get_or_insert(own.start);
            let Some(message) = self.state.came.get(&self.config.place(part)) else { return Found::Part };
            match gift(&message.head).cmp(&wanted) {
                Ordering::Less => return Found::Part,
                Ordering::Greater => return Found::Newer,
                Ordering::Equal => pieces.push(message.params().unwrap_or(&missing)),
            }
        }
        Found::All(gathered(start.unwrap_or_default(), &pieces, range))
    }

    /// Begins a step, or its next slice, if what it needs is there.
    fn advance(&mut self, out: &mut Actions) {
        loop {
            let slice = match &self.state.step {
                Some(step) if step.job.is_some() => return,
                Some(step) => step.params.len(),
                None => 0,
            };
            let newest = self.state.came.get(&self.config.place(0)).map(|part| part.head);
            let wanted = match (&self.state.step, newest) {
                (Some(step), _) => step.gift,
                (None, Some(head)) if gift(&head) > self.state.over => gift(&head),
                _ => return,
            };
            let params = match self.params(slice, wanted) {
                Found::All(params) => params,
                Found::Part => return,
                // The rest of this model will not come any more.
                Found::Newer if self.state.step.is_some() => {
                    self.state.step = None;
                    continue;
                }
                Found::Newer => return,
            };
            let unsent = self.config.parts.len();
            let step = self.state.step.get_or_insert_with(|| Step {
                gift: wanted,
                head: newest.unwrap_or_default(),
                params: Vec::new(),
                passed: Vec::new(),
                gradients: Vec::new(),
                unsent,
                job: None,
                samples: 0,
                loss: f32::NAN,
            });
            step.params.push(params);
            let is_last = slice + 1 == self.config.slices.len();
            return self.go(slice, if is_last { SliceWay::Turn } else { SliceWay::Forward }, out);
        }
    }

    /// Goes through a slice.
    fn go(&mut self, slice: usize, way: SliceWay, out: &mut Actions) {
        let (cursor, job) = (self.state.cursor, self.state.jobs.fresh());
        let Some(step) = &mut self.state.step else { return };
        step.job = Some(job);
        let below = slice.checked_sub(1).map(|below| step.passed[below].clone());
        let params = step.params[slice].clone();
        out.run(job, Work::Slice(Box::new(SliceStep { slice, params, cursor, below, way })));
    }

    /// Sends each server its part of the gradient, as far as that is there.
    fn send(&mut self, slice: usize, gradient: Params, out: &mut Actions) {
        let Some(step) = &mut self.state.step else { return };
        step.gradients.push(gradient);
        let ready = self.config.slices[slice].start;
        let head = Head {
            version: step.head.version,
            base: step.head.version,
            // Its name for the servers: see `update_name`.
            root: Version(self.state.clock),
            samples: step.samples,
            steps: 1,
            loss: step.loss,
            detail: Progress { clock: self.state.clock, ..step.head.detail.into() }.into(),
        };
        let pieces: Vec<&Params> = step.gradients.iter().rev().collect();
        while let Some(part) =
            step.unsent.checked_sub(1).filter(|part| self.config.parts[*part].start >= ready)
        {
            step.unsent = part;
            let data = Data::Dense(gathered(ready, &pieces, &self.config.parts[part]));
            let place = self.config.place(part);
            let kind = if place == 0 { UPDATE } else { PART_UPDATE };
            // One server knows by it which part this is.
            let head = if self.config.is_one() { Head { base: Version(place as u64), ..head } } else { head };
            self.state.queue.insert((self.state.clock, place), Message::with(kind, head, "gradient", data));
        }
        self.dispatch(out);
    }

    /// Sends the next part, if the line is free.
    fn dispatch(&mut self, out: &mut Actions) {
        while self.state.on_way.len() < self.config.at_once()
            && let Some(((_, place), message)) = self.state.queue.pop_first()
        {
            let server = self.config.servers[place];
            self.state.on_way.extend(Some(place).filter(|_| !self.state.lost.contains(&server)));
            out.send(server, message);
        }
    }

    /// A part has come to its server, or never will.
    fn arrived(&mut self, is_it: impl Fn(usize) -> bool, out: &mut Actions) {
        let before = self.state.on_way.len();
        self.state.on_way.retain(|place| !is_it(*place));
        if self.state.on_way.len() < before {
            self.dispatch(out);
        }
    }

    fn done(&mut self, job: JobId, outcome: Outcome, out: &mut Actions) {
        let Some(step) = self.state.step.as_mut().filter(|step| step.job == Some(job)) else { return };
        step.job = None;
        match outcome {
            Outcome::Slice(made) => match *made {
                SliceMade::Passed(passed) => {
                    step.passed.push(passed);
                    self.advance(out);
                }
                SliceMade::Gradient { gradient, slope, samples, loss } => {
                    let slice = step.params.len() - 1;
                    if step.gradients.is_empty() {
                        (step.samples, step.loss) = (samples, loss);
                        self.state.clock += 1;
                    }
                    self.send(slice, gradient, out);
                    self.back(slope, out);
                }
            },
            Outcome::Trained(Trained { tensor, samples, loss, .. }) => {
                if step.gradients.is_empty() {
                    (step.samples, step.loss) = (samples, loss);
                    self.state.clock += 1;
                }
                self.send(0, tensor, out);
                self.state.cursor += 1;
                self.state.over = self.state.step.take().map_or(self.state.over, |step| step.gift);
                self.advance(out);
            }
            _ => {}
        }
    }

    /// Goes on with the slice below the last one that is left.
    fn back(&mut self, slope: Params, out: &mut Actions) {
        let Some(step) = &mut self.state.step else { return };
        step.params.pop();
        let Some(slice) = step.params.len().checked_sub(1) else { return };
        let passed = step.passed.remove(slice);
        self.go(slice, SliceWay::Back(passed, slope), out);
    }

    /// Ends the step, unless a part of its gradient is out: the first server may fold that, and the others then wait for theirs.
    fn give_up(&mut self, out: &mut Actions) -> bool {
        let step = self.state.step.take_if(|step| step.unsent == self.config.parts.len());
        if let Some(job) = step.as_ref().and_then(|step| step.job) {
            out.push(Action::Cancel { job, keep_partial: None });
        }
        step.is_some()
    }
}

impl Node for Layered {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        let lead = self.config.servers[0];
        match event {
            Event::Received { from, message } if message.kind == ASSIGN || message.kind == PART_MODEL => {
                // A server that was lost gives again what may have been got.
                let Some(place) = self.config.place_of(from, &message.head) else { return };
                let before = self.state.came.get(&place).map(|part| gift(&part.head));
                if before.is_none_or(|before| gift(&message.head) > before) {
                    self.state.came.insert(place, message);
                    self.advance(out);
                }
            }
            Event::Received { message, .. } if message.kind == READY => {
                out.send(lead, Message::control(PULL, message.head));
            }
            Event::Received { message, .. } if message.kind == CANCEL => {
                let cancelled = message.head.version;
                self.state.came.retain(|_, part| part.head.version > cancelled);
                let is_cancelled = |step: &&Step| step.head.version <= cancelled;
                if let Some(gift) = self.state.step.as_ref().filter(is_cancelled).map(|step| step.gift)
                    && self.give_up(out)
                {
                    self.state.over = gift;
                    self.advance(out);
                }
            }
            Event::Done { job, outcome } => self.done(job, outcome, out),
            Event::Received { from, message } if message.kind == GOT => {
                let place = self.config.place_of(from, &message.head);
                self.arrived(|on_way| Some(on_way) == place, out);
            }
            Event::Down(node) => {
                // It lost its memory of us. Others may have given their parts of its next life's first model before this was heard.
                if node == lead {
                    match self.config.is_one() {
                        true => self.state.came.clear(),
                        false => drop(self.state.came.remove(&0)),
                    }
                    self.give_up(out);
                }
                self.state.lost.insert(node);
                let servers = self.config.servers.clone();
                self.arrived(|place| servers[place] == node, out);
            }
            Event::Up(node) => {
                self.state.lost.remove(&node);
            }
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Layered(Box::new(self.state.clone()))
    }
}

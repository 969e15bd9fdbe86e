//! The worker: trains on its shard whenever its server assigns a model, and sends what it was asked for.

use super::collection::Collection;
use super::kinds::{ASK, ASSIGN, CANCEL, COLLECT, FAILED, GO_ON, PULL, READY, SEND, UPDATE};
use super::work::UpdateKind;
use super::{
    Action, Actions, Cx, Event, Jobs, Node, NodeState, OptState, Outcome, Purpose, Train, Trained, Work,
};
use hcddl_domain::work::{Around, Extra};
use hcddl_domain::{Data, Head, JobId, Message, NodeId, Params, Progress, Stream, Task, Version};
use serde::{Deserialize, Serialize};

/// What a worker is told once.
#[derive(Clone, Debug)]
pub struct WorkerConfig {
    /// Its server.
    pub parent: NodeId,
    /// What it sends.
    pub update: UpdateKind,
    /// Gradient steps of a job, unless an assignment says otherwise.
    pub steps: u64,
    /// Whether it asks after each job if it shall go on from there, before it sends anything.
    pub asks: bool,
    /// Gradients that its algorithm takes besides those of its steps.
    pub extra: Extra,
    /// Whether it goes on with its own model while its last update is on its way and is answered.
    pub streams: bool,
    /// Batch of its shard that it starts with: not 0 after a restart.
    pub first_batch: u64,
    /// Codec of what it sends: index into the plan's codecs.
    pub codec_up: Option<u16>,
    /// Codec of the models it gets.
    pub codec_down: Option<u16>,
}

/// Everything a worker knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkerState {
    /// What it is doing.
    phase: Phase,
    /// Batches consumed.
    cursor: u64,
    /// Updates finished: the clock of SSP.
    clock: u64,
    /// Local optimiser, if it persists.
    opt: Option<OptState>,
    /// Error feedback of its codec.
    residual: Option<Params>,
    /// What its algorithm keeps from job to job, and sends beside what is being coded or got beside what is being decoded.
    around: Around,
    /// What it has made of an assignment so far, if it asks before it sends that.
    so_far: Option<Box<Trained>>,
    /// The newest assignment that came while it was busy; boxed, since few of many workers have one.
    queued: Option<Box<Message>>,
    /// Names of its jobs.
    jobs: Jobs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    collection: Option<Box<Collection>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Phase {
    Idle,
    /// A coded model is being decoded.
    Decoding(JobId, Head),
    /// Training on the assignment with this head.
    Training(JobId, Head),
    /// The update with this head is being encoded.
    Encoding(JobId, Head),
    /// The server was asked what to do next on the assignment with this head.
    Asking(Head),
    /// Training on its own model for the round with this head, which the server has not begun yet.
    Ahead(JobId, Head),
    /// Done with that, and the server still has not.
    Early(Box<Trained>, Head),
}

/// See the module.
pub struct Worker {
    config: WorkerConfig,
    state: WorkerState,
    reported_size: Option<u32>,
    dropout: Option<Dropout>,
}

/// How often a worker's jobs fail.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Dropout {
    pub probability: f64,
    pub seed: u64,
    /// Names the worker's random stream.
    pub worker: u64,
}

impl Dropout {
    /// The job is named by its first batch, so that methods which train alike meet the same failures.
    fn strikes(self, batch: u64) -> bool {
        Stream::new(self.seed, "dropout", self.worker, batch).uniform() < self.probability
    }
}

impl Worker {
    /// A new worker, or one that continues.
    #[must_use]
    pub fn new(config: WorkerConfig, state: Option<WorkerState>) -> Self {
        let state = state.unwrap_or(WorkerState {
            phase: Phase::Idle,
            cursor: config.first_batch,
            clock: 0,
            opt: None,
            residual: None,
            around: Around::default(),
            so_far: None,
            queued: None,
            jobs: Jobs::default(),
            collection: None,
        });
        Self { config, state, reported_size: None, dropout: None }
    }

    /// Lets its updates report the size of its dataset, instead of the samples behind each.
    #[doc(hidden)]
    #[must_use]
    pub fn with_reported_size(self, reported_size: Option<u32>) -> Self {
        Self { reported_size, ..self }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_dropout(self, dropout: Option<Dropout>) -> Self {
        Self { dropout, ..self }
    }

    /// Lets its server ask for the work that it has done so far.
    #[doc(hidden)]
    #[must_use]
    pub fn with_collection(mut self, is_collected: bool) -> Self {
        if is_collected {
            self.state.collection.get_or_insert_default();
        }
        self
    }

    /// A worker that starts again from a durable state: what it has learned to remember survives, what it was doing does
    /// not.
    #[must_use]
    pub fn restarted(config: WorkerConfig, saved: WorkerState) -> Self {
        let mut worker = Self::new(config, None);
        worker.state.opt = saved.opt;
        worker.state.residual = saved.residual;
        worker.state.around.kept = saved.around.kept;
        worker
    }

    fn assigned(&mut self, message: Message, out: &mut Actions) {
        if let Phase::Early(trained, round) = self.state.phase.clone() {
            self.caught_up(*trained, round, message, out);
            return;
        }
        if let Phase::Asking(_) = self.state.phase {
            // A server sends nothing new to one whose question it is about to answer: it has given up what that was about, as after
            // a loss that this worker's own start has overtaken.
            self.give_up(out);
            self.state.phase = Phase::Idle;
        }
        if self.state.phase != Phase::Idle {
            // Not after the one that waits already, but in its place: the server knows only of the newest that it is trained
            // on, and would count work on the older one as late or stale.
            self.state.queued = Some(Box::new(message));
            return;
        }
        let (head, model, beside) = message.open();
        self.state.around.beside = beside;
        match (model, self.config.codec_down) {
            (Some(Data::Dense(model)), _) => self.train(model, head, out),
            (Some(data), Some(codec)) => {
                let job = self.state.jobs.fresh();
                self.state.phase = Phase::Decoding(job, head);
                out.run(job, Work::Decode { data, codec });
            }
            // No model, or one that is coded though no codec was agreed on: the job fails by its length.
            _ => self.train(Params::absent(0), head, out),
        }
    }

    fn train(&mut self, model: Params, head: Head, out: &mut Actions) {
        let job = self.begin(model, head.version, head, out);
        self.state.phase = Phase::Training(job, head);
    }

    fn begin(&mut self, model: Params, version: Version, head: Head, out: &mut Actions) -> JobId {
        let job = self.state.jobs.fresh();
        let steps = match (head.steps, Task::from(head.detail).part) {
            (0, 0) => self.config.steps,
            (0, part) => part_of(self.config.steps, part),
            (steps, _) => steps,
        };
        let (opt, cursor) = (self.state.opt.clone(), self.state.cursor);
        let around = Around {
            kept: self.state.around.kept.clone(),
            beside: std::mem::take(&mut self.state.around.beside),
        };
        let (extra, version, round) = (self.config.extra, version.0, head.version.0);
        let honest = self.state.so_far.as_ref().and_then(|so_far| so_far.honest.as_ref());
        let assigned = honest.map(|honest| Box::new(honest.assigned.clone()));
        let plain = Train::new(model, steps, self.config.update);
        let mut train = Train { opt, cursor, around, extra, version, round, assigned, ..plain };
        if let Some(collection) = &mut self.state.collection {
            collection.begin(job, &mut train);
        }
        out.run(job, Work::Train(train));
        job
    }

    /// What was done ahead of the server's answer, and that answer. If it is the round that the work was for, the update goes
    /// out at once, and the next job begins with what the answer has brought.
    fn caught_up(&mut self, trained: Trained, round: Head, answer: Message, out: &mut Actions) {
        self.state.phase = Phase::Idle;
        if answer.head.version == round.version {
            let head = answer.head;
            self.state.queued = Some(Box::new(answer));
            self.trained(trained, head, out);
        } else {
            self.remember(&trained);
            self.assigned(answer, out);
        }
    }

    fn remember(&mut self, trained: &Trained) {
        self.state.cursor += trained.steps;
        self.state.opt.clone_from(&trained.opt);
        self.state.around = trained.around.clone();
    }

    fn trained(&mut self, trained: Trained, assignment: Head, out: &mut Actions) {
        if let Some(collection) = &mut self.state.collection {
            collection.end();
        }
        // A worker that asks whether to go on has one chance to fail, as every other has.
        if self.state.so_far.is_none() && self.dropout.is_some_and(|it| it.strikes(self.state.cursor)) {
            return self.fail(trained.steps, assignment, out);
        }
        self.remember(&trained);
        let before = self.state.so_far.take();
        if !self.config.asks || trained.skipped.is_some() {
            return self.finished(trained, assignment, out);
        }
        let so_far = Box::new(before.map_or_else(|| trained.clone(), |before| both(&before, &trained)));
        let Head { version, detail, .. } = assignment;
        let head = Head { version, detail, steps: so_far.steps, loss: so_far.loss, ..Head::default() };
        self.state.so_far = Some(so_far);
        self.state.phase = Phase::Asking(assignment);
        out.send(self.config.parent, Message::control(ASK, head));
    }

    /// A job has taken its time and its batches, and leaves nothing else.
    fn fail(&mut self, steps: u64, assignment: Head, out: &mut Actions) {
        self.state.cursor += steps.max(1);
        let Head { version, detail, .. } = assignment;
        // A worker that streams has queued the model of this very round.
        self.state.queued.take_if(|queued| self.config.streams && queued.head.version == version);
        out.send(self.config.parent, Message::control(FAILED, Head { version, detail, ..Head::default() }));
        self.rest(out);
    }

    /// The server has answered.
    fn told(&mut self, message: &Message, out: &mut Actions) {
        // An answer to what was given up since says nothing about the present.
        let Phase::Asking(assignment) = self.state.phase else { return };
        if assignment.version != message.head.version {
            return;
        }
        let Some(so_far) = self.state.so_far.take() else { return };
        if message.kind == GO_ON {
            let start = so_far.honest.as_ref().map_or(&so_far.tensor, |honest| &honest.reached).clone();
            self.state.so_far = Some(so_far);
            self.train(start, assignment, out);
        } else {
            self.finished(*so_far, assignment, out);
        }
    }

    /// There is an update to send.
    fn finished(&mut self, trained: Trained, assignment: Head, out: &mut Actions) {
        self.state.clock += 1;
        let void = trained.skipped.is_some();
        let head = Head {
            version: assignment.version,
            base: assignment.version,
            root: assignment.root,
            samples: self.reported_size.filter(|_| trained.samples > 0).map_or(trained.samples, u64::from),
            steps: if void { 0 } else { trained.steps },
            loss: trained.loss,
            detail: Progress { clock: self.state.clock, ..assignment.detail.into() }.into(),
        };
        match self.config.codec_up {
            // A void update is not coded: what its codec has held back must not get lost with it.
            Some(codec) if !void => {
                let job = self.state.jobs.fresh();
                self.state.phase = Phase::Encoding(job, head);
                // A copy: if the job is given up, what earlier ones left over is not lost.
                let residual = self.state.residual.clone();
                out.run(
                    job,
                    Work::Encode { tensor: trained.tensor, residual, codec, counter: self.state.clock },
                );
            }
            _ => self.push(Data::Dense(trained.tensor), head, out),
        }
    }

    fn push(&mut self, data: Data, head: Head, out: &mut Actions) {
        let message = Message::with(UPDATE, head, body_name(self.config.update), data);
        out.send(self.config.parent, message.and(std::mem::take(&mut self.state.around.beside)));
        // Who has kept no parameters of its own, since its first job was skipped, waits for the server's.
        let can_go_on = self.config.streams && !self.state.around.kept.is_empty();
        if can_go_on { self.go_on(head, out) } else { self.rest(out) }
    }

    /// Begins the next round before the server does. The answer that the last job had to wait for, if any, is news for it.
    fn go_on(&mut self, done: Head, out: &mut Actions) {
        let news = match self.state.queued.take() {
            Some(answer) if answer.head.version == done.version => answer.params().cloned(),
            Some(newer) => {
                self.state.phase = Phase::Idle;
                return self.assigned(*newer, out);
            }
            None => None,
        };
        let head = Head { version: done.version.next(), ..done };
        let head =
            Head { steps: 0, detail: Task { part: 0, era: Task::from(done.detail).era }.into(), ..head };
        let job = self.begin(news.unwrap_or(Params::new(Vec::new())), done.version, head, out);
        self.state.phase = Phase::Ahead(job, head);
    }

    /// Free again: takes the queued assignment, if there is one.
    fn rest(&mut self, out: &mut Actions) {
        self.state.phase = Phase::Idle;
        if let Some(message) = self.state.queued.take() {
            self.assigned(*message, out);
        }
    }

    /// Gives up work on this version or an older one; newer work was asked for after the cancellation.
    fn cancelled(&mut self, version: Version, out: &mut Actions) {
        self.state.queued.take_if(|queued| queued.head.version <= version);
        let (Phase::Decoding(_, head)
        | Phase::Training(_, head)
        | Phase::Encoding(_, head)
        | Phase::Asking(head)
        | Phase::Ahead(_, head)
        | Phase::Early(_, head)) = &self.state.phase
        else {
            return;
        };
        if head.version <= version {
            self.give_up(out);
            self.rest(out);
        }
    }

    fn give_up(&mut self, out: &mut Actions) {
        self.state.so_far = None;
        if let Phase::Decoding(job, _)
        | Phase::Training(job, _)
        | Phase::Encoding(job, _)
        | Phase::Ahead(job, _) = self.state.phase
        {
            out.push(Action::Cancel { job, keep_partial: None });
        }
    }
}

/// The second job went on from where the first one ended.
fn both(first: &Trained, second: &Trained) -> Trained {
    let steps = first.steps + second.steps;
    let loss = (first.loss * first.steps as f32 + second.loss * second.steps as f32) / steps.max(1) as f32;
    Trained {
        steps,
        loss,
        samples: first.samples + second.samples,
        forward_passes: first.forward_passes + second.forward_passes,
        rates: first.rates + second.rates,
        ..second.clone()
    }
}

/// So many millionths of the steps, rounded up.
fn part_of(steps: u64, part: u64) -> u64 {
    (u128::from(steps) * u128::from(part.min(MILLION))).div_ceil(u128::from(MILLION)) as u64
}

const MILLION: u64 = 1_000_000;

/// The name of a body that carries this kind of update.
#[must_use]
pub fn body_name(kind: UpdateKind) -> &'static str {
    match kind {
        UpdateKind::Gradient => "gradient",
        UpdateKind::Delta => "delta",
        UpdateKind::Model => "model",
    }
}

impl Node for Worker {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { message, .. } if message.kind == ASSIGN => self.assigned(message, out),
            Event::Received { message, .. } if message.kind == READY => {
                // At once, also during a job: the model travels while this one computes.
                out.send(self.config.parent, Message::control(PULL, message.head));
            }
            Event::Received { message, .. } if message.kind == CANCEL => {
                self.cancelled(message.head.version, out);
            }
            Event::Received { message, .. } if message.kind == GO_ON || message.kind == SEND => {
                self.told(&message, out);
            }
            Event::Received { message, .. } if message.kind == COLLECT => {
                out.0.extend(self.state.collection.as_mut().and_then(|it| it.collect(message.head.version)));
            }
            Event::Done { job, outcome } => match (self.state.phase.clone(), outcome) {
                (Phase::Decoding(mine, head), Outcome::Decoded(model)) if mine == job => {
                    self.train(model, head, out)
                }
                (Phase::Training(mine, head), Outcome::Trained(trained)) if mine == job => {
                    self.trained(trained, head, out);
                }
                (Phase::Ahead(mine, round), Outcome::Trained(trained)) if mine == job => {
                    match self.state.queued.take() {
                        Some(answer) => self.caught_up(trained, round, *answer, out),
                        None => self.state.phase = Phase::Early(Box::new(trained), round),
                    }
                }
                (Phase::Encoding(mine, head), Outcome::Encoded { data, residual }) if mine == job => {
                    self.state.residual = residual;
                    self.push(data, head, out);
                }
                // The carrier ends the run on a failed job; a job of another phase was cancelled.
                _ => {}
            },
            // The server lost its memory of us: what we do for its former self is of no use.
            Event::Down(_) => {
                self.give_up(out);
                self.state.phase = Phase::Idle;
                self.state.queued = None;
            }
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Worker(Box::new(self.state.clone()))
    }
}

#[cfg(test)]
#[path = "worker_tests.rs"]
mod tests;

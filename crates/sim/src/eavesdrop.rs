//! Listens to what a worker of a run sends, until an update of it is folded into a certain version: what somebody on the line, or
//! the server itself, would have read. Only the run's first words about a training job come from the worker itself: from which
//! batch it began, to compare with the truth.

use hcddl_domain::{Data, Message, NodeId, Time};
use hcddl_learn::invert::Seen;
use hcddl_plan::measure::outcome::{CommitRow, EvaluationRow, Observer, Progress, TimelineSpan};
use hcddl_protocol::node::kinds::UPDATE;
use hcddl_protocol::node::work::{Outcome, Train, Work};
use hcddl_protocol::node::{Action, Event};
use hcddl_runtime::run::execute::Tools;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Updates that are kept until one of them is folded.
const KEPT: usize = 64;

/// See the module.
pub struct Eavesdropper {
    worker: NodeId,
    server: NodeId,
    /// Of which version; the first one that the worker is part of if none is named.
    version: Option<u64>,
    tools: Tools,
    training: Option<Train>,
    codec: Option<u16>,
    /// What was sent, with the version that it is based on.
    sent: Vec<(u64, Result<Seen, String>)>,
    /// The version, and what was read or why nothing was.
    caught: Option<(u64, Result<Seen, String>)>,
    enough: Arc<AtomicBool>,
}

impl Eavesdropper {
    /// Listens between a worker and its server; raises `enough` when it has what it wants.
    #[must_use]
    pub fn new(
        (worker, server): (NodeId, NodeId),
        version: Option<u64>,
        tools: Tools,
        enough: Arc<AtomicBool>,
    ) -> Self {
        let (training, codec, sent, caught) = (None, None, Vec::new(), None);
        Self { worker, server, version, tools, training, codec, sent, caught, enough }
    }

    /// The version and the update that went into it, or why that cannot be read; nothing if there was none.
    #[must_use]
    pub fn caught(self) -> Option<(u64, Result<Seen, String>)> {
        self.caught
    }

    fn read(&self, message: &Message) -> Result<Seen, String> {
        let job = self.training.as_ref().ok_or("nothing was trained for it")?;
        let hidden = "the update is masked by secure aggregation";
        let update = match (message.bodies.first().map(|body| &body.data), self.codec) {
            (Some(Data::Dense(update)), _) => update.clone(),
            (Some(data), Some(codec)) => {
                match self.tools.execute(self.worker, Work::Decode { data: data.clone(), codec }.into()) {
                    Outcome::Decoded(update) => update,
                    _ => return Err(hidden.to_owned()),
                }
            }
            _ => return Err(hidden.to_owned()),
        };
        let (kind, version) = (job.output, job.version);
        let (samples, steps) = (message.head.samples, message.head.steps);
        Ok(Seen { model: job.model.clone(), version, update, kind, samples, cursor: job.cursor, steps })
    }
}

impl Observer for Eavesdropper {
    fn commit(&mut self, row: &CommitRow) {
        let wanted = row.node == self.server && self.version.is_none_or(|version| version == row.version.0);
        if !wanted || self.caught.is_some() {
            return;
        }
        let own = row.contributors.iter().find(|contribution| contribution.node == self.worker);
        let sent = own.and_then(|own| self.sent.iter().rposition(|(base, _)| *base == own.base.0));
        if let Some(place) = sent {
            self.caught = Some((row.version.0, self.sent.swap_remove(place).1));
        } else if self.version.is_none() {
            return;
        }
        self.enough.store(true, Ordering::SeqCst);
    }

    fn evaluation(&mut self, _: &EvaluationRow) {}
    fn span(&mut self, _: &TimelineSpan) {}
    fn progress(&mut self, _: &Progress) {}

    fn wants_spans(&self) -> bool {
        false
    }

    fn wants_events(&self) -> bool {
        true
    }

    fn event(&mut self, _: Time, _: NodeId, _: &Event) {}

    fn actions(&mut self, _: Time, node: NodeId, effects: &[Action]) {
        for effect in effects.iter().filter(|_| node == self.worker) {
            match effect {
                Action::Run { work: Work::Train(job), .. } => {
                    self.training = Some(job.clone());
                    self.codec = None;
                }
                Action::Run { work: Work::Encode { codec, .. }, .. } => self.codec = Some(*codec),
                Action::Send { to, message } if *to == self.server && message.kind == UPDATE => {
                    if self.sent.len() == KEPT {
                        drop(self.sent.remove(0));
                    }
                    self.sent.push((message.head.base.0, self.read(message)));
                }
                _ => {}
            }
        }
    }
}

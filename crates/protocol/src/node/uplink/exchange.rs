//! An exchange with the parent: a push goes up, a model comes down.

use super::state::{Arriving, Merging, Mixing, Pushing};
use super::unpushed::input;
use super::{Answer, Below, Push, Uplink, UplinkPlan, combination};
use crate::node::kinds::UPDATE;
use crate::node::work::{FoldInput, UpdateKind, Work};
use crate::node::worker::body_name;
use crate::node::{Actions, End};
use crate::policy::fold::{FoldRule, Sum};
use hcddl_domain::planted::Planted;
use hcddl_domain::{Data, Head, Message, Params, Progress};
use std::sync::Arc;

/// The way up: when a push is due, what it is made of, how it is coded.
impl Uplink {
    /// A commit was noted: pushes if it is time to.
    pub(super) fn committed(&mut self, below: &mut Below<'_>, out: &mut Actions) {
        let due = match self.config.plan.push {
            Push::Every(k) => self.state.commits.count >= k,
            Push::OnRequest => self.state.requested,
        };
        if due && !self.config.is_led_by_policy || self.state.wanted.is_some() {
            self.push_and_wait(below, out);
        }
        self.merge(below, out);
    }

    /// Pushes, and lets the children wait for the answer if they are to.
    pub(super) fn push_and_wait(&mut self, below: &mut Below<'_>, out: &mut Actions) {
        // Also if the push has to wait: without it the parent does not answer, and to wait is to wait for that.
        if self.config.plan.wait {
            self.state.holdback.close();
        }
        self.push(below, out);
    }

    /// Merges aggregates that wait for a push into one.
    ///
    /// Not each with the next, as they come: a merge is a job that costs time, and most pushes need none.
    fn merge(&mut self, below: &mut Below<'_>, out: &mut Actions) {
        let commits = &mut self.state.commits;
        if !commits.are_many()
            || self.config.plan.window == UplinkPlan::UNBOUNDED
            || self.state.merging.is_some()
        {
            return;
        }
        let (updates, samples) = commits.behind();
        let rule = Arc::clone(&self.config.combine);
        let terms = commits.terms(rule.as_ref());
        let job = below.jobs.fresh();
        self.state.merging = Some(Merging { job, updates, samples });
        out.run(job, combination(rule, terms, below.model));
    }

    /// Starts a push of everything since the last one, if the parent takes one and the window has room.
    ///
    /// What does not go out now needs no queue: it stays among the commits, and the answer that makes room lets the
    /// children go on, so another commit comes.
    pub(super) fn push(&mut self, below: &mut Below<'_>, out: &mut Actions) {
        let state = &mut self.state;
        let is_full = state.unanswered >= self.config.plan.window && !Planted::NoWindow.is_there();
        if !state.open && !Planted::HoleAfterLoss.is_there() || is_full {
            return;
        }
        // One at a time: pushes leave in the order of their commits, whatever their jobs take. And what is being mixed into the parent's
        // model is pushed once that is adopted: it would be in both.
        let is_mixing = matches!(state.arriving, Some(Arriving::Mixing { .. }));
        if state.pushing.is_some() || state.merging.is_some() || is_mixing {
            state.due = true;
            return;
        }
        state.requested = false;
        state.beside = state.wanted.take().unwrap_or_default();
        state.pushes += 1;
        state.unanswered += 1;
        let commits = &state.commits;
        let head = Head {
            version: state.parent_version,
            base: commits
                .origin
                .filter(|_| self.config.is_based_on_oldest_work)
                .unwrap_or(state.parent_version),
            root: state.root_version,
            samples: commits.pushed_samples(),
            // Not 0, which would make it void, where all jobs were skipped.
            steps: commits.steps.max(1),
            loss: (commits.loss / commits.samples.max(1) as f64) as f32,
            detail: Progress { clock: (below.clock)(), era: state.era }.into(),
        };
        let (rule, terms) = self.content(below.model);
        if let [single] = &terms[..] {
            let tensor = single.tensor.clone();
            self.encode(tensor, head, below, out);
            return;
        }
        let job = below.jobs.fresh();
        self.state.pushing = Some(Pushing::Combining(job, head));
        out.run(job, combination(rule, terms, below.model));
    }

    /// What is pushed, as a linear combination; everything counts as pushed from here.
    fn content(&mut self, model: &Params) -> (Arc<dyn FoldRule>, Vec<FoldInput>) {
        let mut commits = std::mem::take(&mut self.state.commits);
        if self.forwards {
            let rule = Arc::clone(&self.config.combine);
            let terms = commits.terms(rule.as_ref());
            return (rule, terms);
        }
        let mut terms = vec![input(model.clone(), 1.0, 1)];
        // Also where the model itself is sent: what is committed from here on is not in the answer to it.
        let before = std::mem::replace(&mut self.state.milestone, model.clone());
        if self.config.plan.send != UpdateKind::Model {
            terms.push(input(before, -1.0, 1));
        }
        (Arc::new(Sum), terms)
    }

    /// Codes a push, if there is a codec, and sends it.
    pub(super) fn encode(&mut self, tensor: Params, head: Head, below: &mut Below<'_>, out: &mut Actions) {
        let Some(codec) = self.config.codec_up else {
            self.send(Data::Dense(tensor), head, below, out);
            return;
        };
        let job = below.jobs.fresh();
        self.state.pushing = Some(Pushing::Encoding(job, head));
        // A copy: if the push is given up with the parent, what earlier ones left over is not lost.
        let residual = self.state.residual.clone();
        out.run(job, Work::Encode { tensor, residual, codec, counter: self.state.pushes });
    }

    /// Sends a push that is ready.
    pub(super) fn send(&mut self, data: Data, head: Head, below: &mut Below<'_>, out: &mut Actions) {
        let message = Message::with(UPDATE, head, body_name(self.config.plan.send), data);
        out.send(self.config.parent, message.and(std::mem::take(&mut self.state.beside)));
        self.push_if_due(below, out);
    }

    /// Starts the push that had to wait for another one, or for a merge.
    pub(super) fn push_if_due(&mut self, below: &mut Below<'_>, out: &mut Actions) {
        if std::mem::take(&mut self.state.due) && self.state.commits.count > 0 {
            self.push(below, out);
        }
    }
}

/// The way down: the parent's model is decoded, waits for the end of a fold, is mixed in, and adopted.
impl Uplink {
    /// The parent has sent a model.
    ///
    /// Whatever an earlier one has come to is replaced by it: to adopt that first would only cost time.
    pub(super) fn heard(&mut self, message: Message, below: &mut Below<'_>, out: &mut Actions) -> Answer {
        self.state.answers += 1;
        let head = message.head;
        match (message.bodies.into_iter().next().map(|b| b.data), self.config.codec_down) {
            (Some(Data::Dense(model)), _) => self.take(model, head, below, out),
            (Some(data), Some(codec)) => {
                let job = below.jobs.fresh();
                self.state.arriving = Some(Arriving::Decoding(job, head));
                out.run(job, Work::Decode { data, codec });
                Answer::Nothing
            }
            // No model, or one that is coded though no codec was agreed on: refused by its length.
            _ => self.take(Params::absent(0), head, below, out),
        }
    }

    /// Takes the parent's model, or mixes it in.
    pub(super) fn take(
        &mut self,
        model: Params,
        head: Head,
        below: &mut Below<'_>,
        out: &mut Actions,
    ) -> Answer {
        let (got, expected) = (model.len(), below.model.len());
        if got != expected {
            return Answer::Fail(End::failed(format!(
                "the parent sent a model of {got} values, expected {expected}"
            )));
        }
        if below.is_folding {
            // The fold started from the model of before, and its result would undo this one.
            self.state.arriving = Some(Arriving::Deferred(model, head));
            return Answer::Nothing;
        }
        let share = self.config.plan.adopt_permille;
        let mine = below.model.clone();
        let (mixing, terms) = if share >= 1000 || below.is_untouched {
            if self.state.commits.count == 0 || !self.config.own_model {
                return self.adopt(model.clone(), model, head);
            }
            // What was committed since the last push is not in the parent's model yet: it is carried over.
            let before = self.state.milestone.clone();
            let terms = vec![input(model.clone(), 1.0, 1), input(mine, 1.0, 1), input(before, -1.0, 1)];
            (Mixing::Carrying { milestone: model }, terms)
        } else {
            let share = f32::from(share) / 1000.0;
            (Mixing::Sharing, vec![input(mine, 1.0 - share, 1), input(model, share, 1)])
        };
        self.mix(terms, mixing, head, below, out)
    }

    fn mix(
        &mut self,
        terms: Vec<FoldInput>,
        mixing: Mixing,
        head: Head,
        below: &mut Below<'_>,
        out: &mut Actions,
    ) -> Answer {
        let job = below.jobs.fresh();
        self.state.arriving = Some(Arriving::Mixing { job, head, mixing });
        out.run(job, combination(Arc::new(Sum), terms, below.model));
        Answer::Nothing
    }

    /// A step of mixing has come to this.
    pub(super) fn mixed(
        &mut self,
        tensor: Params,
        mixing: Mixing,
        head: Head,
        below: &mut Below<'_>,
        out: &mut Actions,
    ) -> Answer {
        match mixing {
            Mixing::Carrying { milestone } => self.adopt(tensor, milestone, head),
            Mixing::Following { model } => self.adopt(model, tensor, head),
            Mixing::Sharing if self.state.commits.count == 0 || !self.config.own_model => {
                self.adopt(tensor.clone(), tensor, head)
            }
            // The mixture has what was committed since the last push in it. The milestone follows by as much as the model has
            // moved, so that the next push still has that.
            Mixing::Sharing => {
                let before = self.state.milestone.clone();
                let terms = vec![
                    input(before, 1.0, 1),
                    input(tensor.clone(), 1.0, 1),
                    input(below.model.clone(), -1.0, 1),
                ];
                self.mix(terms, Mixing::Following { model: tensor }, head, below, out)
            }
        }
    }

    /// Takes the parent's model that came during the fold that has just ended.
    pub(super) fn take_deferred(&mut self, below: &mut Below<'_>, out: &mut Actions) -> Answer {
        match self.state.take_deferred() {
            Some((model, head)) => self.take(model, head, below, out),
            None => Answer::Nothing,
        }
    }

    /// The server is to have this model; the next change counts from the milestone.
    pub(super) fn adopt(&mut self, model: Params, milestone: Params, head: Head) -> Answer {
        let state = &mut self.state;
        state.arriving = None;
        state.open = true;
        state.parent_version = head.version;
        state.root_version = head.root;
        state.era = Progress::from(head.detail).era;
        state.milestone = milestone;
        state.requested = self.config.plan.push == Push::OnRequest && !self.config.is_led_by_policy;
        // Answers are counted when they come and settled here: one that was replaced on its way is an answer as well.
        state.unanswered = state.unanswered.saturating_sub(std::mem::take(&mut state.answers));
        Answer::Adopt { model, waiting: state.holdback.open() }
    }
}

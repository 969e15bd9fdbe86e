//! The root's part: which versions are evaluated, and the last evaluations before the run ends.

use super::OWN;
use super::message::{Notice, Request, RequestId};
use super::relay::{Open, Relay};
use super::schedule::Schedule;
use crate::node::{Action, Actions, Cx, Event, Metric, Reason};
use hcddl_domain::{Params, Span, Time, Token, Version};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Fires once the carrier has had the chance to stop the run at the last result.
pub(super) const JUDGED: Token = Token(OWN | 1);

#[derive(Clone, Debug)]
pub struct RootConfig {
    pub schedule: Schedule,
    pub has_target: bool,
    pub has_baselines: bool,
    /// Whether the sites get the run's model to compare their baselines with.
    pub pairs_baselines: bool,
    pub incarnation: u32,
    pub init: Params,
    /// Releases up to 0.2.0 evaluated outside the nodes. Their runs do nothing here before [`super::ENABLE`].
    pub is_dormant: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct RootState {
    /// The newest whole model, unless it has been asked about.
    pub unevaluated: Option<(Version, Params)>,
    /// The version of the last result.
    reported: Version,
    has_asked_baselines: bool,
    pub ending: Option<Reason>,
    pub is_being_judged: bool,
    /// Ends of the wrapped node's jobs that wait for room in the backlog.
    pub held: VecDeque<Event>,
    /// What this incarnation has yet to ask again; `None` once it has begun.
    pub inherited: Option<VecDeque<Open>>,
    pub unread_updates: u64,
    /// For an interval of time.
    #[serde(default)]
    last_asked: Time,
    /// The model of the last result, for the request for baselines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reported_model: Option<Params>,
}

pub(super) struct Root {
    pub config: RootConfig,
    pub state: RootState,
}

impl Root {
    pub fn is_full(&self, relay: &Relay) -> bool {
        relay.state.open.len() >= self.config.schedule.backlog
    }

    /// Does what the first event of an incarnation requires.
    pub fn begin(&mut self, cx: &Cx, relay: &mut Relay, out: &mut Actions) {
        let Some(inherited) = self.state.inherited.take() else { return };
        out.0.extend(self.state.ending.clone().map(|reason| Action::Notify(Notice::TrainingEnded(reason))));
        for Open { mut request, reports, .. } in inherited {
            request.id.incarnation = self.config.incarnation;
            out.0.extend(
                request.evaluated().map(|model| Action::Notify(Notice::Asked(request.id.version, model))),
            );
            relay.ask_the_rest(cx.now, request, reports, out);
        }
        if self.config.schedule.at_start && matches!(self.state.unevaluated, Some((Version(0), _))) {
            self.ask(cx, 0, relay, out);
        }
    }

    /// Asks about the newest model. The carrier hears of it before the effect at `position`, and so counts its cost up to there.
    fn ask(&mut self, cx: &Cx, position: usize, relay: &mut Relay, out: &mut Actions) {
        let Some((version, model)) = self.state.unevaluated.take() else { return };
        out.0.insert(position, Action::Notify(Notice::Asked(version, model.clone())));
        let id = RequestId { incarnation: self.config.incarnation, version, is_baseline: false };
        relay.ask(cx.now, Request { id, model: Some(model) }, out);
    }

    /// Follows the commits and the end among the wrapped node's effects.
    pub fn watch(&mut self, cx: &Cx, relay: &mut Relay, out: &mut Actions) {
        let end = out
            .0
            .extract_if(.., |effect| matches!(effect, Action::Finish(reason) if reason.is_complete()))
            .last();
        let mut position = 0;
        while let Some(effect) = out.0.get(position) {
            position += 1;
            let Action::Commit(commit) = effect else { continue };
            // Where several servers hold the model, it is not put together for every version.
            if commit.model.is_empty() {
                continue;
            }
            self.state.unevaluated = Some((commit.version, commit.model.clone()));
            if !self.config.schedule.admits(commit.version.0, cx.now, &mut self.state.last_asked) {
                continue;
            }
            if self.config.schedule.never_skips || !self.is_full(relay) || end.is_some() {
                self.ask(cx, position, relay, out);
            } else {
                out.push(Action::Record(Metric { name: Schedule::SKIPPED.into(), value: 1.0 }));
            }
        }
        if let Some(Action::Finish(end)) = end {
            self.end_training(cx, end.into(), relay, out);
        }
    }

    pub fn end_training(&mut self, cx: &Cx, reason: Reason, relay: &mut Relay, out: &mut Actions) {
        if reason == Reason::Target {
            // The run's result is the version that was just reported.
            relay.state.open.retain(|open| open.request.id.is_baseline);
            self.state.unevaluated = None;
        } else if self.state.ending.is_some() {
            return;
        }
        self.state.ending = Some(reason.clone());
        out.push(Action::Notify(Notice::TrainingEnded(reason)));
        relay.flush(out);
        self.ask(cx, out.0.len(), relay, out);
    }

    /// Hands finished evaluations to the carrier in order, and ends the run after the last.
    pub fn advance(&mut self, cx: &Cx, relay: &mut Relay, out: &mut Actions) {
        while !self.state.is_being_judged
            && relay.state.open.front().is_none_or(|open| open.waiting.is_empty())
        {
            if let Some(Open { request, reports, .. }) = relay.state.open.pop_front() {
                self.state.reported = request.id.version;
                self.state.reported_model = request.evaluated().filter(|_| self.config.pairs_baselines);
                out.push(Action::Notify(Notice::of_reports(
                    request.id.version,
                    request.evaluated(),
                    reports,
                )));
                self.state.is_being_judged = self.config.has_target;
                out.0.extend(
                    self.config.has_target.then_some(Action::SetTimer { after: Span(1), token: JUDGED }),
                );
                continue;
            }
            let Some(reason) = self.state.ending.clone() else { return };
            if !self.config.has_baselines || std::mem::replace(&mut self.state.has_asked_baselines, true) {
                return out.push(Action::Finish((&reason).into()));
            }
            let id = RequestId {
                incarnation: self.config.incarnation,
                version: self.state.reported,
                is_baseline: true,
            };
            relay.ask(cx.now, Request { id, model: self.state.reported_model.take() }, out);
        }
    }
}

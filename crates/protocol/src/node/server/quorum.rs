//! A server that has too few workers pauses, and repeats a round that failures have left too small.
//!
//! No policy knows of this. A pause looks like a slow aggregation, and a repeated round like a restart of the server.

use super::Server;
use super::state::Input;
use crate::node::end::End;
use crate::node::{Action, Actions, Cx, Metric, Pause};
use crate::policy::{Children, PolicyEvent, TimerRequest, Why};
use hcddl_domain::{Head, Kind, Message, NodeId, Span, Time, Token, UpdateId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const PAUSE_TIMER: Token = Token(2);
/// From a wrapper: the round cannot be completed.
pub(in crate::node) const REPEAT: Token = Token(3);
/// From a local server: `steps` workers are connected below it, and `samples` of them are in its current round.
pub(super) const PRESENT: Kind = Kind::new("present");

/// When a server may commit.
#[derive(Clone, Debug)]
pub struct Quorum {
    /// Workers that must be connected, at any depth.
    pub needed: u64,
    /// The server's own clients that must be connected for a robust aggregator.
    pub clients_min: usize,
    /// A round that failures have left with fewer updates is repeated.
    pub updates_min: usize,
    /// The workers below each child that is a server. Any other child counts once.
    pub clusters: BTreeMap<NodeId, u64>,
    /// The parent, if it counts this server's workers.
    pub reports_to: Option<NodeId>,
    /// Whether a round with too few workers is repeated.
    pub repeats: bool,
    /// The longest pause.
    pub limit: Span,
    /// What a pause waits for.
    pub cause: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Attendance {
    lost: BTreeSet<NodeId>,
    reported: BTreeMap<NodeId, u64>,
    /// The fewest workers that each cluster has had in this round.
    fewest: BTreeMap<NodeId, u64>,
    /// Workers have come or gone during this round. Without that, its size is the policy's choice.
    is_disturbed: bool,
    /// A job has failed during this round.
    #[serde(default)]
    pub(super) has_failures: bool,
    paused_since: Option<Time>,
    withheld: Option<Withheld>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Withheld {
    Aggregation(Vec<(UpdateId, f32)>),
    Round,
}

impl Attendance {
    pub(super) fn of(children: &Children) -> Self {
        let lost = children.iter().filter(|(_, child)| !child.alive).map(|(id, _)| *id);
        Self { lost: lost.collect(), ..Self::default() }
    }

    fn workers(&self, quorum: &Quorum, child: NodeId) -> u64 {
        quorum.clusters.get(&child).map_or(1, |all| *self.reported.get(&child).unwrap_or(all).min(all))
    }

    fn present(&self, quorum: &Quorum, children: usize) -> u64 {
        let of = |child: &NodeId| self.workers(quorum, *child);
        (children - quorum.clusters.len()) as u64 + quorum.clusters.keys().map(of).sum::<u64>()
            - self.lost.iter().map(of).sum::<u64>()
    }

    fn begin_round(&mut self) {
        (self.is_disturbed, self.has_failures) = (false, false);
        self.fewest.clear();
    }
}

fn report(quorum: &Quorum, connected: u64, in_round: u64, out: &mut Actions) {
    let head = Head { steps: connected, samples: in_round, ..Head::default() };
    quorum.reports_to.into_iter().for_each(|parent| out.send(parent, Message::control(PRESENT, head)));
}

impl Server {
    fn attendance(&mut self) -> Option<(&Quorum, &mut Attendance)> {
        Some((self.config.quorum.as_ref()?, self.state.attendance.as_mut()?))
    }

    pub(super) fn note_presence(&mut self, cx: &Cx, node: NodeId, is_there: bool, out: &mut Actions) {
        let Some(attendance) = &mut self.state.attendance else { return };
        if self.state.children.contains_key(&node) {
            attendance.is_disturbed |=
                if is_there { attendance.lost.remove(&node) } else { attendance.lost.insert(node) };
        }
        self.count_workers(cx, out);
    }

    pub(super) fn note_report(&mut self, cx: &Cx, from: NodeId, head: &Head, out: &mut Actions) {
        let Some((quorum, attendance)) = self.attendance() else { return };
        let before = attendance.workers(quorum, from);
        attendance.is_disturbed |= head.samples < before;
        attendance.reported.insert(from, head.steps);
        let fewest = attendance.fewest.entry(from).or_insert(before);
        *fewest = head.samples.min(*fewest);
        self.count_workers(cx, out);
        self.pump(cx, out);
    }

    /// Begins or ends a pause.
    pub(super) fn count_workers(&mut self, cx: &Cx, out: &mut Actions) {
        let children = self.config.children.len();
        let Some((quorum, attendance)) = self.attendance() else { return };
        let present = attendance.present(quorum, children);
        report(quorum, present, present, out);
        let is_enough = present >= quorum.needed && children - attendance.lost.len() >= quorum.clients_min;
        if !is_enough && attendance.paused_since.is_none() {
            (attendance.paused_since, attendance.is_disturbed) = (Some(cx.now), true);
            out.0.extend([
                Action::Pause(Pause::Begins),
                Action::SetTimer { after: quorum.limit, token: PAUSE_TIMER },
            ]);
        } else if let Some(since) = attendance.paused_since.take_if(|_| is_enough) {
            let seconds = cx.now.since(since).seconds();
            out.0.extend([Action::Pause(Pause::Ends { seconds }), Action::ClearTimer(PAUSE_TIMER)]);
        }
    }

    pub(super) fn stop_waiting(&mut self, out: &mut Actions) {
        if let Some((quorum, Attendance { paused_since: Some(_), .. })) = self.attendance() {
            let reason = End::PauseExpired { cause: quorum.cause.clone(), is_relayed: false };
            self.finish(reason, out);
        }
    }

    pub(super) fn abandon_round(&mut self) {
        self.state.attendance.iter_mut().for_each(|attendance| attendance.withheld = Some(Withheld::Round));
    }

    /// Aggregates what the policy has chosen, if the quorum allows it.
    pub(super) fn aggregate(&mut self, chosen: Vec<(UpdateId, f32)>, out: &mut Actions) {
        let (Some(quorum), Some(attendance)) = (&self.config.quorum, &mut self.state.attendance) else {
            return self.start_fold(chosen, out);
        };
        let children = self.config.children.len();
        if chosen.len() < quorum.updates_min && (attendance.has_failures || attendance.is_disturbed) {
            return self.abandon_round();
        }
        // A policy that leaves clients at work has closed the round early on purpose.
        if attendance.is_disturbed && self.state.children.busy_count() == 0 {
            let senders: BTreeSet<NodeId> =
                chosen.iter().map(|(id, _)| self.state.pending[id].from).collect();
            let behind = |child: &NodeId| {
                attendance.fewest.get(child).map_or(attendance.workers(quorum, *child), |few| 1.max(*few))
            };
            let (counted, cohort) = (senders.iter().map(behind).sum(), self.policy.updates(children));
            let needed = if cohort < children { quorum.needed.min(cohort as u64) } else { quorum.needed };
            if counted < needed && quorum.repeats {
                return self.abandon_round();
            }
            report(quorum, attendance.present(quorum, children), counted, out);
        }
        if attendance.paused_since.is_some() {
            attendance.withheld = Some(Withheld::Aggregation(chosen));
        } else {
            attendance.begin_round();
            self.start_fold(chosen, out);
        }
    }

    /// Does what was withheld, unless the pause lasts. Returns whether the policy can take its next input.
    #[inline]
    pub(super) fn release(&mut self, cx: &Cx, out: &mut Actions) -> bool {
        let Some(attendance) = self.state.attendance.as_mut().filter(|own| own.withheld.is_some()) else {
            return true;
        };
        match attendance.withheld.take_if(|_| attendance.paused_since.is_none()) {
            None => return false,
            Some(Withheld::Aggregation(chosen)) => self.start_fold(chosen, out),
            Some(Withheld::Round) => {
                attendance.begin_round();
                self.repeat_round(cx, out);
            }
        }
        self.state.folding.is_none()
    }

    fn repeat_round(&mut self, cx: &Cx, out: &mut Actions) {
        let pending: Vec<UpdateId> = self.state.pending.keys().copied().collect();
        pending.into_iter().for_each(|id| self.drop_update(id, Why::Late, out));
        let state = &mut self.state;
        while let Some(input) = state.inbox.pop_front() {
            if let Input::Update { from, .. } = input {
                out.push(Action::Dropped { from, why: Why::Late });
            }
        }
        let Some(attendance) = &state.attendance else { return };
        let slowest = state.children.slowest_clock();
        state.returning = None;
        for &child in &self.config.children {
            state.children.change(child, |known| {
                if std::mem::take(&mut known.busy) {
                    known.era = known.era.next();
                }
                (known.alive, known.clock) = (!attendance.lost.contains(&child), known.clock.max(slowest));
            });
            self.uplink.iter_mut().for_each(|uplink| uplink.forget(child));
        }
        let learned = self.policy.save_bytes();
        self.policy
            .load_bytes(&self.unstarted)
            .and_then(|()| self.policy.recall_bytes(&learned))
            .expect("states that this policy saved");
        state.time.request(cx.now, TimerRequest::Clear, out);
        state.inbox.push_back(Input::Event(PolicyEvent::Start));
        out.push(Action::Record(Metric { name: "rounds_repeated".into(), value: 1.0 }));
    }
}

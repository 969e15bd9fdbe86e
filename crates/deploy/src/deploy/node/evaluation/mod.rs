//! Evaluation at the sites of a deployed tree. The root sends its model down, and each site answers with sums and
//! histograms. The messages bypass the nodes and the order log, so evaluation changes neither training nor its replay.

mod message;
mod relay;

use super::ending::End;
use super::stage::Stage;
use super::world::{Happening, World};
use crate::transport::links::{Credit, Input, Stamp};
use hcddl_domain::digest::{Digest, of_values};
use hcddl_domain::{Message, NodeId, Params, Span, Time, Version};
use hcddl_plan::measure::evaluation::{Scorer, SiteReport};
use hcddl_plan::plan::{Plan, Role};
use hcddl_protocol::node::{Event, Reason};
use hcddl_runtime::record::order::What;
use hcddl_runtime::run::baselines::Baseline;
use hcddl_runtime::run::pool::Handle;
use message::{REQUEST, RESULT, RequestId};
use relay::Relay;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};

/// How long a connected site may take to evaluate a model.
const TIMEOUT: Span = Span::from_millis(600_000);
/// No root waits for more evaluations at once.
const ANSWERS_MAX: usize = 40;
/// Time between two checks of a running evaluation.
const POLL: Span = Span::from_millis(5);

/// One process's evaluations in progress.
pub(super) struct SiteEvaluation {
    relay: Relay,
    /// What a worker is computing.
    jobs: BTreeMap<RequestId, Handle<Option<SiteReport>>>,
    /// The latest noisy answers, by the version and digest of their model.
    answers: BTreeMap<(Version, Digest), Arc<OnceLock<Option<SiteReport>>>>,
    /// What happened while the root's node was paused.
    deferred: VecDeque<Happening>,
    is_stopping: bool,
}

impl SiteEvaluation {
    pub fn new(plan: &Plan, me: NodeId) -> Self {
        Self {
            relay: Relay::new(plan, me),
            jobs: BTreeMap::new(),
            answers: BTreeMap::new(),
            deferred: VecDeque::new(),
            is_stopping: false,
        }
    }
}

impl<W: World> Stage<'_, W> {
    pub(super) fn evaluates_at_sites(&self) -> bool {
        self.plan.learning.sites.is_some() && self.plan.peers.is_none()
    }

    /// The root's node waits for the last evaluation. With a target accuracy it waits for each, so that it stops at the
    /// same version as a simulation.
    fn is_paused(&self) -> bool {
        self.over.is_some() || self.plan.stop.target_accuracy.is_some() && self.books.probe.awaited() > 0
    }

    /// When to wake, given when the node wants to.
    pub(super) fn evaluation_wake(&self, wanted: Time) -> Time {
        if self.evaluates_at_sites() && self.is_paused() {
            self.now() + POLL
        } else if self.evaluation.jobs.is_empty() {
            wanted
        } else {
            wanted.min(self.now() + POLL)
        }
    }

    /// Takes out what belongs to an evaluation, and passes the rest on unless the node is paused.
    pub(super) async fn handle_with_sites(&mut self, happening: Happening) -> anyhow::Result<()> {
        self.watch_connections(&happening);
        match happening {
            Happening::Input(Input::Received { from, message, .. })
                if [REQUEST, RESULT].contains(&message.kind) =>
            {
                self.evaluation_message(from, message);
            }
            Happening::Input(Input::Notice { .. }) => self.handle(happening).await?,
            Happening::Wake if self.is_paused() => self.look_around()?,
            _ if self.over.is_some() => {}
            Happening::Input(Input::Received { from, stamp, message, .. }) if self.is_paused() => {
                // Holding its credit would block the results that arrive behind it.
                let input = Input::Received { from, stamp, message, credit: Credit::default() };
                self.evaluation.deferred.push_back(Happening::Input(input));
            }
            _ => self.evaluation.deferred.push_back(happening),
        }
        while self.farewell.is_none() {
            self.advance_evaluations();
            self.go_on().await?;
            if self.is_paused() {
                break;
            }
            let Some(next) = self.evaluation.deferred.pop_front() else { break };
            self.handle(next).await?;
        }
        Ok(())
    }

    fn watch_connections(&mut self, happening: &Happening) {
        let now = self.now();
        match happening {
            Happening::Input(Input::Down(node)) => self.evaluation.relay.lost(*node, now),
            Happening::Input(Input::Up(node) | Input::Reconnected(node)) => {
                self.evaluation.relay.reconnected(*node)
            }
            Happening::Wake => self.evaluation.relay.expire(now),
            _ => {}
        }
    }

    fn evaluation_message(&mut self, from: NodeId, message: Message) {
        let id = RequestId::of(&message);
        if message.kind == REQUEST && self.parent() == Some(from) {
            match self.plan.nodes[self.me.index()].role {
                Role::Worker => self.evaluate_here(id, &message),
                _ => self.ask_sites(message),
            }
        } else if let Some((site, mut report)) = message::read_result(&message) {
            let scorer = Scorer::new(self.plan, self.core.tools.learner.as_ref());
            if report.take_if(|report| !scorer.accepts(report)).is_some() {
                tracing::warn!("{} sent an evaluation that does not fit the model", self.name(from));
            }
            self.evaluation.relay.answered(from, id, site, report);
        }
    }

    fn ask_sites(&mut self, request: Message) {
        let now = self.now();
        // Alone, a site may have to do the jobs that all sites shared during the run.
        let runs = if RequestId::of(&request).is_baseline { self.plan.learning.shards as f64 } else { 0.0 };
        self.evaluation.relay.ask(request, now + TIMEOUT + now.since(Time::ZERO).scale(runs));
    }

    /// The site's own scenario decides what it computes and reveals; the request cannot ask for more.
    fn evaluate_here(&mut self, id: RequestId, request: &Message) {
        let (me, learner) = (self.me, &self.core.tools.learner);
        if self.evaluation.jobs.contains_key(&id) {
            return;
        }
        let evaluator = self.books.probe.evaluator.clone();
        let model = request
            .params()
            .filter(|model| self.books.probe.evaluates() && model.len() == learner.params_len())
            .cloned();
        let baseline = (id.is_baseline && self.plan.evaluation.baselines)
            .then(|| Baseline::new(self.plan, learner.as_ref(), me, id.version.0));
        // A request is repeated after a lost connection. The same answer costs no more privacy.
        let question = model.as_ref().and_then(Params::values).filter(|_| evaluator.is_noisy());
        let answer = Arc::new(OnceLock::new());
        let (answer, is_new) =
            match question.map(|values| self.evaluation.answers.entry((id.version, of_values(values)))) {
                Some(Entry::Occupied(known)) => (Arc::clone(known.get()), false),
                Some(Entry::Vacant(free)) => (Arc::clone(free.insert(answer)), true),
                None => (answer, false),
            };
        if is_new && !(self.books.probe.charge(me, &mut self.core.account) && self.books.record_evaluation())
        {
            answer.get_or_init(|| None);
        }
        if self.evaluation.answers.len() > ANSWERS_MAX {
            self.evaluation.answers.pop_first();
        }
        let job = move || match baseline {
            Some(baseline) => baseline.at_site(&evaluator, me),
            None => answer.get_or_init(|| Some(evaluator.own_site(me, id.version, &model?))).clone(),
        };
        self.evaluation.jobs.insert(id, self.books.pool.start(job));
    }

    /// Sends new requests and finished results, and records what is complete.
    fn advance_evaluations(&mut self) {
        let (incarnation, parent) = (self.place.life, self.parent());
        while let Some((version, model)) = self.books.probe.take_request() {
            self.ask_sites(RequestId { incarnation, version, is_baseline: false }.request(Some(model)));
        }
        let SiteEvaluation { relay, jobs, is_stopping, .. } = &mut self.evaluation;
        while let Some(first) = jobs.first_entry().filter(|job| job.get().is_done()) {
            let (id, job) = first.remove_entry();
            let result = id.result(self.me, self.books.pool.wait(job).as_ref());
            relay.outbox.extend(parent.map(|parent| (parent, result)));
        }
        for (to, message) in relay.outbox.drain(..) {
            self.world.send(to, Stamp { life: incarnation, ordinal: 0 }, message);
        }
        for (id, reports) in relay.finished.drain(..) {
            if id.is_baseline {
                self.books.baselines = reports;
            } else if self.books.sites_answered(id.version, &reports) && !std::mem::replace(is_stopping, true)
            {
                self.next.push_back((What::Stop(Reason::Target), Event::Stop(Reason::Target)));
            }
        }
    }

    /// Whether the root must keep the sites running after a complete run. The first call asks for the last evaluation.
    pub(super) fn awaits_last_evaluation(&mut self) -> bool {
        let is_complete = self.over.as_ref().is_some_and(|over| over.reason.is_complete());
        if !(is_complete && self.is_top() && self.evaluates_at_sites()) {
            return false;
        }
        if self.books.training_ended.is_none() {
            self.books.training_ended = Some(self.now());
            let version = self.books.evaluate_last(&mut self.core.account);
            self.advance_evaluations();
            if self.plan.evaluation.baselines {
                self.ask_sites(
                    RequestId { incarnation: self.place.life, version, is_baseline: true }.request(None),
                );
            }
        }
        let is_waiting = !self.evaluation.relay.is_idle();
        if is_waiting && self.world.is_interrupted() {
            // The run stays resumable, so that its last evaluation is not lost for good.
            self.over = Some(End::of(Reason::Interrupted));
            return false;
        }
        is_waiting
    }
}

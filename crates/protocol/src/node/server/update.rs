//! The way of an update through a server, in its order: it arrives and waits for the policy, is folded into a new version, and
//! its sender is handed a model.

use super::claims::MedianClaims;
use super::rule::Screened;
use super::state::{Folding, Grant, Held, Input, ServerState};
use super::{Server, Traffic};
use crate::node::kinds::{ASK, ASSIGN, FAILED, PULL, READY, UPDATE};
use crate::node::parts::update_name;
use crate::node::uplink::{self, Uplink};
use crate::node::work::{Fold, FoldInput, Folded, Work};
use crate::node::{Action, Actions, Commit, Contribution, Cx, End};
use crate::policy::algorithm::decode;
use crate::policy::fold::{Demands, Liars, Screen, Sender, Served};
use crate::policy::{Assignment, PolicyEvent, UpdateMeta, Why};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{
    Data, Era, Head, Message, NodeId, Params, Progress, Strange, Task, Time, UpdateId, Version,
};
use std::ops::Range;
use std::sync::Arc;
use thin_vec::{ThinVec, thin_vec};

/// Samples that an update may be said to stand for, so that sums of them cannot overflow.
const SAMPLES_MAX: u64 = 1 << 40;

/// What children say, until it waits for the policy.
impl Server {
    /// A child says something: it pulls a model, or sends an update.
    pub(super) fn heard_child(&mut self, cx: &Cx, from: NodeId, message: Message, out: &mut Actions) {
        if message.kind == PULL {
            // Only what was offered since the child was last lost, and only once.
            if let Some(Some(grant)) = self.state.grants.get_mut(&from)
                && std::mem::take(&mut grant.offered)
            {
                let assignment = grant.assignment;
                self.deliver(from, assignment, out);
            }
        } else if message.kind == ASK {
            if self.state.children[&from].era == Progress::from(message.head.detail).era {
                self.state.inbox.push_back(Input::Asked(from, message.head.version));
                self.pump(cx, out);
            }
        } else if message.kind == FAILED {
            let era = Progress::from(message.head.detail).era;
            self.state.inbox.push_back(Input::Failed(from, era, message.head.version));
            self.pump(cx, out);
        } else if message.kind == UPDATE {
            let (head, tensor, beside) = message.open();
            if self.state.children[&from].era != Progress::from(head.detail).era
                || self.algorithm.has_forgotten(from, head.version)
            {
                // It answers a model from before the child, or this server, was lost. The policy has been told that
                // this work is not coming and may have given the child other work since: to fold it would leave the
                // child with two models to train on, and there is no snapshot of its own for it.
                out.push(Action::Dropped { from, why: Why::Late });
                return;
            }
            match (tensor, self.config.codec_up) {
                (Some(Data::Dense(tensor)), _) => self.got(cx, from, head, (tensor, beside), out),
                (Some(data), Some(codec)) => {
                    let job = self.state.jobs.fresh();
                    self.state.decoding.insert(job, (from, head, beside));
                    out.run(job, Work::Decode { data, codec });
                }
                // No tensor, or one that is coded though no codec was agreed on. The child is waited for all the same,
                // so this has to count as its update.
                _ => self.got(cx, from, head, (Params::absent(0), beside), out),
            }
        } else if message.kind == super::quorum::PRESENT {
            self.note_report(cx, from, &message.head, out);
        }
    }

    /// An update is there and decoded. A child that sends something else than was agreed is a broken or a hostile one:
    /// what it sent is void, so that nobody waits for it, and told.
    pub(super) fn got(
        &mut self,
        cx: &Cx,
        from: NodeId,
        mut head: Head,
        (mut tensor, mut beside): (Params, ThinVec<Params>),
        out: &mut Actions,
    ) {
        let len = self.state.model.len();
        let fragment = self.fragment(head.version).len();
        let expected = self.config.method.as_ref().map_or(0, |method| method.vectors().up);
        // A void update has nothing to say beside it either.
        let strange = (tensor.len() != fragment).then_some(tensor.len());
        let has_values = self.algorithm.config.partners.contains(&from);
        let strange = strange.or_else(|| match has_values {
            true => decode(&beside).is_none().then(|| beside.iter().map(Params::len).sum()),
            false => beside
                .iter()
                .map(Params::len)
                .find(|found| *found != len)
                .or((beside.len() != expected).then_some(beside.len() * len)),
        });
        if has_values && !beside.iter().all(|vector| vector.largest().is_finite()) {
            out.push(Action::Noticed { from, what: Strange::NotFinite });
            (head.samples, head.steps) = (0, 0);
        }
        if let Some(found) = strange {
            out.push(Action::Noticed { from, what: Strange::Length(found) });
            (head.samples, head.steps) = (0, 0);
            let nothing = self.state.model.zeros();
            (tensor, beside) = (nothing.part(&(0..fragment)), thin_vec![nothing; expected]);
        }
        if head.base > self.state.version {
            out.push(Action::Noticed { from, what: Strange::Version(head.base.0) });
            head.base = self.state.version;
        }
        head.samples = head.samples.min(SAMPLES_MAX);
        let arrived = (!self.config.behaviour.has(Legacy::AdoptionsAreVersions)).then_some(cx.now);
        self.state.inbox.push_back(Input::Update { from, head, tensor, beside, arrived });
        self.pump(cx, out);
    }

    /// Files an update; the policy is asked next.
    pub(super) fn admit(
        &mut self,
        arrived: Time,
        from: NodeId,
        head: &Head,
        (tensor, mut beside): (Params, ThinVec<Params>),
    ) -> PolicyEvent {
        let state = &mut self.state;
        let current = state.children.change(from, |child| {
            // A child that was cancelled, or given a newer model since, still counts as working on that.
            let current = child.busy && head.version == child.holds;
            if current {
                child.busy = false;
            }
            child.count(head.detail.into());
            current
        });
        state.next_update += 1;
        let id = UpdateId(state.next_update);
        let base = head.base.min(state.version);
        let Head { steps, samples, loss, .. } = *head;
        let meta = UpdateMeta { from, base, current, steps, samples, loss, arrived };
        state.pending.push(id, meta);
        if let Some(algorithm) = self.algorithm.reporting() {
            algorithm.receive((id, from), head, arrived, &tensor, &mut beside);
        }
        // Most roots need neither, and among many children each look at a grant misses the cache.
        let is_needed = self.uplink.is_some() || self.config.rule.needs_snapshots();
        let (origin, snapshot) = match is_needed.then(|| state.grants[&from].as_ref()).flatten() {
            Some(grant) => (grant.origin, grant.snapshot.clone()),
            None => (self.uplink.as_ref().map_or(base, Uplink::parent_version), None),
        };
        state
            .held
            .push(id, Held { tensor, beside, snapshot, origin, loss: head.loss, name: update_name(head) });
        PolicyEvent::Update(id)
    }
}

/// From chosen updates to a new version.
impl Server {
    /// Puts the chosen updates in the order of their fold, and drops those that have no part in it.
    fn line_up(&mut self, chosen: &mut Vec<(UpdateId, f32)>, len: usize, out: &mut Actions) {
        let ServerState { pending, held, contributors, .. } = &mut self.state;
        // An asynchronous server comes here for every update.
        if let [(only, _)] = &chosen[..] {
            contributors.clear();
            return contributors.push(pending[only].from);
        }
        // By sender, not by arrival: a synchronous round has the same bits whatever the interleaving.
        chosen.sort_by_cached_key(|(id, _)| (pending[id].from, *id));
        // Policies answer the last contributor differently; keep the one that arrived last at the end.
        let last = chosen.iter().map(|(id, _)| id).max().map(|id| pending[id].from);
        let others = chosen.iter().map(|(id, _)| pending[id].from).filter(|from| Some(*from) != last);
        contributors.clear();
        contributors.extend(others.chain(last));
        let is_void = |id: &UpdateId| pending[id].is_void() || held[id].tensor.len() != len;
        // A fold needs something: if all are void they stay, with weight 0, and the model stays as it is.
        if chosen.iter().all(|(id, _)| is_void(id)) {
            return;
        }
        let void: Vec<_> = chosen.extract_if(.., |(id, _)| is_void(id)).collect();
        void.into_iter().for_each(|(id, _)| self.drop_update(id, Why::NotFinite, out));
    }

    /// Forgets a pending update, and says so.
    pub(super) fn drop_update(&mut self, id: UpdateId, why: Why, out: &mut Actions) {
        let meta = self.state.pending.remove(&id).expect("a policy drops pending updates only");
        self.state.held.remove(&id);
        if let Some(algorithm) = self.algorithm.reporting() {
            algorithm.state.reports.remove(&id);
        }
        out.push(Action::Dropped { from: meta.from, why });
    }

    pub(super) fn start_fold(&mut self, mut chosen: Vec<(UpdateId, f32)>, out: &mut Actions) {
        let fragment = self.fragment(self.state.version);
        self.line_up(&mut chosen, fragment.len(), out);
        let (has_rule, mut screened) = (self.has_rule(), Vec::new());
        let state = &mut self.state;
        let mut contributions = Vec::with_capacity(chosen.len());
        let mut senders = Vec::with_capacity(chosen.len());
        let mut inputs = Vec::with_capacity(chosen.len());
        let (mut origin, mut steps) = (Version(u64::MAX), 0u64);
        // A robust aggregator ignores the claims, but a local server passes their sum on.
        let distrusts =
            self.config.max_norm.is_some() || (self.config.rule.is_robust() && self.uplink.is_some());
        let claims =
            distrusts.then(|| MedianClaims::of(chosen.iter().map(|(id, _)| &state.pending[id]))).flatten();
        for (id, weight) in chosen {
            let mut meta = state.pending.remove(&id).expect("a policy folds pending updates only");
            let mut held = state.held.remove(&id).expect("every pending update is held");
            if held.tensor.len() != fragment.len() {
                // The parent's model came in between, and with it the turn of another part of the model.
                (meta.steps, meta.samples) = (0, 0);
                held.tensor = state.model.zeros().part(&fragment);
            }
            if let Some(claims) = &claims {
                claims.bound(&mut meta);
            }
            let weight = if meta.is_void() { 0.0 } else { weight };
            (origin, steps) = (origin.min(held.origin), steps.saturating_add(meta.steps));
            let UpdateMeta { from: node, base, samples, .. } = meta;
            let Held { tensor, beside, snapshot, loss, name, .. } = held;
            contributions.push(Contribution { node, base, weight, samples, loss });
            senders.push(Sender { node, base: base.0, update: name });
            let (counts, snapshot) = (self.config.counting.of(node, samples), snapshot.map(|boxed| *boxed));
            inputs.push(FoldInput { tensor, weight, samples, counts, snapshot, steps: meta.steps, beside });
            if has_rule {
                screened.push(Screened { id, meta, weight, counts });
            } else if let Some(algorithm) = self.algorithm.reporting() {
                algorithm.state.reports.remove(&id);
            }
        }
        let place = |sender: &Sender| state.children.place(sender.node).unwrap_or_default();
        let places = match has_rule || self.config.rule.knows_children() {
            true => senders.iter().map(place).collect(),
            false => Vec::new(),
        };
        let job = state.jobs.fresh();
        state.folding = Some(Folding { job, contributions, steps, origin, screened });
        let mut fold = Box::new(self.fold_of(inputs));
        if has_rule {
            fold.rule = Arc::new(Screen);
        } else {
            fold.opt = std::mem::take(&mut self.state.opt);
        }
        fold.fragment = (fragment.len() != self.state.model.len()).then_some(fragment);
        fold.liars = Liars::among(&self.config.lies, &senders);
        (fold.senders, fold.places) = (senders, places);
        out.run(job, Work::Fold(fold));
    }

    /// This server's aggregation, without the optimiser's state and the senders.
    #[inline]
    pub(super) fn fold_of(&self, inputs: Vec<FoldInput>) -> Fold {
        let Self { config, state, .. } = self;
        Fold {
            apply: config.apply.clone(),
            kind: config.update,
            keep_aggregate: self.uplink.as_ref().is_some_and(Uplink::forwards),
            demands: Some(Demands { max_norm: config.max_norm }),
            local: config.method.clone().map(|method| Served {
                method,
                vectors: state.beside.clone(),
                children: state.children.count(),
            }),
            ..Fold::combination(Arc::clone(&config.rule), inputs, state.model.clone())
        }
    }

    pub(super) fn folded(&mut self, cx: &Cx, folding: Folding, mut folded: Folded, out: &mut Actions) {
        let Folding { mut contributions, steps, origin, screened, .. } = folding;
        if !screened.is_empty() {
            folded = match self.apply_rule(cx, screened, folded) {
                Ok(folded) => folded,
                Err(error) => {
                    return self.finish(End::failed(format!("the policy's rule failed: {error}")), out);
                }
            };
        }
        for (place, what) in &folded.strange {
            out.push(Action::Noticed { from: contributions[*place].node, what: *what });
        }
        if folded.weights.is_empty() {
            // Nothing of it could be used. As with void updates the commit has them all, with weight 0.
            contributions.iter_mut().for_each(|part| part.weight = 0.0);
        } else if !folded.strange.is_empty() {
            let mut refused = (0..).map(|place| folded.strange.contains(&(place, Strange::NotFinite)));
            for part in contributions.extract_if(.., |_| refused.next() == Some(true)) {
                out.push(Action::Dropped { from: part.node, why: Why::NotFinite });
            }
        }
        self.state.model = folded.model;
        self.state.opt = folded.opt;
        self.state.beside = folded.served;
        self.state.version = self.state.version.next();
        self.state.commits += 1;
        for (contribution, weight) in contributions.iter_mut().zip(folded.weights) {
            contribution.weight = weight;
        }
        let aggregate = folded.aggregate;
        self.tell_uplink(
            cx,
            uplink::Input::Committed { contributions: &contributions, steps, origin, aggregate },
            out,
        );
        let version = self.state.version;
        out.push(Action::Commit(Commit {
            version,
            contributors: contributions,
            model: self.state.model.clone(),
        }));
        if self.uplink.is_none() && self.config.rounds.is_some_and(|rounds| version.0 >= rounds) {
            self.finish(End::Rounds, out);
            return;
        }
        if !(self.config.has_barrier && self.postpones(PolicyEvent::Folded)) {
            self.tell_commit(cx, out);
        }
        self.tell_uplink(cx, uplink::Input::Settled, out);
        self.pump(cx, out);
    }

    pub(super) fn finish(&mut self, reason: End, out: &mut Actions) {
        self.state.finished = true;
        out.push(Action::Finish(reason));
    }
}

/// Handing out models: at once or when the parent has answered, pushed or pulled, plain or coded.
impl Server {
    /// Gives a child the current model, now or as soon as the parent has answered.
    pub(super) fn reply(&mut self, child: NodeId, assignment: Assignment, out: &mut Actions) {
        if !self.state.children[&child].alive {
            return;
        }
        self.state.children.change(child, |known| (known.busy, known.holds) = (true, self.state.version));
        if !self.uplink.as_mut().is_some_and(|uplink| uplink.holds_back(child, assignment)) {
            self.grant(child, assignment, out);
        }
    }

    pub(super) fn grant(&mut self, child: NodeId, assignment: Assignment, out: &mut Actions) {
        match self.config.traffic {
            Traffic::Pull => {
                let sent = self.state.grants[&child].as_ref().and_then(|grant| grant.sent);
                let grant = self.new_grant(assignment, sent, true);
                self.state.grants.insert(child, Some(grant));
                out.send(child, Message::control(READY, self.head(child, assignment)));
            }
            Traffic::Broadcast | Traffic::Relay | Traffic::Overlay => self.deliver(child, assignment, out),
        }
    }

    fn new_grant(&self, assignment: Assignment, sent: Option<(Era, Version)>, offered: bool) -> Grant {
        let state = &self.state;
        Grant {
            origin: self.uplink.as_ref().map_or(state.version, Uplink::parent_version),
            snapshot: self.config.rule.needs_snapshots().then(|| Box::new(state.model.clone())),
            assignment,
            sent,
            offered,
        }
    }

    fn head(&self, child: NodeId, assignment: Assignment) -> Head {
        let version = self.state.version;
        let root = self.uplink.as_ref().map_or(version, Uplink::root_version);
        let inherited = Assignment { steps: self.state.parent_steps, part: self.state.parent_part };
        let Assignment { steps, part } =
            if assignment == Assignment::default() { inherited } else { assignment };
        let detail = Task { part, era: self.state.children[&child].era }.into();
        Head { version, root, steps, loss: f32::NAN, detail, ..Head::default() }
    }

    /// Sends the model, encoded once for each version if there is a codec.
    pub(super) fn deliver(&mut self, child: NodeId, assignment: Assignment, out: &mut Actions) {
        let data = match (&self.state.encoded, self.config.codec_down) {
            (_, None) => Data::Dense(self.state.model.part(&self.news(child))),
            (Some((version, data)), Some(_)) if *version == self.state.version => data.clone(),
            (_, Some(codec)) => {
                self.state.asked.insert(child, assignment);
                if self.state.encoding.is_none() {
                    let job = self.state.jobs.fresh();
                    self.state.encoding = Some((job, self.state.version));
                    let tensor = self.state.model.clone();
                    let counter = self.state.version.0;
                    out.run(job, Work::Encode { tensor, residual: None, codec, counter });
                }
                return;
            }
        };
        // The model may be newer than when the policy answered: the child was slow to pull it, or it had to be
        // encoded first. What it holds, and the snapshot of its gradient, are what really leaves.
        let sent = Some((self.state.children[&child].era, self.state.version));
        let grant = self.new_grant(assignment, sent, false);
        self.state.grants.insert(child, Some(grant));
        self.state.children.change(child, |known| known.holds = self.state.version);
        let down = self.config.method.as_ref().map_or(0, |method| method.vectors().down);
        let beside = self.state.beside.iter().take(down).cloned();
        let mut message = Message::with(ASSIGN, self.head(child, assignment), "model", data).and(beside);
        if let Some(algorithm) = self.algorithm.reporting() {
            message = message.and(algorithm.send(child, self.state.version, &self.state.model));
        }
        out.send(child, message);
    }

    /// The part of the model that a child does not have: what the last round has changed, if it got all before that.
    fn news(&self, child: NodeId) -> Range<usize> {
        let (version, era) = (self.state.version, self.state.children[&child].era);
        // A local server also changes its whole model when it adopts its parent's.
        let sent = self.state.grants[&child].as_ref().and_then(|grant| grant.sent);
        match sent.filter(|_| self.uplink.is_none()) {
            Some((met, before)) if met == era && before.next() == version => self.fragment(before),
            _ => 0..self.state.model.len(),
        }
    }

    pub(super) fn encoded(&mut self, data: Data, version: Version, out: &mut Actions) {
        if !std::mem::take(&mut self.state.is_encoding_outdated) {
            self.state.encoded = Some((version, data));
        }
        for (child, assignment) in std::mem::take(&mut self.state.asked) {
            self.deliver(child, assignment, out);
        }
    }
}

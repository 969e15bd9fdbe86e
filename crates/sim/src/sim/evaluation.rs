//! When a simulation evaluates: at commits of the root, at rounds that every peer has finished, and at the end.

use super::conductor::Conductor;
use super::heap::Pending;
use hcddl_domain::{NodeId, Params, Time, Version};
use hcddl_protocol::node::evaluation::Notice;
use hcddl_protocol::node::{Commit, Reason};
use hcddl_runtime::run::carrier::Runner;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

const ROOT: NodeId = NodeId(0);

impl<R: Runner> Conductor<'_, R> {
    /// Looks at a commit of the root or of a peer; says if that ends the run.
    pub(super) fn probe_commit(&mut self, node: NodeId, commit: &Commit) -> Option<Reason> {
        self.probe.note_loss(commit);
        self.probe.state.committed = self.now;
        self.evaluate_commit(node, commit)
    }

    fn evaluate_commit(&mut self, node: NodeId, commit: &Commit) -> Option<Reason> {
        if self.plan.peers.is_none() {
            if self.probe.admit(commit.version, &self.core.account) {
                let models = BTreeMap::from([(node, commit.model.clone())]);
                return self.evaluate(commit.version, &models);
            }
            return None;
        }
        let round = commit.version.0;
        self.probe.state.peer_rounds.insert(node, round);
        self.probe.state.scored_peers.clear();
        // One that was started again may repeat rounds that the others had finished without it.
        let is_new = self.probe.state.evaluated.is_none_or(|last| round > last.0);
        if is_new && self.probe.admit_round(commit.version, &self.core.account) {
            self.probe.state.rounds.entry(round).or_default().insert(node, commit.model.clone());
        }
        while let Some(round) = self.finished_round() {
            let models = self.probe.state.rounds.remove(&round).unwrap_or_default();
            if let Some(reason) = self.evaluate(Version(round), &models) {
                // A replay ends with the models that its deployment ended with.
                self.at_target = self.gate.is_none().then_some(models);
                return Some(reason);
            }
        }
        None
    }

    /// Evaluates the root's model some time after its commit. Returns whether that ends the run.
    pub(super) fn evaluate_deferred(&mut self, version: Version) -> bool {
        let reason = self.evaluate_of(self.probe.state.committed, version, &self.last_models());
        // A replay ends where its deployment ended.
        if reason.is_some() && self.gate.is_none() {
            self.finished = reason;
        }
        self.finished.is_some()
    }

    /// The first round that waits for an evaluation, if all peers that are there have finished it. One that was lost may have left
    /// it out.
    fn finished_round(&mut self) -> Option<u64> {
        let (round, models) = self.probe.state.rounds.first_key_value()?;
        let rounds = &self.probe.state.peer_rounds;
        let is_past = |id| rounds.get(&id).is_some_and(|own| own > round);
        // From the one that was missing last time: peers of equal speed finish in their order, and to begin with the first
        // one each time would take quadratic time.
        let mut peers = (self.laggard.0..self.plan.nodes.len() as u32).chain(0..self.laggard.0).map(NodeId);
        let missing = peers.find(|id| !(models.contains_key(id) || self.down.contains(id) || is_past(*id)));
        self.laggard = missing.unwrap_or(self.laggard);
        missing.is_none().then_some(*round)
    }

    /// Evaluates; waits for the result only if a target hangs on it.
    pub(super) fn evaluate(&mut self, version: Version, models: &BTreeMap<NodeId, Params>) -> Option<Reason> {
        self.evaluate_of(self.now, version, models)
    }

    /// The same for models that have been there since `at`.
    fn evaluate_of(
        &mut self,
        at: Time,
        version: Version,
        models: &BTreeMap<NodeId, Params>,
    ) -> Option<Reason> {
        self.keep_models(version, models);
        self.note_scored_peers(version, models);
        let charged = self.probe.charge_sites(models, &mut self.core.account);
        self.probe.begin(&mut self.pool, version, models, &self.core.account, at, &charged);
        let wait = self.plan.target().is_some_and(|target| target.stop)
            || self.plan.extension().selection.patience.is_some();
        let is_watched = self.core.tools.stops_on_evaluations();
        self.probe.collect(&mut self.pool, self.observer, wait || is_watched);
        let reached = wait && self.probe.should_stop();
        self.stop_if_asked(version, reached);
        reached.then_some(Reason::Target)
    }

    fn keep_models(&mut self, version: Version, models: &BTreeMap<NodeId, Params>) {
        if self.plan.evaluation.keep_models {
            let frozen = self.core.tools.learner.capabilities().frozen;
            let whole = |model: &Params| frozen?.whole(model.values()?).map(Params::new);
            let kept =
                models.iter().map(|(node, model)| (*node, whole(model).unwrap_or_else(|| model.clone())));
            self.observer.models(version, &kept.collect());
        }
    }

    /// An observer may have asked to stop at this evaluation.
    fn stop_if_asked(&mut self, version: Version, reached: bool) {
        let is_last = reached || self.plan.stop.rounds.is_some_and(|rounds| version.0 >= rounds);
        if self.core.tools.stops_on_evaluations() && !is_last && self.interrupt.load(Ordering::Relaxed) {
            self.finished.get_or_insert(Reason::Interrupted);
        }
    }

    pub(super) fn follow_sites(&mut self, root: NodeId, notice: Notice) {
        let mut answered = None;
        if let Notice::Answered(version, model, _) = &notice {
            self.keep_models(*version, &BTreeMap::from([(root, model.clone())]));
            answered = Some(*version);
        }
        let reached =
            self.probe.note((self.now, root), notice, &self.core.account, &mut self.pool, self.observer);
        if reached {
            self.end_training(Reason::Target);
        }
        answered.into_iter().for_each(|version| self.stop_if_asked(version, reached));
    }

    /// Ends the run, after the sites' last evaluation if there is a root to ask for it.
    pub(super) fn end_training(&mut self, reason: Reason) {
        if self.probe.asks_sites && !self.down.contains(&ROOT) {
            self.heap.push(self.now, Pending::Stop { node: ROOT, reason });
        } else {
            self.finished = Some(reason);
        }
    }

    /// The models that reached the target; otherwise of those who are there, or of all if nobody is.
    pub(super) fn last_models(&self) -> BTreeMap<NodeId, Params> {
        if let Some(models) = &self.at_target {
            return models.clone();
        }
        let there: BTreeMap<_, _> = self
            .models
            .iter()
            .filter(|(id, _)| !self.down.contains(id))
            .map(|(id, m)| (*id, m.clone()))
            .collect();
        if there.is_empty() { self.models.clone() } else { there }
    }

    /// Remembers whose latest models an evaluation scores, so that the end of the run can tell whether it saves just those.
    fn note_scored_peers(&mut self, round: Version, models: &BTreeMap<NodeId, Params>) {
        let state = &mut self.probe.state;
        let is_latest = |peer| state.peer_rounds.get(peer).copied().unwrap_or(0) == round.0;
        let are_latest = self.plan.peers.is_some() && models.keys().all(is_latest);
        state.scored_peers = if are_latest { models.keys().copied().collect() } else { Vec::new() };
    }

    /// Settles the run's model and its evaluation. Returns the commits that led to it.
    pub(super) fn evaluate_end(&mut self) -> u64 {
        if let Some(reached) = &self.probe.state.reached {
            self.models.insert(ROOT, reached.model.clone());
            if self.finished.as_ref().is_some_and(Reason::is_complete) {
                self.finished = Some(Reason::Target);
            }
            return reached.version.0;
        }
        if let Some(models) = &self.at_target {
            self.models.extend(models.clone());
            return self.commits();
        }
        let version = self.plan.last_whole(Version(self.commits()));
        if self.has_long_jobs && self.finished == Some(Reason::Interrupted) {
            self.probe.abandon(version);
            return self.commits();
        }
        self.probe.stop_asking_sites();
        let models = self.last_models();
        let is_outdated = self.plan.peers.is_some() && !models.keys().eq(&self.probe.state.scored_peers);
        if !self.probe.has_evaluated(version) || is_outdated {
            if self.probe.state.evaluated >= Some(version) {
                // Seeded noise is named by the version, and two scores with the same noise reveal their exact difference.
                self.probe.evaluator.noise = self.probe.evaluator.noise.clone().repeated(1);
            }
            self.evaluate_of(self.probe.state.committed, version, &models);
        }
        self.probe.collect(&mut self.pool, self.observer, true);
        self.commits()
    }
}

//! The evaluations of a root or a peer, which run on a thread beside its training.

use super::Books;
use crate::deploy::node::ending::End;
use crate::deploy::node::evaluates;
use hcddl_domain::{Time, Version};
use hcddl_plan::measure::account::Account;
use hcddl_protocol::node::Metric;
use hcddl_protocol::node::evaluation::{Notice, Schedule};
use std::collections::BTreeMap;
use std::time::Instant;

impl Books<'_> {
    /// The evaluation with which an incarnation begins. It must follow the restoring of the privacy ledger.
    pub fn evaluate_first(&mut self, account: &mut Account) {
        let is_new = self.plan.evaluation.at_start && self.place.life == 0;
        // A checkpoint does not wait for the evaluation of its version, so the metrics and the best model may be older.
        if is_new || self.probe.has_evaluated(self.version) {
            self.evaluate(self.version, account);
        }
    }

    pub(super) fn evaluate_commit(&mut self, account: &mut Account) {
        self.probe.collect(&mut self.pool, &mut self.recorder, false);
        if self.probe.admit(self.version, account) {
            self.evaluate_if_room(account);
        }
    }

    /// The last chance for a version that a commit at `now` replaces.
    pub(super) fn evaluate_deferred(&mut self, now: Time, account: &mut Account) {
        if self.probe.admit_deferred(now) == Some(self.version) {
            self.evaluate_if_room(account);
        }
    }

    fn evaluate_if_room(&mut self, account: &mut Account) {
        let (is_full, began) = (self.probe.is_full(), Instant::now());
        if is_full && !self.probe.schedule.never_skips {
            return account.counted(Metric { name: Schedule::SKIPPED.into(), value: 1.0 });
        }
        self.evaluate(self.version, account);
        if is_full {
            account
                .counted(Metric { name: "evaluation_pause_s".into(), value: began.elapsed().as_secs_f64() });
        }
    }

    fn evaluate(&mut self, version: Version, account: &mut Account) {
        let is_wanted = evaluates(self.plan, self.place.me)
            && !self.probe.asks_sites
            && self.probe.state.reached.is_none();
        if !is_wanted || self.model.is_empty() {
            return;
        }
        let models = BTreeMap::from([(self.place.me, self.model.clone())]);
        let mut charged = self.probe.charge_sites(&models, account);
        charged.retain(|_| self.record_evaluation());
        self.probe.begin(&mut self.pool, version, &models, account, self.probe.state.committed, &charged);
        self.probe.collect(&mut self.pool, &mut self.recorder, false);
    }

    pub fn await_evaluations(&mut self, over: &End) {
        let waits = !self.is_hurried(over);
        self.probe.collect(&mut self.pool, &mut self.recorder, waits);
    }

    /// Ctrl-C does not wait for the evaluation of a pretrained model.
    fn is_hurried(&self, over: &End) -> bool {
        over.reason == hcddl_protocol::node::Reason::Interrupted
            && self.probe.evaluator.learner.capabilities().pretrained.is_some()
    }

    /// Evaluates the last whole model unless that was done.
    pub fn evaluate_last(&mut self, over: &End, account: &mut Account) {
        let version = self.plan.last_whole(self.version);
        if self.is_hurried(over) {
            return self.probe.abandon(version);
        }
        // A private site keeps its last evaluation for the end of the run.
        if over.is_good
            && (over.reason.is_complete() || !self.probe.evaluator.is_noisy())
            && !self.probe.has_evaluated(version)
        {
            self.evaluate(version, account);
        }
        self.await_evaluations(over);
        if self.probe.computed_seconds() > 0.0 {
            account.counted(Metric {
                name: "central_evaluation_s".into(),
                value: self.probe.computed_seconds(),
            });
        }
    }

    /// Returns whether the sites have just confirmed the target.
    pub fn follow_sites(&mut self, now: Time, notice: Notice, account: &Account) -> bool {
        self.probe.note((now, self.place.me), notice, account, &mut self.pool, &mut self.recorder)
    }
}

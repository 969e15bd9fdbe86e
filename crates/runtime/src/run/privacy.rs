//! Gives jobs their privacy noise and keeps the servers' ledgers, alike in simulations, deployments and replays.

use super::carrier::{Core, Runner};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::rng::derived;
use hcddl_domain::{NodeId, Params, digest};
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::ledger::{Cohorts, Counts, Ledger, Release};
use hcddl_plan::plan::{Plan, Role};
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::{Fold, Work};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Counts an evaluation towards a site's epsilon. Returns false, and counts nothing, if its budget has none left.
pub(super) fn charge_evaluation(plan: &Plan, site: NodeId, account: &mut Account) -> bool {
    if plan.privacy().site_scores.multiplier().is_none() {
        return true;
    }
    let answered = account.evaluations.entry(site).or_default();
    let is_allowed = plan.reserved_evaluations().is_none_or(|most| *answered < most);
    *answered += u64::from(is_allowed);
    is_allowed
}

impl<R: Runner> Core<'_, R> {
    /// An incarnation of a node begins.
    pub(super) fn prepare_privacy(&mut self, id: NodeId, incarnation: u32, down: &BTreeSet<NodeId>) {
        let node = self.node(id);
        if let Role::Server(tier) = node.role {
            self.servers.insert(id, (incarnation, self.factory.cohorts(id)));
            if self.plan.tiers[usize::from(tier)].private.is_some() {
                let absent = node.children.iter().copied().filter(|child| down.contains(child));
                self.account.ledgers.entry(id).or_default().start(absent.collect());
            }
        } else if self.plan.learning.rule.privacy.is_some() || self.plan.learning.learner.is_some() {
            let (source, is_dp_sgd) = (self.factory.noise(), self.plan.learning.rule.privacy.is_some());
            // Seeded noise is named by the batch number. A restarted worker skips ahead, but a peer goes back.
            if source.is_secret() || is_dp_sgd && node.role == Role::Peer && incarnation > 0 {
                Arc::make_mut(&mut self.tools).noise.insert(id, source.in_incarnation(incarnation));
            }
        }
    }

    pub(super) fn note_absence(&mut self, server: NodeId, other: NodeId, is_absent: bool) {
        if let Some(ledger) = self.account.ledgers.get_mut(&server)
            && self.plan.nodes[other.index()].parent == Some(server)
        {
            ledger.set_absent(other, is_absent);
        }
    }

    /// Accounts for what a job releases. An evaluation beyond the budget loses its model, and so gives no report.
    #[inline]
    pub(super) fn record_job(&mut self, node: NodeId, work: &mut JobSpec) {
        if let JobSpec::Work(Work::Fold(fold)) = work {
            self.record_release(node, fold);
        } else if let JobSpec::Evaluate(job) = work
            && !charge_evaluation(self.plan, node, &mut self.account)
        {
            job.model = Some(Params::absent(0));
        }
    }

    /// If an aggregation is private, gives it its source of noise and enters it in the server's ledger.
    fn record_release(&mut self, server: NodeId, fold: &mut Fold) {
        let Some(privacy) = fold.rule.privacy() else { return };
        let (incarnation, cohorts) = self.servers.get(&server).copied().unwrap_or_default();
        let ledger = self.account.ledgers.entry(server).or_default();
        let model = digest::of_values(fold.base.values().unwrap_or_default()).0 as u64;
        // The model alone would name the same noise for all seeds that start from one file.
        let salt = if self.plan.behaviour().has(Legacy::UnsaltedNoise) {
            0
        } else {
            derived(self.plan.seeds.data, self.plan.seeds.init)
        };
        let source = self
            .factory
            .noise()
            .in_incarnation(incarnation)
            .repeated(salt.wrapping_add(ledger.repetition(model)));
        let expected = if let Cohorts::Poisson { expected } = cohorts { Some(expected) } else { None };
        let (cohorts, is_secret) = match fold.rule.with_noise(source, expected) {
            Some(rule) => {
                fold.rule = rule;
                (cohorts, self.factory.noise().is_secret())
            }
            // A custom aggregator draws its own noise and chooses its own divisor.
            None => (Cohorts::Known, false),
        };
        let senders: Vec<NodeId> = fold.senders.iter().map(|sender| sender.node).collect();
        ledger.record(
            self.plan,
            server,
            Release { privacy, cohorts, incarnation, is_secret, senders: &senders },
        );
    }

    /// Gives a server the ledger that a checkpoint of 0.1.0 lacks. The account covers `commits` of its releases.
    pub fn reconstruct_ledger(&mut self, server: NodeId, commits: u64, uncounted: u64) {
        let account = &self.account;
        let counts = Counts {
            commits,
            uncounted,
            updates: &account.parts,
            most_at_once: account.most_at_once,
            sampling_rate: account.presence.most_chosen,
        };
        let ledger = Ledger::reconstructed(self.plan, server, self.factory.cohorts(server), counts);
        self.account.ledgers.extend(ledger.map(|ledger| (server, ledger)));
    }

    /// The same for all servers of a simulation, unless they have ledgers.
    #[doc(hidden)]
    pub fn reconstruct_ledgers(&mut self, down: &BTreeSet<NodeId>) {
        if !self.account.ledgers.is_empty() || self.plan.tiers.iter().all(|tier| tier.private.is_none()) {
            return;
        }
        for server in (0..self.plan.nodes.len() as u32).map(NodeId) {
            // Only the root's commits were counted. Each of a local server's took at least one update.
            let commits =
                if self.is_top(server) { self.account.commits } else { self.account.updates_committed };
            self.reconstruct_ledger(server, commits, u64::from(self.account.is_busy(server)));
            down.iter().for_each(|other| self.note_absence(server, *other, true));
        }
    }
}

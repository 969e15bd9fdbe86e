//! Evaluation on each site's own samples. In a tree the nodes do it; a peer's model never has to travel.

use super::Probe;
use crate::run::pool::{Handle, Pool};
use crate::run::privacy::charge_evaluation;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Coded, NodeId, Params, Time, Version};
use hcddl_files::bytes::from_compact;
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::evaluation::{Scorer, SiteReport, SiteReports, clients};
use hcddl_plan::measure::outcome::Observer;
use hcddl_protocol::node::evaluation::Notice;
use std::collections::BTreeMap;

impl Probe<'_> {
    pub(super) fn is_at_sites(&self) -> bool {
        self.plan.learning.sites.is_some()
            && !(self.plan.evaluation.on_validation && self.plan.behaviour().has(Legacy::FreeSiteEvaluation))
    }

    /// Follows the root's evaluations. Returns whether this one reached the target.
    pub fn note(
        &mut self,
        (now, root): (Time, NodeId),
        notice: Notice,
        account: &Account,
        pool: &mut Pool,
        observer: &mut dyn Observer,
    ) -> bool {
        let was_reached = self.state.reached.is_some();
        match notice {
            Notice::Asked(version, model) => {
                let newest = self.state.awaited.back().map(|row| row.version).or(self
                    .state
                    .summary
                    .as_ref()
                    .map(|it| it.version));
                if !was_reached && newest.is_none_or(|newest| version > newest) {
                    self.begin(
                        pool,
                        version,
                        &BTreeMap::from([(root, model)]),
                        account,
                        self.state.committed,
                        &[],
                    );
                }
            }
            Notice::Answered(version, model, reports) => {
                let count = self.state.awaited.partition_point(|row| row.version <= version);
                let row = self.state.awaited.drain(..count).next_back();
                if let Some(mut row) = row.filter(|row| row.version == version) {
                    if self.evaluates {
                        let mut reports = self.decode(reports);
                        let filled_in = self.fill_in(&mut reports, version, &model);
                        self.add_reports(&mut row, reports);
                        if let Some(summary) = &mut self.state.summary {
                            summary.filled_in = filled_in;
                        }
                    }
                    self.conclude(row, Some(model), observer);
                }
            }
            Notice::Baselines(_, reports) => {
                let reports = self.decode(reports);
                if let Some(summary) = &mut self.state.summary {
                    Scorer::new(self.plan, self.tools.learner.as_ref())
                        .deciding(&self.state.last)
                        .add_baselines(summary, &reports);
                }
            }
            Notice::TrainingEnded(reason) => _ = self.state.ended.get_or_insert((now, reason)),
        }
        !was_reached && self.state.reached.is_some()
    }

    /// A simulation has every site's test samples. Private sites would have to pay for a report that they never sent.
    fn scores_absent_sites(&self) -> bool {
        self.sees_all && !self.follows_deployment && !self.evaluator.is_noisy()
    }

    /// Computes the reports that are missing, outside virtual time, and returns the names of their sites.
    fn fill_in(&self, reports: &mut SiteReports, version: Version, model: &Params) -> Vec<String> {
        let absent = Vec::from_iter(
            clients(self.plan).filter(|site| self.scores_absent_sites() && !reports.contains_key(site)),
        );
        reports.extend(absent.iter().map(|site| (*site, self.evaluator.own_site(*site, version, model))));
        let scorer = Scorer::new(self.plan, self.tools.learner.as_ref());
        absent.into_iter().map(|site| scorer.name(site)).collect()
    }

    fn decode(&self, reports: BTreeMap<NodeId, Coded>) -> SiteReports {
        let scorer = Scorer::new(self.plan, self.tools.learner.as_ref());
        let read = |(site, coded): (NodeId, Coded)| {
            let payload = coded.payload?;
            // The zeros that pad a report read as an empty appendix.
            let report = from_compact(&payload)
                .map(|(report, appendix)| SiteReport::with(report, appendix))
                .or_else(|_| from_compact(&payload))
                .ok()
                .filter(|report| scorer.accepts(report));
            if report.is_none() {
                tracing::warn!(
                    "{} sent an evaluation that does not fit the model",
                    self.plan.nodes[site.index()].name
                );
            }
            Some((site, report?))
        };
        reports.into_iter().filter_map(read).collect()
    }

    /// A simulation that was cut short computes the sites' last reports itself.
    pub fn stop_asking_sites(&mut self) {
        (self.asks_sites, self.may_overshoot) = (false, false);
        if !std::mem::take(&mut self.state.awaited).is_empty() {
            self.state.evaluated = None;
        }
    }

    /// Charges the sites whose evaluation of these models the probe computes, and returns them.
    pub fn charge_sites(&self, models: &BTreeMap<NodeId, Params>, account: &mut Account) -> Vec<NodeId> {
        if !self.evaluates || self.plan.learning.sites.is_none() {
            return Vec::new();
        }
        let is_here = |node: &NodeId| {
            models.contains_key(node)
                || self.plan.peers.is_none() && self.sees_all
                || self.scores_absent_sites()
        };
        clients(self.plan)
            .filter(is_here)
            .filter(|node| charge_evaluation(self.plan, *node, account))
            .collect()
    }

    /// Scores beside the headline: of each simulated peer's own model at its site, or of the model for each owner of a table.
    pub(super) fn start_further(
        &self,
        pool: &mut Pool,
        models: &BTreeMap<NodeId, Params>,
        common: &Params,
    ) -> Vec<(NodeId, Handle<SiteReport>)> {
        let has_own =
            self.is_at_sites() && self.sees_all && self.plan.peers.is_some() && !self.evaluator.is_noisy();
        let wanted = match (self.plan.evaluation.on_validation, has_own, self.plan.extension().scores_owners)
        {
            (false, true, _) => models.clone(),
            (false, _, true) => clients(self.plan).map(|node| (node, common.clone())).collect(),
            _ => BTreeMap::new(),
        };
        let start = |(node, model): (NodeId, Params)| {
            let evaluator = self.evaluator.clone();
            (node, pool.start(move || evaluator.site(node, &model)))
        };
        wanted.into_iter().map(start).collect()
    }

    /// The sites evaluate the model that the run would save. A deployed peer has only its own.
    pub(super) fn start_sites(
        &self,
        pool: &mut Pool,
        (version, charged): (Version, &[NodeId]),
        common: &Params,
    ) -> Vec<(NodeId, Handle<SiteReport>)> {
        let validates_centrally =
            self.sees_all && !self.evaluator.is_noisy() && !self.plan.evaluation.on_validation;
        let start = |node: NodeId| {
            let (evaluator, model) = (self.evaluator.clone(), common.clone());
            let job = move || {
                if validates_centrally {
                    evaluator.site(node, &model)
                } else {
                    evaluator.own_site(node, version, &model)
                }
            };
            (node, pool.start(job))
        };
        charged.iter().copied().map(start).collect()
    }

    /// A deployed peer's reports since the last call. The controller adds up those of all peers.
    pub fn take_own_reports(&mut self) -> Vec<(Version, SiteReport)> {
        std::mem::take(&mut self.own_reports)
    }
}

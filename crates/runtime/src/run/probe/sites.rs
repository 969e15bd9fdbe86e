//! Evaluation on each site's own test samples.

use super::Probe;
use crate::run::pool::{Handle, Pool};
use hcddl_domain::{NodeId, Params, Version};
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::evaluation::{SiteReport, SiteReports, clients};
use std::collections::BTreeMap;

/// Where the sites' reports of one evaluation stand.
pub(super) enum Reports {
    /// This process holds the sites and computes them.
    Local(Vec<(NodeId, Handle<SiteReport>)>),
    /// Other processes hold the sites. The model is here until the carrier takes it.
    Awaited(Option<Params>),
    Received(SiteReports),
}

impl Reports {
    pub fn is_computing(&self) -> bool {
        matches!(self, Self::Local(handles) if !handles.iter().all(|(_, handle)| handle.is_done()))
    }

    pub fn wait(self, pool: &mut Pool) -> SiteReports {
        match self {
            Self::Local(handles) => {
                handles.into_iter().map(|(node, handle)| (node, pool.wait(handle))).collect()
            }
            Self::Received(reports) => reports,
            Self::Awaited(_) => SiteReports::new(),
        }
    }
}

impl Probe<'_> {
    /// Counts an evaluation towards a site's epsilon. Returns false, and counts nothing, if its budget has none left.
    pub fn charge(&self, site: NodeId, account: &mut Account) -> bool {
        if !self.evaluator.is_noisy() {
            return true;
        }
        let answered = account.evaluations.entry(site).or_default();
        let is_allowed = self.plan.reserved_evaluations().is_none_or(|most| *answered < most);
        *answered += u64::from(is_allowed);
        is_allowed
    }

    /// Charges the sites of this process that evaluate these models, and returns them.
    pub fn charge_sites(&self, models: &BTreeMap<NodeId, Params>, account: &mut Account) -> Vec<NodeId> {
        if !self.evaluates || self.plan.learning.sites.is_none() {
            return Vec::new();
        }
        let is_here = |node: &NodeId| models.contains_key(node) || self.plan.peers.is_none() && self.sees_all;
        clients(self.plan).filter(is_here).filter(|node| self.charge(*node, account)).collect()
    }

    /// Workers evaluate the root's model, and each peer its own.
    pub(super) fn start_sites(
        &self,
        pool: &mut Pool,
        (version, charged): (Version, &[NodeId]),
        models: &BTreeMap<NodeId, Params>,
        common: &Params,
    ) -> Reports {
        let (has_root, is_simulated) = (self.plan.peers.is_none(), self.sees_all);
        if has_root && !is_simulated {
            return Reports::Awaited(Some(common.clone()));
        }
        let start = |node: NodeId| {
            let model = models.get(&node).or(has_root.then_some(common))?.clone();
            let evaluator = self.evaluator.clone();
            let job = move || {
                if is_simulated && !evaluator.is_noisy() {
                    evaluator.site(node, &model)
                } else {
                    evaluator.own_site(node, version, &model)
                }
            };
            Some((node, pool.start(job)))
        };
        Reports::Local(charged.iter().copied().filter_map(start).collect())
    }

    /// Whether the plan evaluates models at all.
    pub fn evaluates(&self) -> bool {
        self.evaluates
    }

    /// The next model that a deployed root must send to the sites.
    pub fn take_request(&mut self) -> Option<(Version, Params)> {
        self.running.iter_mut().find_map(|evaluation| match &mut evaluation.sites {
            Some(Reports::Awaited(model)) => Some((evaluation.version, model.take()?)),
            _ => None,
        })
    }

    /// Hands in the sites' answers to a request.
    pub fn receive(&mut self, version: Version, reports: &SiteReports) {
        for evaluation in self.running.iter_mut().filter(|it| it.version == version && it.is_awaited()) {
            evaluation.sites = Some(Reports::Received(reports.clone()));
        }
    }

    /// Number of evaluations that wait for sites.
    pub fn awaited(&self) -> usize {
        self.running.iter().filter(|evaluation| evaluation.is_awaited()).count()
    }

    /// Gives up the evaluations that wait for sites.
    pub fn abandon(&mut self) {
        self.running.retain(|evaluation| !evaluation.is_awaited());
    }

    /// A deployed peer's reports since the last call. The controller adds up those of all peers.
    pub fn take_own_reports(&mut self) -> Vec<(Version, SiteReport)> {
        std::mem::take(&mut self.own_reports)
    }
}

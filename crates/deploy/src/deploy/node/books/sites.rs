//! Records the results of evaluations at the sites.

use super::Books;
use crate::deploy::node::privacy;
use crate::deploy::result::{PEER_REPORTS, PeerReport};
use anyhow::Context;
use hcddl_domain::Version;
use hcddl_plan::measure::evaluation::{Scorer, SiteReports};
use hcddl_runtime::run::baselines::Baseline;
use hcddl_runtime::run::scoring::Evaluator;
use std::io::Write;

/// The memory that models may take while they wait for slow sites.
const BACKLOG_BYTES: u64 = 64 << 20;

impl Books<'_> {
    /// Enters an evaluation of this site in its privacy ledger, if it is noisy. Returns whether it may begin.
    pub fn record_evaluation(&self) -> bool {
        let warn = |error: &anyhow::Error| tracing::warn!("this site does not evaluate: {error:#}");
        !self.probe.evaluator.is_noisy() || privacy::record_evaluation(&self.place).inspect_err(warn).is_ok()
    }

    /// Whether the sites are so far behind that a periodic evaluation is skipped.
    pub(super) fn sites_lag(&self) -> bool {
        self.probe.awaited() as u64 >= (BACKLOG_BYTES / self.model.bytes().max(1)).clamp(2, 32)
    }

    /// Records an evaluation, and returns whether the target accuracy is reached.
    pub fn sites_answered(&mut self, version: Version, reports: &SiteReports) -> bool {
        self.probe.receive(version, reports);
        self.probe.collect(&mut self.pool, &mut self.recorder, true);
        // As in a simulation, the untrained model ends no run.
        version.0 > 0 && self.probe.state.target_reached.is_some()
    }

    pub(super) fn write_peer_reports(&mut self) -> anyhow::Result<()> {
        let reports = self.probe.take_own_reports();
        reports.into_iter().try_for_each(|(version, report)| {
            self.append(&PeerReport { version, is_baseline: false, report })
        })
    }

    fn append(&self, report: &PeerReport) -> anyhow::Result<()> {
        let (path, line) = (self.dir.path().join(PEER_REPORTS), serde_json::to_string(report)? + "\n");
        let file = std::fs::OpenOptions::new().create(true).append(true).open(&path);
        file.and_then(|mut file| file.write_all(line.as_bytes()))
            .with_context(|| format!("cannot write `{}`", path.display()))
    }

    /// A root adds its sites' baselines to the last evaluation. A peer trains its own.
    pub(super) fn finish_baselines(&mut self) -> anyhow::Result<()> {
        let (plan, me, learner) = (self.plan, self.place.me, &self.tools.learner);
        if !plan.evaluation.baselines || plan.learning.sites.is_none() {
            return Ok(());
        }
        if plan.peers.is_some() {
            let baseline = Baseline::new(plan, learner.as_ref(), me, self.version.0);
            if let Some(report) = baseline.at_site(&Evaluator::new(plan, learner), me) {
                self.append(&PeerReport { version: self.version, is_baseline: true, report })?;
            }
        } else if let Some(summary) = &mut self.probe.state.summary {
            Scorer::new(plan, learner.as_ref()).add_baselines(summary, &self.baselines);
        }
        Ok(())
    }
}

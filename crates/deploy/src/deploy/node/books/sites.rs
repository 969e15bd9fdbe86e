//! Records the evaluations of a peer that is a site.

use super::Books;
use crate::deploy::node::privacy;
use crate::deploy::result::{PEER_REPORTS, PeerReport};
use anyhow::Context;
use hcddl_runtime::run::baselines::Baseline;
use std::io::Write;

impl Books<'_> {
    /// Enters an evaluation of this site in its privacy ledger, if it is noisy. Returns whether it may begin.
    pub fn record_evaluation(&self) -> bool {
        let warn = |error: &anyhow::Error| tracing::warn!("this site does not evaluate: {error:#}");
        !self.probe.evaluator.is_noisy()
            || privacy::record_evaluation(&self.place, self.plan).inspect_err(warn).is_ok()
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

    /// Trains the peer's own baseline.
    pub(super) fn finish_baselines(&mut self) -> anyhow::Result<()> {
        let (plan, me, learner) = (self.plan, self.place.me, &self.tools.learner);
        if !plan.evaluation.baselines || plan.learning.sites.is_none() || plan.peers.is_none() {
            return Ok(());
        }
        let report = Baseline::new(plan, learner.as_ref(), me, self.version.0).at_site(
            &self.probe.evaluator,
            me,
            None,
        );
        report.map_or(Ok(()), |report| {
            self.append(&PeerReport { version: self.version, is_baseline: true, report })
        })
    }
}

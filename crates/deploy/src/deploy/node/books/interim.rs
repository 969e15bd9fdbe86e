//! What a node shows of itself in mid-run: progress in its log, and its model on request.

use super::Books;
use crate::deploy::live::feed::Usage;
use crate::deploy::{NodeProgress, node_file};
use anyhow::Context as _;
use hcddl_domain::{Span, Time};
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::snapshot::Activity;
use hcddl_plan::plan::Role;
use hcddl_runtime::record::rundir::file;
use serde::Serialize;

/// The content of `progress.json` in mid-run.
#[derive(Serialize)]
struct Published<'a> {
    #[serde(flatten)]
    progress: &'a NodeProgress,
    #[serde(flatten)]
    usage: Usage,
}

impl Books<'_> {
    pub fn note_usage(
        &mut self,
        now: Time,
        is_sending: bool,
        step: Option<(u64, u64)>,
        account: &mut Account,
    ) {
        let activity = match (account.is_busy(self.place.me), is_sending) {
            (true, _) => Activity::Computing,
            (false, true) => Activity::Sending,
            (false, false) => Activity::Waiting,
        };
        let compute_s = account.computed(self.place.me, now).seconds();
        let every = Span(now.0 / 10).clamp(Span::from_millis(10_000), Span::from_millis(300_000));
        if let Some((step, all)) =
            step.filter(|_| step != self.usage.step && now.since(self.logged.0) >= every)
        {
            self.logged.0 = now;
            tracing::info!(target: "progress", "step {step}/{all}");
        }
        self.usage = Usage { activity, compute_s, client_fits: account.client_fits, step };
    }

    pub(super) fn publish_progress(&mut self) -> anyhow::Result<()> {
        let bytes = serde_json::to_vec(&Published { progress: &self.progress, usage: self.usage })?;
        let before = std::mem::replace(&mut self.published, self.progress.without_clocks());
        self.progress_file
            .write(&bytes, before != self.published)
            .with_context(|| format!("cannot write `{}`", self.place.own.join(node_file::PROGRESS).display()))
    }

    /// Logs every second at first, and less often as the run grows old, so that the log stays small.
    pub(super) fn log_progress(&mut self, now: Time) {
        let NodeProgress { commits, accuracy, reward, loss, .. } = self.progress;
        let every = Span(now.0 / 100).clamp(Span::from_millis(1000), Span::from_millis(10_000));
        if commits == self.logged.1 || now.since(self.logged.0) < every {
            return;
        }
        self.logged = (now, commits);
        let unit =
            if self.plan.nodes[self.place.me.index()].role == Role::Worker { "update" } else { "version" };
        let figures = [("accuracy", accuracy), ("reward", reward), ("loss", loss)].into_iter();
        let figures: String =
            figures.filter_map(|(name, value)| Some(format!(", {name} {:.4}", value?))).collect();
        tracing::info!(target: "progress", "{unit} {commits}{figures}");
    }

    /// Answers `hcddl deploy fetch`, which waits until its request is gone. A failure must not end the training.
    pub(super) fn serve_snapshot(&self) {
        let request = self.place.own.join(node_file::SNAPSHOT_REQUEST);
        if request.exists() {
            if let Err(error) = self.write_snapshot() {
                tracing::warn!("cannot write the current model: {error:#}");
            }
            let _ = std::fs::remove_file(request);
        }
    }

    fn write_snapshot(&self) -> anyhow::Result<()> {
        let Some(values) = self.model.values() else { return Ok(()) };
        self.save_model(file::MODEL, values)?;
        let progress =
            NodeProgress { commits: self.plan.last_whole(self.version).0, ..self.progress.clone() };
        Ok(self.dir.write(node_file::SNAPSHOT, &hcddl_files::json(&progress))?)
    }
}

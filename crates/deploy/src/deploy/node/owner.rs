//! What a running node owes the owner of its site: a record of each message, and its progress.

use super::Place;
use crate::deploy::deployment::{Deployment, NodeProgress};
use crate::deploy::site::{self, Journal};
use anyhow::Context as _;
use hcddl_domain::{Message, NodeId};
use std::cell::Cell;
use std::time::{Duration, Instant};

const PROGRESS_EVERY: Duration = Duration::from_secs(10);

pub(super) struct Owner {
    journal: Journal,
    run: String,
    receivers: Vec<String>,
    told: Cell<Option<(Instant, u64)>>,
}

impl Owner {
    pub fn of(place: &Place, deployment: &Deployment) -> Option<Self> {
        let receivers = deployment.nodes.iter().map(|node| node.name.to_string()).collect();
        Some(Self {
            journal: Journal::of_process()?,
            run: place.run_name().to_owned(),
            receivers,
            told: Cell::new(None),
        })
    }

    /// Returns whether the message may leave.
    pub fn record(&self, to: NodeId, message: &Message) -> anyhow::Result<bool> {
        if site::has_left() {
            return Ok(false);
        }
        let recorded =
            self.journal.sent(&self.run, message.kind.name(), message.bytes(), &self.receivers[to.index()]);
        recorded
            .map(|()| true)
            .with_context(|| format!("cannot write into `{}`", self.journal.dir().display()))
    }

    pub fn show(&self, name: &str, NodeProgress { commits, bytes_sent, loss, .. }: &NodeProgress) {
        if self
            .told
            .get()
            .map_or(*commits > 0, |(at, before)| at.elapsed() >= PROGRESS_EVERY && before != *commits)
        {
            self.told.set(Some((Instant::now(), *commits)));
            let loss = loss.map_or(String::new(), |loss| format!(", loss {loss:.4}"));
            self.journal
                .say(&format!("{name}: update {commits}{loss}, {:.3} MB sent", *bytes_sent as f64 / 1e6));
        }
    }

    pub fn ended(&self, reason: &hcddl_protocol::node::Reason) {
        self.journal.say(&format!("run {} ended {reason}", self.run));
        if let Err(error) = hcddl_files::atomic::sync_folder(self.journal.dir()) {
            tracing::warn!("cannot sync the site's records: {error}");
        }
    }
}

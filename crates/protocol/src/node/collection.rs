//! What a worker remembers so that its server can ask for the work that it has done so far.

use super::{Action, Train};
use hcddl_domain::{JobId, Version};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Collection {
    /// Until it ends or is cut short.
    running: Option<(JobId, Train)>,
    last_begun: Option<u64>,
    /// A request that has overtaken its model.
    early: Option<u64>,
}

impl Collection {
    pub fn begin(&mut self, job: JobId, train: &mut Train) {
        if self.early.take() == Some(train.version) {
            train.steps = 1;
        }
        self.last_begun = Some(train.version);
        self.running = Some((job, train.clone()));
    }

    pub fn end(&mut self) {
        self.running = None;
    }

    pub fn collect(&mut self, Version(version): Version) -> Option<Action> {
        self.early = (self.last_begun != Some(version)).then_some(version);
        let (job, train) = self.running.take_if(|(_, train)| train.version == version)?;
        Some(Action::Cancel { job, keep_partial: Some(Box::new(train)) })
    }
}

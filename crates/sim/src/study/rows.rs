//! Gives all runs of a study the same rows of a table that is still being written.

use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_learn::data::table::Snapshot;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::Written;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The first snapshots of each set of files.
#[derive(Debug, Default)]
pub(super) struct FixedRows(Mutex<BTreeMap<String, Vec<Snapshot>>>);

impl FixedRows {
    pub fn learner(
        &self,
        written: &Written,
        plan: &Plan,
        registry: &Registry,
    ) -> Result<Arc<dyn Learner>, UserError> {
        let learning = &plan.learning;
        if !plan.data_abilities().fixes_rows {
            return written.learner(plan, registry);
        }
        let names = ["train", "test"].map(|key| learning.data.options.get(key));
        let files =
            format!("{names:?} {:?} {:?} {:?}", learning.data.positional, learning.data_dir, learning.sites);
        let (known, mut fixed) = (|| self.0.lock().unwrap_or_else(PoisonError::into_inner), plan.clone());
        fixed.evaluation.extension.snapshots = known().get(&files).cloned().unwrap_or_default();
        let learner = written.learner(&fixed, registry)?;
        if let Some(read) = learner.capabilities().data {
            known().entry(files).or_insert_with(|| read.snapshots().to_vec());
        }
        Ok(learner)
    }
}

//! Refuses class folders whose names look the same.

use crate::plan::Plan;
use crate::scenario::Written;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use std::collections::BTreeMap;

impl Written {
    /// The learner has the classes of all sites, which no single reader sees.
    pub(super) fn check_class_folders(&self, plan: &Plan, learner: &dyn Learner) -> Result<(), UserError> {
        if !plan.data_abilities().has_image_folders || plan.behaviour().has(Legacy::LossyReaders) {
            return Ok(());
        }
        let mut seen = BTreeMap::new();
        for name in learner.names().classes {
            if let Some(twin) = seen.insert(name.replace(char::is_whitespace, " "), name.clone()) {
                let message =
                    format!("the class folders {twin:?} and {name:?} differ only in their kind of space");
                return Err(self.source.error("data", message, "", "merge the folders, or rename one"));
            }
        }
        Ok(())
    }
}

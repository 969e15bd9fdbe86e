//! What happened at the nodes, beyond the totals of a summary. Each deployed node stores its own part with its result.

use hcddl_domain::Time;
use hcddl_protocol::node::Warning;
use serde::{Deserialize, Serialize};

/// All servers of a tier usually make the same mistake.
const WARNINGS_MAX: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Activity {
    pub warnings: Vec<String>,
}

impl Activity {
    pub fn warn(&mut self, server: &str, now: Time, warning: &Warning) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(format!("at {now}, the policy of {server} {warning}"));
        }
    }
}

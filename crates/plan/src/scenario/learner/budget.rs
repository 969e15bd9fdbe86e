//! What a user is told before a run whose work exceeds its privacy budget.

use crate::measure::calibration::{Shortfall, shortfall};
use crate::plan::Plan;
use crate::scenario::Written;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;

fn remedy(plan: &Plan) -> &'static str {
    match (plan.privacy().calibrated_rounds, plan.stop.rounds) {
        (Some(_), _) => "raise the budget, or use `accountant: pld`",
        (None, Some(_)) => "remove `noise_multiplier` to derive the noise from the budget",
        (None, None) => "set `training.rounds` and no `noise_multiplier` to derive the noise from the budget",
    }
}

impl Written {
    pub(super) fn check_budget(&self, plan: &Plan, learner: &dyn Learner) -> Result<(), UserError> {
        match shortfall(plan, learner) {
            Some(Shortfall { node, affordable_jobs: 0, first_job_epsilon, .. })
                if !plan.behaviour().has(Legacy::UncalibratedNoise) =>
            {
                let name = &plan.nodes[node.index()].name;
                let message = format!(
                    "the budget allows no commit: the first job of {name} costs an epsilon of {first_job_epsilon:.3}"
                );
                Err(self.source.error("training.privacy.epsilon", message, "", remedy(plan)))
            }
            _ => Ok(()),
        }
    }
}

pub(super) fn early_end(plan: &Plan, learner: &dyn Learner) -> Option<String> {
    let Shortfall { node, affordable_jobs, planned_jobs, .. } = shortfall(plan, learner)?;
    let name = &plan.nodes[node.index()].name;
    Some(format!(
        "the privacy budget ends the run once {name} has done {affordable_jobs} of up to {planned_jobs} jobs; {}",
        remedy(plan)
    ))
}

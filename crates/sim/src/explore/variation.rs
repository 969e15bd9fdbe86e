//! What a test changes in its scenario for one run, beyond the delays of a schedule.

use hcddl_cluster::inject::{Amount, Change};
use hcddl_cluster::net::latency::Uniform;
use hcddl_domain::Stream;
use hcddl_plan::plan::Plan;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Enough to see what the enumerated arrivals lead to.
const ORDER_COMMITS: u64 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Variation {
    /// Injections draw from another seed, and a constant one lies between its value and `stretch` times that.
    Injections { seed: u32, stretch: f64 },
    /// Updates are held back to arrive in some order. Times mean nothing then, so only the invariants are checked.
    Order,
}

impl Variation {
    pub(super) fn apply(self, plan: &mut Plan) {
        match self {
            Self::Injections { seed, stretch } => {
                plan.seeds.interleaving = seed.into();
                for injection in &mut plan.injections {
                    if let Change::Add(amount) | Change::Replace(amount) = &mut injection.change
                        && let Amount::Drawn { distribution, .. } = amount
                        && let Some(min) = distribution.mean()
                        && distribution.sample(&mut Stream::new(0, "constant", 0, 0)) == min
                    {
                        *distribution = Arc::new(Uniform { min, max: min.scale(stretch) });
                    }
                }
            }
            Self::Order => {
                plan.injections.clear();
                plan.stop.time = None;
                plan.stop.rounds = Some(plan.stop.rounds.unwrap_or(u64::MAX).min(ORDER_COMMITS));
            }
        }
    }
}

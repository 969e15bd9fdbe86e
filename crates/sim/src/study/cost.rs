//! What reaching the target has cost, by which a study ranks its methods and tunes them.

use hcddl_plan::plan::Plan;
use serde::{Deserialize, Serialize};

/// The column of curves.csv with the bytes that the global server has sent or been sent so far.
pub const WAN_BYTES: &str = "wan_bytes";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cost {
    #[default]
    Time,
    /// The training jobs that clients have finished, whether or not a server used them.
    Trips,
    WanBytes,
    Energy,
}

impl Cost {
    /// Of runs.csv.
    #[must_use]
    pub fn column(self) -> &'static str {
        match self {
            Self::Time => "time_to_target_s",
            Self::Trips => "updates_to_target",
            Self::WanBytes => "wan_bytes_to_target",
            Self::Energy => "energy_to_target_j",
        }
    }

    #[must_use]
    pub fn noun(self) -> &'static str {
        match self {
            Self::Time => "time",
            Self::Trips => "client trips",
            Self::WanBytes => "WAN bytes",
            Self::Energy => "energy",
        }
    }

    /// Why a run would not measure it, and the next step.
    pub(super) fn obstacle(
        self,
        plan: &Plan,
        has_target: bool,
        is_deployed: bool,
    ) -> Option<(&'static str, &'static str)> {
        if plan.timing_only {
            Some(("a timing-only run reaches no target", "leave `rank_by` out"))
        } else if !has_target && plan.target().is_none() {
            Some((
                "there is no target whose cost could be measured",
                "set `target_accuracy`, or the scenario's `training.target`",
            ))
        } else if is_deployed && self != Self::Time {
            Some(("devices measure only the time to the target", "add `--set rank_by=time`"))
        } else if self == Self::WanBytes && plan.peers.is_some() {
            Some(("peers have no global server, whose links count as the WAN", "choose another cost"))
        } else if self == Self::Energy && plan.hosts.iter().any(|host| host.device.load_watts == 0.0) {
            Some((
                "some devices draw no power, so their work would be free",
                "give them `idle_watts` and `load_watts`, or name a device such as `pi-4b`",
            ))
        } else {
            None
        }
    }
}

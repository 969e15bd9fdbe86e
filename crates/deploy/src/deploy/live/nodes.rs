//! Decides what a deployed node is doing, from its own report, its supervisor's and its parent's.

use crate::deploy::NodeState;
use crate::deploy::agent::NodeStatus;
use hcddl_domain::text::in_cell;
use hcddl_plan::measure::snapshot::Activity;

/// A node can crash and restart between two reports. It is shown as lost for this long, so that a viewer sees it.
const LOST_S_MIN: f64 = 1.5;

#[derive(Clone, Default)]
pub(super) struct Node {
    /// What it last said of itself.
    pub reported: Activity,
    pub activity: Activity,
    starts: u32,
    lost_until_s: f64,
    is_paused: bool,
}

/// What others say of a node.
pub(super) struct Evidence<'a> {
    pub status: Option<&'a NodeStatus>,
    pub host_problem: Option<&'a str>,
    pub is_missed_by_parent: bool,
}

impl Node {
    /// Returns the kind and the text of an incident if the node is newly lost or back.
    pub fn update(&mut self, time_s: f64, evidence: &Evidence<'_>) -> Option<(&'static str, String)> {
        let cause = evidence.status.and_then(NodeStatus::pause_cause);
        if std::mem::replace(&mut self.is_paused, cause.is_some()) != cause.is_some()
            && evidence.status.is_some_and(|status| status.ended.is_none())
        {
            return Some(cause.map_or(("back", "continues".to_owned()), |cause| {
                ("pause", format!("pauses: {}", in_cell(cause, 200)))
            }));
        }
        let was_lost = self.activity == Activity::Lost;
        let problem = self.problem(evidence);
        self.starts = evidence.status.map_or(self.starts, |status| status.starts);
        if let Some(problem) = problem {
            self.activity = Activity::Lost;
            if was_lost {
                return None;
            }
            self.lost_until_s = time_s + LOST_S_MIN;
            return Some(("lost", format!("is lost: {}", in_cell(&problem, 200))));
        }
        let status = evidence.status?;
        self.activity = match status.progress.as_ref().map(|progress| progress.state) {
            Some(NodeState::Finished) => Activity::Idle,
            Some(NodeState::Running) if time_s >= self.lost_until_s => self.reported,
            _ if was_lost => return None,
            _ => Activity::Idle,
        };
        was_lost.then(|| ("back", "is back".to_owned()))
    }

    fn problem(&self, evidence: &Evidence<'_>) -> Option<String> {
        let state =
            evidence.status.and_then(|status| status.progress.as_ref()).map(|progress| progress.state);
        if state == Some(NodeState::Finished) || evidence.status.is_some_and(NodeStatus::succeeded) {
            return None;
        }
        if let Some(problem) = evidence.host_problem {
            return Some(format!("its host is unavailable ({problem})"));
        }
        let status = evidence.status?;
        if let Some(how) = &status.ended {
            Some(format!("its process ended ({how})"))
        } else if self.starts > 0 && (status.pid.is_none() || status.starts > self.starts) {
            Some("its process ended".to_owned())
        } else if status.paused {
            Some("its process is suspended".to_owned())
        } else {
            evidence.is_missed_by_parent.then(|| "its server cannot reach it".to_owned())
        }
    }
}

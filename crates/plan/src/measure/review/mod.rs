//! The review at the end of every run, simulated or deployed. It is quiet when nothing is wrong.

mod course;
mod coverage;
mod faults;
mod participants;
mod scores;

#[doc(hidden)]
pub use course::Course;
#[doc(hidden)]
pub use coverage::MISSING_SITES;
#[doc(hidden)]
pub use faults::Unfired;
#[doc(hidden)]
pub use participants::{TIMERS_ONLY_S, kept_alive_by_timers};
#[doc(hidden)]
pub use scores::{ALARM_EXCESS, context, doubts, noise};

use super::activity::Activity;
use super::participation::Participation;
use super::record::RunRecord;
use crate::plan::Plan;
use hcddl_domain::NodeId;
use hcddl_protocol::node::end::End;
use serde::{Deserialize, Serialize};

/// Something that the reader of a result should know: an item of `result.findings` in summary.json.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// What is wrong.
    pub kind: FindingKind,
    /// What it concerns, such as a tier or a fault. Findings of one kind and subject differ between runs only in their figures.
    pub subject: String,
    /// The warning, with the next step.
    pub text: String,
}

/// The kinds of [`Finding`]. Files have their names in snake case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FindingKind {
    /// A warning about the scenario or its data, which was known before the run.
    Scenario,
    /// Evaluations lack sites that should have answered.
    PartialScore,
    /// Clients got work and never contributed.
    SilentClients,
    /// Workers ended the run without their local server.
    StrandedWorkers,
    /// Commits had fewer updates than their aggregator needs.
    SmallCommits,
    /// Nearly all updates of a tier were rejected or dropped.
    UnusedUpdates,
    /// A listed fault never happened.
    UnfiredFault,
    /// An injection changed no message and no job.
    UnusedInjection,
    /// A policy gave invalid verdicts or weights, lost its state, or only set timers.
    Policy,
    /// The model ended far below its best.
    Collapse,
    /// The model is no better than chance.
    NotLearned,
    /// A score is missing, impossible, or no better than a trivial prediction's.
    DoubtfulScore,
    /// Running a learner or a Flower app has shown a problem.
    UserCode,
    /// Some of the run's records are missing or damaged.
    Records,
    /// A kind of a later release.
    #[serde(other)]
    Other,
}

impl Finding {
    /// Its subject is its text without the figures.
    #[doc(hidden)]
    #[must_use]
    pub fn new(kind: FindingKind, text: String) -> Self {
        let is_figure = |c: char| c.is_ascii_digit() && kind != FindingKind::Scenario;
        Self { kind, subject: text.replace(is_figure, ""), text }
    }

    fn about(kind: FindingKind, subject: &str, text: String) -> Self {
        Self { kind, subject: subject.to_owned(), text }
    }

    /// Whether it can explain a poor model.
    fn is_cause(&self) -> bool {
        use FindingKind::{Policy, SilentClients, SmallCommits, StrandedWorkers, UnusedUpdates};
        matches!(self.kind, Policy | SilentClients | SmallCommits | StrandedWorkers | UnusedUpdates)
    }
}

/// What a carrier hands to the review.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Evidence {
    pub activity: Activity,
    pub course: Course,
    /// The nodes that were gone at the end.
    pub lost: Vec<NodeId>,
}

/// `classes` may load data, and is called only if it matters.
pub(super) fn review(record: &mut RunRecord, plan: &Plan, classes: impl FnOnce() -> Option<usize>) {
    let Evidence { activity, course, lost } = std::mem::take(&mut record.evidence);
    record.participation = Participation::of(plan, &activity, record);
    record.note_scenario(plan.warnings.iter().cloned());
    for text in participants::of_policies(plan, &activity).chain(kept_alive_by_timers(record)) {
        record.warn(FindingKind::Policy, text);
    }
    let mut found = Vec::from_iter(coverage::finding(record, &course));
    found.extend(
        scores::unusable(record, plan).into_iter().map(|text| Finding::new(FindingKind::DoubtfulScore, text)),
    );
    if record.end.is_complete() || record.end == End::Interrupted {
        found.extend(participants::stranded(plan, &activity, &lost));
    }
    let (applied, unapplied) = faults::sort(record, plan, &activity, lost.is_empty());
    if activity.is_whole() {
        record.applied = applied;
    }
    // Any other end is reported already, and explains the rest.
    if record.end.is_complete() {
        if activity.is_whole() {
            found.extend(participants::findings(record, plan, &activity));
            found.extend(unapplied);
        }
        // The loss of reinforcement learning does not measure progress, and privacy noise would look like a collapse.
        if record.value("reward").is_none()
            && record.evaluation.as_ref().is_none_or(|details| !details.is_noisy)
        {
            let has_cause = found.iter().chain(&record.findings).any(Finding::is_cause);
            found.extend(course.finding(record, has_cause, classes));
            found.extend(
                doubts(record).into_iter().map(|text| Finding::new(FindingKind::DoubtfulScore, text)),
            );
        }
    }
    found.into_iter().for_each(|finding| record.add(finding));
}

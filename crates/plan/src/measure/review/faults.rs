//! Which of a scenario's faults and injections took effect.

use super::{Finding, FindingKind};
use crate::measure::activity::Activity;
use crate::measure::record::RunRecord;
use crate::plan::{Fault, FaultEvent, Plan};
use hcddl_cluster::inject::Place;
use hcddl_domain::{NodeId, Span};
use hcddl_protocol::node::server::FAILED_JOBS;

fn describe(plan: &Plan, FaultEvent { at, fault }: &FaultEvent) -> String {
    let name = |node: &NodeId| &plan.nodes[node.index()].name;
    let written = match fault {
        Fault::Crash(node) => format!("crash: {}", name(node)),
        Fault::Restart(node) => format!("restart: {}", name(node)),
        Fault::Leave(node) => format!("leave: {}", name(node)),
        Fault::Join(node) => format!("join: {}", name(node)),
        Fault::SlowDown(node, _) => format!("slow_down: {}", name(node)),
        Fault::LinkDown(a, b) => format!("link_down: [{}, {}]", name(a), name(b)),
        Fault::LinkUp(a, b) => format!("link_up: [{}, {}]", name(a), name(b)),
        Fault::Partition(_) => "partition".to_owned(),
        Fault::Heal => "heal".to_owned(),
    };
    format!("{written} at {at}")
}

/// The names of those that took effect, and a finding for each of the others.
pub(super) fn sort(
    record: &RunRecord,
    plan: &Plan,
    activity: &Activity,
    are_all_there: bool,
) -> (Vec<String>, Vec<Finding>) {
    let (mut applied, mut findings) = (Vec::new(), Vec::new());
    let length = Span::from_seconds(record.time_s.unwrap_or(0.0));
    // A deployed node that is lost takes its account with it.
    let is_known = are_all_there || !record.is_deployed;
    let mut enter = |name: String, has_fired: bool, kind, text: &dyn Fn(&str) -> String| {
        if has_fired {
            applied.push(name);
        } else if is_known {
            findings.push(Finding::about(kind, &name, text(&name)));
        }
    };
    // A deployment says beforehand that it has none of these.
    if !record.is_deployed {
        for (event, index) in plan.faults.events.iter().zip(0..) {
            // One that falls into the last evaluation changes no training.
            let has_fired = activity.faults.get(&index).is_some_and(|at| at.0 <= length.0 + 1);
            enter(describe(plan, event), has_fired, FindingKind::UnfiredFault, &|name| {
                if matches!(event.fault, Fault::Partition(_)) && event.at.0 < length.0 {
                    return format!(
                        "the fault `{name}` of `faults.events` cut no link; put both ends of a link into different groups"
                    );
                }
                format!(
                    "the fault `{name}` of `faults.events` never fired, because training ended after {length}; set an earlier time, or train longer"
                )
            });
        }
        let rules = plan.faults.rules.iter().enumerate();
        for (index, _) in
            rules.filter(|(_, rule)| rule.loss > 0.0 || rule.duplicate > 0.0 || rule.delay.0 > 0)
        {
            enter(
                format!("faults.messages.{index}"),
                activity.rules.contains(&index),
                FindingKind::UnfiredFault,
                &|key| {
                    format!(
                        "the fault `{key}` changed no message in the run's {length}; check its times, nodes and probability"
                    )
                },
            );
        }
        if plan.extension().dropout.iter().any(|probability| *probability > 0.0) {
            enter(
                "faults.dropout".to_owned(),
                record.value(FAILED_JOBS).is_some(),
                FindingKind::UnfiredFault,
                &|key| format!("the fault `{key}` made no job fail; raise it, or train longer"),
            );
        }
    }
    let written = plan.injections.iter().enumerate().skip(plan.extension().traced_injections).enumerate();
    // `random(0)` is the control of a study.
    for (number, (index, _)) in
        written.filter(|(_, (_, own))| !matches!(&own.place, Place::Nodes(nodes) if nodes.is_empty()))
    {
        enter(
            format!("injections.{number}"),
            activity.injections.contains(&index),
            FindingKind::UnusedInjection,
            &|key| {
                format!(
                    "the injection `{key}` changed no message and no job in the run's {length}; check its `from` and `where`"
                )
            },
        );
    }
    (applied, findings)
}

/// The faults that have fired in none of a test's runs. Such a test has not tested what it lists.
#[derive(Clone, Debug, Default)]
pub struct Unfired(Option<Vec<Finding>>);

impl Unfired {
    pub fn add_run(&mut self, findings: &[Finding]) {
        let own = || findings.iter().filter(|finding| finding.kind == FindingKind::UnfiredFault);
        let all = self.0.get_or_insert_with(|| own().cloned().collect());
        all.retain(|earlier| own().any(|finding| finding.subject == earlier.subject));
    }

    #[must_use]
    pub fn failures(&self) -> Vec<String> {
        self.0.iter().flatten().map(|finding| finding.text.clone()).collect()
    }
}

//! Accounts for processes that left no result. One that was killed has left a trace. Of a device that stays off, there are only
//! the commits of its server.

use super::last_error;
use crate::deploy::node_file;
use crate::deploy::result::NodeResult;
use crate::deploy::trace::merge::{self as traces, Crossed};
use crate::deploy::trace::observed::Observed;
use hcddl_domain::NodeId;
use hcddl_learn::data::readers::listed;
use hcddl_plan::measure::record::Totals;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::kinds::{ASSIGN, UPDATE};
use std::collections::BTreeMap;
use std::path::Path;

/// `committed` has each node's committed updates, and the last version with one.
pub(super) fn warnings(
    run: &Path,
    plan: &Plan,
    results: &[Option<NodeResult>],
    committed: &[(u64, u64)],
) -> Vec<String> {
    let warning = |index: usize| {
        let (node, (count, last)) = (&plan.nodes[index], committed[index]);
        let log = format!("nodes/{}/{}", node.name, node_file::LOG);
        let parts = [
            last_error(&run.join(&log)),
            (count > 0).then(|| format!("its last update was committed in round {last}")),
            Some(if run.join(&log).exists() {
                format!("see {log}")
            } else {
                "its log could not be fetched".to_owned()
            }),
        ];
        format!("{} left no result: {}", node.name, Vec::from_iter(parts.into_iter().flatten()).join("; "))
    };
    (0..results.len()).filter(|index| results[*index].is_none()).map(warning).collect()
}

fn mean(values: impl Iterator<Item = u64>) -> Option<u64> {
    let (sum, count) = values.fold((0u64, 0), |(sum, count), value| (sum.saturating_add(value), count + 1));
    sum.checked_div(count)
}

/// Adds their work to the totals of the results. Returns a warning if a part of it is estimated.
pub(super) fn add_work(
    totals: &mut Totals,
    plan: &Plan,
    (results, committed): (&[Option<NodeResult>], &[u64]),
    observed: &Observed,
    mut links: BTreeMap<(NodeId, NodeId), Crossed>,
) -> Option<String> {
    let mut traced = vec![(0u64, 0u64); plan.nodes.len()];
    let trained = || observed.jobs.iter().filter(|job| job.label == "train");
    for job in trained() {
        let (fits, steps) = &mut traced[job.node.index()];
        (*fits, *steps) = (*fits + 1, steps.saturating_add(job.count));
    }
    let (mut estimated, usual_steps) = (Vec::new(), mean(trained().map(|job| job.count)).unwrap_or(0));
    (totals.client_fits, totals.gradient_steps) = (0, 0);
    for ((node, (fits, steps)), id) in plan.nodes.iter().zip(traced).zip((0..).map(NodeId)) {
        let told = results[id.index()].as_ref().map_or((0, 0), |own| (own.client_fits, own.gradient_steps));
        let (mut fits, mut steps) = (fits.max(told.0), steps.max(told.1));
        let is_whole = results[id.index()].as_ref().is_some_and(|own| own.life == 0);
        if let Some(server) = node.parent.filter(|_| !is_whole) {
            let updates =
                || observed.messages.iter().filter(|sent| sent.to == server && sent.kind == UPDATE.name());
            let models = observed.messages.iter().filter(|sent| sent.to == id && sent.kind == ASSIGN.name());
            let missing =
                committed[id.index()].saturating_sub(updates().filter(|sent| sent.from == id).count() as u64);
            if missing > 0 {
                let size = mean(updates().map(|sent| sent.bytes))
                    .or(mean(models.map(|sent| sent.bytes)))
                    .unwrap_or(0);
                let link = links.entry((id, server)).or_default();
                link.bytes = link.bytes.saturating_add(missing.saturating_mul(size));
                estimated.push(node.name.as_str());
            }
            let untraced = committed[id.index()].saturating_sub(fits) * u64::from(node.role.trains());
            (fits, steps) = (fits + untraced, steps.saturating_add(untraced.saturating_mul(usual_steps)));
        }
        totals.client_fits = totals.client_fits.saturating_add(fits);
        totals.gradient_steps = totals.gradient_steps.saturating_add(steps);
    }
    totals.bytes_by_tier = traces::bytes_by_tier(plan, &links);
    for (total, is_down) in [(&mut totals.bytes_up, false), (&mut totals.bytes_down, true)] {
        let tiers = totals.bytes_by_tier.iter().filter(|(tier, _)| tier.ends_with("down") == is_down);
        *total = tiers.fold(0u64, |sum, (_, bytes)| sum.saturating_add(*bytes)).max(*total);
    }
    (!estimated.is_empty()).then(|| {
        format!("the totals count all committed updates of {}; where no trace has their steps and bytes, those of a mean update stand in", listed(&estimated, 5))
    })
}

//! Levels of an axis that resolve to the same plan, so that a study would compare a run with itself.

use super::axis::Axis;
use hcddl_domain::Choice;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::embedded::Hasher;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

/// A digest of what a plan runs. It is compared within one process and never stored.
pub(super) fn fingerprint(mut plan: Plan, registry: &Registry) -> String {
    plan.name.clear();
    plan.warnings.clear();
    for tier in &mut plan.tiers {
        tier.name.clear();
        if let Some(behaviour) = behaviour(&tier.policy, registry) {
            tier.policy = Choice::named(&behaviour);
        }
        [&mut tier.policy, &mut tier.fold].into_iter().chain(&mut tier.optimizer).for_each(normalise);
    }
    plan.codecs.iter_mut().chain(plan.peers.as_mut().map(|peers| &mut peers.algorithm)).for_each(normalise);
    // Thousands of hosts may share one long device description.
    let hosts = std::mem::take(&mut plan.hosts);
    let groups = hosts.chunk_by(|a, b| Arc::ptr_eq(&a.device, &b.device));
    let devices: Vec<_> = groups.map(|group| (&group[0].device, group.len())).collect();
    let ports: Vec<_> = hosts.iter().map(|host| (host.up, host.down, host.airtime)).collect();
    let mut hasher = Hasher::default();
    write!(hasher, "{plan:?} {devices:?} {ports:?}").expect("hashing cannot fail");
    hasher.finish().to_string()
}

/// What a policy does besides choosing the defaults that the plan already spells out.
fn behaviour(policy: &Choice, registry: &Registry) -> Option<String> {
    let (row, choice) = registry.policies.resolve(policy).ok()?;
    let built = (row.build)(&choice, registry).ok()?;
    Some(format!("{} {:?} {}", built.policy.fingerprint()?, built.local.method, built.local.asks))
}

/// Removes differences of notation: the order of options, and `1` against `1.0`.
fn normalise(choice: &mut Choice) {
    choice.options.sort_keys();
    for value in choice.options.values_mut() {
        if let Some(number) = value.as_f64() {
            *value = number.into();
        }
    }
}

/// One warning for each set of levels whose plans agree at all levels of the other axes.
///
/// `fingerprints` has one entry per level combination, with the first axis changing slowest.
pub(super) fn warnings(axes: &[Axis], fingerprints: &[String]) -> Vec<String> {
    let (mut warnings, mut stride) = (Vec::new(), fingerprints.len());
    for axis in axes {
        stride /= axis.levels.len();
        let mut labels: BTreeMap<Vec<&[String]>, Vec<String>> = BTreeMap::new();
        for (index, level) in axis.levels.iter().enumerate() {
            let plans = fingerprints.chunks(stride).skip(index).step_by(axis.levels.len()).collect();
            labels.entry(plans).or_default().push(format!("`{}`", level.label));
        }
        warnings.extend(labels.values().filter(|same| same.len() > 1).map(|same| {
            format!(
                "the levels {} of the axis `{}` resolve to the same plan, so their runs are identical",
                same.join(", "),
                axis.name
            )
        }));
    }
    warnings
}

//! Policies such as `deadline` go with gradients and with local training. The rest of the scenario decides which.

use super::written::Written;
use super::{Below, Resolver, usual_optimizer};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::work::UpdateKind;
use std::collections::BTreeMap;

type Sections = BTreeMap<Vec<String>, Written>;

/// Lets those policies take deltas if `training` describes local steps, and nothing else counts on gradients.
pub(super) fn follow(
    cx: &mut Resolver<'_>,
    written: &mut Sections,
    keys_of: &[Vec<String>],
    below: &[Below],
) {
    let has_workers =
        |own: &Written| keys_of.iter().zip(below).any(|(keys, below)| below.workers && *keys == own.keys);
    let is_open = |own: &Written| {
        own.composition.policy.follows_local_training() && own.update.is_none() && has_workers(own)
    };
    let Some(policy) = written.values().find(|own| is_open(own)).map(|own| own.policy.name.clone()) else {
        return;
    };
    if !describes_local_training(cx) || cx.source.behaviour.has(Legacy::DeadlineTakesGradients) {
        return;
    }
    // A rate that was chosen for gradients would shrink the deltas, and a parent takes one kind of update from all.
    let needs_gradients = |own: &Written| {
        let takes = own.update.unwrap_or(own.composition.update) == UpdateKind::Gradient;
        let sends = own.send.as_ref().filter(|(kind, _)| *kind == UpdateKind::Gradient);
        let is_set = own.update.is_some() || has_workers(own) && !is_open(own);
        let path = own.optimizer.as_ref().map(|(_, path)| path).or(sends.map(|(_, path)| path)).cloned();
        path.or_else(|| {
            (takes && is_set).then(|| own.path(if own.update.is_some() { "update" } else { "policy" }))
        })
    };
    if let Some(path) = written.values().find_map(needs_gradients) {
        cx.warnings.push(format!(
            "the clients of `{policy}` send one averaged gradient instead of training locally, because of `{path}`; set \
             `training.update: delta` for local training, or `training.update: gradient` to confirm"
        ));
        return;
    }
    for own in written.values_mut().filter(|own| is_open(own)) {
        own.composition.update = UpdateKind::Delta;
        own.composition.optimizer = usual_optimizer(UpdateKind::Delta);
    }
}

fn describes_local_training(cx: &Resolver<'_>) -> bool {
    let training = &cx.file.training;
    let is_several =
        |steps: Option<u64>, epochs: Option<u64>| epochs.is_some() || steps.is_some_and(|steps| steps > 1);
    training.update.is_none()
        && training.split.is_none()
        && !training.overlap
        && (is_several(training.local.steps, training.local.epochs)
            || training
                .nodes
                .values()
                .any(|own| is_several(own.steps, own.epochs) || own.optimizer.is_some())
            || ["training.optimizer", "training.schedule", "training.proximal"]
                .iter()
                .any(|key| cx.source.has(key)))
}

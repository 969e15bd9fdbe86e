//! Defaults of earlier releases that their runs did not record.

use super::Revision;
use super::derived::component;
use crate::measure::evaluation::DETAILED;
use crate::plan::privacy::PrivacyPlan;
use crate::plan::{NodePlan, NoiseMode, Plan, Role, TierPlan, UplinkPlan};
use crate::registry::Registry;
use crate::scenario::file::{LinkFile, NetworkFile, ScenarioFile, TierFile};
use crate::scenario::{Written, resolve};
use hcddl_domain::Pick;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::error::UserError;
use hcddl_domain::work::UpdateKind;
use hcddl_learn::protection::Protection;
use serde_json::json;
use std::collections::BTreeMap;

/// Writes a former default into a scenario that leaves the setting open. The plan is that of the scenario so far.
type RestoreSetting = fn(&mut Written, &Plan, &Registry);
/// Restores a former default that no setting can express.
type RestorePlan = fn(&Written, &mut Plan);

/// Each former default with the last revision that had it, in the order in which they are restored.
const SETTINGS: &[(Revision, RestoreSetting)] = &[
    (Revision::FIRST, fair_share_contention),
    (Revision::FIRST, devices_at_peak_speed),
    (Revision::FIRST, a_wifi_cell_per_host),
    (Revision::FIRST, uplinks_ignore_the_parent_policy),
    (Revision::FIRST, unbounded_uplink_window),
    (Revision::SECOND, weak_feddyn_regulariser),
];

const PLANS: &[(Revision, RestorePlan)] = &[
    (Revision::FIRST, wan_bypasses_the_shared_lan),
    (Revision::SECOND, seeded_noise),
    (Revision::SECOND, whole_modules),
    (Revision::THIRD, privacy_of_samples),
    (Revision::THIRD, |_, plan| plan.evaluation.extension.max_pause = None),
    (Revision::THIRD, |_, plan| plan.evaluation.extension.scores_owners = false),
];

pub(super) fn restore_settings(
    revision: Revision,
    written: &mut Written,
    registry: &Registry,
) -> Result<Plan, UserError> {
    written.source.behaviour = Behaviour::of(revision);
    let mut plan = resolve(written, registry)?;
    for (_, restore) in SETTINGS.iter().filter(|(last, _)| revision <= *last) {
        restore(written, &plan, registry);
        plan = resolve(written, registry)?;
    }
    Ok(plan)
}

pub(super) fn restore_plan(revision: Revision, written: &Written, plan: &mut Plan) {
    plan.evaluation.extension.behaviour = Behaviour::of(revision);
    PLANS.iter().filter(|(last, _)| revision <= *last).for_each(|(_, restore)| restore(written, plan));
}

fn fair_share_contention(written: &mut Written, _: &Plan, _: &Registry) {
    let contention = &mut written.file.network.contention;
    if *contention == NetworkFile::default().contention && !written.source.has("network.contention") {
        *contention = Pick::text("fair_share");
    }
}

/// There was no table of kernel efficiencies, and the Jetson Nano's power included its GPU.
fn devices_at_peak_speed(written: &mut Written, _: &Plan, registry: &Registry) {
    let ScenarioFile { devices, hosts, .. } = &mut written.file;
    let of_roles = [&mut devices.default].into_iter().chain(&mut devices.workers).chain(&mut devices.servers);
    let of_hosts = hosts.values_mut().filter_map(|host| host.device.as_mut());
    let built_in = hcddl_cluster::device::table();
    for pick in of_roles.chain(devices.nodes.values_mut()).chain(of_hosts) {
        let Ok((_, mut device)) = pick.resolve(registry) else { continue };
        if built_in.get(&device.name).is_ok() {
            device.options.entry("efficiency").or_insert(json!(1));
        }
        if device.name == "jetson-nano" {
            device.options.entry("idle_watts").or_insert(json!(2));
            device.options.entry("load_watts").or_insert(json!(10));
        }
        *pick = component(&device).into();
    }
}

fn a_wifi_cell_per_host(written: &mut Written, plan: &Plan, _: &Registry) {
    let cells = &mut written.file.network.cells;
    if cells.is_empty() {
        let hosted = plan.nodes.iter().map(|node| (&plan.hosts[node.host.index()], node));
        let stations = hosted.filter(|(host, _)| host.airtime > 0.0);
        cells.extend(stations.map(|(host, node)| (host.name.clone(), vec![node.name.to_string()])));
    }
}

/// A local server forwarded gradients unless it had an optimiser, and sent deltas otherwise.
fn uplinks_ignore_the_parent_policy(written: &mut Written, plan: &Plan, _: &Registry) {
    let tiers = &mut written.file.tiers;
    let before = tiers.clone();
    let mut received = BTreeMap::new();
    // Children follow their parents, so this goes from the bottom up.
    for (index, node, tier) in local_servers(plan).rev() {
        let update = received.get(&index).copied().unwrap_or(tier.update);
        let forwards = update == UpdateKind::Gradient
            && sections(&before, node).all(|section| section.optimizer.is_none());
        let default = if forwards { UpdateKind::Gradient } else { UpdateKind::Delta };
        let send = sections(&before, node).find_map(|section| section.uplink.send).unwrap_or(default);
        received.extend(node.parent.map(|parent| (parent.index(), send)));
        if *tiers.entry(tier.name.clone()).or_default().uplink.send.get_or_insert(send) != send {
            tiers.entry(node.name.to_string()).or_default().uplink.send = Some(send);
        }
    }
}

fn unbounded_uplink_window(written: &mut Written, plan: &Plan, _: &Registry) {
    let tiers = &mut written.file.tiers;
    for (_, node, tier) in local_servers(plan) {
        if sections(tiers, node).all(|section| section.uplink.window.is_none()) {
            tiers.entry(tier.name.clone()).or_default().uplink.window = Some(UplinkPlan::UNBOUNDED);
        }
    }
}

fn weak_feddyn_regulariser(written: &mut Written, _: &Plan, registry: &Registry) {
    for pick in written.file.tiers.values_mut().filter_map(|tier| tier.policy.as_mut()) {
        let Ok((_, mut policy)) = pick.resolve(registry) else { continue };
        if policy.name == "feddyn" && !policy.options.contains_key("alpha") {
            policy.options.insert("alpha".to_owned(), json!(0.01));
            *pick = component(&policy).into();
        }
    }
}

/// Any setting below `wan` took the links between servers off `lan.shared`.
fn wan_bypasses_the_shared_lan(written: &Written, plan: &mut Plan) {
    let wan = &written.file.network.wan;
    if *wan != LinkFile::default() && wan.shared.is_none() {
        let links: Vec<u16> = local_servers(plan).map(|(_, node, _)| node.link).collect();
        links.into_iter().for_each(|link| plan.network.links[usize::from(link)].segments.clear());
    }
}

fn seeded_noise(_: &Written, plan: &mut Plan) {
    plan.deploy.settings.noise = NoiseMode::Seeded;
}

/// Checkpoints hold the frozen parameters and constant buffers of PyTorch modules too.
fn whole_modules(_: &Written, plan: &mut Plan) {
    // These names were still free for users' models.
    let name = plan.learning.model.name.as_str();
    plan.learning.sends_fixed_tensors = plan.learning.learner.is_none()
        && (hcddl_learn::model::table().get(name).is_err()
            || ["forecaster", "mahalanobis", "resnet18"].contains(&name));
}

/// Records were split by position, and sites sent exact scores.
fn privacy_of_samples(written: &Written, plan: &mut Plan) {
    Protection::take(&mut plan.learning.data);
    let (evaluation, file) = (&mut plan.evaluation, &written.file.evaluation);
    if evaluation.privacy.site_scores.multiplier().is_some() {
        (evaluation.every, evaluation.at_start) = (file.every, file.at_start);
        if !written.source.has("evaluation.metrics") {
            evaluation.detailed = DETAILED.to_vec();
        }
    }
    evaluation.privacy = PrivacyPlan::default();
}

fn local_servers(plan: &Plan) -> impl DoubleEndedIterator<Item = (usize, &NodePlan, &TierPlan)> {
    plan.nodes.iter().enumerate().filter_map(|(index, node)| match node.role {
        Role::Server(tier) if node.parent.is_some() => Some((index, node, &plan.tiers[usize::from(tier)])),
        _ => None,
    })
}

/// The sections of `tiers` that apply to a local server, the most specific first.
fn sections<'t>(
    tiers: &'t BTreeMap<String, TierFile>,
    node: &NodePlan,
) -> impl Iterator<Item = &'t TierFile> {
    let keys = [node.name.to_string(), format!("local-{}", node.depth), "local".to_owned()];
    keys.into_iter().filter_map(|key| tiers.get(&key))
}

//! Who lies, how and when.

use super::Resolver;
use super::names::Names;
use crate::plan::{NodePlan, Role, TierPlan};
use crate::scenario::file::{AttackFile, LiarsFile, SamplesFile};
use hcddl_domain::error::UserError;
use hcddl_domain::{NodeId, Seeds, Stream};
use hcddl_learn::poison::Poisoned;
use hcddl_protocol::attack::{self, Lie};
use std::collections::BTreeSet;

pub(super) fn resolve(
    cx: &mut Resolver<'_>,
    names: &Names<'_>,
    nodes: &[NodePlan],
    tiers: &[TierPlan],
    seeds: Seeds,
) -> Result<Vec<Lie>, UserError> {
    if cx.file.timing_only {
        cx.without_effect("attacks", "a timing-only run has no updates to attack");
        return Ok(Vec::new());
    }
    let mut named = BTreeSet::new();
    let mut lies = Vec::new();
    for (i, written) in cx.file.attacks.iter().enumerate() {
        let path = format!("attacks.{i}");
        let (attack, choice) = cx.build(&written.attack, &format!("{path}.attack"))?;
        let until = written.until.unwrap_or(u64::MAX);
        if until <= written.from {
            let message =
                format!("this attack ends at version {until}, before it begins at {}", written.from);
            return Err(cx.source.error(&format!("{path}.until"), message, "", "set it after `from`"));
        }
        let world = World { names, nodes, seeds };
        let liars = liars(cx, &world, written, i, &named)?;
        named.extend(liars.iter().copied());
        if attack::agrees(attack.as_ref()) {
            compare(cx, &format!("{path}.attack"), &choice.name, &liars, nodes, tiers)?;
        }
        lies.push(Lie { attack, choice, liars, versions: written.from..until });
    }
    Ok(lies)
}

/// What liars are chosen from.
struct World<'a> {
    names: &'a Names<'a>,
    nodes: &'a [NodePlan],
    seeds: Seeds,
}

fn liars(
    cx: &Resolver<'_>,
    world: &World<'_>,
    written: &AttackFile,
    index: usize,
    named: &BTreeSet<NodeId>,
) -> Result<Vec<NodeId>, UserError> {
    let path = format!("attacks.{index}.by");
    let trains = |node: NodeId| world.nodes[node.index()].shard.is_some();
    let find = |name: &String| {
        let node = world.names.find(cx.source, &path, name)?;
        if trains(node) {
            return Ok(node);
        }
        let message = format!("`{name}` is a server and cannot be an attacker");
        Err(cx.source.error(&path, message, "workers, peers", "name the workers below it"))
    };
    let mut liars: Vec<NodeId> = match &written.by {
        LiarsFile::One(name) => vec![find(name)?],
        LiarsFile::Some(names) => names.iter().map(find).collect::<Result<_, _>>()?,
        LiarsFile::Share(share) => {
            cx.check((0.0..=1.0).contains(share), &path, share, "0 to 1")?;
            let all = (0..world.nodes.len() as u32).map(NodeId).filter(|node| trains(*node));
            let count = (all.clone().count() as f64 * share).round() as usize;
            if count == 0 && *share > 0.0 {
                let message = format!(
                    "expected a fraction that selects at least one node, found {share} of {}",
                    all.count()
                );
                return Err(cx.source.error(
                    &path,
                    message,
                    "0, or enough for one node",
                    "list the attackers by name",
                ));
            }
            let mut left: Vec<NodeId> = all.filter(|node| !named.contains(node)).collect();
            if count > left.len() {
                let message =
                    format!("{count} attackers are requested, but only {} nodes are left", left.len());
                return Err(cx.source.error(&path, message, "fractions that add up to at most 1", ""));
            }
            Stream::new(world.seeds.data, "liars", index as u64, 0).shuffle(&mut left);
            left.truncate(count);
            left
        }
    };
    liars.sort_unstable();
    liars.dedup();
    Ok(liars)
}

/// Liars that agree do so where their updates meet those of others: in the commits of a server.
fn compare(
    cx: &mut Resolver<'_>,
    path: &str,
    attack: &str,
    liars: &[NodeId],
    nodes: &[NodePlan],
    tiers: &[TierPlan],
) -> Result<(), UserError> {
    let above: BTreeSet<u16> = liars
        .iter()
        .filter_map(|liar| match nodes[nodes[liar.index()].parent?.index()].role {
            Role::Server(tier) => Some(tier),
            Role::Worker | Role::Peer | Role::Part(_) => None,
        })
        .collect();
    for tier in above {
        let policy = &tiers[usize::from(tier)].policy;
        let fail = |error| cx.source.option_error(path, error);
        let (row, choice) = cx.registry.policies.resolve(policy).map_err(fail)?;
        if !(row.build)(&choice, cx.registry).map_err(fail)?.commits_several() {
            let policy = &policy.name;
            cx.warnings.push(format!(
                "`{path}`: `{attack}` uses the other updates of the same commit, but `{policy}` commits \
                 updates on arrival, so attackers may see only their own"
            ));
        }
    }
    Ok(())
}

/// Who trains on samples that it has changed.
pub(super) fn poisoned(lies: &[Lie], nodes: &[NodePlan]) -> Vec<Poisoned> {
    let of = |(i, lie): (usize, &Lie)| {
        let shards = lie.liars.iter().filter_map(|liar| nodes[liar.index()].shard).collect();
        let (versions, key) = (lie.versions.clone(), format!("attacks.{i}.attack"));
        Some(Poisoned { shards, versions, poison: lie.attack.poison()?, key })
    };
    lies.iter().enumerate().filter_map(of).collect()
}

/// Shards that are drawn from all samples instead of dealt.
pub(super) fn drawn(cx: &Resolver<'_>, lies: &[Lie], nodes: &[NodePlan]) -> Result<BTreeSet<u32>, UserError> {
    let shards =
        |lie: &Lie| lie.liars.iter().filter_map(|liar| nodes[liar.index()].shard).collect::<Vec<_>>();
    let mut drawn = BTreeSet::new();
    for (i, (lie, written)) in lies.iter().zip(&cx.file.attacks).enumerate() {
        if written.samples == SamplesFile::Drawn {
            if cx.file.environment.is_some() || cx.file.learner.is_some() {
                let message = "the nodes of this scenario hold no samples";
                return Err(cx.source.error(
                    &format!("attacks.{i}.samples"),
                    message,
                    "a scenario with `dataset`",
                    "leave it out",
                ));
            }
            drawn.extend(shards(lie));
            if nodes.iter().filter_map(|node| node.shard).all(|shard| drawn.contains(&shard)) {
                let message = "no node is left to partition the data across: all have `samples: drawn`";
                return Err(cx.source.error(&format!("attacks.{i}.samples"), message, "dealt", ""));
            }
        }
    }
    Ok(drawn)
}

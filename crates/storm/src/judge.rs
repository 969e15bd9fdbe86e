//! What is asked of a run that has gone through the storm.

use super::Report;
use super::world::{Ready, World};
use hcddl_domain::NodeId;
use hcddl_files::columns::Splitter;
use hcddl_plan::plan::Role;
use hcddl_replay::replay::{Logs, replay};
use hcddl_runtime::record::order::What;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// A node's state with a model of 64 parameters: a few tensors, what it knows of its neighbours, some messages.
const STATE_MAX: usize = 40_000;

/// What became of a run.
pub(super) fn judge(world: &World<'_>, ready: &Ready, dir: &Path) -> Result<Report, String> {
    let plan = &ready.plan;
    world.wiretap.violation.clone().map_or(Ok(()), Err)?;
    let (node, bytes) = world.largest;
    if bytes > STATE_MAX {
        return Err(format!("the state of {} grew to {bytes} bytes", plan.nodes[node.index()].name));
    }
    let lives = world.slots.iter().map(|slot| u64::from(slot.lives)).sum();
    let report =
        |commits, end| Report { events: world.events, lives, commits, seconds: world.now.seconds(), end };
    // The log of a lost machine is lost with it.
    if world.weather.has_losses() {
        return Ok(report(world.check_survivors()?, "without the lost nodes".to_owned()));
    }
    let logs = Logs::read(dir, plan).map_err(|error| error.to_string())?;
    let replayed = replay(plan, &ready.registry, Arc::clone(&ready.learner), &logs, 1, None);
    let replayed = replayed.map_err(|error| error.to_string())?;
    if let Some(divergence) = replayed.divergence {
        return Err(format!("executed again it is another run: {divergence:?}"));
    }
    let mut commits = u64::MAX;
    let mut end = String::new();
    for (i, node) in plan.nodes.iter().enumerate() {
        let own = dir.join("nodes").join(&node.name);
        // One that was lost and is back may have got the same version again, and trained on other samples.
        let lost: BTreeSet<&str> = logs.0[i]
            .iter()
            .filter_map(|entry| match entry.what {
                What::Down(other) => Some(plan.nodes[other.index()].name.as_str()),
                _ => None,
            })
            .collect();
        // Some give a worker the same version again, as FedBuff while its buffer fills.
        let hands_out_once = match node.role {
            Role::Server(tier) => {
                let policy = ready.registry.policies.resolve(&plan.tiers[usize::from(tier)].policy);
                let built = policy.and_then(|(row, choice)| (row.build)(&choice, &ready.registry));
                !built.map_err(|error| error.to_string())?.claims.repeats
            }
            Role::Worker | Role::Peer | Role::Part(_) => true,
        };
        // The versions of who holds a part are those of the first server, also when that starts again from an older one.
        let lives = if matches!(node.role, Role::Part(_)) { 0 } else { world.slots[i].lives };
        for life in 0..lives {
            let path = own.join(format!("life{life}/commits.csv"));
            let table = std::fs::read_to_string(path).unwrap_or_default();
            super::federation::check_commits(plan, i, &table)?;
            once(&table, &node.name, &|who| hands_out_once && !lost.contains(who))?;
        }
        if hcddl_deploy::deploy::node::evaluates(plan, NodeId(i as u32)) {
            let last = world.slots[i].lives.saturating_sub(1);
            let result = std::fs::read_to_string(own.join(format!("life{last}/result.json")));
            let version = result.ok().and_then(|text| {
                serde_json::from_str::<serde_json::Value>(&text).ok()?.get("version")?.as_u64()
            });
            commits = commits.min(version.unwrap_or(0));
            end = match &world.slots[i].ended {
                Some(Ok(_)) => "as configured".to_owned(),
                Some(Err(why)) => why.clone(),
                None => return Err(format!("{} never ended", node.name)),
            };
        }
    }
    let rounds = plan.stop.rounds.unwrap_or(0);
    if plan.peers.is_none() && (commits != rounds || end != "as configured") {
        return Err(format!("{commits} commits of {rounds}: {end}"));
    }
    Ok(report(commits, end))
}

/// In one life of a server nothing counts twice: no worker or peer contributes twice what it made of one version.
fn once(table: &str, server: &str, is_judged: &dyn Fn(&str) -> bool) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    let mut last = 0;
    let mut csv = Splitter::new(b',');
    for row in table.lines().skip(1) {
        let fields: Vec<&str> = csv.fields(row).collect();
        let [_, version, _, contributors, bases, ..] = fields[..] else { continue };
        let version: u64 = version.parse().map_err(|_| format!("a row without a version: {row}"))?;
        if version <= last {
            return Err(format!("{server} commits version {version} after {last}"));
        }
        last = version;
        for (who, base) in contributors.split(';').zip(bases.split(';')) {
            let counts = is_judged(who) && (who.starts_with("worker") || who.starts_with("peer"));
            if counts && !seen.insert((who.to_owned(), base.to_owned())) {
                return Err(format!("{who} counts twice with version {base} at {server}: {row}"));
            }
        }
    }
    Ok(())
}

//! Hosts that cannot be reached when a run starts or resumes: spares take their place, or the run goes on without them.

use crate::app::deploy::reach::Reach;
use crate::app::deploy::target;
use crate::app::{Context, Usage};
use hcddl_deploy::deploy::controller::roster::quorum;
use hcddl_deploy::deploy::controller::{Fleet, Probe};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The positions of the hosts that cannot be reached.
pub(super) fn of(fleet: &Fleet) -> Vec<usize> {
    (0..fleet.hosts.len()).filter(|index| fleet.remotes[*index].is_err()).collect()
}

pub(super) fn ids(plan: &Plan, names: &[String]) -> Vec<NodeId> {
    let is_named = |id: &NodeId| names.iter().any(|name| plan.nodes[id.index()].name == *name.as_str());
    (0..plan.nodes.len() as u32).map(NodeId).filter(is_named).collect()
}

/// The machines of a pool that are not in use under any name.
pub(super) fn unused(mut pool: Vec<Host>, used: &[Host]) -> Vec<Host> {
    pool.retain(|host| {
        used.iter().all(|other| (other.destination(), other.port) != (host.destination(), host.port))
    });
    pool
}

pub(super) fn is_pinned(plan: &Plan, host: &Host) -> bool {
    plan.deploy.placement.iter().any(|(_, name)| *name == host.name)
        || plan.extension().members.contains(&host.name)
}

/// Gives the place of an absent host to the first spare that answers. Returns whether there was one.
pub(super) async fn replace(
    cx: &Context<'_>,
    (reach, fleet): (&Reach, &mut Fleet),
    plan: &Plan,
    index: usize,
    spares: &[Host],
) -> bool {
    let brings_data = plan.pushes_samples() || plan.learning.environment.is_some();
    if !brings_data || is_pinned(plan, &fleet.hosts[index]) {
        return false;
    }
    for spare in unused(spares.to_vec(), &fleet.hosts) {
        let Some(remote) = reach.dial(fleet, &spare).await else { continue };
        if Probe::of(&remote).await.is_ok_and(|probe| probe.holder.is_none()) {
            if let Err(error) = std::mem::replace(&mut fleet.remotes[index], Ok(remote)) {
                cx.warn(&format!("{error}; the spare host `{}` takes its place", spare.name));
            }
            fleet.hosts[index] = spare;
            return true;
        }
    }
    false
}

/// Whether a node of this plan can come back or come late. The peers of an all-reduce cannot.
pub(super) fn can_rejoin(cx: &Context<'_>, plan: &Plan) -> anyhow::Result<bool> {
    let Some(peers) = &plan.peers else { return Ok(true) };
    let (row, choice) = cx.registry.peers.resolve(&peers.algorithm)?;
    Ok((row.build)(&choice, cx.registry)?.takes_back())
}

/// Names the absent hosts, and fails unless the run can do without them.
pub(super) fn check(
    cx: &Context<'_>,
    fleet: &Fleet,
    plan: &Plan,
    nodes_of: impl Fn(usize) -> Vec<String>,
) -> anyhow::Result<()> {
    let hosts = of(fleet);
    let names: Vec<String> = hosts.iter().flat_map(|host| nodes_of(*host)).collect();
    let nodes: BTreeSet<NodeId> = ids(plan, &names).into_iter().collect();
    let problems = fleet.remotes.iter().filter_map(|remote| Some(remote.as_ref().err()?.to_string()));
    let why = match quorum(plan, &nodes) {
        Ok(_) if hosts.is_empty() => return Ok(()),
        Err(why) if hosts.is_empty() => return Err(Usage(format!("{why}; lower it")).into()),
        Ok((present, all)) if can_rejoin(cx, plan)? => {
            problems.for_each(|problem| cx.warn(&problem));
            cx.warn(&format!(
                "continuing with {present} of {all} workers, without {}; the first round waits `deploy.start_timeout` \
                 for them, and later rounds do not wait; set `deploy.min_workers` to require more",
                names.join(", ")
            ));
            return Ok(());
        }
        Ok(_) => "the algorithm needs all its peers".to_owned(),
        Err(why) => why.to_string(),
    };
    problems.for_each(|problem| cx.problem(&problem));
    anyhow::bail!(
        "{} of {} cannot be used; nothing was started: {why}",
        hosts.len(),
        hcddl_report::terminal::counted(fleet.hosts.len(), "host")
    )
}

/// Inspects the hosts that can be reached. The others get an empty probe.
pub(super) async fn probe_present(cx: &Context<'_>, fleet: &Fleet) -> anyhow::Result<Vec<Probe>> {
    let all = fleet.hosts.iter().cloned().zip(fleet.remotes.iter().cloned());
    let (hosts, remotes) = all.filter(|(_, remote)| remote.is_ok()).unzip();
    let present = Fleet { hosts, remotes, control: Arc::clone(&fleet.control), ..*fleet };
    let mut probed = target::probe_all(cx, &present).await?.into_iter();
    let probes = fleet
        .remotes
        .iter()
        .map(|remote| remote.as_ref().ok().and_then(|_| probed.next()).unwrap_or_default());
    Ok(probes.collect())
}

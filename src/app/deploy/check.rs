//! Checks that hosts are ready for a deployment.

use super::target::{Target, address};
use super::{StartOptions, block_on};
use hcddl_deploy::deploy::controller::Probe;
use hcddl_deploy::deploy::controller::check::{Findings, Way, judge, program, ways};

/// The findings for each host of the target.
pub fn check(target: &Target<'_>, options: &StartOptions) -> anyhow::Result<Vec<Findings>> {
    block_on(examine(target, options))
}

async fn examine(target: &Target<'_>, options: &StartOptions) -> anyhow::Result<Vec<Findings>> {
    let binaries = options.programs.binaries()?;
    let fleet = options.connection.connect(target.hosts.clone()).await?;
    let probes = fleet.each(|_, remote| async move { Probe::of(&remote).await }).await;
    let mut found: Vec<Findings> = Vec::new();
    for (host, probe) in target.hosts.iter().zip(&probes) {
        found.push(match probe {
            Ok(probe) => judge(&host.name, host.program.is_some(), probe, &binaries),
            Err(error) => Findings { problems: vec![error.to_string()], ..Findings::default() },
        });
    }
    let addresses: Vec<Option<String>> = target
        .hosts
        .iter()
        .zip(&probes)
        .map(|(host, probe)| probe.as_ref().ok().map(|probe| address(host, probe).reached_at))
        .collect();
    let tried = fleet
        .each(|host, remote| {
            let all = target.ways_from(host).into_iter().filter_map(|(to, port)| {
                let address = addresses[to].clone()?;
                Some(Way { to: target.hosts[to].name.clone(), address, port })
            });
            let all: Vec<Way> = all.collect();
            let idle = probes.iter().flatten().all(|probe| probe.holder.is_none());
            let others = all.iter().filter(|way| way.to != target.hosts[host].name).count();
            async move { Ok((others, ways(&remote, &all, idle).await?)) }
        })
        .await;
    for (findings, tried) in found.iter_mut().zip(tried) {
        let Ok((count, problems)) = tried else { continue };
        if count > 0 && problems.is_empty() {
            findings.facts.push(format!("reaches {count} other node{}", if count == 1 { "" } else { "s" }));
        }
        findings.problems.extend(problems);
    }
    let programs = fleet.each(|host, remote| {
        let path = target.hosts[host].program.clone();
        async move {
            match path {
                Some(path) => program(&remote, &path).await,
                None => Ok(None),
            }
        }
    });
    for (findings, problem) in found.iter_mut().zip(programs.await) {
        findings.problems.extend(problem.unwrap_or_else(|error| Some(error.to_string())));
    }
    fleet.close().await;
    Ok(found)
}

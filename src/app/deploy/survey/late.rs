//! A site that was away at the start loads its data under the schema that the others agreed on.

use crate::app::Context;
use hcddl_deploy::deploy::controller::{Fleet, HostRecord, Parcel, Record};
use hcddl_deploy::deploy::remote::Remote;
use hcddl_deploy::deploy::survey::{DataDir, Request, SitesRecord, Task};
use hcddl_learn::sites::{Description, SiteReader, SiteSchema, SiteSummary};
use hcddl_plan::factory::late_obstacle;
use hcddl_plan::plan::Plan;
use std::path::Path;

/// The shards of a host that have not been described yet.
pub fn absent_shards(sites: &SitesRecord, plan: &Plan, host: &HostRecord) -> Vec<usize> {
    let own = plan.nodes.iter().filter(|node| host.nodes.iter().any(|name| node.name == *name.as_str()));
    own.filter_map(|node| Some(node.shard? as usize))
        .filter(|shard| sites.federation.sites[*shard].is_absent())
        .collect()
}

fn folder_of<'a>(sites: &'a SitesRecord, host: &HostRecord) -> Option<&'a DataDir> {
    sites.data_dirs.iter().find(|own| own.nodes.iter().any(|node| host.nodes.contains(node)))
}

/// What an agreement would have said about a late host's table, such as other units. Summaries are not stored, so all are asked.
async fn differences(
    cx: &Context<'_>,
    plan: &Plan,
    sites: &SitesRecord,
    late: (&Remote, &HostRecord),
    (fleet, record): (&Fleet, &Record),
) -> Option<Vec<String>> {
    let dataset = plan.dataset().ok()?;
    let reader = SiteReader::new(&dataset, plan.seeds.data, None, cx.registry)
        .ok()
        .filter(SiteReader::needs_summaries)?;
    let others = fleet
        .remotes
        .iter()
        .zip(&record.hosts)
        .filter_map(|(remote, host)| Some((remote.as_ref().ok()?, host)));
    let mut summaries = Vec::new();
    for (remote, host) in others.chain([late]) {
        let Some(folder) = folder_of(sites, host) else { continue };
        let request = Request::new(plan, dataset.clone(), Task::Summarise(folder.clone()));
        let own: Vec<(String, SiteSummary)> = request.ask(remote, &host.program).await.unwrap_or_default();
        summaries.extend(own.into_iter().map(|(_, summary)| (host.host.name.clone(), summary)));
    }
    let SiteSchema::Table(agreed) = reader.agree(&summaries).ok()? else { return None };
    Some(
        agreed
            .warnings
            .into_iter()
            .filter(|text| text.contains(&format!("`{}`", late.1.host.name)))
            .collect(),
    )
}

/// Enters a host's sites in the record of the run in `dir`, and puts that record into the host's parcel.
pub async fn enrol(
    cx: &Context<'_>,
    plan: &Plan,
    dir: &Path,
    remote: &Remote,
    host: &HostRecord,
    others: (&Fleet, &Record),
    parcel: &mut Parcel,
) -> anyhow::Result<()> {
    let mut sites = SitesRecord::read(dir, plan)?;
    let shards = absent_shards(&sites, plan, host);

    if let Some(folder) = folder_of(&sites, host).filter(|_| !shards.is_empty()) {
        if let Some(obstacle) = late_obstacle(plan, cx.registry) {
            anyhow::bail!(
                "{obstacle} needs every site's size from the start; it can take part in the next run"
            );
        }
        let task = Task::Describe(folder.clone(), sites.federation.schema.clone());
        let described: Vec<Description> =
            Request::new(plan, plan.dataset()?, task).ask(remote, &host.program).await?;
        for warning in differences(cx, plan, &sites, (remote, host), others).await.unwrap_or_default() {
            cx.warn(&warning);
            sites.federation.warnings.push(warning);
        }
        for (shard, site) in shards.into_iter().zip(described) {
            cx.step(
                "data",
                &format!(
                    "{}: {} training and {} test samples",
                    host.host.name, site.record.train, site.record.test
                ),
            );
            sites.federation.admit(shard, site)?.iter().for_each(|warning| cx.warn(warning));
        }
        hcddl_files::atomic::replace(&dir.join(SitesRecord::FILE), sites.to_json().as_bytes())?;
    }
    parcel.common.retain(|(path, _)| path != SitesRecord::FILE);
    parcel.common.push((SitesRecord::FILE.to_owned(), sites.to_json().into_bytes()));
    Ok(())
}

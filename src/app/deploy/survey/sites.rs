//! `deploy.data: local`: the sites summarise their data, agree on a schema, and load their data under it.

use super::Survey;
use crate::app::deploy::registration;
use hcddl_deploy::deploy::survey::{DataDir, SitesRecord, Task};
use hcddl_domain::OptionError;
use hcddl_learn::sites::{Description, Federation, SiteReader, SiteRecord, SiteSummary, assign, name_of};
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

impl Survey<'_> {
    pub(super) async fn agree_on_schema(&mut self) -> anyhow::Result<()> {
        let session = &self.target.session;
        let (plan, cx) = (&session.plan, session.context());
        let reader = SiteReader::new(&self.dataset, plan.seeds.data, None, cx.registry)?;
        // A BERT model makes text labelled, which the scenario alone does not show.
        anyhow::ensure!(
            !(plan.is_private() && reader.needs_summaries()),
            "private training needs `dataset.classes`: the sites would otherwise reveal their labels without noise"
        );
        let Some(federation) = self.federation(&reader).await else { return Ok(()) };
        for (host, SiteRecord { name, train, test, .. }) in
            self.present_hosts().into_iter().zip(federation.sites.iter().filter(|site| !site.is_absent()))
        {
            self.findings[host]
                .facts
                .push(format!("site `{name}` has {train} training and {test} test samples"));
        }
        federation.warnings.iter().chain(&self.other_order(&federation)).for_each(|warning| cx.warn(warning));
        // A model that does not fit the data must fail here, not on every node.
        session.warn_about(session.learner_of(&federation)?.as_ref());
        let data_dirs = self.data_dirs().into_iter().flatten().collect();
        let text = SitesRecord { federation, data_dirs }.to_json();
        session.surveyed.get_or_init(|| (SitesRecord::FILE.to_owned(), text.into_bytes()));
        Ok(())
    }

    /// `None` comes with at least one finding.
    async fn federation(&mut self, reader: &SiteReader<'_>) -> Option<Federation> {
        let mut summaries: Vec<(String, SiteSummary)> = Vec::new();
        if reader.needs_summaries() {
            summaries = self.ask_sites(Task::Summarise).await?;
        }
        let names = self.make_unique(summaries.iter_mut().map(|(name, _)| name).collect());
        let schema = reader.agree(&summaries).map_err(|error| self.report(&error, &names)).ok()?;
        let mut sites: Vec<Description> =
            self.ask_sites(|data_dir| Task::Describe(data_dir, schema.clone())).await?;
        let names = self.make_unique(sites.iter_mut().map(|site| &mut site.record.name).collect());
        self.keep_places(&mut sites);
        Federation::new(schema, sites).map_err(|error| self.report(&error, &names)).ok()
    }

    /// One reply per site that is not absent, or `None` if any is missing.
    async fn ask_sites<T: DeserializeOwned + Send + 'static>(
        &mut self,
        task: impl Fn(DataDir) -> Task,
    ) -> Option<Vec<T>> {
        let data_dirs = self.data_dirs();
        let replies: Vec<Option<Vec<T>>> = self.ask(|host| data_dirs[host].clone().map(&task)).await;
        let mut replies: Vec<_> =
            replies.into_iter().map(|reply| reply.unwrap_or_default().into_iter()).collect();
        let mut all = Vec::new();
        for host in self.present_hosts() {
            let (reply, problems) = (replies[host].next(), &mut self.findings[host].problems);
            if reply.is_none() && problems.is_empty() {
                problems.push(
                    "with `deploy.data: local`, every site must answer before the run starts".to_owned(),
                );
            }
            all.push(reply);
        }
        all.into_iter().collect()
    }

    /// The host of each site that must answer. With `deploy.min_workers`, those that cannot be reached need not.
    fn present_hosts(&self) -> Vec<usize> {
        let mut hosts = self.site_hosts();
        let answers = |host: &usize| self.fleet.remotes[*host].is_ok();
        if self.target.session.plan.deploy.settings.min_workers.is_some() && hosts.iter().any(answers) {
            hosts.retain(answers);
        }
        hosts
    }

    /// An absent site is named after its host, or after its node if any device may take the place.
    fn keep_places(&self, sites: &mut Vec<Description>) {
        let present = self.present_hosts();
        let nodes = self.target.session.plan.nodes.iter().filter(|node| node.shard.is_some());
        for (shard, (host, node)) in self
            .site_hosts()
            .into_iter()
            .zip(nodes)
            .enumerate()
            .filter(|(_, (host, _))| !present.contains(host))
        {
            let host = &self.target.hosts[host].name;
            let is_unfit =
                host.starts_with(registration::VACANT) || sites.iter().any(|site| site.record.name == *host);
            sites.insert(
                shard,
                sites[0].of_absent(if is_unfit { node.name.to_string() } else { host.clone() }),
            );
        }
    }

    /// The host of each shard.
    fn site_hosts(&self) -> Vec<usize> {
        let nodes = self.target.session.plan.nodes.iter().zip(&self.target.seats);
        nodes.filter(|(node, _)| node.shard.is_some()).map(|(_, seat)| seat.host).collect()
    }

    /// By host; `None` for one with servers only.
    fn data_dirs(&self) -> Vec<Option<DataDir>> {
        let (hosts, sites) =
            (&self.target.hosts, self.target.session.plan.learning.sites.clone().unwrap_or_default());
        let mut all: Vec<Option<DataDir>> = vec![None; hosts.len()];
        for (host, node) in self.site_hosts().into_iter().zip(sites.nodes) {
            let dir = self.target.data_dirs.get(&hosts[host].name).cloned();
            let data_dir = all[host].get_or_insert(DataDir { dir, nodes: Vec::new(), has_subfolders: false });
            data_dir.nodes.push(node);
            data_dir.has_subfolders = data_dir.nodes.len() > 1;
        }
        // A run on this machine alone needs no inventory.
        if let ([host], [Some(data_dir)]) = (&hosts[..], &mut all[..])
            && host.local
            && data_dir.dir.is_none()
        {
            data_dir.dir = sites.dir.map(|dir| dir.display().to_string());
            data_dir.has_subfolders = true;
        }
        all
    }

    /// Sites are named after their folders, or after their hosts if these are listed members or two folders share a name such as `data`.
    fn make_unique(&self, mut names: Vec<&mut String>) -> Vec<String> {
        let hosts = self.present_hosts();
        let members = &self.target.session.plan.extension().members;
        let are_members = hosts.iter().all(|host| members.contains(&self.target.hosts[*host].name));
        if are_members || names.iter().collect::<BTreeSet<_>>().len() < names.len() {
            for (name, host) in names.iter_mut().zip(&hosts) {
                let is_alone = hosts.iter().filter(|other| *other == host).count() == 1;
                let host = &self.target.hosts[*host].name;
                **name = if is_alone { host.clone() } else { format!("{host}/{name}") };
            }
        }
        names.into_iter().map(|name| name.clone()).collect()
    }

    /// Files a mismatch under the host of the site that it names first.
    fn report(&mut self, error: &OptionError, names: &[String]) {
        let hosts = self.present_hosts();
        let named = names
            .iter()
            .zip(&hosts)
            .filter_map(|(name, host)| Some((error.message.find(&format!("`{name}`"))?, *host)));
        let host = named.min().map_or(hosts[0], |(_, host)| host);
        self.findings[host].problems.push(error.to_string());
    }

    /// A warning if the simulation would give the same sites to other nodes.
    fn other_order(&self, federation: &Federation) -> Option<String> {
        let sites = self.target.session.plan.learning.sites.as_ref()?;
        let folders = assign(sites.dir.as_ref()?, &sites.nodes).ok()?;
        let simulated: Vec<String> = folders.iter().map(|folder| name_of(folder)).collect();
        let deployed = || federation.sites.iter().map(|site| &site.name);
        (deployed().all(|name| simulated.contains(name)) && !deployed().eq(&simulated)).then(|| {
            format!(
                "the weights will differ from those of a simulation, which takes the sites in the order {}; list the \
                 hosts in that order, or set `deploy.placement`",
                simulated.join(", ")
            )
        })
    }
}

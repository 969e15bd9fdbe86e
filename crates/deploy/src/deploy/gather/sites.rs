//! Adds up the evaluations of peers that are sites. A mean of their metrics would ignore their sizes.

use super::read_bounded;
use crate::deploy::result::{PEER_REPORTS, PeerReport};
use hcddl_domain::{NodeId, Version};
use hcddl_learn::Learner;
use hcddl_learn::tally::Tally;
use hcddl_plan::measure::evaluation::{EvaluationSummary, Scorer, SiteReports, Tested};
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::Plan;
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Default)]
pub(super) struct PeerEvaluations {
    /// The combined metrics of each evaluated round.
    pub rounds: BTreeMap<u64, Values>,
    last: Option<(Values, EvaluationSummary)>,
}

impl PeerEvaluations {
    /// Reads the directories of each node's incarnations. Later ones replace the rounds that they repeat.
    pub fn read(
        plan: &Plan,
        learner: Option<&dyn Learner>,
        incarnations: &[Vec<PathBuf>],
        warnings: &mut Vec<String>,
    ) -> Self {
        if plan.peers.is_none() || plan.learning.sites.is_none() {
            return Self::default();
        }
        let Some(learner) = learner else {
            warnings.push(
                "the data's schema is not available, so the metrics are unweighted means over the peers"
                    .to_owned(),
            );
            return Self::default();
        };
        let scorer = Scorer::new(plan, learner);
        let mut rounds = BTreeMap::<Version, SiteReports>::new();
        let (mut latest, mut baselines) = (BTreeMap::new(), SiteReports::new());
        for (dirs, node) in incarnations.iter().zip((0..).map(NodeId)) {
            let reports = dirs.iter().flat_map(|dir| {
                let text = read_bounded(&dir.join(PEER_REPORTS)).unwrap_or_default();
                // A killed peer may leave a torn line.
                text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect::<Vec<PeerReport>>()
            });
            for PeerReport { version, is_baseline, report } in reports.filter(|it| scorer.accepts(&it.report))
            {
                if is_baseline {
                    baselines.insert(node, report);
                } else {
                    latest.insert(node, version);
                    rounds.entry(version).or_default().insert(node, report);
                }
            }
        }
        let score = |version, reports: &SiteReports| {
            let mut values = Values::new();
            let details =
                scorer.score(version, Some(Tested::AtSites(reports)), &Tally::default(), &mut values);
            (values, details.unwrap_or_default())
        };
        let last = latest.values().min().map(|oldest| {
            let reports =
                latest.iter().map(|(node, version)| (*node, rounds[version][node].clone())).collect();
            let (values, mut summary) = score(*oldest, &reports);
            scorer.add_baselines(&mut summary, &baselines);
            (values, summary)
        });
        let rounds = rounds.iter().map(|(version, reports)| (version.0, score(*version, reports).0));
        Self { rounds: rounds.collect(), last }
    }

    /// Puts every peer's last evaluation into the run's record.
    pub fn complete(self, record: &mut RunRecord) {
        let Some((values, evaluation)) = self.last else { return };
        record.model.scores.extend(values);
        record.evaluation = Some(evaluation);
    }
}

/// How many updates of each node are in the gathered commits, and the last version of its server that has one.
pub(super) fn committed_updates(run: &std::path::Path, plan: &Plan) -> Vec<(u64, u64)> {
    let text =
        std::fs::read_to_string(run.join(hcddl_runtime::record::rundir::file::COMMITS)).unwrap_or_default();
    let mut counts = BTreeMap::from_iter(plan.nodes.iter().map(|node| (node.name.as_str(), (0, 0))));
    for [version, contributors] in hcddl_files::columns::read(&text, ["version", "contributors"]) {
        for name in contributors.split(';') {
            if let Some((count, last)) = counts.get_mut(name) {
                (*count, *last) = (*count + 1, version.parse().unwrap_or(*last));
            }
        }
    }
    plan.nodes.iter().map(|node| counts[node.name.as_str()]).collect()
}

/// The root began without them.
pub(super) fn add_late_sizes(plan: &Plan, record: &mut RunRecord) {
    let recorded = plan.learning.sites.iter().flat_map(|sites| &sites.recorded).flat_map(|all| &all.sites);
    for site in
        record.evaluation.iter_mut().flat_map(|all| &mut all.sites).filter(|site| site.train_samples == 0)
    {
        site.train_samples =
            recorded.clone().find(|own| own.name == site.name).map_or(0, |own| own.train.into());
    }
}

/// In a flat run a lost site's weight goes to all others, which users expect of a tree too.
pub(super) fn inherited_weight<T>(plan: &Plan, results: &[Option<T>]) -> Option<String> {
    plan.learning.sites.as_ref().filter(|_| !plan.extension().has_late_sites)?;
    let mut lost =
        plan.nodes.iter().zip(results).filter(|(node, result)| node.shard.is_some() && result.is_none());
    lost.find_map(|(node, _)| {
        let server = &plan.nodes[node.parent?.index()];
        let above = &plan.tiers[plan.nodes[server.parent?.index()].role.tier()?];
        (above.update != hcddl_domain::work::UpdateKind::Gradient && server.children.len() > 1).then(|| {
            format!(
                "{} kept its weight without {}, so its other sites counted for more",
                server.name, node.name
            )
        })
    })
}

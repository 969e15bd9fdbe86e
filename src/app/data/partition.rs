//! How a scenario partitions its dataset among the nodes.

use crate::app::{Context, Overrides, Scenario, session};
use hcddl_learn::data::Samples;
use hcddl_learn::split::Holdings;
use hcddl_plan::plan::Plan;
use hcddl_report::holdings::{By, Held, Node};
use std::collections::BTreeMap;

/// Partitions the dataset, and counts the samples of each node by class or owner.
pub fn count(
    cx: &Context<'_>,
    scenario: &Scenario,
    overrides: &Overrides,
    by: Option<By>,
) -> anyhow::Result<Held> {
    let session = session::load(scenario, overrides, cx)?;
    Ok(held(&session.plan, &session.holdings()?, by))
}

/// Counts what each node holds.
fn held(plan: &Plan, holdings: &Holdings, by: Option<By>) -> Held {
    let data = &holdings.data;
    let (by, group, names) = groups(&data.train, by);
    let node = |node: &hcddl_plan::plan::NodePlan| {
        let shard = &holdings.shards[node.shard? as usize];
        let mut counts = BTreeMap::new();
        for sample in shard {
            *counts.entry(group(*sample as usize)).or_insert(0) += 1;
        }
        Some(Node { name: node.name.to_string(), samples: shard.len(), counts })
    };
    Held {
        scenario: plan.name.clone(),
        partition: if plan.learning.sites.is_some() { "sites" } else { &plan.learning.partition.name }
            .to_owned(),
        by,
        names,
        nodes: plan.nodes.iter().filter_map(node).collect(),
        train: data.train.len(),
        validation: data.validation.as_ref().map(Samples::len),
        test: data.test.len(),
        look: data.look(&holdings.shards.iter().map(Vec::as_slice).collect::<Vec<_>>()),
    }
}

/// What samples are told apart by: the number of each one's group, and the names of the groups.
fn groups(samples: &Samples, by: Option<By>) -> (By, impl Fn(usize) -> u32, Vec<String>) {
    let classes = samples.classes().filter(|_| !matches!(by, Some(By::Owner)));
    let owners = samples.owners().filter(|_| !matches!(by, Some(By::Class)));
    let (by, names) = match (classes, owners) {
        (Some(_), _) => {
            let last = samples.largest_label().unwrap_or(0);
            (By::Class, (0..=last).map(|class| class.to_string()).collect())
        }
        (None, Some(owners)) => (By::Owner, owners.names.clone()),
        (None, None) => (By::Nothing, vec!["all".to_owned()]),
    };
    let group = move |sample: usize| match (classes, owners) {
        (Some(classes), _) => u32::from(classes[sample]),
        (None, Some(owners)) => owners.of[sample],
        (None, None) => 0,
    };
    (by, group, names)
}

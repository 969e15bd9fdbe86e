//! What a scenario would take from a site's files. It takes a run's own steps, behind a gate that only prints.

use super::withholds_fingerprints;
use crate::deploy::site::Policy;
use hcddl_domain::text::in_cell;
use hcddl_domain::{NodeId, OptionError};
use hcddl_learn::data::{DataSet, Request};
use hcddl_learn::disclosure::{Entry, Gate, Log, Statistic, Topic};
use hcddl_learn::limits::Refusal;
use hcddl_learn::sites::Detail;
use hcddl_learn::sites::{Site, SiteReader, Support, name_of};
use hcddl_plan::measure::evaluation::{clients, evaluates};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};

#[derive(Debug)]
struct Lines(Sender<String>);

impl Log for Lines {
    fn record(&self, entry: &Entry<'_>) -> std::io::Result<()> {
        let values = match entry.topic {
            // Hundreds of numbers would hide the names.
            Topic::Quantiles | Topic::WindowMoments => format!("{} means", entry.released),
            _ => (entry.values)().to_string(),
        };
        let parts = [
            (entry.released > 0).then_some(values),
            entry.least_support.map(|support| format!("support {support} or more")),
            (entry.withheld > 0).then(|| format!("{} withheld", entry.withheld)),
        ];
        let parts = Vec::from_iter(parts.into_iter().flatten()).join("; ");
        self.0
            .send(format!("{} of {}: {parts}", entry.topic.name(), entry.subject))
            .map_err(std::io::Error::other)
    }

    fn warn(&self, text: &str) {
        _ = self.0.send(format!("warning: {text}"));
    }
}

/// Returns a line for each statistic, and the refusal or error that would end the run.
pub fn preview(
    plan: &Plan,
    data: &Request,
    folder: &Path,
    policy: &Policy,
    registry: &Registry,
) -> (Vec<String>, Result<(), OptionError>) {
    let (lines, written) = channel();
    let limits = policy.limits_with(&Gate::logged(Arc::new(Lines(lines.clone()))));
    let rehearse = || {
        let node = clients(plan).next().unwrap_or(NodeId(0));
        policy.check(plan, &plan.deploy.settings, node, registry).map_err(Refusal::into_option_error)?;
        let reader = SiteReader::new(data, plan.seeds.data, plan.learning.shard_limit, registry)?
            .redacting()
            .within(Some(limits.clone()));
        let site = reader.open(folder)?;
        let summary = reader.needs_summaries().then(|| (name_of(folder), reader.summarise(&*site)));
        let alone = |error: OptionError| OptionError {
            message: format!("with this site alone, {}", error.message),
            ..error
        };
        let samples = reader
            .agree(summary.as_slice())
            .and_then(|schema| reader.load(&*site, &schema))
            .map_err(alone)?;
        _ = reader.describe(&name_of(folder), &samples, withholds_fingerprints(plan));
        if evaluates(plan, &registry.metrics) {
            scores(plan, &samples, &limits.gate);
        }
        _ = lines.send(updates(plan, node, &inputs(&*site, &samples), &limits.gate));
        policy.standing().into_iter().for_each(|text| _ = lines.send(format!("budget: {text}")));
        Ok(())
    };
    let result = rehearse();
    (written.try_iter().map(|line| in_cell(&line, usize::MAX)).collect(), result)
}

fn scores(plan: &Plan, data: &DataSet, gate: &Gate) {
    let support = Support::of(data);
    let has_classes = !data.names.classes.is_empty();
    let detailed =
        plan.evaluation.detailed.iter().copied().filter(|name| matches!(*name, "mae" | "r2") != has_classes);
    let metrics =
        Vec::from_iter(["loss"].into_iter().chain(has_classes.then_some("accuracy")).chain(detailed.clone()))
            .join(", ");
    let is_noisy = plan.privacy().site_scores.multiplier().is_some();
    let noise = if is_noisy { "noisy" } else { "exact" };
    let detail = |is_by_class| match is_by_class {
        _ if is_noisy => Detail::Noisy,
        true => Detail::ByClass,
        false => Detail::Sums,
    };
    let has_threshold = plan.extension().selection.threshold.is_some();
    let test = support.of_scores(false, detail(has_threshold || detailed.count() > 0));
    let validation = data
        .validation
        .as_ref()
        .map(|_| ("validation samples", support.of_scores(true, detail(has_threshold))));
    for (subject, support) in [("test samples", test)].into_iter().chain(validation) {
        gate.release_one(
            Topic::Scores,
            subject,
            Statistic::new(format!("{noise} sums for {metrics}"), support),
        );
    }
}

/// A column that seems constant here is still used if it varies at another site.
fn inputs(site: &dyn Site, data: &DataSet) -> String {
    let Some(schema) = data.table_schema() else {
        return "all training samples".to_owned();
    };
    let outputs = schema.label.iter().chain(schema.targets.iter().map(|target| &target.name));
    let names =
        schema.features.iter().map(|feature| &feature.name).chain(outputs).chain(site.offered_columns());
    format!("at most {}", Vec::from_iter(names.map(String::as_str).collect::<BTreeSet<_>>()).join(", "))
}

fn updates(plan: &Plan, node: NodeId, inputs: &str, gate: &Gate) -> String {
    let tier = plan.nodes[node.index()].parent.and_then(|parent| plan.nodes[parent.index()].role.tier());
    let masks = if tier.is_some_and(|tier| plan.tiers[tier].secure.is_some()) { "with" } else { "without" };
    let noise = match plan.learning.rule.privacy.map(|privacy| privacy.epsilon) {
        Some(Some(epsilon)) => format!("with DP-SGD up to epsilon {epsilon}"),
        Some(None) => "with DP-SGD and no budget".to_owned(),
        None if gate.forbids(Topic::Loss) => "without DP-SGD; without their losses".to_owned(),
        None => {
            format!("without DP-SGD; with the loss of each job that has a support of {}", gate.min_count())
        }
    };
    format!("model updates from {inputs}: {masks} secure aggregation; {noise}")
}

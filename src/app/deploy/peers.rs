//! The model and the scores of a deployed run without a server. Each peer has scored only its own model.

use crate::app::session::Session;
use anyhow::Context as _;
use hcddl_deploy::deploy::gather::Results;
use hcddl_domain::{NodeId, Params, Version};
use hcddl_learn::{Learner, safetensors};
use hcddl_plan::measure::evaluation::{OWN, is_score};
use hcddl_plan::measure::metrics::is_counter;
use hcddl_runtime::record::rundir::{file, file_name};
use hcddl_runtime::run::probe::mean;
use hcddl_runtime::run::scoring::Evaluator;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

fn write(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let written = path
        .parent()
        .map_or(Ok(()), std::fs::create_dir_all)
        .and_then(|()| hcddl_files::atomic::replace(path, bytes));
    written.with_context(|| format!("cannot write `{}`", path.display()))
}

/// Saves the mean of the peers' models, as a simulation does, and makes the run's scores those of the saved model.
pub(super) fn settle(
    dir: &Path,
    session: &Session<'_>,
    learner: Option<&Arc<dyn Learner>>,
    gathered: &mut Results,
) -> anyhow::Result<()> {
    let (plan, record, mut models) = (&session.plan, &mut gathered.record, BTreeMap::new());
    for ((node, result), id) in plan.nodes.iter().zip(&gathered.nodes).zip(0..) {
        let Some(result) = result else { continue };
        let path = dir.join("nodes").join(&node.name).join(format!("life{}", result.life)).join(file::MODEL);
        let values = learner.and_then(|learner| safetensors::load_trainable(&path, learner.as_ref()).ok());
        models.extend(values.map(|values| (NodeId(id), Params::new(values))));
        if plan.extension().saves_own_models
            && let Ok(bytes) = std::fs::read(&path)
        {
            let name = format!("{}/{}.safetensors", file::OWN_MODELS, file_name(&node.name));
            write(&dir.join(&name), &record.label_model(&name, &bytes).unwrap_or(bytes))?;
        }
    }
    let saved = learner.zip(mean(&models));
    if let Some((learner, model)) = &saved {
        write(
            &dir.join(file::MODEL),
            &safetensors::model_to_bytes(learner.as_ref(), model.values().unwrap_or_default())
                .map_err(anyhow::Error::msg)?,
        )?;
    }
    if record.value("loss").is_none() {
        return Ok(());
    }
    let is_headline = |name: &str| is_score(name) && (!name.contains('[') || name.starts_with("site_"));
    let rename = |(name, value): (String, f64)| {
        (if is_headline(&name) { format!("{OWN}{name}") } else { name }, value)
    };
    record.model.scores = std::mem::take(&mut record.model.scores).into_iter().map(rename).collect();
    let scored = match saved {
        // The saved model is then the first peer's, and every peer has the whole test set.
        None if plan.learning.sites.is_none() => gathered
            .nodes
            .iter()
            .flatten()
            .next()
            .map(|first| (first.metrics.clone(), first.evaluation.clone())),
        // Exact scores would be outside the epsilon.
        Some((learner, model)) if plan.privacy().site_scores.multiplier().is_none() => {
            let with_samples =
                if plan.reads_local_data() { session.learner().ok() } else { Some(Arc::clone(learner)) };
            with_samples.map(|learner| {
                Evaluator::new(plan, &learner).score(plan, Version(record.totals.commits), &model)
            })
        }
        _ => None,
    };
    if let Some((scores, mut details)) = scored {
        record.model.scores.extend(scores.into_iter().filter(|(name, _)| !is_counter(name)));
        if let Some(own) = record.evaluation.take() {
            details.get_or_insert_default().keep_from(own);
        }
        record.evaluation = details;
    } else {
        record.evaluation.get_or_insert_default().are_own_models = true;
    }
    Ok(())
}

//! What the nodes of a run reported, as a run directory has it.

use crate::app::{Context, Overrides, initial_score, session};
use anyhow::Context as _;
use hcddl_deploy::deploy::gather::{self, Results};
use hcddl_deploy::deploy::result::NodeResult;
use hcddl_deploy::deploy::{block, interim, node_file};
use hcddl_plan::measure::record::RunRecord;
use hcddl_runtime::record::rundir::file;
use std::path::Path;

/// Writes metrics.csv, commits.csv, summary.json, results.txt and the model of a fetched run.
pub fn gather(dir: &Path, cx: &Context<'_>) -> anyhow::Result<Results> {
    gather_so_far(dir, false, cx)
}

/// As [`gather()`], for a run that may still be running.
pub fn gather_so_far(dir: &Path, is_running: bool, cx: &Context<'_>) -> anyhow::Result<Results> {
    let session = session::of_run(dir, &Overrides::default(), cx)?;
    // The digest of several peers' models needs to know their tensors, and what a process that was killed has spent of its samples'
    // privacy how many it has.
    let plan = &session.plan;
    let needs_model = (plan.peers.is_some() || plan.learning.rule.privacy.is_some())
        && plan.deploy.settings.data_on_device.is_none();
    let learner = match session.learner_without_samples()? {
        None if needs_model => Some(session.learner()?),
        learner => learner,
    };
    let mut gathered = gather::collect(dir, &session.plan, learner.as_deref(), is_running)?;
    interim::complete(dir, plan, &mut gathered, is_running, || {
        learner.clone().or_else(|| session.learner().ok())
    })?;
    if plan.peers.is_some() && !is_running {
        super::peers::settle(dir, &session, learner.as_ref(), &mut gathered)?;
    }
    if let Some(learner) = learner.as_deref().filter(|_| plan.extension().has_late_sites) {
        describe_models(dir, learner)?;
    }
    label_models(dir, &gathered.record)?;
    if !is_running {
        write_series(dir, &session, &mut gathered.record)?;
        if gathered.record.trial.is_none()
            && plan.learning.data.options.get("anomalies") == Some(&true.into())
        {
            cx.note("detector", "it was not tried on planted faults, which needs its test rows here; `hcddl sim` on a copy of them shows what it finds");
        }
    }
    note_generators(&gathered, cx);
    crate::app::diagnosis::of_deployment(cx, dir, plan);
    // The data may be on the devices only.
    let classes = || learner.or_else(|| session.learner().ok())?.classes();
    gathered.record.conclude(plan, false, classes);
    gathered.record.replace_scenario_warnings(session.first_warnings(None));
    gathered.record.initial_score = initial_score::read(dir, plan, &gathered.record);
    crate::app::model::write_names(dir).context("cannot write names.json")?;
    let summary = hcddl_files::json(&gathered.record.stored());
    for (name, text) in
        [(file::SUMMARY, summary), ("results.txt", block::results_text(&gathered.clone().into()))]
    {
        let path = dir.join(name);
        hcddl_files::atomic::replace(&path, text.as_bytes())
            .with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    Ok(gathered)
}

/// The names of the root's models in a run directory.
fn model_files(dir: &Path) -> anyhow::Result<Vec<String>> {
    let entries = std::fs::read_dir(dir).with_context(|| format!("cannot read `{}`", dir.display()))?;
    let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    Ok(names
        .filter(|name| [file::MODEL, file::BEST].contains(&name.as_str()) || file::is_further_model(name))
        .collect())
}

/// The root began without the scales of late sites.
fn describe_models(dir: &Path, learner: &dyn hcddl_learn::Learner) -> anyhow::Result<()> {
    use hcddl_learn::safetensors::{load_trainable, model_to_bytes};
    for name in model_files(dir)? {
        let path = &dir.join(name);
        let bytes = load_trainable(path, learner)
            .and_then(|values| model_to_bytes(learner, &values))
            .map_err(anyhow::Error::msg)?;
        hcddl_files::atomic::replace(path, &bytes)
            .with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    Ok(())
}

/// No node knows the epsilon of the whole run.
fn label_models(dir: &Path, record: &RunRecord) -> anyhow::Result<()> {
    for name in &model_files(dir)? {
        let path = dir.join(name);
        if let Some(bytes) = std::fs::read(&path).ok().and_then(|bytes| record.label_model(name, &bytes)) {
            hcddl_files::atomic::replace(&path, &bytes)
                .with_context(|| format!("cannot write `{}`", path.display()))?;
        }
    }
    Ok(())
}

fn note_generators(gathered: &Results, cx: &Context<'_>) {
    let secret =
        gathered.nodes.iter().flatten().filter_map(|node| node.metrics.get(NodeResult::SECRET_GENERATORS));
    let text = match secret.copied().reduce(f64::min) {
        None => return,
        Some(1.0) => "keyed by each device's operating system, so the run cannot be repeated",
        Some(_) => {
            "seeded, so any noise that your code adds can be drawn again; `deploy.noise: secret` prevents that"
        }
    };
    cx.note("random generators", text);
}

/// Frees the directory of a run that could not be started for another try, unless a node has said something.
///
/// The directory itself stays: it may be the user's.
pub fn clear_unless_begun(dir: &Path) -> std::io::Result<()> {
    let nodes = std::fs::read_dir(dir.join("nodes")).into_iter().flatten().flatten();
    if nodes.into_iter().any(|node| node.path().join(node_file::LOG).is_file()) {
        return Ok(());
    }
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() { std::fs::remove_dir_all(path)? } else { std::fs::remove_file(path)? }
    }
    Ok(())
}

/// The figure of a log needs its rows, so there is none if these stay on the hosts.
fn write_series(dir: &Path, session: &session::Session<'_>, record: &mut RunRecord) -> anyhow::Result<()> {
    let mut text = || {
        record.evaluation.as_ref()?.quantile.filter(|_| !session.plan.deploy.settings.has_data_on_hosts())?;
        let learner =
            session.learner().ok().filter(|learner| session.check_inputs(Some(learner.as_ref())).is_ok())?;
        let model =
            hcddl_learn::safetensors::load_trainable(&dir.join(file::MODEL), learner.as_ref()).ok()?;
        hcddl_report::run::series::add_trial(learner.as_ref(), &model, record);
        hcddl_report::run::series::csv(learner.as_ref(), &model, record)
    };
    text()
        .map_or(Ok(()), |text| hcddl_files::atomic::replace(&dir.join(file::SERIES), text.as_bytes()))
        .context("cannot write series.csv")
}

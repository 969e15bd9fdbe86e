//! Finds and loads the model of a run.

use crate::app::{Context, Overrides, Usage, session};
use hcddl_learn::description::Description;
use hcddl_learn::model::pretrained;
use hcddl_learn::saved::{self, SavedModel};
use hcddl_runtime::record::rundir::file;
use std::path::{Path, PathBuf};

/// The final model of a run directory, or the file itself.
pub(super) fn path(run_or_model: &Path) -> PathBuf {
    if run_or_model.is_dir() { run_or_model.join(file::MODEL) } else { run_or_model.to_owned() }
}

/// `base` is where a pretrained model's base is now.
pub(super) fn load(cx: &Context<'_>, run_or_model: &Path, base: Option<&Path>) -> Result<SavedModel, Usage> {
    let path = path(run_or_model);
    let fail = |problem: &dyn std::fmt::Display| Usage(format!("`{}` {problem}", path.display()));
    let bytes = std::fs::read(&path).map_err(|error| {
        fail(&format!("cannot be read: {error}; name a model file or a finished run (studies and timing-only runs save no model)"))
    })?;
    let mut description = match saved::description(&bytes).map_err(|error| fail(&error))? {
        Some(description) => description,
        None => rebuild(cx, &path).map_err(|error| fail(&format!("holds only weights, and {error:#}")))?,
    };
    // The file names a folder of the controller, or a hub that a site may not reach.
    let kept = std::path::absolute(path.with_file_name(hcddl_deploy::deploy::site::Journal::BASE)).ok();
    let kept = kept.filter(|kept| kept.is_dir() && pretrained::is_named(&description.model));
    if let Some(base) = base.or(kept.as_deref()) {
        if !pretrained::is_named(&description.model) {
            return Err(fail(&"has no pretrained base; remove --base"));
        }
        description.model.options["from"] = base.to_string_lossy().into();
        description.model.options.shift_remove("revision");
    }
    let model = SavedModel::new(description, &bytes, &cx.registry.learn).map_err(|error| fail(&error))?;
    if model.network.layers().any(|layer| layer.mixes_samples()) && model.network.statistics().is_empty() {
        cx.warn("the model keeps no running statistics, so a prediction depends on the other samples of its batch");
    }
    Ok(model)
}

/// Derives the description of a model of 0.1.0 from the scenario and the data of its run.
fn rebuild(cx: &Context<'_>, model: &Path) -> anyhow::Result<Description> {
    use anyhow::Context as _;
    let model = std::path::absolute(model)?;
    // A node's own model is stored in nodes/NAME/lifeN.
    let dir = model.ancestors().skip(1).take(4).find(|dir| dir.join(file::PLAN).is_file());
    let dir = dir.context("no plan.yml is beside it; for a model of hcddl 0.1.0, name its run directory")?;
    let custom = "prediction needs a run with `model` and `dataset`; load the weights of a custom learner in its own framework";
    let session = session::of_run(dir, &Overrides::default(), cx).context(custom)?;
    let learner = session.learner().context("its preprocessing needs the run's training data")?;
    session.check_inputs(Some(learner.as_ref()))?;
    let description = learner.capabilities().description.cloned().context(custom)?;
    cx.warn("the model file holds only weights: classes and preprocessing come from the training data, which must be unchanged");
    Ok(description)
}

/// Writes names.json of a deployed run from its model, because the data may be on the devices only.
pub(super) fn write_names(dir: &Path) -> std::io::Result<()> {
    let description = std::fs::read(path(dir)).ok().and_then(|bytes| saved::description(&bytes).ok()?);
    match description.map(|description| description.signature.names).filter(|names| !names.is_empty()) {
        Some(names) => {
            hcddl_files::atomic::replace(&dir.join(file::NAMES), hcddl_files::json(&names).as_bytes())
        }
        None => Ok(()),
    }
}

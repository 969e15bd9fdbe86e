//! `report`, `compare`, `export` and `predict` read what a run wrote.

use super::Case;
use super::data::NEW_SAMPLES;
use anyhow::{Context as _, Result, bail, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, ExportFormat, ExportOptions, PredictOptions, ReportOptions, SimulatedRun};
use hcddl::node::Reason;
use hcddl::report::compare;
use hcddl::report::read::Source;
use std::path::Path;

pub fn check(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    read_back(case, &run.dir)?;
    Ok(true)
}

/// Also compares the run in `dir` with the case's simulation.
pub fn read_back(case: &Case<'_>, dir: &Path) -> Result<()> {
    let registry = Registry::default();
    let cx = Context::new(&registry);
    app::report(&cx, &ReportOptions::new(dir)).context("report")?;
    let (Source::Run(run), Source::Run(simulated)) = (Source::read(dir)?, Source::read(&case.path("run"))?)
    else {
        bail!("a run is read as a study");
    };
    compare::runs(&run, &simulated).context("compare")?;
    let export = |from: &Path, format| {
        let mut options = ExportOptions::new(from, format);
        options.out = Some(case.path("exported"));
        app::export(&cx, &options).with_context(|| format!("export as {format:?}"))
    };
    for format in [ExportFormat::Jsonl, ExportFormat::Parquet, ExportFormat::Tensorboard] {
        export(dir, format)?;
    }
    // A model that has diverged is rightly refused.
    let last = (!matches!(run.summary.reason, Reason::Failed(_))).then_some("model.safetensors");
    for name in last.into_iter().chain(run.summary.best.as_ref().map(|_| "best.safetensors")) {
        let file = std::fs::read(dir.join(name))?;
        for terms in run.summary.privacy.values() {
            ensure!(
                String::from_utf8_lossy(&file).contains(&terms.neighbouring_relation),
                "{name} lacks its epsilon"
            );
        }
        // A language model generates text instead.
        if case.input.is_empty() {
            continue;
        }
        export(&dir.join(name), ExportFormat::Onnx)?;
        let onnx = std::fs::read(case.path("exported").join(name).with_extension("onnx"))?;
        ensure!(
            String::from_utf8_lossy(&onnx).contains("neighbouring_relation")
                != run.summary.privacy.is_empty()
        );
        let options = PredictOptions::new(dir.join(name), case.path(case.input));
        let rows = match app::predict(&cx, &options) {
            // `not_finite: skip` lets a diverged run finish.
            Err(error)
                if case.features.contains(&"huge learning rate")
                    && error.to_string().contains("not finite") =>
            {
                continue;
            }
            predicted => predicted.with_context(|| format!("predict with {name}"))?.rows(),
        };
        ensure!(rows == NEW_SAMPLES, "{rows} predictions for {NEW_SAMPLES} samples");
    }
    Ok(())
}

//! The printed loss of a pretrained model is that of its export.

use super::Case;
use anyhow::{Context as _, Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, ExportFormat, ExportOptions, Scenario, SimulateOptions, SimulatedRun};
use serde_json::{Value, json};
use std::fs;

/// Alpaca's records, whose answers also serve as classes. Every site has the same, so all score the same rows.
pub fn records() -> String {
    let record = |i: usize| json!({"day": i, "home": i % 9, "instruction": "sees a ".repeat(i % 3) + ["the", "bird"][i % 2], "output": (["cat", "dog", "fox"][i % 3])});
    (0..18).map(record).collect::<Value>().to_string()
}

pub fn exported(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    if run.summary.reason.problem().is_some() {
        return Ok(false);
    }
    let (registry, folder) = (Registry::default(), run.dir.join("hf"));
    let cx = Context::new(&registry);
    app::export(&cx, &ExportOptions::new(&run.dir, ExportFormat::Hf))?;
    let has_epsilon = String::from_utf8_lossy(&fs::read(folder.join("model.safetensors"))?)
        .contains("neighbouring_relation");
    ensure!(
        has_epsilon != run.summary.privacy.is_empty(),
        "the export and the run disagree about an epsilon"
    );
    // The layer that pools is refused as a start for training, but this run only evaluates.
    fs::write(
        folder.join("config.json"),
        fs::read_to_string(folder.join("config.json"))?.replace("hcddl_mean_layer", "other"),
    )?;
    let mut options = SimulateOptions::new(Scenario::file(case.path("scenario.yml")));
    options.overrides.sets =
        ["topology=flat(1)", "model=pretrained(run/hf)", "training.max_time=1ns"].map(str::to_owned).into();
    options.overrides.sets.extend(case.sets.iter().find(|set| set.starts_with("dataset=")).cloned());
    (options.out, options.threads) = (Some(case.path("of-export")), 1);
    let (printed, found) =
        run.summary.loss.zip(app::simulate(&cx, &options)?.runs[0].summary.loss).context("no loss")?;
    // The export has the rounded weights, but does not round activations.
    let tolerance = if case.features.contains(&"quantised base") { 0.02 } else { 1e-4 };
    ensure!((printed - found).abs() < tolerance * printed.max(1.0), "printed {printed}, exported {found}");
    Ok(true)
}

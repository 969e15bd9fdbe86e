//! The record, its sentence, a study and `predict` agree on the objective. `python/tests/test_objective.py` draws further tasks
//! and users' own metrics, and reads the report too.

use super::Case;
use super::predictions::has_table_model;
use anyhow::{Context as _, Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, PredictOptions, SimulatedRun};
use hcddl::measure::score::text;
use serde_json::Value;
use std::fs;

pub fn check(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let stored: Value = fs::read_to_string(run.dir.join("summary.json"))?.parse()?;
    if !stored["loss"].is_number() {
        return Ok(false);
    }
    let name = stored["result"]["objective"]["metric"].as_str().context("no objective")?;
    let Some(score) = stored["metrics"][name].as_f64() else { return Ok(false) };
    ensure!(stored["result"]["score"] == score);
    ensure!(stored["result"]["text"].to_string().contains(&format!(" {name} {}", text(score))));
    // The invariant before this one leaves a study for some seeds. Its first run is this one.
    let table = fs::read_to_string(case.path("study/runs.csv")).unwrap_or_default();
    if let Some(row) = hcddl::files::columns::read(&table, ["result.objective", "result.score"]).next() {
        ensure!(row == [name, &score.to_string()], "the study has {row:?}, the run {name} {score}");
    }
    let sets = case.sets.concat();
    let has_the_rows = sets.contains("test: test.csv")
        && !sets.contains("test_share: 0")
        && !case.features.contains(&"sites");
    if has_table_model(case, run) && has_the_rows && ["accuracy", "auroc", "mae"].contains(&name) {
        let options = PredictOptions::new(&run.dir, case.path("test.csv"));
        let own = app::predict(&Context::new(&Registry::default()), &options)?.scores.context("no scores")?;
        ensure!(
            own.objective == name && (own.values[name] - score).abs() < 1e-3 * score.max(1.0),
            "{own} against {score}"
        );
    }
    Ok(true)
}

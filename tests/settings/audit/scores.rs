//! Every printed score is that of the saved model.

use super::Case;
use super::predictions::has_table_model;
use super::reference::{self, Sample, Score, Scores, exact, mean};
use crate::settings::effects::matches;
use anyhow::{Context as _, Result, bail, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, PredictOptions, SimulatedRun};
use hcddl::measure::outcome::Summary;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Metrics of the run, not of a model. A metric in neither list must be computed here, so a new score cannot go unchecked.
pub const COUNTERS: &str = "epsilon* | *_s | *_s[* | updates_* | commits_after_target | pauses | skipped_* | bytes | train_loss | \
    failed_jobs | resends | rounds_repeated | *_updates | unknown_versions";
/// These need rows that the run held out by itself, or other models than the saved one.
const WITHOUT_PREDICTIONS: &str = "val_* | decision_threshold | *_noise_std* | own_* | *[peer* | *_min | *_mean | *_max | client_* | bytes_per_point";

/// The names and standard deviations of a regression's targets, from the header of its model file.
fn targets(dir: &Path) -> Result<Vec<Value>> {
    let bytes = fs::read(dir.join("model.safetensors"))?;
    let header: Value =
        serde_json::from_slice(&bytes[8..][..u64::from_le_bytes(bytes[..8].try_into()?) as usize])?;
    let model: Value = header["__metadata__"]["hcddl"].as_str().context("no description")?.parse()?;
    Ok(model["signature"]["preprocessing"]["table"]["targets"].as_array().cloned().unwrap_or_default())
}

fn samples(case: &Case<'_>, dir: &Path, file: &str) -> Result<Vec<Sample>> {
    let table =
        app::predict(&Context::new(&Registry::default()), &PredictOptions::new(dir, case.path(file)))?;
    let text = fs::read_to_string(case.path(file))?;
    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split(',').collect()).collect();
    let cell = |row: usize, name: &str| rows[row + 1][rows[0].iter().position(|it| *it == name).unwrap()];
    let class =
        |name: &str| table.numbers.iter().position(|it| it.0 == format!("probability_{name}")).unwrap();
    let label = if case.sets.concat().contains("label: tame") { "tame" } else { "kind" };
    let targets = targets(dir)?;
    let sample = |row: usize| {
        let numbers = table.numbers.iter().map(|(_, column)| column[row]);
        if let Some((_, predicted)) = table.text.iter().find(|(name, _)| name == "prediction") {
            let truth = class(cell(row, label));
            return Sample::Class {
                truth,
                predicted: class(&predicted[row]),
                probabilities: numbers.collect(),
            };
        }
        let triple = |(target, predicted): (&Value, f64)| {
            [
                cell(row, target["name"].as_str().unwrap()).parse().unwrap(),
                predicted,
                target["std"].as_f64().unwrap(),
            ]
        };
        Sample::Numbers(targets.iter().zip(numbers).map(triple).collect())
    };
    Ok((0..table.rows()).map(sample).collect())
}

fn add_site(scores: &mut Scores, site: &str, samples: &[Sample]) {
    for (metric, score) in reference::scores(samples).into_iter().filter(|(_, score)| !score.value.is_nan()) {
        scores.insert(format!("site_{metric}[{site}]"), score);
        let worse = if matches("loss | mae", &metric) { f64::max } else { f64::min };
        let worst = scores.entry(format!("worst_site_{metric}")).or_insert(score);
        *worst =
            Score { value: worse(worst.value, score.value), tolerance: worst.tolerance.max(score.tolerance) };
    }
}

/// The rows of the sites that answered, and the scores of single sites.
fn of_sites(case: &Case<'_>, dir: &Path, summary: &Summary) -> Result<(Vec<Sample>, Scores)> {
    let missing = &summary.evaluation.as_ref().context("no details")?.missing;
    ensure!(missing.is_empty() || case.has_faults(), "{missing:?} did not answer");
    let has_own_models =
        case.features.contains(&"peers") || matches("*ditto* | *fedper*", &case.sets.concat());
    let mut all = Vec::new();
    let mut scores = Scores::new();
    let mut of_clients = [("accuracy", Vec::new()), ("loss", Vec::new())];
    for site in 0..6 {
        let own = samples(case, dir, &format!("sites/site{site}/test.csv"))?;
        add_site(&mut scores, &format!("site{site}"), &own);
        for (metric, values) in of_clients.iter_mut().filter(|_| !has_own_models) {
            if let Some(score) = scores.get(&format!("site_{metric}[site{site}]")).copied() {
                scores.insert(format!("client_{metric}[worker{}]", site + 1), score);
                values.push(score.value);
                scores.insert(format!("client_{metric}_mean"), exact(mean(values.clone())));
            }
        }
        if !missing.contains(&format!("site{site}")) {
            all.extend(own);
        }
    }
    Ok((all, scores))
}

/// Returns whether the comparison would have told the model from a constant prediction.
fn compare(case: &Case<'_>, dir: &Path, summary: &Summary) -> Result<bool> {
    let sets = case.sets.concat();
    if !sets.contains("test: test.csv") || sets.contains("test_share: 0") {
        return Ok(false);
    }
    let (samples, mut expected) = match case.features.contains(&"sites") {
        true => of_sites(case, dir, summary)?,
        false => (samples(case, dir, "test.csv")?, Scores::new()),
    };
    if sets.contains("partition=natural") && expected.is_empty() {
        let text = fs::read_to_string(case.path("test.csv"))?;
        for owner in (0..6).map(|vet| format!("v{vet}")) {
            let own = samples.iter().zip(text.lines().skip(1)).filter(|(_, line)| line.contains(&owner));
            add_site(&mut expected, &owner, &own.map(|(sample, _)| sample.clone()).collect::<Vec<_>>());
        }
    }
    expected.extend(reference::scores(&samples));
    let trivial = reference::trivial_scores(&samples);
    let details = summary.evaluation.clone().unwrap_or_default();
    let mut is_sharp = false;
    // Of noisy scores only the accuracy is unclipped and has a known deviation.
    for (name, printed) in summary.metrics.iter().filter(|(name, _)| !details.is_noisy || *name == "accuracy")
    {
        let Score { value, tolerance } = match expected.get(name) {
            Some(score) => *score,
            None if matches(COUNTERS, name) || matches(WITHOUT_PREDICTIONS, name) => continue,
            None => bail!("the reference does not know `{name}`"),
        };
        let tolerance = tolerance + 5.0 * summary.metrics.get("accuracy_noise_std").unwrap_or(&0.0);
        ensure!((value - printed).abs() <= tolerance, "{name}: printed {printed}, predicted {value}");
        is_sharp |= trivial.get(name).is_some_and(|trivial| (trivial.value - value).abs() > 2.0 * tolerance);
    }
    if !(details.confusion_matrix.is_empty() || details.is_noisy || details.are_own_models) {
        ensure!(details.confusion_matrix == reference::confusion_matrix(&samples, details.classes.len()));
    }
    ensure!(summary.accuracy.as_ref() == summary.metrics.get("accuracy"));
    ensure!(summary.loss.as_ref() == summary.metrics.get("loss"));
    Ok(is_sharp)
}

pub fn simulated(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    Ok(has_table_model(case, run) && compare(case, &run.dir, &run.summary)?)
}

pub fn deployed(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let Ok(summary) = fs::read(case.path("deployed/summary.json")) else { return Ok(false) };
    Ok(has_table_model(case, run)
        && compare(case, &case.path("deployed"), &serde_json::from_slice(&summary)?)?)
}

/// Ties the scores that no prediction gives to the others: all stand in one row of metrics.csv.
pub fn of_one_version(_: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let text = fs::read_to_string(run.dir.join("metrics.csv"))?;
    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split(',').collect()).collect();
    let Some((header, rows)) = rows.split_first() else { return Ok(false) };
    let differences = |row: &Vec<&str>| -> Vec<&str> {
        let cells = header.iter().zip(row).filter(|(name, _)| !matches(COUNTERS, name));
        let printed = |name: &str| run.summary.metrics.get(name).filter(|value| value.is_finite());
        let differs = |name, cell: &str| printed(name).is_some_and(|value| cell.parse() != Ok(*value));
        cells.filter(|(name, cell)| differs(**name, cell)).map(|(name, _)| *name).collect()
    };
    let fewest = rows.iter().map(differences).min_by_key(Vec::len).unwrap_or_default();
    ensure!(fewest.is_empty(), "{fewest:?} are of another version than the rest");
    Ok(rows.len() > 1)
}

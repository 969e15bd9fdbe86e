//! The printed score is that of the saved model, which reads each row by itself and each column by name.

use super::Case;
use anyhow::{Context as _, Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, PredictOptions, Scenario, SimulateOptions, SimulatedRun};
use hcddl::measure::outcome::Summary;
use std::fs;
use std::path::Path;

/// A row's class, if it has one, and its numbers.
type Row = (Option<String>, Vec<f64>);

fn predict(model: &Path, input: &Path) -> Result<Vec<Row>> {
    let table = app::predict(&Context::new(&Registry::default()), &PredictOptions::new(model, input))?;
    let classes = table.text.iter().find(|(name, _)| name == "prediction");
    let row = |at: usize| {
        (classes.map(|(_, all)| all[at].clone()), table.numbers.iter().map(|(_, all)| all[at]).collect())
    };
    Ok((0..table.rows()).map(row).collect())
}

fn has_table_model(case: &Case<'_>, run: &SimulatedRun) -> bool {
    case.input.ends_with("new.csv")
        && run.summary.reason.problem().is_none()
        && !case.features.contains(&"huge learning rate")
}

pub fn headline(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    Ok(has_table_model(case, run) && is_predicted(case, &run.dir, &run.summary)?)
}

pub fn deployed_headline(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let Ok(summary) = fs::read(case.path("deployed/summary.json")) else { return Ok(false) };
    Ok(has_table_model(case, run)
        && is_predicted(case, &case.path("deployed"), &serde_json::from_slice(&summary)?)?)
}

fn is_predicted(case: &Case<'_>, dir: &Path, summary: &Summary) -> Result<bool> {
    let (sets, has_sites) = (case.sets.join(" "), case.features.contains(&"sites"));
    // A site that is lost reports nothing.
    if !sets.contains("test: test.csv") || has_sites && case.has_faults() {
        return Ok(false);
    }
    let is_noisy =
        has_sites && !summary.privacy.is_empty() && !sets.contains("evaluation.noise_multiplier=0");
    let (column, printed) = match summary.accuracy {
        Some(accuracy) => (if sets.contains("label: tame") { 6 } else { 8 }, Some(accuracy)),
        None => {
            (2, summary.metrics.get("mae").copied().filter(|_| !is_noisy && !sets.contains("[mass, tail]")))
        }
    };
    let Some(printed) = printed else { return Ok(false) };
    let mut scores = Vec::new();
    for site in 0..if has_sites { 6 } else { 1 } {
        let file =
            case.path(&if has_sites { format!("sites/site{site}/test.csv") } else { "test.csv".to_owned() });
        for (line, (class, numbers)) in fs::read_to_string(&file)?.lines().skip(1).zip(predict(dir, &file)?) {
            let truth = line.split(',').nth(column).context("a short row")?;
            scores.push(match class {
                Some(class) => f64::from(class == truth),
                None => (numbers[0] - truth.parse::<f64>()?).abs(),
            });
        }
    }
    let score = scores.iter().sum::<f64>() / scores.len() as f64;
    let noise = summary.metrics.get("accuracy_noise_std").unwrap_or(&0.0);
    ensure!(
        (score - printed).abs() < 1e-4 * printed.max(1.0) + 5.0 * noise,
        "printed {printed}, predicted {score}"
    );
    Ok(true)
}

pub fn rows_alone(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    if !has_table_model(case, run) {
        return Ok(false);
    }
    let (text, file) = (fs::read_to_string(case.path(case.input))?, case.path("moved.csv"));
    let mut expected = predict(&run.dir, &case.path(case.input))?;
    let mut lines: Vec<String> =
        text.lines().map(|line| line.rsplit(',').collect::<Vec<_>>().join(",")).collect();
    lines[1..].reverse();
    expected.reverse();
    fs::write(&file, lines.join("\n"))?;
    ensure!(predict(&run.dir, &file)? == expected, "the order of rows or columns matters");
    for (line, expected) in lines[1..].iter().zip(expected) {
        fs::write(&file, format!("{}\n{line}\n", lines[0]))?;
        ensure!(predict(&run.dir, &file)? == [expected], "`{line}` differs alone");
    }
    Ok(true)
}

/// Another seed splits and scales differently, and a run that ends at once saves its version 0.
pub fn continued(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    if !has_table_model(case, run) {
        return Ok(false);
    }
    let mut options = SimulateOptions::new(Scenario::file(case.path("scenario.yml")));
    (options.overrides, options.out, options.threads) = (case.overrides(), Some(case.path("continued")), 1);
    let from = format!("training.init_from={}", run.dir.display());
    options.overrides.sets.extend([
        from,
        format!("seed={}", case.seed + 1),
        "training.max_time=1ns".to_owned(),
    ]);
    let next = match app::simulate(&Context::new(&Registry::default()), &options) {
        // Under privacy each group is placed at random, so another seed may leave a worker without any.
        Err(error) if !run.summary.privacy.is_empty() && error.to_string().contains("holds no samples") => {
            return Ok(false);
        }
        next => next?.runs.remove(0),
    };
    let input = case.path(case.input);
    for ((_, old), (_, new)) in predict(&run.dir, &input)?.iter().zip(predict(&next.dir, &input)?) {
        ensure!(
            old.iter().zip(&new).all(|(old, new)| (old - new).abs() < 1e-4 || old.is_nan() && new.is_nan()),
            "{old:?} became {new:?}"
        );
    }
    Ok(true)
}

//! The saved model reads each row by itself and each column by name.

use super::Case;
use anyhow::{Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, PredictOptions, Scenario, SimulateOptions, SimulatedRun};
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

pub fn has_table_model(case: &Case<'_>, run: &SimulatedRun) -> bool {
    case.input.ends_with("new.csv") && run.summary.reason.problem().is_none() && !case.is_unstable()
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
    for (line, expected) in lines[1..].iter().zip(expected).step_by(hcddl_domain::sweep::size(6, 1)) {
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
    let lacks_rows = |error: String| error.contains("holds no samples") || error.contains("takes 0 of");
    let next = match app::simulate(&Context::new(&Registry::default()), &options) {
        // Under privacy each group is placed at random, so another seed may leave a worker or a split without any.
        Err(error) if !run.summary.privacy.is_empty() && lacks_rows(error.to_string()) => {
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

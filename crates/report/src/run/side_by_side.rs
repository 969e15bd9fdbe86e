//! Several runs in the same figures.

use super::super::figure::{Axis, Key, Mark, Panel, Plot, Quantity};
use super::super::page::{Part, Section};
use super::super::read::Run;
use hcddl_domain::error::UserError;

/// Runs that lines can tell apart.
const RUNS: usize = 8;

/// A part that shows runs together; `None` for less than two.
///
/// # Errors
/// [`UserError`] when a file of a run is damaged.
pub fn together(runs: &[&Run]) -> Result<Option<Part>, UserError> {
    if runs.len() < 2 {
        return Ok(None);
    }
    let names = names(runs);
    let time = if runs.iter().any(|run| run.deployed) { "time" } else { "virtual time" };
    let mut section = Section::new("Curves and results");
    let mut panels = Vec::new();
    let records = Vec::from_iter(runs.iter().map(|run| run.record()));
    let shown = crate::scores::leading(&Vec::from_iter(&records));
    let scores = Vec::from_iter(shown.iter().map(|(name, _)| name.as_str()));
    for (y, quantity) in &shown {
        let mut marks = Vec::new();
        for (series, run) in runs.iter().take(RUNS).enumerate() {
            marks.push(Mark::Line(series, run.curve("virtual_time_s", y)?));
        }
        if marks.iter().any(|mark| matches!(mark, Mark::Line(_, points) if !points.is_empty())) {
            let x = Axis::from_zero(time, Quantity::Seconds);
            let y = Axis { log: y == "loss", ..Axis::fitted(y, *quantity) };
            panels.push(Panel { title: String::new(), x, y, marks });
        }
    }
    if !panels.is_empty() {
        let keys = names.iter().take(RUNS).cloned().enumerate().map(|(series, label)| Key { series, label });
        let title = format!("{} of several runs", scores.join(" and "));
        let columns = panels.len();
        let drawing = Plot { title, panels, columns, keys: keys.collect(), height: 250.0 }.draw();
        let more = if runs.len() > RUNS {
            format!(" The first {RUNS} of {} runs.", runs.len())
        } else {
            String::new()
        };
        section.figure(
            "side-by-side",
            drawing,
            format!("Test {} of the runs against {time}.{more}", scores.join(" and ")),
        );
    }
    let rows = runs.iter().zip(&names).zip(&records).map(|((run, name), record)| {
        let summary = &run.summary;
        let known = |value: Option<f64>, quantity: Quantity| quantity.text(value.unwrap_or(f64::NAN));
        let scores = shown.iter().map(|(metric, quantity)| known(record.value(metric), *quantity));
        let costs = [
            known(record.time_s, Quantity::Seconds),
            Quantity::Count.text(summary.commits as f64),
            Quantity::Bytes.text((summary.bytes_up + summary.bytes_down) as f64),
            Quantity::Joules.text(summary.energy_j),
        ];
        [name.clone()].into_iter().chain(scores).chain(costs).collect()
    });
    let header = [&["run"], &scores[..], &[time, "commits", "traffic", "energy"]].concat();
    section.table(
        "Final results. Differences between single runs may be due to chance; use a study to compare across seeds.",
        &header,
        1,
        rows.collect(),
    );
    Ok(Some(Part { title: "Side by side".to_owned(), about: String::new(), sections: vec![section] }))
}

/// Names of runs; with their directories where several have the same.
fn names(runs: &[&Run]) -> Vec<String> {
    let same = |name: &str| runs.iter().filter(|run| run.summary.name == name).count() > 1;
    let of = |run: &&Run| {
        let dir = run.dir.file_name().map_or(String::new(), |name| name.to_string_lossy().into_owned());
        if same(&run.summary.name) {
            format!("{} ({dir})", run.summary.name)
        } else {
            run.summary.name.clone()
        }
    };
    let marked =
        |run: &&Run| run.unfinished().map_or_else(|| of(run), |state| format!("{} ({state})", of(run)));
    runs.iter().map(marked).collect()
}

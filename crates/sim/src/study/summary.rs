//! The final table: how the runs of each level combination went.

use super::StudyError;
use super::dir::StudyDir;
use super::outcome::{Finished, Status};
use super::outline::Outline;
use comfy_table::{CellAlignment, Table, presets};
use hcddl_domain::Span;
use std::collections::{BTreeMap, BTreeSet};

/// What tells how well a run has learned: the first of them that any run has is shown.
const SCORES: [&str; 3] = ["accuracy", "reward", "loss"];

/// Other measures that the table has room for.
const MEASURES: usize = 4;

/// What is shown of a level combination.
#[derive(Clone, Debug, Default, PartialEq)]
struct Row {
    runs: u64,
    failed: u64,
    stalled: u64,
    /// Of each run, by [`SCORES`].
    scores: [Vec<f64>; SCORES.len()],
    /// The loss, and what else was measured, by name.
    measured: BTreeMap<String, Vec<f64>>,
    /// As [`Finished::privacy_cells`].
    terms: BTreeMap<String, String>,
    /// Virtual seconds of each run.
    durations: Vec<f64>,
    /// Virtual seconds to the target; infinite for runs that did not reach it.
    times: Vec<f64>,
}

impl Row {
    /// The largest of any run, since a median would promise too much.
    fn epsilon(&self, name: &str) -> Option<String> {
        let largest = quantile(self.measured.get(name)?, 1.0)?;
        let [delta, unit] = ["delta", "unit"].map(|term| self.terms.get(&format!("{name}_{term}")));
        Some(
            delta.zip(unit).map_or(format!("{largest:.4}"), |(delta, unit)| {
                format!("{largest:.4} (delta {delta}, {unit})")
            }),
        )
    }

    fn add(&mut self, finished: &Finished, target: Option<f64>) {
        self.runs += 1;
        self.failed += u64::from(finished.status == Status::Failed);
        self.stalled += u64::from(finished.status == Status::Stalled);
        let Some(summary) = &finished.summary else { return };
        let reward = finished.measured.get(SCORES[1]).copied();
        let scores = [summary.accuracy, reward, summary.loss];
        self.scores.iter_mut().zip(scores).for_each(|(all, score)| all.extend(score));
        let loss = summary.loss.map(|loss| (SCORES[2].to_owned(), loss));
        for (name, value) in finished.measured.clone().into_iter().chain(loss) {
            self.measured.entry(name).or_default().push(value);
        }
        self.terms.extend(finished.privacy_cells());
        self.durations.push(summary.virtual_time_s);
        if target.is_some() || finished.target().is_some() {
            let reached = finished.reached(target);
            self.times.push(reached.map_or(f64::INFINITY, |point| point.at.seconds()));
        }
    }
}

/// The quantile `q` of values, between neighbours in proportion (R's type 7); `None` of no values.
#[must_use]
pub fn quantile(values: &[f64], q: f64) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let at = q * (sorted.len().checked_sub(1)?) as f64;
    let (low, share) = (at as usize, at - at.floor());
    let (a, b) = (sorted[low], sorted[(low + 1).min(sorted.len() - 1)]);
    // Infinite minus infinite is not a number.
    Some(if share == 0.0 || a == b { a } else { a + share * (b - a) })
}

/// The table of a study's directory; ends in a line break.
///
/// # Errors
/// When the finished runs cannot be read.
pub fn table(dir: &StudyDir) -> Result<String, StudyError> {
    let json = &dir.json;
    let outline = Outline::read(dir.path(), &json.axes)?;
    let each = json.runs_of_setting();
    let mut rows = vec![Row::default(); (json.runs / each) as usize];
    let mut targets = BTreeMap::new();
    dir.each(|finished| {
        targets.extend(finished.target().map(|target| (target.to_string(), target.metric.clone())));
        rows[(finished.run / each) as usize].add(&finished, json.target_accuracy);
        Ok(())
    })?;
    let score = (0..SCORES.len()).find(|score| rows.iter().any(|row| !row.scores[*score].is_empty()));
    let score = score.unwrap_or_default();
    let names = rows.iter().flat_map(|row| row.measured.keys());
    let names: BTreeSet<String> = names.filter(|name| *name != SCORES[score]).cloned().collect();
    let (epsilons, mut names): (Vec<String>, Vec<String>) =
        names.into_iter().partition(|name| super::trial::EPSILONS.contains(&name.as_str()));
    names.sort_by_key(|name| !targets.values().any(|metric| metric == name));
    names.truncate(MEASURES);
    let own = if targets.len() > 1 { Some("its target".to_owned()) } else { targets.into_keys().next() };
    let target = json.target_accuracy.map(|accuracy| accuracy.to_string()).or(own);
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY);
    let mut header: Vec<String> = json.setting_axes().iter().map(|axis| axis.name.clone()).collect();
    header.extend(outline.tuned.keys().map(|axis| format!("best {axis}")));
    header.push("runs".to_owned());
    if !json.timing_only {
        header.extend([SCORES[score], "quartiles"].map(str::to_owned));
    }
    if let Some(target) = target.as_ref().filter(|_| !json.timing_only) {
        header.extend([format!("reached {target}"), "time to target".to_owned()]);
    }
    header.extend(names.iter().cloned());
    header.extend(epsilons.iter().map(|name| format!("largest {name}")));
    header.push(outline.clock().to_owned());
    table.set_header(&header);
    for (combination, row) in rows.iter().enumerate() {
        let mut cells = labels(dir, combination);
        cells.extend(outline.chosen(combination));
        let time = measured(row, score, json.timing_only, target.is_some(), &mut cells);
        let median = |name: &String| row.measured.get(name).and_then(|values| quantile(values, 0.5));
        cells.extend(
            names.iter().map(|name| median(name).map_or(String::new(), |value| format!("{value:.4}"))),
        );
        cells.extend(epsilons.iter().map(|name| row.epsilon(name).unwrap_or_default()));
        cells.push(time);
        table.add_row(cells);
    }
    for column in table.column_iter_mut().skip(json.setting_axes().len() + outline.tuned.len()) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    let (done, runs) = (dir.finished(), json.runs);
    let state = if done == runs { format!("{runs} runs") } else { format!("{done} of {runs} runs") };
    let note = if json.timing_only { "" } else { "; median and quartiles over runs" };
    Ok(format!("{}: {state}{note}\n{table}\n", json.name))
}

/// The labels of a level combination; the last axis changes fastest.
fn labels(dir: &StudyDir, mut combination: usize) -> Vec<String> {
    let take = |axis: &super::dir::AxisJson| {
        let label = axis.levels[combination % axis.levels.len()].clone();
        combination /= axis.levels.len();
        label
    };
    let mut labels: Vec<String> = dir.json.setting_axes().iter().rev().map(take).collect();
    labels.reverse();
    labels
}

/// What is shown of a level combination, but for its virtual time, which it returns: that comes last.
fn measured(row: &Row, score: usize, timing_only: bool, target: bool, cells: &mut Vec<String>) -> String {
    let mut runs = row.runs.to_string();
    for (count, what) in [(row.failed, "failed"), (row.stalled, "stalled")] {
        if count > 0 {
            runs.push_str(&format!(", {count} {what}"));
        }
    }
    cells.push(runs);
    let of = |values: &[f64], q: f64| quantile(values, q);
    if !timing_only {
        let scores = &row.scores[score];
        let text = |q| of(scores, q).map_or(String::new(), |value| format!("{value:.4}"));
        cells.push(text(0.5));
        let quartiles = [0.25, 0.75].map(text);
        cells.push(if scores.is_empty() { String::new() } else { quartiles.join(" to ") });
    }
    if target && !timing_only {
        let reached = row.times.iter().filter(|time| time.is_finite()).count();
        let share = 100.0 * reached as f64 / row.times.len().max(1) as f64;
        cells.push(if row.times.is_empty() { String::new() } else { format!("{share:.0} %") });
        cells.push(match of(&row.times, 0.5) {
            Some(time) if time.is_finite() => Span::from_seconds(time).to_string(),
            Some(_) => "not reached".to_owned(),
            None => String::new(),
        });
    }
    of(&row.durations, 0.5).map_or(String::new(), |time| Span::from_seconds(time).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_lie_between_neighbours() {
        let values = [4.0, 1.0, 3.0, 2.0];
        assert_eq!([0.0, 0.25, 0.5, 1.0].map(|q| quantile(&values, q).unwrap()), [1.0, 1.75, 2.5, 4.0]);
        assert_eq!(quantile(&[], 0.5), None);
        let censored = [1.0, f64::INFINITY, f64::INFINITY];
        assert_eq!(quantile(&censored, 0.5), Some(f64::INFINITY));
        assert_eq!(quantile(&[1.0, 2.0, f64::INFINITY], 0.5), Some(2.0));
    }
}

//! The final table: how the runs of each level combination went.

use super::StudyError;
use super::dir::StudyDir;
use super::entry::{Entry, Objectives};
use super::outcome::Status;
use super::outline::Outline;
use comfy_table::{CellAlignment, Table, presets};
use hcddl_domain::math;
use hcddl_stats::quantile::mean;
use std::collections::{BTreeMap, BTreeSet};

/// Other measures that the table has room for.
const MEASURES: usize = 4;

/// What is shown of a level combination.
#[derive(Clone, Debug, Default, PartialEq)]
struct Row {
    runs: u64,
    failed: u64,
    stalled: u64,
    /// What each run measured, by name.
    measured: BTreeMap<String, Vec<f64>>,
    /// As `Finished::privacy_cells`.
    terms: BTreeMap<String, String>,
    /// Virtual seconds of each run.
    durations: Vec<f64>,
    /// Virtual seconds to the target. A run that missed it counts with its end, and one that stalled as NaN.
    times: Vec<f64>,
    reached: usize,
}

impl Row {
    /// The largest of any run, since a mean would promise too much.
    fn epsilon(&self, name: &str) -> Option<String> {
        let largest = quantile(self.measured.get(name)?, 1.0)?;
        let [delta, unit] = ["delta", "unit"].map(|term| self.terms.get(&format!("{name}_{term}")));
        Some(
            delta.zip(unit).map_or(format!("{largest:.4}"), |(delta, unit)| {
                format!("{largest:.4} (delta {delta}, {unit})")
            }),
        )
    }

    fn add(&mut self, Entry { finished, record, .. }: &Entry, target: Option<f64>) {
        self.runs += 1;
        self.failed += u64::from(finished.status == Status::Failed);
        self.stalled += u64::from(finished.status == Status::Stalled);
        let Some(record) = record else { return };
        let mut values = finished.measured.clone();
        values.extend(record.scores().clone());
        for (name, value) in values {
            self.measured.entry(name).or_default().push(value);
        }
        self.terms.extend(finished.privacy_cells());
        self.durations.extend(record.time_s);
        if target.is_some() || finished.target().is_some() {
            let reached = finished.reached(target).map(|point| point.at.seconds());
            self.reached += usize::from(reached.is_some());
            self.times
                .push(reached.or(record.time_s.filter(|_| record.end.is_complete())).unwrap_or(f64::NAN));
        }
    }

    fn values(&self, metric: &str) -> &[f64] {
        self.measured.get(metric).map_or(&[], Vec::as_slice)
    }

    fn counts(&self) -> String {
        let troubles =
            [(self.failed, "failed"), (self.stalled, "stalled")].into_iter().filter(|(count, _)| *count > 0);
        troubles.fold(self.runs.to_string(), |text, (count, what)| format!("{text}, {count} {what}"))
    }
}

/// The central estimate of times is the geometric mean, because methods differ by factors. That of scores is the mean.
#[doc(hidden)]
#[must_use]
pub fn typical_time(seconds: &[f64]) -> f64 {
    math::exp(mean(&Vec::from_iter(seconds.iter().map(|time| math::ln(time.clamp(1e-9, f64::INFINITY))))))
}

/// How a column of numbers is written: in one unit, and with three digits of its smallest value.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct Column {
    unit: (&'static str, f64),
    decimals: usize,
}

impl Column {
    /// `unit` gives the name and the size of the unit for a value.
    pub fn new(values: impl IntoIterator<Item = f64>, unit: impl Fn(f64) -> (&'static str, f64)) -> Self {
        let sizes =
            Vec::from_iter(values.into_iter().map(f64::abs).filter(|size| size.is_finite() && *size > 1e-8));
        let unit = unit(quantile(&sizes, 0.5).unwrap_or(1.0));
        let least = quantile(&sizes, 0.0).map_or(1.0, |least| least / unit.1);
        Self { unit, decimals: (0..8).take_while(|decimals| least * 10f64.powi(*decimals) < 99.95).count() }
    }

    pub fn of_times(seconds: impl IntoIterator<Item = f64>) -> Self {
        let units = [(7200.0, ("h", 3600.0)), (600.0, ("min", 60.0)), (1.0, ("s", 1.0))];
        Self::new(seconds, |time| {
            units.into_iter().find(|(least, _)| time >= *least).map_or(("ms", 1e-3), |(_, unit)| unit)
        })
    }

    /// Scores below 1 have four decimals, as in the sentence of a run.
    pub fn of_scores(values: impl IntoIterator<Item = f64>) -> Self {
        let column = Self::new(values, |_| ("", 1.0));
        Self {
            decimals: if (1..4).contains(&column.decimals) { column.decimals + 1 } else { column.decimals },
            ..column
        }
    }

    /// `95.1 [94.0, 96.2] %`
    #[must_use]
    pub fn cell(self, value: f64, interval: Option<[f64; 2]>) -> String {
        let number = |value: f64| match value / self.unit.1 {
            value if value.abs() >= 1e9 => format!("{value:.2e}"),
            value => format!("{value:.*}", self.decimals),
        };
        let ends =
            interval.map(|[low, high]| format!(" [{}, {}]", number(low), number(high))).unwrap_or_default();
        if value.is_nan() {
            "–".to_owned()
        } else {
            format!("{}{ends} {}", number(value), self.unit.0).trim_end().to_owned()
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
    Ok(tables(dir)?[0].clone())
}

/// That table, and one without the quartiles and the further metrics.
#[doc(hidden)]
pub fn tables(dir: &StudyDir) -> Result<[String; 2], StudyError> {
    let json = &dir.json;
    let outline = Outline::read(dir.path(), &json.axes)?;
    let each = json.runs_of_setting();
    let mut rows = vec![Row::default(); (json.runs / each) as usize];
    let mut targets = BTreeMap::new();
    let mut objectives = Objectives::default();
    dir.entries(|entry| {
        let finished = &entry.finished;
        objectives.add(finished.run / each, &entry);
        targets.extend(finished.target().map(|target| (target.to_string(), target.metric.clone())));
        rows[(finished.run / each) as usize].add(&entry, json.target_accuracy);
        Ok(())
    })?;
    let score = objectives.common().map(|objective| objective.metric);
    let names = rows.iter().flat_map(|row| row.measured.keys());
    let names: BTreeSet<String> = names.filter(|name| Some(*name) != score.as_ref()).cloned().collect();
    let (epsilons, mut names): (Vec<String>, Vec<String>) =
        names.into_iter().partition(|name| super::trial::EPSILONS.contains(&name.as_str()));
    names.sort_by_key(|name| !targets.values().any(|metric| metric == name));
    names.truncate(MEASURES);
    let own = if targets.len() > 1 { Some("its target".to_owned()) } else { targets.into_keys().next() };
    let target = json.target_accuracy.map(|accuracy| accuracy.to_string()).or(own);
    let mut columns: Vec<(String, Vec<String>)> = Vec::new();
    let mut add = |name: &str, cell: &dyn Fn(&Row) -> String| {
        columns.push((name.to_owned(), rows.iter().map(cell).collect()))
    };
    let format = |metric: &str| Column::of_scores(rows.iter().map(|row| mean(row.values(metric))));
    add("runs", &Row::counts);
    if let Some(score) = &score {
        let column = format(score);
        add(score, &|row| column.cell(mean(row.values(score)), None));
        let quartile = |row: &Row, q: f64| Some(column.cell(quantile(row.values(score), q)?, None));
        add("quartiles", &|row| {
            Vec::from_iter([0.25, 0.75].into_iter().filter_map(|q| quartile(row, q))).join(" to ")
        });
    }
    if let Some(target) = target.filter(|_| !json.timing_only) {
        add(&format!("reached {target}"), &|row| {
            format!("{:.0} %", 100.0 * row.reached as f64 / row.times.len().max(1) as f64)
        });
        let column =
            Column::of_times(rows.iter().filter(|row| row.reached > 0).map(|row| typical_time(&row.times)));
        add("time to target", &|row| match typical_time(&row.times) {
            _ if row.reached == 0 && !row.times.is_empty() => "not reached".to_owned(),
            time if row.reached < row.times.len() && time.is_finite() => {
                format!("≥ {}", column.cell(time, None))
            }
            time => column.cell(time, None),
        });
    }
    for name in &names {
        let column = format(name);
        add(name, &|row| column.cell(mean(row.values(name)), None));
    }
    for name in &epsilons {
        add(&format!("largest {name}"), &|row| row.epsilon(name).unwrap_or_default());
    }
    let column = Column::of_times(rows.iter().map(|row| typical_time(&row.durations)));
    add(outline.clock(), &|row| column.cell(typical_time(&row.durations), None));
    let draw = |is_brief: bool| {
        let columns = Vec::from_iter(
            columns.iter().filter(|(name, _)| !is_brief || name != "quartiles" && !names.contains(name)),
        );
        let mut table = Table::new();
        table.load_style(presets::UTF8_BORDERS_ONLY);
        let axes = json.setting_axes().iter().map(|axis| axis.name.clone());
        let tuned = outline.tuned.keys().map(|axis| format!("best {axis}"));
        table.set_header(
            axes.chain(tuned).chain(columns.iter().map(|(name, _)| hcddl_domain::text::in_cell(name, 80))),
        );
        for setting in 0..rows.len() {
            let figures = columns.iter().map(|(_, cells)| cells[setting].clone());
            table.add_row(labels(dir, setting).into_iter().chain(outline.chosen(setting)).chain(figures));
        }
        for column in table.column_iter_mut().skip(json.setting_axes().len() + outline.tuned.len()) {
            column.set_cell_alignment(CellAlignment::Right);
        }
        table
    };
    let (done, runs) = (dir.finished(), json.runs);
    let state = if done == runs { format!("{runs} runs") } else { format!("{done} of {runs} runs") };
    let note = if json.timing_only { "" } else { "; means of scores, and geometric means of times" };
    Ok([false, true].map(|is_brief| format!("{}: {state}{note}\n{}\n", json.name, draw(is_brief))))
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

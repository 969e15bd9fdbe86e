//! A log's forecasts against the truth, or its scores with their alarms.

use super::Cx;
use crate::figure::{Axis, Key, Mark, Panel, Plot, Quantity, style};
use crate::page::Section;
use crate::read::csv::Csv;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_learn::data::table::log::date;
use hcddl_plan::measure::evaluation::threshold_in;
use hcddl_plan::measure::record::RunRecord;
use hcddl_runtime::record::cell::escape;
use hcddl_runtime::record::rundir::file;

/// The columns of a forecast in the order of painting, with their labels and colours.
const CURVES: [(&str, &str, usize); 4] = [
    ("yesterday", "same time yesterday", 2),
    ("no_change", "no change", style::PALE),
    ("truth", "truth", 1),
    ("forecast", "forecast and its interval", 0),
];

const TICKS: usize = 5;
const TICK_STEPS: [u32; 10] = [1, 5, 15, 60, 300, 900, 3600, 3 * 3600, 6 * 3600, 12 * 3600];
const DAY: f64 = 86_400.0;

/// Tries a detector on planted faults.
pub fn add_trial(learner: &dyn Learner, model: &[f32], record: &mut RunRecord) {
    let both = learner.capabilities().scoring.zip(threshold_in(record.scores()));
    record.trial = both.and_then(|(scoring, threshold)| scoring.trial(model, threshold));
}

/// The text of series.csv, if the model forecasts or detects anomalies.
#[must_use]
pub fn csv(learner: &dyn Learner, model: &[f32], record: &RunRecord) -> Option<String> {
    let excerpts = learner.capabilities().scoring?.excerpts(model, threshold_in(record.scores())?);
    let mut csv = csv::Writer::from_writer(Vec::new());
    csv.write_record(
        ["device", "site", "column"].iter().chain(excerpts.first()?.names).chain(&["date", "readings"]),
    )
    .ok()?;
    for (device, excerpt) in excerpts.iter().enumerate() {
        let texts =
            [device.to_string(), escape(&excerpt.site).to_string(), escape(&excerpt.column).to_string()];
        for (row, readings) in &excerpt.rows {
            let numbers =
                row.iter().map(|value| if value.is_finite() { value.to_string() } else { String::new() });
            let last =
                [if excerpt.has_dates { date(row[0]) } else { String::new() }, escape(readings).to_string()];
            csv.write_record(texts.iter().cloned().chain(numbers).chain(last)).ok()?;
        }
    }
    String::from_utf8(csv.into_inner().ok()?).ok()
}

/// A cell of a column that the runs of 0.3.0 lack.
fn text<'a>(csv: &'a Csv, row: usize, column: &str) -> &'a str {
    csv.find(column).map_or("", |column| csv.text(row, column))
}

/// Round dates, as seconds from the first row; none if the log has no dates.
fn date_ticks(csv: &Csv, rows: &[usize]) -> Result<Vec<(f64, String)>, UserError> {
    if text(csv, rows[0], "date").is_empty() {
        return Ok(Vec::new());
    }
    let time = |row: usize| Ok::<_, UserError>(csv.number(row, csv.column("time_s")?)?.unwrap_or(0.0));
    let (first, last) = (time(rows[0])?, time(rows[rows.len() - 1])?);
    let least = (last - first) / TICKS as f64;
    let step = TICK_STEPS
        .into_iter()
        .map(f64::from)
        .find(|step| *step >= least)
        .unwrap_or((least / DAY).ceil() * DAY);
    let zeros = if step >= DAY {
        " 00:00:00"
    } else if step >= 60.0 {
        ":00"
    } else {
        ""
    };
    let times =
        (0..=TICKS).map(|number| ((first / step).ceil() + number as f64) * step).filter(|time| *time <= last);
    Ok(times
        .map(|time| (time - first, date(time).strip_suffix(zeros).unwrap_or_default().to_owned()))
        .collect())
}

/// A row for each run of alarms: its site, its first and last time, and its highest score with the readings there.
fn alarms(csv: &Csv, rows: &[usize]) -> Vec<Vec<String>> {
    let is_alarm = |row: &usize| !text(csv, *row, "readings").is_empty();
    let score = |row: usize| text(csv, row, "score").parse().unwrap_or(f64::NAN);
    let time = |row: usize| match text(csv, row, "date") {
        "" => format!("{} s", text(csv, row, "time_s")),
        date => date.to_owned(),
    };
    let describe = |run: &[usize]| {
        let peak = run.iter().copied().max_by(|a, b| score(*a).total_cmp(&score(*b)))?;
        let [site, readings] = ["site", "readings"].map(|column| text(csv, peak, column).to_owned());
        Some(vec![site, time(run[0]), time(run[run.len() - 1]), readings, Quantity::Plain.text(score(peak))])
    };
    rows.split(|row| !is_alarm(row)).filter_map(describe).collect()
}

fn panel(csv: &Csv, rows: &[usize], is_forecast: bool) -> Result<Panel, UserError> {
    let values = |name: &str| -> Result<Vec<f64>, UserError> {
        rows.iter().map(|row| Ok(csv.number(*row, csv.column(name)?)?.unwrap_or(f64::NAN))).collect()
    };
    let times = values("time_s")?;
    let points = |name: &str| -> Result<Vec<(f64, f64)>, UserError> {
        Ok(times
            .iter()
            .map(|time| time - times[0])
            .zip(values(name)?)
            .filter(|(_, value)| value.is_finite())
            .collect())
    };
    let mut marks = Vec::new();
    if is_forecast {
        marks.push(Mark::Band(
            0,
            points("lower")?
                .into_iter()
                .zip(values("upper")?)
                .map(|((time, low), high)| (time, low, high))
                .collect(),
        ));
        for (name, _, series) in CURVES {
            marks
                .extend(Some(points(name)?).filter(|own| !own.is_empty()).map(|own| Mark::Line(series, own)));
        }
    } else {
        let (scores, threshold) = (points("score")?, values("threshold")?[0]);
        marks.push(Mark::Ticks(
            2,
            points("label")?
                .into_iter()
                .filter(|(_, label)| *label > 0.0)
                .map(|(time, _)| (time, 0.0))
                .collect(),
        ));
        marks.push(Mark::Ticks(1, scores.iter().copied().filter(|(_, score)| *score >= threshold).collect()));
        marks.extend([Mark::Line(0, scores), Mark::Level(threshold, "threshold".to_owned())]);
    }
    Ok(Panel {
        title: csv.text(rows[0], csv.column("site")?).to_owned(),
        x: match text(csv, rows[0], "date") {
            "" => Axis::from_zero("time", Quantity::Seconds),
            _ => Axis::from_zero("date", Quantity::Plain),
        },
        y: Axis::fitted(csv.text(rows[0], csv.column("column")?), Quantity::Plain),
        marks,
    })
}

pub(super) fn section(cx: &mut Cx<'_>) -> Result<Option<Section>, UserError> {
    let csv = Csv::read_if_there(&cx.run.dir.join(file::SERIES))?;
    if csv.is_empty() {
        return Ok(None);
    }
    let (is_forecast, rows) = (csv.find("forecast").is_some(), Vec::from_iter(0..csv.len()));
    let (title, keys, caption) = match is_forecast {
        true => (
            "Forecast against truth",
            CURVES.iter().rev().map(|(_, label, series)| (*label, *series)).collect(),
            "The latest test windows, at the time that each forecast is for.",
        ),
        false => (
            "Anomalies",
            vec![("score", 0), ("alarm", 1), ("labelled anomaly", 2)],
            "The test period. Where a point stands for several windows, it is the highest.",
        ),
    };
    let mut section = Section::new(title);
    let scores = &cx.record.model.scores;
    let errors = [
        ("mae", "the forecast"),
        ("mae_no_change", "no change"),
        ("mae_yesterday", "the same time yesterday"),
    ];
    let errors = errors.iter().filter_map(|(metric, name)| {
        Some(format!("{} for {name}", Quantity::Plain.text(*scores.get(*metric)?)))
    });
    if let Some(coverage) = scores.get("coverage").filter(|_| scores.contains_key("mae")) {
        let (errors, coverage) = (Vec::from_iter(errors).join(", "), Quantity::Share.text(*coverage));
        section.text(format!(
            "Mean absolute error: {errors}. The interval holds {coverage} of the test values."
        ));
    }
    let mut raised = Vec::new();
    // Each device has its own dates, and so its own figure.
    for (number, rows) in rows.chunk_by(|a, b| csv.text(*a, 0) == csv.text(*b, 0)).enumerate() {
        let keys = keys.iter().map(|&(label, series)| Key { series, label: label.to_owned() }).collect();
        let plot = Plot {
            title: title.to_owned(),
            panels: vec![panel(&csv, rows, is_forecast)?],
            columns: 1,
            keys,
            height: 180.0,
        };
        let name = if number == 0 { "series".to_owned() } else { format!("series-{}", number + 1) };
        section.figure(&cx.name(&name), plot.draw_with(&date_ticks(&csv, rows)?, &|_, _, _, _| {}), caption);
        raised.extend(alarms(&csv, rows));
    }
    if !raised.is_empty() {
        section.table(
            "Alarms",
            &["site", "from", "to", "last reading (range in the window)", "highest score"],
            4,
            raised,
        );
    }
    Ok(Some(section))
}

//! A log's forecasts against the truth, or its scores with their alarms.

use super::Cx;
use crate::figure::{Axis, Key, Mark, Panel, Plot, Quantity, style};
use crate::page::Section;
use crate::read::csv::Csv;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_learn::data::table::log::date;
use hcddl_plan::measure::evaluation::threshold_in;
use hcddl_plan::measure::outcome::Summary;
use hcddl_runtime::record::cell::escape;
use hcddl_runtime::record::rundir::file;

/// The columns of a forecast in the order of painting, with their labels and colours.
const CURVES: [(&str, &str, usize); 4] = [
    ("yesterday", "same time yesterday", 2),
    ("no_change", "no change", style::PALE),
    ("truth", "truth", 1),
    ("forecast", "forecast and its interval", 0),
];

/// The text of series.csv, if the model forecasts or detects anomalies.
#[must_use]
pub fn csv(learner: &dyn Learner, model: &[f32], summary: &Summary) -> Option<String> {
    let excerpts = learner.capabilities().scoring?.excerpts(model, threshold_in(&summary.metrics)?);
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
        x: Axis::from_zero("time", Quantity::Seconds),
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
    let panels = rows
        .chunk_by(|a, b| csv.text(*a, 0) == csv.text(*b, 0))
        .map(|rows| panel(&csv, rows, is_forecast))
        .collect::<Result<_, _>>()?;
    let (title, keys, caption) = match is_forecast {
        true => (
            "Forecast against truth",
            CURVES.iter().rev().map(|(_, label, series)| (*label, *series)).collect(),
            "The latest test windows of up to four devices, at the time that each forecast is for.",
        ),
        false => (
            "Anomalies",
            vec![("score", 0), ("alarm", 1), ("labelled anomaly", 2)],
            "The test period of up to four devices. Where a point stands for several windows, it is the highest.",
        ),
    };
    let keys = keys.into_iter().map(|(label, series)| Key { series, label: label.to_owned() }).collect();
    let mut section = Section::new(title);
    section.figure(
        &cx.name("series"),
        Plot { title: title.to_owned(), panels, columns: 1, keys, height: 180.0 }.draw(),
        caption.to_owned(),
    );
    Ok(Some(section))
}

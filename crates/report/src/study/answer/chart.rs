//! The result against one axis, with a line for each method. Python draws the same chart with matplotlib.

use super::Answer;
use crate::figure::quantity::Scale;
use crate::figure::{self, Axis, Canvas, Drawing, Mark, Plot, Quantity, style};
use crate::read::study::short_names;
use crate::study::layout::{Groups, keys};
use crate::study::{COLOURS, FACETS};
use serde::Serialize;

/// Values that span more than this factor get a logarithmic axis.
const LOG_SPAN: f64 = 8.0;

#[derive(Serialize)]
pub(super) struct Chart {
    pub x_label: String,
    /// Ascending, with the user's labels.
    pub ticks: Vec<(f64, String)>,
    pub is_numeric: bool,
    x_log: bool,
    y_label: String,
    is_time: bool,
    y_log: bool,
    #[serde(skip)]
    quantity: Quantity,
    lines: Vec<String>,
    pub panels: Vec<Panel>,
}

#[derive(Serialize)]
pub(super) struct Panel {
    pub title: String,
    /// A point for each tick.
    pub lines: Vec<Vec<Point>>,
}

#[derive(Clone, Default, Serialize)]
pub(super) struct Point {
    pub setting: usize,
    value: f64,
    interval: Option<[f64; 2]>,
    bound: &'static str,
}

fn spans_widely(values: impl Iterator<Item = f64>) -> bool {
    let (least, most) = values
        .filter(|value| *value > 0.0)
        .fold((f64::INFINITY, 0.0_f64), |ends, value| (ends.0.min(value), ends.1.max(value)));
    most > LOG_SPAN * least
}

impl Answer<'_> {
    pub(super) fn chart(&self) -> Option<Chart> {
        let Self { study, outline, .. } = self;
        let along = study.head.axes.iter().position(|axis| Some(&axis.name) == outline.along.as_ref())?;
        let axis = &study.head.axes[along];
        let scale = outline.scales.get(&axis.name).filter(|scale| scale.len() == axis.levels.len());
        let mut order: Vec<usize> = (0..axis.levels.len()).collect();
        if let Some(scale) = scale {
            order.sort_by(|a, b| scale[*a].total_cmp(&scale[*b]));
        }
        let is_wide = spans_widely(scale.into_iter().flatten().copied());
        // Zero has no place on a logarithmic axis, so such levels are spaced evenly.
        let places = scale.filter(|scale| !is_wide || scale.iter().all(|value| *value > 0.0));
        let tick = |(rank, level): (usize, &usize)| {
            (places.map_or(rank as f64, |places| places[*level]), axis.levels[*level].clone())
        };
        let lines = Groups::by(study, outline, |name| *name != axis.name && outline.compared.contains(name));
        let facets =
            Groups::by(study, outline, |name| *name != axis.name && !outline.compared.contains(name));
        let blank = vec![vec![Point::default(); order.len()]; lines.labels.len()];
        let mut panels: Vec<Panel> =
            facets.labels.into_iter().map(|title| Panel { title, lines: blank.clone() }).collect();
        for (setting, own) in study.settings.iter().enumerate() {
            let rank = order.iter().position(|level| *level == own.levels[along])?;
            let (value, interval) = self.result(setting);
            panels[facets.of_setting[setting]].lines[lines.of_setting[setting]][rank] =
                Point { setting, value, interval, bound: self.bound(setting) };
        }
        let (y_label, quantity) = self.measure.clone();
        Some(Chart {
            x_label: short_names(&study.head.axes).swap_remove(along),
            ticks: order.iter().enumerate().map(tick).collect(),
            is_numeric: scale.is_some(),
            x_log: is_wide && places.is_some(),
            y_label,
            is_time: self.is_time(),
            y_log: self.is_time()
                && spans_widely((0..study.settings.len()).map(|setting| self.result(setting).0)),
            quantity,
            lines: lines.labels,
            panels,
        })
    }

    /// The figure as an SVG file, with the results of the same study on devices if there are any.
    #[must_use]
    pub fn svg(&self, measured: Option<&Answer<'_>>) -> Option<String> {
        let chart = self.chart()?;
        let value = |setting: usize| {
            measured
                .and_then(|other| Some(other.result(self.counterpart(other, setting)?).0))
                .unwrap_or(f64::NAN)
        };
        let values: Vec<f64> = (0..self.estimates.len()).map(value).collect();
        Some(style::file(&chart.draw(measured.and(Some(&values)))))
    }

    pub(super) fn caption(&self, chart: &Chart) -> String {
        let mean = if self.is_time() { "Geometric mean" } else { "Mean" };
        let mut caption = format!("{mean} of the {} over the seeds, with its 95 % interval.", chart.y_label);
        if self.estimates.iter().any(|estimate| estimate.reached < estimate.runs || estimate.is_coarse) {
            caption += " ≥: some runs missed the target; ≤: the evaluations were far apart. A setting without a result has no point.";
        }
        if chart.lines.len() > COLOURS || chart.panels.len() > FACETS {
            caption += " The table has the settings for which the figure has no room.";
        }
        caption
    }
}

impl Chart {
    /// `measured` has a value for each setting.
    pub fn draw(&self, measured: Option<&[f64]>) -> Drawing {
        let panels: Vec<_> =
            self.panels.iter().take(FACETS).map(|panel| self.frame(panel, measured)).collect();
        let height = if panels.len() == 1 { 300.0 } else { 230.0 };
        let title = format!("{} against {}", self.y_label, self.x_label);
        let plot = Plot { title, panels, columns: 2, keys: keys(&self.lines), height };
        plot.draw_with(&self.ticks, &|canvas, index, x, y| {
            self.points(canvas, &self.panels[index], measured, x, y)
        })
    }

    fn frame(&self, panel: &Panel, measured: Option<&[f64]>) -> figure::Panel {
        let mut marks = Vec::new();
        let mut values = Vec::new();
        for (series, line) in panel.lines.iter().take(COLOURS).enumerate() {
            let points: Vec<_> =
                self.ticks.iter().zip(line).map(|(tick, point)| (tick.0, point.value)).collect();
            let pieces = points.split(|point| point.1.is_nan()).filter(|_| self.is_numeric);
            marks.extend(pieces.map(|piece| Mark::Line(series, piece.to_vec())));
            for point in line {
                // Two seeds give intervals that would flatten the lines.
                let reach =
                    if self.is_time { [point.value / 2.0, point.value * 2.0] } else { [f64::MIN, f64::MAX] };
                values.extend(
                    point
                        .interval
                        .into_iter()
                        .flat_map(|[low, high]| [low.max(reach[0]), high.min(reach[1])]),
                );
                values.push(point.value);
                values.extend(measured.map(|values| values[point.setting]));
            }
        }
        let around = |axis: Axis, values: &[f64]| {
            let ends = values.iter().fold((f64::INFINITY, f64::NEG_INFINITY), |ends, value| {
                (ends.0.min(*value), ends.1.max(*value))
            });
            let (min, max) = Scale::new(&axis, ends, (0.0, 1.0)).ends();
            axis.between(min, max)
        };
        let places = if self.is_numeric {
            self.ticks.iter().map(|tick| tick.0).collect()
        } else {
            vec![-0.4, self.ticks.len() as f64 - 0.6]
        };
        let y = Axis {
            log: self.y_log,
            min: (self.is_time && !self.y_log).then_some(0.0),
            ..Axis::fitted(&self.y_label, self.quantity)
        };
        let legend = measured.map(|_| "● simulated    ◆ measured");
        figure::Panel {
            title: format!("{} {}", panel.title, legend.unwrap_or_default()).trim().to_owned(),
            x: around(Axis { log: self.x_log, ..Axis::fitted(&self.x_label, Quantity::Plain) }, &places),
            y: around(y, &values),
            marks,
        }
    }

    fn points(&self, canvas: &mut Canvas, panel: &Panel, measured: Option<&[f64]>, x: &Scale, y: &Scale) {
        let count = panel.lines.len().min(COLOURS);
        for (series, line) in panel.lines.iter().take(count).enumerate() {
            let colour = style::colour(series);
            // Side by side, so that no interval hides another.
            let shift = (series as f64 - (count - 1) as f64 / 2.0) * if self.is_numeric { 2.0 } else { 14.0 };
            for ((place, _), point) in self.ticks.iter().zip(line) {
                let at = x.at(*place) + shift;
                if let Some([low, high]) = point.interval {
                    canvas.line(&format!("k{colour}"), at, y.at(low), at, y.at(high));
                }
                if point.value.is_finite() {
                    canvas.dot(&format!("f{colour}"), at, y.at(point.value), 3.5);
                    if !point.bound.is_empty() {
                        canvas.text("", at - 6.0, y.at(point.value) + 4.0, "end", point.bound);
                    }
                }
                if let Some(value) =
                    measured.map(|values| values[point.setting]).filter(|value| value.is_finite())
                {
                    canvas.diamond(&format!("f{colour}"), at + 12.0, y.at(value), 5.5);
                }
            }
        }
    }
}

//! Accuracy and loss against virtual time, updates, bytes and energy, with bands over seeds.

use super::super::figure::{Axis, Mark, Panel, Plot, Quantity};
use super::super::page::Section;
use super::super::read::study::Point;
use super::super::sheet::Sheet;
use super::Cx;
use hcddl_stats::quantile::{mean, quantile, sorted};

/// What a curve is drawn against.
struct Against {
    file: &'static str,
    label: &'static str,
    quantity: Quantity,
    of: fn(&Point) -> f64,
}

const AGAINST: [Against; 4] = [
    Against { file: "time", label: "virtual time", quantity: Quantity::Seconds, of: |point| point.time },
    Against { file: "updates", label: "client fits", quantity: Quantity::Count, of: |point| point.updates },
    Against { file: "bytes", label: "bytes sent", quantity: Quantity::Bytes, of: |point| point.bytes },
    Against { file: "energy", label: "energy", quantity: Quantity::Joules, of: |point| point.energy },
];

/// Positions at which curves are sampled.
const SAMPLES: usize = 100;

/// Over the runs of a setting.
#[derive(Default)]
struct Sampled {
    mean: Vec<f64>,
    x: Vec<f64>,
    median: Vec<f64>,
    low: Vec<f64>,
    high: Vec<f64>,
}

/// The first measure over time goes into the `answer` too.
pub(super) fn section(cx: &mut Cx<'_>, answer: &mut Section) -> Option<Section> {
    let known = |y: fn(&Point) -> f64| cx.study.curves.iter().flatten().any(|point| !y(point).is_nan());
    let ys = cx.measures();
    if ys.is_empty() {
        return None;
    }
    let mut section = Section::new("Learning curves");
    section.text(format!(
        "Lines are means over the runs of a setting; bands span the 5th to 95th percentile. Each run \
         contributes its latest evaluation, which is carried forward after the run ends.{}",
        cx.left_out()
    ));
    let mut sheet = Columns::default();
    for against in &AGAINST {
        if !known(against.of) {
            continue;
        }
        let label = if against.file == "time" { cx.outline.clock() } else { against.label };
        let mut panels = Vec::new();
        for facet in cx.facets() {
            for (name, quantity) in &ys {
                let mut marks = (Vec::new(), Vec::new());
                for (colour, setting) in &facet.settings {
                    let sampled = sample(cx, *setting, against.of, name);
                    sheet.add(&cx.label(*setting), label, name, &sampled);
                    let band = (0..sampled.x.len()).map(|i| (sampled.x[i], sampled.low[i], sampled.high[i]));
                    marks.0.push(Mark::StepBand(*colour, band.collect()));
                    let line = sampled.x.iter().copied().zip(sampled.mean.iter().copied());
                    marks.1.push(Mark::Steps(*colour, line.collect()));
                }
                marks.0.extend(marks.1);
                if let (true, Some(target)) = (*name == "accuracy", cx.study.head.target_accuracy) {
                    marks.0.push(Mark::Level(target, "target".to_owned()));
                }
                let log = *name == "loss";
                let title =
                    if facet.label.is_empty() { String::new() } else { format!("{name}: {}", facet.label) };
                panels.push(Panel {
                    title,
                    x: Axis::from_zero(label, against.quantity),
                    y: Axis { log, ..Axis::fitted(name, *quantity) },
                    marks: marks.0,
                });
            }
        }
        let title = format!(
            "{} against {}",
            ys.iter().map(|y| y.0.as_str()).collect::<Vec<_>>().join(" and "),
            label
        );
        if against.file == "time" {
            let panels: Vec<Panel> = panels.iter().step_by(ys.len()).cloned().collect();
            let title = format!("{} against {label}", ys[0].0);
            let caption =
                format!("The mean {title}, with the 5th to 95th percentile of the runs.{}", cx.left_out());
            let plot = Plot { title, panels, columns: 3, keys: cx.keys(), height: 210.0 };
            answer.figure(&cx.name("answer-curves"), plot.draw(), caption);
        }
        let plot = Plot { title: title.clone(), panels, columns: ys.len(), keys: cx.keys(), height: 230.0 };
        let name = cx.name(&format!("curves-{}", against.file));
        section.figure(&name, plot.draw(), caption(against, &title));
    }
    cx.sheet(sheet.sheet());
    Some(section)
}

/// The title, and what the line and the band show.
fn caption(against: &Against, title: &str) -> String {
    let mut title = title.to_owned();
    title.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    if against.file != "time" {
        return format!(
            "{title}. The same runs as above. Line: mean; band: 5th to 95th percentile of the runs."
        );
    }
    format!("{title}. Line: mean; band: 5th to 95th percentile of the runs, no confidence interval.")
}

fn sample(cx: &Cx<'_>, setting: usize, x: fn(&Point) -> f64, metric: &str) -> Sampled {
    let curves: Vec<Vec<(f64, f64)>> = cx
        .study
        .of_setting(setting)
        .iter()
        .map(|run| cx.study.curve(*run, metric).map(|(point, value)| (x(point), value)).collect())
        .filter(|curve: &Vec<_>| !curve.is_empty())
        .collect();
    let end = curves.iter().filter_map(|curve| curve.last()).map(|point| point.0).fold(0.0, f64::max);
    let mut sampled = Sampled::default();
    for i in 0..=SAMPLES {
        let at = end * i as f64 / SAMPLES as f64;
        let last = |curve: &Vec<(f64, f64)>| {
            let later = curve.partition_point(|point| point.0 <= at);
            (later > 0).then(|| curve[later - 1].1)
        };
        let values = sorted(curves.iter().filter_map(last));
        // Where most runs have no value yet a mean would be one of the fast ones only.
        if values.len() * 2 <= curves.len() {
            continue;
        }
        let at_p = |p| quantile(&values, p).unwrap_or(f64::NAN);
        sampled.x.push(at);
        sampled.mean.push(mean(&values));
        sampled.median.push(at_p(0.5));
        sampled.low.push(at_p(0.05));
        sampled.high.push(at_p(0.95));
    }
    sampled
}

/// The sampled curves as a long table.
#[derive(Default)]
struct Columns {
    words: [Vec<String>; 3],
    numbers: [Vec<f64>; 5],
}

impl Columns {
    fn add(&mut self, setting: &str, against: &str, y: &str, sampled: &Sampled) {
        let Sampled { x, median, low, high, mean } = sampled;
        for (column, word) in self.words.iter_mut().zip([setting, against, y]) {
            column.extend(std::iter::repeat_n(word.to_owned(), x.len()));
        }
        for (column, values) in self.numbers.iter_mut().zip([x, median, low, high, mean]) {
            column.extend(values);
        }
    }

    fn sheet(self) -> Sheet {
        let ([setting, against, y], [x, median, low, high, mean]) = (self.words, self.numbers);
        let sheet = Sheet::new("curves").text("setting", setting).text("against", against).float("x", x);
        sheet
            .text("metric", y)
            .float("median", median)
            .float("p5", low)
            .float("p95", high)
            .float("mean", mean)
    }
}

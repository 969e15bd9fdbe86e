//! What was asked, and a row for each setting.

use super::super::figure::Quantity;
use super::super::page::{Block, Section};
use super::super::sheet::Sheet;
use super::Cx;
use hcddl_domain::math;
use hcddl_stats::quantile::{Spread, mean};

pub(super) fn section(cx: &mut Cx<'_>) -> Section {
    let mut section = Section::new("Results");
    section.blocks.push(Block::Facts(facts(cx)));
    let (header, columns) = columns(cx);
    let settings = cx.settings();
    let first = |setting: &usize| vec![cx.label(*setting), cx.study.of_setting(*setting).len().to_string()];
    let mut rows = Vec::from_iter(settings.iter().map(first));
    for (quantity, name) in &columns {
        let all = Vec::from_iter(settings.iter().map(|setting| estimate(cx, *setting, name, *quantity)));
        let column = quantity.column(all.iter().map(|(value, _)| *value));
        rows.iter_mut().zip(all).for_each(|(row, (value, interval))| row.push(column.cell(value, interval)));
    }
    let header: Vec<&str> = header.iter().map(String::as_str).collect();
    let caption = format!(
        "Means of the final values, and the geometric mean of the {}, with 95 % intervals over seeds.",
        cx.outline.clock()
    );
    cx.table(&mut section, &caption, &header, 1, rows);
    sheet(cx, &columns);
    section
}

/// As the answer has it.
fn estimate(cx: &Cx<'_>, setting: usize, column: &str, quantity: Quantity) -> (f64, Option<[f64; 2]>) {
    let (runs, is_time) = (cx.study.of_setting(setting), quantity == Quantity::Seconds);
    let values = cx.study.values(&runs, column).into_iter();
    let values = Vec::from_iter(values.map(|value| if is_time { math::ln(value.max(1e-9)) } else { value }));
    let at = |shift: f64| {
        if is_time { math::exp(mean(&values) + shift) } else { cx.study.clamp(column, mean(&values) + shift) }
    };
    (at(0.0), cx.study.design(&runs).student_margin(&values, 0.025).map(|margin| [-margin, margin].map(at)))
}

fn columns(cx: &Cx<'_>) -> (Vec<String>, Vec<(Quantity, String)>) {
    let scores = cx.scores().into_iter().map(|(name, quantity)| (format!("final {name}"), (quantity, name)));
    let costs =
        [(cx.outline.clock(), Quantity::Seconds, "virtual_time_s"), ("energy", Quantity::Joules, "energy_j")];
    let all =
        scores.chain(costs.map(|(name, quantity, column)| (name.to_owned(), (quantity, column.to_owned()))));
    let (names, columns): (Vec<_>, _) = all.filter(|(_, (_, column))| cx.study.has(column)).unzip();
    ([vec!["setting".to_owned(), "runs".to_owned()], names].concat(), columns)
}

fn facts(cx: &Cx<'_>) -> Vec<(String, String)> {
    let head = &cx.study.head;
    let mut facts: Vec<(String, String)> = Vec::new();
    let mut say = |subject: &str, text: String| facts.push((subject.to_owned(), text));
    say("scenario", head.scenario.clone());
    for axis in &head.axes {
        say("varied", format!("{}: {}", axis.name, axis.levels.join(", ")));
    }
    let seeds = super::SEEDS.iter().chain(&[crate::read::study::REPEATS]).filter_map(|name| {
        let seeds = head.seeds.get(*name)?;
        Some(format!("{} {name}", seeds.len()))
    });
    let crossed = seeds.collect::<Vec<_>>().join(" x ");
    say("seeds", format!("{crossed}; the same for every setting (common random numbers)"));
    if let Some(target) = cx.study.target() {
        say("target", target);
    }
    let count = |status: &str| cx.study.runs.iter().filter(|run| run.status == status).count();
    let mut runs = format!("{} of {} have ended", cx.study.runs.len(), head.runs);
    for (status, what) in [("stalled", "stalled"), ("failed", "failed and are left out")] {
        if count(status) > 0 {
            runs += &format!(", {} {what}", count(status));
        }
    }
    if !head.complete {
        runs += "; the study is not complete, so settings may have different seeds";
    }
    say("runs", runs);
    facts
}

/// A number of a summary.
type Pick = (&'static str, fn(Spread) -> f64);

const SPREAD: [Pick; 5] = [
    ("mean", |spread| spread.mean),
    ("sd", |spread| spread.sd),
    ("p5", |spread| spread.p5),
    ("median", |spread| spread.median),
    ("p95", |spread| spread.p95),
];

fn sheet(cx: &mut Cx<'_>, columns: &[(Quantity, String)]) {
    let mut sheet = Sheet::new("settings");
    let settings = cx.settings();
    sheet = sheet.text("setting", settings.iter().map(|setting| cx.label(*setting)));
    let spread =
        |setting: &usize, column: &str| Spread::of(&cx.study.values(&cx.study.of_setting(*setting), column));
    sheet = sheet.float("runs", settings.iter().map(|setting| cx.study.of_setting(*setting).len() as f64));
    for (quantity, column) in columns {
        for (name, value) in SPREAD {
            let values = settings.iter().map(|setting| spread(setting, column).map_or(f64::NAN, value));
            sheet = sheet.float(&format!("{column}_{name}"), values);
        }
        let interval = |setting: &usize| cx.mean_interval(&cx.study.of_setting(*setting), column, *quantity);
        let intervals: Vec<_> = settings.iter().map(interval).collect();
        let end = |which: fn(hcddl_stats::Interval) -> f64| {
            intervals.iter().map(move |i| i.map_or(f64::NAN, which))
        };
        sheet = sheet.float(&format!("{column}_mean_low"), end(|i| i.low));
        sheet = sheet.float(&format!("{column}_mean_high"), end(|i| i.high));
    }
    for (name, cells) in super::privacy::epsilons(cx.study) {
        sheet = sheet.text(&format!("{name}_max"), settings.iter().map(|setting| cells[*setting].clone()));
    }
    cx.sheet(sheet);
}

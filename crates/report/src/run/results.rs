//! How a run ended, and its learning curves.

use super::super::figure::{Axis, Mark, Panel, Plot, Quantity};
use super::super::page::{Block, Section};
use super::super::sheet::Sheet;
use super::Cx;
use crate::scores::context;
use hcddl_domain::error::UserError;
use hcddl_plan::measure::record::Figure;

pub(super) fn section(cx: &mut Cx<'_>) -> Result<Section, UserError> {
    let mut section = Section::new("Results");
    for warning in &cx.record.warnings {
        section.text(format!("Warning: {warning}."));
    }
    section.blocks.push(Block::Facts(facts(cx)));
    let mut panels = Vec::new();
    for (x, label, quantity) in
        [("virtual_time_s", cx.run.time_label(), Quantity::Seconds), ("version", "commits", Quantity::Count)]
    {
        for (y, of) in [
            ("accuracy", Quantity::Share),
            ("reward", Quantity::Plain),
            ("r2", Quantity::Plain),
            ("loss", Quantity::Plain),
        ] {
            let points = cx.run.curve(x, y)?;
            if points.len() > 1 {
                panels.push(Panel {
                    title: String::new(),
                    x: Axis::from_zero(label, quantity),
                    y: Axis { log: y == "loss", ..Axis::fitted(y, of) },
                    marks: vec![Mark::Line(0, points)],
                });
            }
        }
    }
    let summary = &cx.run.summary;
    if !panels.is_empty() {
        let columns = panels.len().div_ceil(2);
        let time = cx.run.time_label();
        let score = if summary.accuracy.is_some() {
            "accuracy"
        } else if summary.metrics.contains_key("r2") {
            "R²"
        } else {
            "reward"
        };
        let title = format!("{score} and loss against {time} and commits");
        let drawing = Plot { title, panels, columns, keys: Vec::new(), height: 210.0 }.draw();
        let peers = if cx.run.deployed { "each one's own" } else { "their mean model" };
        let caption = format!(
            "Test {score} and loss of the root's model (with peers, {peers}), against {time} and against commits."
        );
        section.figure(&cx.name("curves"), drawing, caption);
    }
    cx.sheet(Sheet::of_csv("metrics", &cx.run.metrics));
    Ok(section)
}

fn facts(cx: &Cx<'_>) -> Vec<(String, String)> {
    let summary = &cx.run.summary;
    let mut facts: Vec<(String, String)> = Vec::new();
    let mut say = |subject: &str, text: String| facts.push((subject.to_owned(), text));
    let noise = |metric: &str, quantity: Quantity| {
        summary
            .metrics
            .get(metric)
            .map_or_else(String::new, |deviation| format!(" ± {}", quantity.text(*deviation)))
    };
    let last = if cx.run.unfinished().is_some() { "latest" } else { "final" };
    if let Some(accuracy) = summary.accuracy {
        say(
            &format!("{last} accuracy"),
            Quantity::Share.text(accuracy)
                + &noise("accuracy_noise_std", Quantity::Share)
                + &context(summary, "accuracy"),
        );
    }
    for (metric, label) in [
        ("auroc", "AUROC"),
        ("f1", "F1"),
        ("balanced_accuracy", "balanced accuracy"),
        ("mae", "MAE"),
        ("r2", "R²"),
        ("decision_threshold", "decision threshold"),
    ] {
        if let Some(value) = summary.metrics.get(metric) {
            say(&format!("{last} {label}"), Quantity::Plain.text(*value) + &context(summary, metric));
        }
    }
    if let Some(reward) = summary.metrics.get("reward") {
        say(&format!("{last} reward"), Quantity::Plain.text(*reward));
    }
    if let Some(loss) = summary.loss {
        say(&format!("{last} loss"), Quantity::Plain.text(loss) + &noise("loss_noise_std", Quantity::Plain));
    }
    for (name, terms) in &summary.privacy {
        if let Some(epsilon) = summary.metrics.get(name) {
            let epsilon =
                if epsilon.is_finite() { Quantity::Plain.text(*epsilon) } else { "unbounded".to_owned() };
            say(name, format!("{epsilon} {}", terms.phrases().join("; ")));
        }
    }
    if let Some(time) = summary.time_to_target_s {
        say("time to target", format!("{}{}", cx.record.bound_of_target(), Quantity::Seconds.text(time)));
    }
    let known = |text: Option<String>| text.unwrap_or_else(|| "unknown".to_owned());
    let clock = if cx.run.deployed { "real" } else { "virtual" };
    say(
        "time",
        known(cx.record.time_s.map(|time| format!("{} of {clock} time", Quantity::Seconds.text(time)))),
    );
    let count = |count: u64| Quantity::Count.text(count as f64);
    say("commits", format!("{} from {} client fits", count(summary.commits), count(summary.client_fits)));
    if cx.run.unfinished().is_some() {
        say("traffic", Quantity::Bytes.text(summary.bytes_up as f64));
        say("energy", known((summary.energy_j > 0.0).then(|| Quantity::Joules.text(summary.energy_j))));
        return facts;
    }
    let stale = &summary.staleness;
    let staleness =
        format!("{:.2} on average, 99 % at most {}, largest {}", stale.mean, stale.p99, stale.max);
    say("staleness", known(cx.record.measured(Figure::Staleness, staleness)));
    let dropped: u64 = summary.dropped_updates.values().sum();
    if dropped + summary.lost_updates > 0 {
        let lost = cx
            .record
            .measured(Figure::LostUpdates, summary.lost_updates)
            .map_or("an unknown number".into(), count);
        say("updates not used", format!("{} dropped by a policy, {lost} lost", count(dropped)));
    }
    let bytes = |bytes: u64| Quantity::Bytes.text(bytes as f64);
    say("traffic", format!("{} up, {} down", bytes(summary.bytes_up), bytes(summary.bytes_down)));
    let [data, init, interleaving] = summary.seeds;
    say("seeds", format!("data {data}, init {init}, interleaving {interleaving}"));
    say("digests", format!("trace {}, weights {}", summary.trace_digest, summary.weight_digest));
    if let Some(repeat) = cx.run.repeat["repeat"].as_str() {
        say("repeat it", repeat.to_owned());
    }
    facts
}

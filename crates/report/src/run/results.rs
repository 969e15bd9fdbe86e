//! How a run ended, and its learning curves.

use super::super::figure::{Axis, Mark, Panel, Plot, Quantity};
use super::super::page::{Block, Section};
use super::super::sheet::Sheet;
use super::Cx;
use crate::scores::{self, context};
use hcddl_domain::error::UserError;
use hcddl_plan::measure::evaluation::THRESHOLD;
use hcddl_plan::measure::record::Figure;

pub(super) fn section(cx: &mut Cx<'_>) -> Result<Section, UserError> {
    let mut section = Section::new("Results");
    for warning in &cx.record.warnings {
        section.text(format!("Warning: {warning}."));
    }
    section.blocks.push(Block::Facts(facts(cx)));
    let (mut panels, shown) = (Vec::new(), scores::leading(&[&cx.record]));
    for (x, label, quantity) in
        [("virtual_time_s", cx.run.time_label(), Quantity::Seconds), ("version", "commits", Quantity::Count)]
    {
        for (y, of) in &shown {
            let points = cx.run.curve(x, y)?;
            if points.len() > 1 {
                panels.push(Panel {
                    title: String::new(),
                    x: Axis::from_zero(label, quantity),
                    y: Axis { log: y == "loss", ..Axis::fitted(y, *of) },
                    marks: vec![Mark::Line(0, points)],
                });
            }
        }
    }
    if !panels.is_empty() {
        let columns = panels.len().div_ceil(2);
        let time = cx.run.time_label();
        let score = Vec::from_iter(shown.iter().map(|(name, _)| name.as_str())).join(" and ");
        let title = format!("{score} against {time} and commits");
        let drawing = Plot { title, panels, columns, keys: Vec::new(), height: 210.0 }.draw();
        let peers = if cx.run.deployed { "each one's own" } else { "their mean model" };
        let caption = format!(
            "Test {score} of the root's model (with peers, {peers}), against {time} and against commits."
        );
        section.figure(&cx.name("curves"), drawing, caption);
    }
    cx.sheet(Sheet::of_csv("metrics", &cx.run.metrics));
    Ok(section)
}

fn facts(cx: &Cx<'_>) -> Vec<(String, String)> {
    let record = &cx.record;
    let mut facts: Vec<(String, String)> = Vec::new();
    let mut say = |subject: &str, text: String| facts.push((subject.to_owned(), text));
    let last =
        if cx.run.unfinished().is_some() || record.model.scores.is_empty() { "latest" } else { "final" };
    let mut shown = Vec::from_iter(
        record
            .objective
            .iter()
            .map(|own| own.metric.as_str())
            .chain(scores::columns(record))
            .chain([THRESHOLD]),
    );
    shown.dedup();
    for (metric, value) in shown.into_iter().filter_map(|metric| Some((metric, record.value(metric)?))) {
        let quantity = Quantity::of_score(metric, Some(value));
        let noise = record
            .value(&format!("{metric}_noise_std"))
            .map(|deviation| format!(" ± {}", quantity.text(deviation)));
        say(
            &format!("{last} {metric}"),
            quantity.text(value) + &noise.unwrap_or_default() + &context(record, metric),
        );
    }
    for (name, terms) in &record.privacy {
        if let Some(epsilon) = record.value(name) {
            let epsilon =
                if epsilon.is_finite() { Quantity::Plain.text(epsilon) } else { "unbounded".to_owned() };
            say(name, format!("{epsilon} {}", terms.phrases().join("; ")));
        }
    }
    if let Some(time) = record.time_to_target_s {
        say("time to target", format!("{}{}", cx.record.bound_of_target(), Quantity::Seconds.text(time)));
    }
    let known = |text: Option<String>| text.unwrap_or_else(|| "unknown".to_owned());
    let clock = if cx.run.deployed { "real" } else { "virtual" };
    say(
        "time",
        known(cx.record.time_s.map(|time| format!("{} of {clock} time", Quantity::Seconds.text(time)))),
    );
    let count = |count: u64| Quantity::Count.text(count as f64);
    say(
        "commits",
        format!("{} from {} client fits", count(record.totals.commits), count(record.totals.client_fits)),
    );
    if cx.run.unfinished().is_some() {
        say("traffic", Quantity::Bytes.text(record.totals.bytes_up as f64));
        say(
            "energy",
            known((record.totals.energy_j > 0.0).then(|| Quantity::Joules.text(record.totals.energy_j))),
        );
        return facts;
    }
    let stale = &record.totals.staleness;
    let staleness =
        format!("{:.2} on average, 99 % at most {}, largest {}", stale.mean, stale.p99, stale.max);
    say("staleness", known(cx.record.measured(Figure::Staleness, staleness)));
    for tier in &record.participation.tiers {
        let (stale, work) = (tier.staleness, tier.work);
        say(
            &format!("{} tier", tier.name),
            format!(
                "{} of {} clients contributed {} updates, with a staleness of {:.2} on average and at most {}; {} dropped, {} rejected, {} cancelled",
                tier.contributors,
                tier.clients,
                work.contributions,
                stale.mean,
                stale.max,
                work.dropped,
                work.rejected,
                work.cancelled
            ),
        );
    }
    let dropped: u64 = record.totals.dropped_updates.values().sum();
    if dropped + record.totals.lost_updates > 0 {
        let lost = cx
            .record
            .measured(Figure::LostUpdates, record.totals.lost_updates)
            .map_or("an unknown number".into(), count);
        say("updates not used", format!("{} dropped by a policy, {lost} lost", count(dropped)));
    }
    let bytes = |bytes: u64| Quantity::Bytes.text(bytes as f64);
    say("traffic", format!("{} up, {} down", bytes(record.totals.bytes_up), bytes(record.totals.bytes_down)));
    let [data, init, interleaving] = record.totals.seeds;
    say("seeds", format!("data {data}, init {init}, interleaving {interleaving}"));
    say("digests", format!("trace {}, weights {}", record.totals.trace_digest, record.totals.weight_digest));
    if let Some(repeat) = cx.run.repeat["repeat"].as_str() {
        say("repeat it", repeat.to_owned());
    }
    facts
}

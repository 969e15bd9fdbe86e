//! The final table on stdout.

use crate::scores::{self, Grid};
use comfy_table::{CellAlignment, Table, presets};
use hcddl_domain::text::in_cell;
use hcddl_plan::measure::evaluation::{EvaluationSummary, WORST_SITE};
use hcddl_plan::measure::outcome::Summary;
use hcddl_plan::measure::outcome::{Staleness, TimeSplit};
use hcddl_plan::measure::record::{Figure, RunRecord};
use hcddl_protocol::node::end::End;
use std::collections::BTreeMap;

/// `1 host`, `2 hosts`.
#[doc(hidden)]
#[must_use]
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The results of a run as tables for people; ends in a line break.
#[must_use]
pub fn table(summary: &Summary) -> String {
    of_record(&RunRecord::of(summary, false))
}

const UNKNOWN: &str = "unknown";

/// The same with all that the run's record knows.
#[doc(hidden)]
#[must_use]
pub fn of_record(record: &RunRecord) -> String {
    let mut text =
        format!("{record}\n{}: ended {}\n{}\n", record.totals.name, record.ended(), results(record));
    if !record.totals.time_split.is_empty() {
        text.push_str(&format!("{}\n", split(record, &record.totals.time_split)));
    }
    text.extend(record.evaluation.iter().map(|details| evaluation(record, details)));
    text
}

/// The result for a terminal: the sentence, and the few figures that matter for this kind of run.
#[doc(hidden)]
#[must_use]
pub fn brief(record: &RunRecord) -> String {
    let totals = &record.totals;
    let score = |(name, _): (String, _)| {
        let value = hcddl_plan::measure::score::text(record.value(&name)?);
        Some((
            in_cell(&name, 30),
            value + &scores::noise(record.scores(), &name) + &scores::context(record, &name),
        ))
    };
    let mut rows = Vec::from_iter(scores::leading(&[record]).into_iter().filter_map(score));
    let mut row = |name: &str, text: Option<String>| rows.extend(text.map(|text| (name.to_owned(), text)));
    for name in ["coverage", "alarm_rate", "false_alarm_rate", "backdoor", "consensus_error"] {
        row(name, record.value(name).map(number));
    }
    for (name, terms) in &record.privacy {
        row(
            name,
            record.value(name).map(|epsilon| format!("{} {}", number(epsilon), terms.phrases().join("; "))),
        );
    }
    row(
        "commits",
        Some(format!("{}, from {}", totals.commits, counted(totals.client_fits as usize, "training job"))),
    );
    row("staleness", staleness_by_tier(record));
    let unused = totals.dropped_updates.iter().map(|(why, count)| format!("{count} {why}"));
    let unused = Vec::from_iter(
        unused.chain((totals.lost_updates > 0).then(|| format!("{} lost", totals.lost_updates))),
    );
    row("unused updates", (!unused.is_empty()).then(|| unused.join(", ")));
    row("discarded work", discarded(record));
    row("traffic", Some(format!("{} up, {} down", bytes(totals.bytes_up), bytes(totals.bytes_down))));
    row("energy", (!record.is_deployed && totals.energy_j > 0.0).then(|| joules(totals.energy_j)));
    let is_evident = matches!(record.end, End::Rounds | End::Target | End::Interrupted);
    let end = if is_evident { String::new() } else { format!(" It ended {}.", record.ended()) };
    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    let mut text = format!("{record}{end}\n\n");
    text.extend(rows.iter().map(|(name, value)| format!("  {name:width$}  {value}\n")));
    text.push('\n');
    text.extend(scores::planted(record).as_ref().map(grid));
    text.extend(scores::baselines_by_site(record).next().map(|verdict| format!("{}.\n", verdict.caption)));
    text.extend(
        record
            .evaluation
            .iter()
            .flat_map(|details| details.caveats(totals.commits))
            .map(|caveat| format!("note: {caveat}\n")),
    );
    text
}

/// The metrics that are shown below the run's time.
const OVERHEADS: [(&str, &str); 4] = [
    ("evaluation_pause_s", "  paused for evaluation"),
    ("checkpoint_pause_s", "  paused for checkpoints"),
    ("central_evaluation_s", "  evaluation beside it"),
    ("final_evaluation_s", "  evaluation after it"),
];

/// Rows of a table of sites; the report has all.
const ROWS_SHOWN: usize = 24;

fn evaluation(record: &RunRecord, details: &EvaluationSummary) -> String {
    let grids = [
        scores::confusion("Confusion matrix", &details.classes, &details.confusion_matrix),
        scores::planted(record),
        scores::sites(record),
        scores::baselines_by_site(record).next(),
        scores::baselines_overall(record),
    ];
    let caveats =
        details.caveats(record.totals.commits).into_iter().map(|caveat| format!("note: {caveat}\n"));
    grids.iter().flatten().map(grid).chain(caveats).collect()
}

fn grid(Grid { caption, header, rows }: &Grid) -> String {
    let shown = |cells: &Vec<String>| cells.iter().map(|cell| in_cell(cell, 32)).collect::<Vec<_>>();
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY);
    table.set_header(shown(header)).add_rows(rows.iter().take(ROWS_SHOWN).map(shown));
    if rows.len() > ROWS_SHOWN {
        table.add_row([format!("and {} more", rows.len() - ROWS_SHOWN)]);
    }
    table.column_iter_mut().skip(1).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    format!("{caption}\n{table}\n")
}

fn results(record: &RunRecord) -> Table {
    let mut rows: Vec<(String, String)> = Vec::new();
    let mut row = |name: &str, value: String| rows.push((name.to_owned(), value));
    let (named, order) = (record.objective.as_ref().map(|own| &own.metric), scores::columns(record));
    let mut values = Vec::from_iter(record.scores().iter().chain(&record.counters));
    values.sort_by_key(|(name, _)| {
        (Some(*name) != named, order.iter().position(|own| own == name).unwrap_or(usize::MAX), *name)
    });
    for (name, value) in values {
        let is_named =
            Some(name) == named || record.target.as_ref().is_some_and(|target| target.metric == *name);
        // Values of single nodes are in metrics.csv: a table of a thousand peers helps nobody.
        let is_detail = name.ends_with("_noise_std")
            || name.contains('[')
            || name.contains(WORST_SITE)
            || scores::misleads(record, name);
        if is_named || !is_detail && OVERHEADS.iter().all(|(metric, _)| metric != name) {
            let text = if is_named || order.contains(&name.as_str()) {
                hcddl_plan::measure::score::text(*value)
            } else {
                number(*value)
            };
            row(name, text + &scores::noise(record.scores(), name) + &scores::context(record, name));
        }
        if let Some(terms) = record.privacy.get(name) {
            terms.phrases().into_iter().for_each(|phrase| row("", phrase));
        }
    }
    if let Some(best) = record.best.as_ref().filter(|_| !record.model.is_best) {
        row("best model", format!("version {} of {}", best.version.0, seconds(best.virtual_time_s)));
        let both = |accuracy: f64, loss: f64| match accuracy.is_finite() {
            true => format!("accuracy {accuracy:.4}, loss {loss:.4}"),
            false => format!("loss {loss:.4}"),
        };
        row("  validation", both(best.val_accuracy, best.val_loss));
        row("  test", both(best.accuracy, best.loss));
    }
    if let Some(time) = record.time_to_target_s {
        row("time to target", format!("{}{}", record.bound_of_target(), seconds(time)));
    }
    row(
        if record.is_deployed { "time" } else { "virtual time" },
        record.time_s.map_or(UNKNOWN.into(), seconds),
    );
    for (metric, label) in OVERHEADS {
        record.value(metric).into_iter().for_each(|time| row(label, seconds(time)));
    }
    row("commits", record.totals.commits.to_string());
    row("client fits", record.totals.client_fits.to_string());
    row(
        "staleness",
        record.measured(Figure::Staleness, &record.totals.staleness).map_or(UNKNOWN.into(), staleness),
    );
    for tier in record.participation.local_tiers() {
        row(&format!("  {} tier", tier.name), staleness(&tier.staleness));
    }
    if let Some(text) = discarded(record) {
        row("discarded work", text);
    }
    for tier in record.participation.tiers.iter().filter(|tier| tier.contributors < tier.clients) {
        row(
            "contributors",
            format!("{} of the {} tier's {} clients", tier.contributors, tier.name, tier.clients),
        );
    }
    row("bytes up", bytes(record.totals.bytes_up));
    row("bytes down", bytes(record.totals.bytes_down));
    for (tier, sent) in &record.totals.bytes_by_tier {
        row(&format!("  {tier}"), bytes(*sent));
    }
    for (why, dropped) in &record.totals.dropped_updates {
        row(&format!("dropped: {why}"), dropped.to_string());
    }
    if record.totals.lost_updates > 0 {
        row("lost updates", record.totals.lost_updates.to_string());
    }
    // Of a deployed run it is told apart, with its source.
    if !record.is_deployed && (record.totals.energy_j > 0.0 || !record.totals.energy_by_host_j.is_empty()) {
        row(
            "energy",
            format!(
                "{} ({} above idle)",
                joules(record.totals.energy_j),
                joules(record.totals.energy_marginal_j)
            ),
        );
    }
    row("events", record.totals.events.to_string());
    row("trace digest", record.totals.trace_digest.clone());
    for (name, text) in [("weight digest", &record.totals.weight_digest), ("kernels", &record.totals.kernels)]
    {
        row(name, if text.is_empty() { UNKNOWN.into() } else { text.clone() });
    }
    row("wall time", record.time_s.map_or(UNKNOWN.into(), |_| seconds(record.totals.wall_time_s)));
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY);
    for (name, value) in rows {
        table.add_row([name, value]);
    }
    table
}

fn split(record: &RunRecord, split: &BTreeMap<String, TimeSplit>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY);
    table.set_header(["time of", "nodes", "compute", "send", "wait", "idle"]);
    for (kind, time) in split {
        let share = |value: f64| format!("{:.1} %", value * 100.0);
        table.add_row([
            kind.clone(),
            time.nodes.to_string(),
            share(time.compute),
            share(time.send),
            share(time.wait),
            record.measured(Figure::IdleTime, time.idle).map_or(UNKNOWN.into(), share),
        ]);
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table
}

/// `None` if no update was stale.
fn staleness_by_tier(record: &RunRecord) -> Option<String> {
    let text = |stale: Staleness| format!("{:.2} on average, and at most {}", stale.mean, stale.max);
    let tiers = &record.participation.tiers;
    if tiers.len() <= 1 {
        return record
            .measured(Figure::Staleness, record.totals.staleness)
            .filter(|stale| stale.max > 0)
            .map(text);
    }
    let each = tiers.iter().map(|tier| format!("{}: {}", tier.name, text(tier.staleness)));
    tiers.iter().any(|tier| tier.staleness.max > 0).then(|| Vec::from_iter(each).join("; "))
}

/// The cancelled and rejected work of all tiers, if there is any.
fn discarded(record: &RunRecord) -> Option<String> {
    let mut all = Vec::new();
    for tier in &record.participation.tiers {
        let place =
            if record.participation.tiers.len() > 1 { format!(" ({})", tier.name) } else { String::new() };
        let counts = [(tier.work.cancelled, "cancelled job"), (tier.work.rejected, "rejected update")];
        all.extend(
            counts
                .into_iter()
                .filter(|(count, _)| *count > 0)
                .map(|(count, noun)| counted(count as usize, noun) + &place),
        );
    }
    (!all.is_empty()).then(|| all.join(", "))
}

fn staleness(staleness: &Staleness) -> String {
    let Staleness { mean, p50, p90, p99, max } = staleness;
    format!("mean {mean:.2}, p50 {p50}, p90 {p90}, p99 {p99}, max {max}")
}

/// Seconds of virtual or real time, in the unit that suits them.
#[must_use]
pub fn seconds(seconds: f64) -> String {
    hcddl_domain::Span::from_seconds(seconds).to_string()
}

/// Bytes with a decimal prefix: `1.25 MB`.
#[must_use]
pub fn bytes(bytes: u64) -> String {
    format!("{}B", prefixed(bytes as f64))
}

/// A count with a decimal prefix: `1.25 M`.
#[must_use]
pub fn count(count: f64) -> String {
    prefixed(count).trim_end().to_owned()
}

fn joules(joules: f64) -> String {
    format!("{}J", prefixed(joules))
}

/// Three significant digits and a prefix with its blank: `1.25 M`, `12 `.
fn prefixed(value: f64) -> String {
    let (scale, prefix) = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")]
        .into_iter()
        .find(|(scale, _)| value.abs() >= *scale)
        .unwrap_or((1.0, ""));
    format!("{} {prefix}", number(value / scale))
}

/// Three significant digits, more before the point when there are.
fn number(value: f64) -> String {
    let decimals = match value.abs() {
        v if v == 0.0 || v >= 100.0 => 0,
        v if v >= 10.0 => 1,
        v if v >= 1.0 => 2,
        v if v >= 0.001 => 4,
        _ => return format!("{value:.3e}"),
    };
    let text = format!("{value:.decimals$}");
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_plan::fixture::summary;

    #[test]
    fn the_whole_table() {
        insta::assert_snapshot!(table(&summary()), @r#"
        The model has accuracy 0.9432 after 90 s of virtual time. The target was reached after 1.25 s.
        quickstart: ended after the configured rounds
        ┌────────────────────────────────────────────────────────┐
        │ accuracy         0.9432                                │
        │ loss             0.2000                                │
        │ epochs           12.5                                  │
        │ time to target   1.25 s                                │
        │ virtual time     90 s                                  │
        │ commits          60                                    │
        │ client fits      240                                   │
        │ staleness        mean 3.00, p50 3, p90 4, p99 5, max 6 │
        │ bytes up         1.25 MB                               │
        │ bytes down       999 B                                 │
        │   depth 1 up     1.25 MB                               │
        │ dropped: stale   2                                     │
        │ energy           1.23 kJ (0 J above idle)              │
        │ events           12345                                 │
        │ trace digest     0123456789abcdef0123456789abcdef      │
        │ weight digest    fedcba9876543210fedcba9876543210      │
        │ kernels          portable                              │
        │ wall time        500 ms                                │
        └────────────────────────────────────────────────────────┘
        ┌─────────────────────────────────────────────────────┐
        │ time of   nodes   compute     send     wait    idle │
        ╞═════════════════════════════════════════════════════╡
        │ worker        4    50.0 %   25.0 %   25.0 %   0.0 % │
        └─────────────────────────────────────────────────────┘
        "#);
    }

    #[test]
    fn numbers_keep_three_digits() {
        assert_eq!([0.0, 12.0, 1234.0, 1.5e6, 2e10].map(count), ["0", "12", "1.23 k", "1.5 M", "20 G"]);
        assert_eq!(
            [0.25, 0.001_23, 1e-5, -3.0, 1000.0].map(number),
            ["0.25", "0.0012", "1.000e-5", "-3", "1000"]
        );
        assert_eq!(bytes(100_000), "100 kB");
    }
}

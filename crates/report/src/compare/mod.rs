//! Two runs or two studies side by side, as text for a terminal.

mod hints;
mod why;

use super::figure::Quantity;
use super::read::commits::Commit;
use super::read::{Run, Study};
use super::study::{Answer, Criterion, beats_across};
use comfy_table::{CellAlignment, Table, presets};
use hcddl_domain::error::UserError;
use hcddl_plan::measure::record::Figure;
use hcddl_plan::scenario::source::Source;
use hcddl_stats::paired::mean_over_pairs;
use hcddl_stats::quantile::mean;
use hcddl_stats::{Interval, Resampling};
use serde_json::Value;
use std::collections::BTreeMap;

fn table(header: &[&str], rows: Vec<Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY);
    table.set_header(header);
    for row in rows {
        table.add_row(row);
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    format!("{table}\n")
}

/// Two runs: settings that differ, results, the first commit that differs, and what a difference in time comes from.
///
/// # Errors
/// [`UserError`] when a plan is damaged.
pub fn runs(a: &Run, b: &Run) -> Result<String, UserError> {
    let mut text = String::new();
    let differing = settings(a, b)?;
    if differing.is_empty() {
        text += "the same settings\n";
    } else {
        text += &table(&["setting", "A", "B"], differing);
    }
    text += &table(&["result", "A", "B", "B / A"], results(a, b));
    text += &first_difference(a, b);
    text += &why::explain(a, b);
    Ok(text)
}

/// Keys of the plans and seeds that differ.
fn settings(a: &Run, b: &Run) -> Result<Vec<Vec<String>>, UserError> {
    let keys = |run: &Run| -> Result<BTreeMap<String, String>, UserError> {
        let file = run.dir.join(hcddl_runtime::record::rundir::file::PLAN).display().to_string();
        let (_, plan) = Source::read(&file, &run.plan)?;
        let mut keys = BTreeMap::new();
        flatten("", &plan, &mut keys);
        let [data, init, interleaving] = run.summary.seeds;
        for (name, seed) in [("data", data), ("init", init), ("interleaving", interleaving)] {
            keys.insert(format!("seeds.{name}"), seed.to_string());
        }
        keys.remove("seed");
        Ok(keys)
    };
    let (of_a, of_b) = (keys(a)?, keys(b)?);
    let all: std::collections::BTreeSet<&String> = of_a.keys().chain(of_b.keys()).collect();
    let text =
        |keys: &BTreeMap<String, String>, key: &String| keys.get(key).cloned().unwrap_or("–".to_owned());
    let rows = all.into_iter().map(|key| vec![key.clone(), text(&of_a, key), text(&of_b, key)]);
    Ok(rows.filter(|row| row[1] != row[2]).collect())
}

fn flatten(path: &str, value: &Value, keys: &mut BTreeMap<String, String>) {
    match value {
        Value::Object(map) if !map.is_empty() => {
            for (key, value) in map {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                flatten(&path, value, keys);
            }
        }
        Value::String(text) => {
            keys.insert(path.to_owned(), text.clone());
        }
        other => {
            keys.insert(path.to_owned(), other.to_string());
        }
    }
}

/// Whether the energy of a deployed run is not, or not all, measured.
fn estimated(run: &Run) -> bool {
    let hosts = &run.measured.hosts;
    let source = hosts.find("source");
    source.is_some_and(|column| hosts.texts(column).any(|source| source == "estimate"))
}

fn results(a: &Run, b: &Run) -> Vec<Vec<String>> {
    use Quantity::{Bytes, Count, Joules, Plain, Seconds};
    let energy = if estimated(a) || estimated(b) { "energy (without sensors: estimated)" } else { "energy" };
    let time = if a.deployed || b.deployed { "time" } else { "virtual time" };
    let records = [a.record(), b.record()];
    let measured = |name, quantity, figure, a: f64, b: f64| {
        let of = |index: usize, value| records[index].measured(figure, value).unwrap_or(f64::NAN);
        (name, quantity, of(0, a), of(1, b))
    };
    let scores = crate::scores::leading(&[&records[0], &records[1]]);
    let (a, b) = (&a.summary, &b.summary);
    let known = |value: Option<f64>| value.unwrap_or(f64::NAN);
    let of = |whole: u64| whole as f64;
    let scores = scores.iter().map(|(name, quantity)| {
        (name.as_str(), *quantity, known(records[0].value(name)), known(records[1].value(name)))
    });
    scores
        .chain([
            (
                "time to target",
                Seconds,
                known(records[0].time_to_target_s),
                known(records[1].time_to_target_s),
            ),
            (time, Seconds, known(records[0].time_s), known(records[1].time_s)),
            ("commits", Count, of(a.commits), of(b.commits)),
            ("client fits", Count, of(a.client_fits), of(b.client_fits)),
            measured("mean staleness", Plain, Figure::Staleness, a.staleness.mean, b.staleness.mean),
            measured("largest staleness", Count, Figure::Staleness, of(a.staleness.max), of(b.staleness.max)),
            ("bytes up", Bytes, of(a.bytes_up), of(b.bytes_up)),
            ("bytes down", Bytes, of(a.bytes_down), of(b.bytes_down)),
            measured("lost updates", Count, Figure::LostUpdates, of(a.lost_updates), of(b.lost_updates)),
            (energy, Joules, a.energy_j, b.energy_j),
            measured(
                "energy above idle",
                Joules,
                Figure::EnergyAboveIdle,
                a.energy_marginal_j,
                b.energy_marginal_j,
            ),
        ])
        .filter(|(_, _, a, b)| a.abs() > 0.0 || b.abs() > 0.0)
        .map(|(name, quantity, a, b)| {
            let ratio = b / a;
            let ratio = if ratio.is_finite() { format!("{ratio:.3}") } else { "–".to_owned() };
            vec![name.to_owned(), quantity.text(a), quantity.text(b), ratio]
        })
        .collect()
}

/// Where the two stop being the same run, as far as commits.csv tells: in time, and in what went in.
fn first_difference(a: &Run, b: &Run) -> String {
    let all = a.commits.len().max(b.commits.len());
    let both = || a.commits.iter().zip(b.commits.iter());
    let same = both().take_while(|(a, b)| a == b).count();
    if same == all {
        let equal = |a: &str, b: &str| if a == b { "equal" } else { "different" };
        return format!(
            "all {same} commits have the same time and contributors; the trace is {}, the weights are {}\n",
            equal(&a.summary.trace_digest, &b.summary.trace_digest),
            equal(&a.summary.weight_digest, &b.summary.weight_digest)
        );
    }
    let content = both().take_while(|(a, b)| a.has_content_of(b)).count();
    let mut text = format!("first commit that differs, after {same} identical ones:\n{}", tell(a, b, same));
    if content == all {
        text += "all commits have the same contributors in the same order; only times differ\n";
    } else if content > same {
        text += &format!(
            "first commit with other contributors, after {content} with the same:\n{}",
            tell(a, b, content)
        );
    }
    text
}

fn tell(a: &Run, b: &Run, at: usize) -> String {
    let of = |run: &Run| match run.commits.get(at) {
        None => "has ended".to_owned(),
        Some(commit) => {
            let time = Quantity::Seconds.text(commit.time);
            format!("version {} of {} at {time} from {}", commit.version, commit.node, contributors(&commit))
        }
    };
    format!("  A: {}\n  B: {}\n", of(a), of(b))
}

/// Contributors that are named; the others are counted.
const NAMED: usize = 4;

fn contributors(commit: &Commit<'_>) -> String {
    let name = |(name, stale): (&str, u64)| match stale {
        0 => name.to_owned(),
        stale => format!("{name} (staleness {stale})"),
    };
    let names: Vec<String> = commit.contributors().take(NAMED).map(name).collect();
    let more = commit.contributors().len().saturating_sub(NAMED);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{more}", names.join(", "))
}

/// The answers of a simulated and a deployed study, in this order, if these are one of each.
#[doc(hidden)]
#[must_use]
pub fn simulated_and_measured<'a>(a: &'a Study, b: &'a Study) -> Option<[Answer<'a>; 2]> {
    match (a.outline().is_deployed, b.outline().is_deployed) {
        (false, true) => Some([a, b].map(Answer::of)),
        (true, false) => Some([b, a].map(Answer::of)),
        _ => None,
    }
}

/// Two studies: setting by setting, with the same seeds.
///
/// # Errors
/// [`UserError`] when they have no setting and seeds in common.
pub fn studies(a: &Study, b: &Study) -> Result<String, UserError> {
    if let Some((sentences, found)) =
        simulated_and_measured(a, b).and_then(|[simulated, measured]| simulated.against(&measured))
    {
        let header: Vec<&str> = found.header.iter().map(String::as_str).collect();
        return Ok(format!("{}\n{}", sentences.join("\n"), table(&header, found.rows)));
    }
    let how = Resampling::default();
    let criterion = Criterion::of(a, b);
    let last = Criterion::at_the_end(a, b);
    let (column, quantity) = (last.column(), last.measure(a).1);
    let mut rows = Vec::new();
    for (i, setting) in a.settings.iter().enumerate() {
        let Some(j) = b.settings.iter().position(|other| b.keys(other) == a.keys(setting)) else { continue };
        let pairs = pairs_across(a, i, b, j);
        let both: Vec<(f64, f64)> =
            pairs.iter().map(|(x, y)| (a.runs[*x].value(column), b.runs[*y].value(column))).collect();
        let both_known: Vec<_> = both.iter().filter(|(x, y)| !(x - y).is_nan()).collect();
        if both_known.is_empty() {
            continue;
        }
        let design = a.design(&pairs.iter().map(|pair| pair.0).collect::<Vec<_>>());
        let differences: Vec<f64> = both.iter().map(|(x, y)| y - x).collect();
        let difference = mean_over_pairs(&differences, &design, &how);
        let of = |pick: fn(&&(f64, f64)) -> f64| mean(&both_known.iter().map(pick).collect::<Vec<_>>());
        rows.push(vec![
            setting.label.clone(),
            pairs.len().to_string(),
            quantity.text(of(|pair| pair.0)),
            quantity.text(of(|pair| pair.1)),
            difference.map_or(String::new(), |found| signed(quantity, found.mean, found.interval)),
            beats_across(a, b, &pairs, &how).map_or(String::new(), |found| {
                let ends = found
                    .interval
                    .map_or(String::new(), |ends| format!(" [{:.2}, {:.2}]", ends.low, ends.high));
                format!("{:.2}{ends}", found.mean)
            }),
        ]);
    }
    if rows.is_empty() {
        let file = b.dir.display().to_string();
        let message = format!("has no setting and seeds in common with `{}`", a.dir.display());
        return Err(UserError::in_file(&file, message, "compare studies with the same axes and seeds"));
    }
    let what = column.trim_end_matches("_s").replace('_', " ");
    let mut text = format!("A: {}\nB: {}\n", a.head.name, b.head.name);
    let (in_a, in_b, wins) =
        (format!("{what}, A"), format!("{what}, B"), format!("P(A {})", criterion.wins()));
    text += &table(&["setting", "pairs", &in_a, &in_b, "B - A [95 %]", &wins], rows);
    text += "runs are paired by seed; intervals resample seed levels, not runs\n";
    Ok(text)
}

/// Runs of a setting of each study with the same seeds.
fn pairs_across(a: &Study, i: usize, b: &Study, j: usize) -> Vec<(usize, usize)> {
    let of_b: BTreeMap<[u64; 4], usize> =
        b.of_setting(j).into_iter().map(|run| (b.runs[run].all_seeds(), run)).collect();
    let pair = |run: usize| Some((run, *of_b.get(&a.runs[run].all_seeds())?));
    a.of_setting(i).into_iter().filter_map(pair).collect()
}

fn signed(quantity: Quantity, value: f64, interval: Option<Interval>) -> String {
    let text = |value: f64| format!("{}{}", if value > 0.0 { "+" } else { "" }, quantity.text(value));
    interval.map_or(text(value), |ends| format!("{} [{}, {}]", text(value), text(ends.low), text(ends.high)))
}

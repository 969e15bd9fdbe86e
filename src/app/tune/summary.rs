//! The outcome in words, and the files `best.yml` and `result.json`.

use super::search::Search;
use super::state::{BASELINE, Run, Stage, State, Store};
use super::verdict::{Findings, confirmed, reached, typical};
use super::{Budget, Gain, Objective, TuneOptions, TuneVerdict, details, stage};
use hcddl_domain::text::in_line;
use hcddl_report::figure::Quantity;
use hcddl_sim::study::file::label;
use hcddl_sim::study::trial::EPSILONS;
use hcddl_yaml::block::block;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

pub const BEST: &str = "best.yml";
const ROWS_MAX: usize = 25;

pub fn spent(state: &State, budget: Budget) -> String {
    format!("{} of {} spent", budget.text(state.spent(budget)), budget.text(budget.amount()))
}

pub fn progress(state: &State, leader: usize, options: &TuneOptions) -> String {
    format!(
        "{}, {} ({})",
        name(leader),
        cost(&state.searched()[leader], options.minimize),
        spent(state, options.budget)
    )
}

pub fn name(candidate: usize) -> String {
    if candidate == BASELINE { "your scenario".to_owned() } else { format!("candidate {candidate}") }
}

pub fn cost(runs: &[&Run], objective: Objective) -> String {
    objective.quantity().text(typical(runs, objective))
}

pub fn reached_of_all(runs: &[&Run]) -> String {
    format!("{} of {}", reached(runs), runs.len())
}

/// What a candidate changes, a line for each key.
pub fn changes(state: &State, candidate: usize) -> Vec<String> {
    let line = |(key, value): (&String, &Value)| match (value, value["servers"].as_array().map(Vec::len)) {
        (Value::Null, _) => format!("{key}: removed"),
        (_, Some(1)) if value["name"] == "links" => format!("{key}: flat"),
        (_, Some(servers @ 2..)) if value["name"] == "links" => {
            format!("{key}: tree with {} local servers", servers - 1)
        }
        _ => format!("{key}: {}", label(value)),
    };
    state.candidates[candidate]
        .changes
        .iter()
        .filter(|(key, _)| *key != "deploy.placement")
        .map(line)
        .collect()
}

pub fn gain_text(gain: Gain) -> String {
    let (bound, [low, high]) = (if gain.is_lower_bound { "at least " } else { "" }, gain.interval);
    format!("{bound}{:.2}x ({low:.2} to {high:.2})", gain.factor)
}

pub fn headline(search: &Search<'_>, state: &State, findings: &Findings<'_>) -> String {
    let (runs, objective) = (state.searched(), findings.objective.name());
    let tried = runs.iter().skip(1).filter(|runs| !runs.is_empty()).count();
    let tried = if tried == 1 { "1 setting".to_owned() } else { format!("{tried} settings") };
    match (findings.verdict, findings.gain(findings.objective).filter(|gain| gain.interval[0] > 1.0)) {
        (TuneVerdict::Improved, Some(gain)) => {
            format!("The best of {tried} cuts the {objective} to the target by {}.", gain_text(gain))
        }
        (TuneVerdict::Improved, None) => {
            format!("The best of {tried} reaches the target, which your scenario mostly misses.")
        }
        (TuneVerdict::Unconfirmed, _) => format!(
            "The best of {tried} won on validation data, but the test data do not confirm a gain in {objective}."
        ),
        (TuneVerdict::Unchanged, _) => {
            format!("None of {tried} beats your scenario in {objective}, so {BEST} is your scenario.")
        }
        (TuneVerdict::Unreached, _) => {
            let target = &search.task.target;
            let best = runs
                .iter()
                .flatten()
                .map(|run| run.best_score)
                .filter(|score| *score > Run::NO_SCORE)
                .reduce(f64::max);
            let (side, sign) = if target.at_least.is_some() { ("highest", 1.0) } else { ("lowest", -1.0) };
            let best = best
                .map(|best| {
                    format!(" The {side} validation {} was {:.3}.", in_line(&target.metric), sign * best)
                })
                .unwrap_or_default();
            format!(
                "Neither your scenario nor any of {tried} reaches the target on half of the seeds.{best} \
                 Set an easier target, allow more rounds or time, or raise the budget."
            )
        }
    }
}

/// The user's scenario beside the winner, with a header.
pub fn comparison(findings: &Findings<'_>) -> Vec<Vec<String>> {
    let row = |name: &str, cell: &dyn Fn(&[&Run]) -> String, gain: Option<Gain>| {
        vec![
            name.to_owned(),
            cell(&findings.baseline),
            cell(&findings.tuned),
            gain.map(gain_text).unwrap_or_default(),
        ]
    };
    let data = if findings.tuned.is_empty() { "validation data" } else { "test data" };
    let mut rows = vec![[data, "your scenario", BEST, "gain (95 % interval)"].map(str::to_owned).to_vec()];
    rows.push(row("seeds at target", &reached_of_all, None));
    rows.extend(Objective::ALL.map(|it| row(it.name(), &|runs| cost(runs, it), findings.gain(it))));
    if findings.tuned.iter().any(|run| run.lag_s > 0.0) {
        let mut cells = row("  until evaluated", &|runs| Quantity::Seconds.text(confirmed(runs)), None);
        let gain = confirmed(&findings.baseline) / confirmed(&findings.tuned);
        cells[3] = if gain.is_finite() { format!("{gain:.2}x") } else { String::new() };
        rows.insert(3, cells);
    }
    for (index, name) in EPSILONS.into_iter().enumerate() {
        let highest = |runs: &[&Run]| runs.iter().map(|run| run.epsilons[index]).fold(0.0, f64::max);
        if highest(&findings.baseline) > 0.0 {
            rows.push(row(name, &|runs| Quantity::Plain.text(highest(runs)), None));
        }
    }
    if findings.tuned.is_empty() {
        rows.iter_mut().for_each(|row| row.truncate(2));
    }
    rows
}

pub fn text(
    search: &Search<'_>,
    state: &State,
    findings: &Findings<'_>,
    best: Option<&Path>,
    report: &Path,
) -> String {
    let mut lines = vec![headline(search, state, findings)];
    lines.extend(
        changes(state, findings.winner.unwrap_or(BASELINE)).iter().map(|change| format!("  {change}")),
    );
    lines.extend(details::notes(search, state, findings));
    lines.push(String::new());
    for table in
        [comparison(findings), details::site_table(search, findings)].iter().filter(|table| !table.is_empty())
    {
        let line = |row: &Vec<String>| {
            row.iter().map(|cell| format!("{cell:18} ")).collect::<String>().trim_end().to_owned()
        };
        lines.extend(table.iter().take(ROWS_MAX).map(line));
        lines.extend(
            (table.len() > ROWS_MAX).then(|| format!("and {} more in the report", table.len() - ROWS_MAX)),
        );
        lines.push(String::new());
    }
    lines.extend(best.map(|path| format!("scenario: {}", path.display())));
    lines.push(format!("report: {}\n", report.display()));
    lines.join("\n")
}

/// Writes both files, and returns the path of `best.yml` if there is a winner.
pub fn write(
    search: &Search<'_>,
    state: &State,
    findings: &Findings<'_>,
    store: &Store,
) -> anyhow::Result<Option<PathBuf>> {
    let costs = |runs: &[&Run]| {
        let [time, energy, bytes] = Objective::ALL.map(|objective| typical(runs, objective));
        json!({"runs": runs.len(), "reached": reached(runs), "time_s": time, "energy_j": energy, "bytes": bytes, "sites": details::sites(runs)})
    };
    let result = json!({
        "verdict": findings.verdict,
        "minimize": findings.objective.name(),
        "gain": findings.gain(findings.objective),
        "changes": state.candidates[findings.winner.unwrap_or(BASELINE)].changes,
        "gain_over_fedavg": findings.gain_over_reference(),
        "edges": details::edges(search, state, findings),
        "baseline": costs(&findings.baseline),
        "tuned": costs(&findings.tuned),
        "gradient_steps": state.stages.iter().map(Stage::steps).sum::<f64>() as u64,
    });
    store.write("result.json", &hcddl_files::json(&result))?;
    let scenario = match findings.winner {
        None => {
            // A shorter search in this directory may have had a winner.
            let _ = std::fs::remove_file(store.dir.join(BEST));
            return Ok(None);
        }
        Some(BASELINE) => search.task.text.clone(),
        Some(winner) => block(&stage::deployable(search.task, state, winner)?),
    };
    store
        .write(BEST, &format!("# Written by hcddl tune. {}\n{scenario}", headline(search, state, findings)))
        .map(Some)
}

//! The HTML report of a search.

use super::search::Search;
use super::state::{BASELINE, Phase, Run, Stage, State};
use super::summary::{self, changes, cost, name, reached_of_all};
use super::task::VALIDATION;
use super::verdict::{Findings, reached, typical};
use super::{Objective, details};
use hcddl_report::figure::{Axis, Key, Mark, Panel, Plot, Quantity, Row, RowMark, Rows};
use hcddl_report::page::{Block, Part, Report, Section};
use hcddl_report::sheet::Sheet;
use hcddl_report::validity::{self, Calibrated};

const SERIES: [&str; 3] = ["candidates", "your scenario", "best.yml"];
const CANDIDATE_COLUMNS: [&str; 6] = ["setting", "changes", "seeds at target", "time", "energy", "bytes"];

pub fn compose(search: &Search<'_>, state: &State, findings: &Findings<'_>) -> Report {
    let title = format!("Tuning of {}", search.task.plan.name);
    let about = format!(
        "A search for the lowest cost in {} to reach {}.",
        findings.objective.name(),
        search.task.target
    );
    let sections = vec![
        result(search, state, findings),
        trade_off(state, findings),
        time_split(findings),
        effort(search, state),
        limits(search),
    ];
    Report { title: title.clone(), parts: vec![Part { title, about, sections }], sheets: vec![sheet(state)] }
}

fn keys(labels: &[&str]) -> Vec<Key> {
    labels.iter().enumerate().map(|(series, label)| Key { series, label: (*label).to_owned() }).collect()
}

fn candidate_row(state: &State, index: usize, runs: &[&Run]) -> Vec<String> {
    let mut row = vec![name(index), changes(state, index).join("; "), reached_of_all(runs)];
    row.extend(Objective::ALL.map(|objective| cost(runs, objective)));
    row
}

fn result(search: &Search<'_>, state: &State, findings: &Findings<'_>) -> Section {
    let mut section = Section::new("Result");
    section.text(summary::headline(search, state, findings));
    if let Some(winner) = findings.winner.filter(|winner| *winner != BASELINE) {
        section.text(format!("best.yml is {}, with {}.", name(winner), changes(state, winner).join("; ")));
    }
    for note in details::notes(search, state, findings) {
        section.text(note);
    }
    let rows = summary::comparison(findings);
    let header: Vec<&str> = rows[0].iter().map(String::as_str).collect();
    section.table(
        "Geometric means over the fresh seeds that reached the target.",
        &header,
        1,
        rows[1..].to_vec(),
    );
    if let Some((header, rows)) = details::site_table(search, findings).split_first() {
        let header: Vec<&str> = header.iter().map(String::as_str).collect();
        section.table(
            "Each site's share of the updates, and its score when the run ended.",
            &header,
            1,
            rows.to_vec(),
        );
    }
    if let Some(stage) = state.last_final() {
        let rows = stage.candidates.iter().map(|index| candidate_row(state, *index, &stage.runs_of(*index)));
        section.table(
            "The finalists on validation data and fresh seeds. These runs chose the winner.",
            &CANDIDATE_COLUMNS,
            2,
            rows.collect(),
        );
    }
    section
}

fn trade_off(state: &State, findings: &Findings<'_>) -> Section {
    let mut section = Section::new("Trade-off between time, energy and bytes");
    let searched = state.searched();
    // Only the first seed is common to all.
    let mut runs: Vec<&Run> =
        searched.iter().filter_map(|runs| runs.first().copied()).filter(|run| run.reached).collect();
    if runs.is_empty() {
        section.text("No setting reached the target on the first seed.");
        return section;
    }
    runs.sort_by(|a, b| a.cost(findings.objective).total_cmp(&b.cost(findings.objective)));
    let series = |run: &Run| {
        if run.candidate == BASELINE {
            1
        } else if Some(run.candidate) == findings.winner {
            2
        } else {
            0
        }
    };
    let axis = |it: Objective| Axis {
        log: runs.iter().all(|run| run.cost(it) > 0.0),
        ..Axis::fitted(it.name(), it.quantity())
    };
    let panel = |other: Objective| {
        let points = |wanted: usize| {
            runs.iter()
                .filter(|run| series(run) == wanted)
                .map(|run| (run.cost(findings.objective), run.cost(other)))
                .collect()
        };
        let named = runs.iter().filter(|run| series(run) > 0);
        let levels = named.map(|run| Mark::Level(run.cost(other), SERIES[series(run)].to_owned()));
        let marks = levels.chain((0..3).map(|series| Mark::Ticks(series, points(series)))).collect();
        Panel { title: String::new(), x: axis(findings.objective), y: axis(other), marks }
    };
    let panels = Objective::ALL.into_iter().filter(|other| *other != findings.objective).map(panel).collect();
    let plot = Plot { title: section.title.clone(), panels, columns: 2, keys: keys(&SERIES), height: 240.0 };
    let caption = "Costs to the target on the first seed. Runs that could not win were stopped, so a search for another cost can find lower values of it.";
    section.figure("trade-off", plot.draw(), caption);
    let dominates =
        |a: &Run, b: &Run| a.costs != b.costs && a.costs.iter().zip(b.costs).all(|(a, b)| *a <= b);
    let front = runs.iter().filter(|run| !runs.iter().any(|other| dominates(other, run)));
    let rows = front.map(|run| candidate_row(state, run.candidate, &[run])).collect();
    section.table(
        "The Pareto front on that seed: no other setting is cheaper in all three costs.",
        &CANDIDATE_COLUMNS,
        2,
        rows,
    );
    section
}

fn time_split(findings: &Findings<'_>) -> Section {
    let mut rows = Vec::new();
    for (name, runs) in [("your scenario", &findings.baseline), ("best.yml", &findings.tuned)] {
        for kind in runs.iter().take(1).flat_map(|run| run.time_split.keys()) {
            let seconds = |activity: usize, run: &Run| {
                let split = run.time_split.get(kind).copied().unwrap_or_default();
                [split.compute, split.send, split.wait, split.idle][activity] * run.cost(Objective::Time)
            };
            let (mut marks, mut end) = (Vec::new(), 0.0);
            for activity in 0..4 {
                let start = end;
                end += runs.iter().map(|run| seconds(activity, run)).sum::<f64>() / runs.len() as f64;
                marks.push(RowMark::Bars(activity, vec![(start, end)]));
            }
            rows.push(Row { label: format!("{name}: {kind}"), marks, note: Quantity::Seconds.text(end) });
        }
    }
    let mut section = Section::new("Where the time went");
    let (x, keys) = (
        Axis::from_zero("virtual time", Quantity::Seconds),
        keys(&["computing", "sending", "waiting", "idle"]),
    );
    let figure = Rows { title: section.title.clone(), x, rows, keys, thickness: 16.0 };
    section.figure("time", figure.draw(), "The mean node of each kind, averaged over the fresh seeds.");
    section
}

fn effort(search: &Search<'_>, state: &State) -> Section {
    let mut section = Section::new("The search");
    let phases = [
        (Phase::Baseline, "your scenario"),
        (Phase::Rung(0), "new settings"),
        (Phase::Rung(1), "promoted once"),
        (Phase::Rung(2), "promoted twice"),
        (Phase::Final, "final"),
        (Phase::Test, "test"),
    ];
    let rows = phases.map(|(phase, name)| {
        let stages = || state.stages.iter().filter(|stage| stage.phase == phase);
        let runs: Vec<&Run> = stages().flat_map(|stage| &stage.runs).collect();
        let seconds = stages().fold(0.0, |sum, stage| sum + stage.wall_time_s);
        let steps = stages().map(Stage::steps).sum::<f64>() as u64;
        vec![name.to_owned(), reached_of_all(&runs), steps.to_string(), Quantity::Seconds.text(seconds)]
    });
    let caption = format!("The budget: {}.", summary::spent(state, search.options.budget));
    section.table(&caption, &["stage", "runs at target", "gradient steps", "wall time"], 1, rows.into());
    let searched = search.space.dimensions.iter().map(|dimension| {
        let labels: Vec<&str> = dimension.levels.iter().map(|level| level.label.as_str()).collect();
        (dimension.name.clone(), labels.join(", "))
    });
    let left_out = search.space.notes.iter().map(|note| ("not searched".to_owned(), note.clone()));
    section.blocks.push(Block::Facts(searched.chain(left_out).collect()));
    section
}

fn limits(search: &Search<'_>) -> Section {
    let (task, mut section) = (search.task, Section::new("Validity"));
    let mut facts = validity::card(&task.plan, Calibrated::of(&task.scenario));
    let held_out = format!("{:.0} % of the training samples, during selection only", 100.0 * VALIDATION);
    let own = [
        (task.split_data.is_some(), "validation data", held_out.as_str()),
        (
            true,
            "evaluation",
            "selection counts the time until the evaluation that confirms the target is known",
        ),
        (task.plan.is_private(), "privacy", "epsilon covers one run, and not the choice of settings"),
    ];
    facts.extend(
        own.into_iter().filter(|fact| fact.0).map(|(_, topic, text)| (topic.to_owned(), text.to_owned())),
    );
    section.blocks.push(Block::Facts(facts));
    section
}

fn sheet(state: &State) -> Sheet {
    let runs = state.searched();
    let mut sheet = Sheet::new("candidates")
        .float("candidate", (0..runs.len()).map(|index| index as f64))
        .float("runs", runs.iter().map(|runs| runs.len() as f64))
        .float("reached", runs.iter().map(|runs| reached(runs) as f64));
    for (column, objective) in ["time_s", "energy_j", "bytes"].into_iter().zip(Objective::ALL) {
        let costs =
            runs.iter().map(|runs| if reached(runs) > 0 { typical(runs, objective) } else { f64::NAN });
        sheet = sheet.float(column, costs);
    }
    sheet.text("changes", state.candidates.iter().map(|it| serde_json::json!(it.changes).to_string()))
}

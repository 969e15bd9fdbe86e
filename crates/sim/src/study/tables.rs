//! The CSV files of a study, written from the runs that are finished. Cells that are not known are empty.

use super::StudyError;
use super::dir::{StudyDir, StudyJson, file};
use super::entry::{Entry, Objectives};
use super::outcome::Point;
use super::outline::{Outline, TUNED_COLUMN};
use csv::Writer;
use hcddl_files::atomic::Replacement;
use hcddl_plan::measure::outcome::TimeSplit;
use hcddl_plan::measure::record::Figure;
use hcddl_runtime::record::cell::escape;
use hcddl_runtime::record::table::seconds;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// A table that replaces the old one when it is whole.
struct Csv {
    path: PathBuf,
    writer: Writer<Replacement>,
}

impl Csv {
    fn create(dir: &Path, name: &str, header: &[&str]) -> Result<Self, StudyError> {
        let path = dir.join(name);
        let file = Replacement::create(&path).map_err(StudyError::io("create", &path))?;
        let mut csv = Self { path, writer: Writer::from_writer(file) };
        csv.row(header.iter().map(|cell| (*cell).to_owned()))?;
        Ok(csv)
    }

    fn row(&mut self, cells: impl IntoIterator<Item = String>) -> Result<(), StudyError> {
        let io = |error: csv::Error| StudyError::io("write", &self.path)(std::io::Error::other(error));
        self.writer.write_record(cells.into_iter().map(|cell| escape(&cell).into_owned())).map_err(io)
    }

    fn close(self) -> Result<(), StudyError> {
        let written = self.writer.into_inner().map_err(|error| error.into_error());
        written.and_then(Replacement::keep).map_err(StudyError::io("write", &self.path))
    }
}

/// Columns of runs.csv behind those of the axes; behind them comes what else was measured.
pub(super) const RUNS: [&str; 36] = [
    "data_seed",
    "init_seed",
    "interleaving_seed",
    "status",
    "reason",
    "virtual_time_s",
    "commits",
    "client_fits",
    "gradient_steps",
    "accuracy",
    "loss",
    "best_accuracy",
    "time_to_target_s",
    "commits_to_target",
    "updates_to_target",
    "bytes_to_target",
    "energy_to_target_j",
    "staleness_mean",
    "staleness_p50",
    "staleness_p90",
    "staleness_p99",
    "staleness_max",
    "bytes_up",
    "bytes_down",
    "messages",
    "updates_dropped",
    "updates_lost",
    "energy_j",
    "energy_marginal_j",
    "worker_compute",
    "worker_send",
    "worker_wait",
    "worker_idle",
    "trace_digest",
    "weight_digest",
    // A plain word could be the name of an axis in a stored study.
    "result.end",
];

/// Columns of runs.csv that only a simulation knows.
const UNMEASURED: [&str; 6] = [
    "updates_to_target",
    "bytes_to_target",
    "energy_to_target_j",
    "updates_lost",
    "energy_marginal_j",
    "worker_idle",
];

/// The study's objective, its direction, and its value for the run's saved model. They follow all other columns of runs.csv.
#[doc(hidden)]
pub const OBJECTIVE: [&str; 3] = ["result.objective", "result.better", "result.score"];

/// The columns of runs.csv for each tier, such as `result.local.staleness_max`, with their values.
fn tier_cells(entry: &Entry) -> BTreeMap<String, String> {
    let mut cells = BTreeMap::new();
    for tier in entry.record.iter().flat_map(|record| &record.participation.tiers) {
        for (name, value) in [
            ("staleness_mean", tier.staleness.mean),
            ("staleness_max", tier.staleness.max as f64),
            ("contributors", tier.contributors as f64),
            ("contributions", tier.work.contributions as f64),
            ("dropped", tier.work.dropped as f64),
            ("rejected", tier.work.rejected as f64),
            ("cancelled", tier.work.cancelled as f64),
        ] {
            cells.insert(format!("result.{}.{name}", tier.name), value.to_string());
        }
    }
    cells
}

/// Columns of curves.csv.
pub(super) const CURVES: [&str; 9] =
    ["run", "version", "virtual_time_s", "updates", "bytes", "energy_j", "accuracy", "loss", "reward"];

/// Writes all tables.
///
/// # Errors
/// A full disk.
pub fn write(dir: &StudyDir) -> Result<(), StudyError> {
    let (path, json) = (dir.path(), &dir.json);
    let axes = json.axes.iter().map(|axis| axis.name.as_str());
    let (mut measured, mut of_tiers) = (BTreeSet::new(), BTreeSet::new());
    let (mut objectives, mut further) = (Objectives::default(), BTreeSet::new());
    dir.entries(|entry| {
        objectives.add(entry.finished.run / json.runs_of_setting(), &entry);
        of_tiers.extend(tier_cells(&entry).into_keys());
        further.extend(entry.curves.into_keys());
        let finished = entry.finished;
        measured.extend(finished.privacy_cells().into_keys());
        measured.extend(finished.measured.into_keys());
        Ok(())
    })?;
    let outline = Outline::read(path, &json.axes)?;
    let tuned: Vec<String> = outline.tuned.keys().map(|axis| format!("{TUNED_COLUMN}{axis}")).collect();
    let known = |(cell, column): (String, &&str)| {
        if outline.is_deployed && UNMEASURED.contains(column) { String::new() } else { cell }
    };
    let columns = ["run"].into_iter().chain(axes).chain(RUNS);
    let columns: Vec<&str> = columns
        .chain(measured.iter().chain(&tuned).map(String::as_str))
        .chain([super::cost::Cost::WanBytes.column()])
        .chain(of_tiers.iter().map(String::as_str))
        .chain(OBJECTIVE)
        .collect();
    let objective = objectives.common();
    let mut runs = Csv::create(path, file::RUNS, &columns)?;
    let mut curves = Csv::create(
        path,
        file::CURVES,
        &Vec::from_iter(CURVES.into_iter().chain(further.iter().map(String::as_str))),
    )?;
    let mut staleness = Csv::create(path, file::STALENESS, &["run", "node", "staleness", "count"])?;
    let mut traffic = Csv::create(path, file::TRAFFIC, &["run", "tier", "bytes"])?;
    let mut participation = Csv::create(path, file::PARTICIPATION, &["run", "node", "contributions"])?;
    let mut findings = Csv::create(path, file::FINDINGS, &["run", "kind", "subject", "text"])?;
    let mut wall = Csv::create(path, file::WALL, &["run", "wall_time_s"])?;
    let kept = |name| Csv::create(path, name, &["run", "predictions"]);
    let mut predictions = json.predictions.then(|| kept(file::PREDICTIONS)).transpose()?;
    dir.entries(|entry| {
        let finished = &entry.finished;
        let run = finished.run.to_string();
        let terms = finished.privacy_cells();
        let cell = |name| {
            finished
                .measured
                .get(name)
                .map(f64::to_string)
                .or_else(|| terms.get(name).cloned())
                .unwrap_or_default()
        };
        let chosen = outline.chosen((finished.run / json.runs_of_setting()) as usize);
        let fixed = run_row(json, &entry).into_iter().zip(&columns).map(known);
        let judged = objective.as_ref().map(|objective| {
            let score = entry.record.as_ref().and_then(|record| record.value(&objective.metric));
            [objective.metric.clone(), objective.better.word().to_owned(), number(score)]
        });
        let mut by_tier = tier_cells(&entry);
        runs.row(
            fixed
                .chain(measured.iter().map(cell))
                .chain(chosen)
                .chain([number(entry.wan_bytes_to(json.target_accuracy))])
                .chain(of_tiers.iter().map(|column| by_tier.remove(column).unwrap_or_default()))
                .chain(judged.unwrap_or_default()),
        )?;
        for (at, point) in finished.curve.iter().enumerate() {
            let further =
                further.iter().map(|name| number(entry.curves.get(name).and_then(|curve| *curve.get(at)?)));
            curves.row(curve_row(&run, point, outline.is_deployed).into_iter().chain(further))?;
        }
        for (node, value, count) in &finished.staleness {
            staleness.row([run.clone(), node.clone(), value.to_string(), count.to_string()])?;
        }
        let tiers = finished.summary.iter().flat_map(|summary| &summary.bytes_by_tier);
        for (tier, bytes) in tiers {
            traffic.row([run.clone(), tier.clone(), bytes.to_string()])?;
        }
        for (node, count) in &finished.participation {
            participation.row([run.clone(), node.clone(), count.to_string()])?;
        }
        for finding in entry.record.iter().flat_map(|record| &record.findings) {
            let kind = serde_json::json!(finding.kind).as_str().unwrap_or_default().to_owned();
            findings.row([run.clone(), kind, finding.subject.clone(), finding.text.clone()])?;
        }
        wall.row([run.clone(), finished.wall_time_s.to_string()])?;
        if let (Some(csv), Some(predicted)) = (&mut predictions, entry.finished.predictions) {
            csv.row([run, predicted])?;
        }
        Ok(())
    })?;
    [runs, curves, staleness, traffic, participation, findings, wall].into_iter().try_for_each(Csv::close)?;
    predictions.map_or(Ok(()), Csv::close)
}

/// The labels of a run's levels and its seeds, as the design orders them.
fn place(json: &StudyJson, run: u64) -> Vec<String> {
    let mut rest = run as usize;
    let mut take = |count: usize| {
        let index = rest % count.max(1);
        rest /= count.max(1);
        index
    };
    let seeds = [&json.seeds.interleaving, &json.seeds.init, &json.seeds.data];
    let seeds = seeds.map(|list| list[take(list.len())].to_string());
    let levels = json.axes.iter().rev().map(|axis| axis.levels[take(axis.levels.len())].clone());
    let mut cells: Vec<String> = seeds.into_iter().chain(levels).collect();
    // Taken from the fastest to the slowest.
    cells.reverse();
    cells
}

fn number(value: Option<f64>) -> String {
    value.filter(|value| value.is_finite()).map_or(String::new(), |value| value.to_string())
}

fn run_row(json: &StudyJson, Entry { finished, record, .. }: &Entry) -> Vec<String> {
    let mut cells = vec![finished.run.to_string()];
    cells.extend(place(json, finished.run));
    cells.push(finished.status.name().to_owned());
    cells.push(finished.reason.clone());
    let width = 1 + json.axes.len() + RUNS.len();
    let Some(record) = record else {
        cells.resize(width, String::new());
        return cells;
    };
    let totals = &record.totals;
    // The seeds of trials are not crossed.
    cells[1 + json.axes.len()..][..3].clone_from_slice(&totals.seeds.map(|seed| seed.to_string()));
    let reached = finished.reached(json.target_accuracy);
    cells.extend([
        number(record.time_s),
        totals.commits.to_string(),
        totals.client_fits.to_string(),
        totals.gradient_steps.to_string(),
        number(record.value("accuracy")),
        number(record.value("loss")),
        number(finished.best_accuracy()),
        reached.map_or(String::new(), |point| seconds(point.at)),
    ]);
    let counts = reached.map(|point| [point.version, point.updates, point.bytes]);
    cells.extend((0..3).map(|i| counts.map_or(String::new(), |counts| counts[i].to_string())));
    let stale = &totals.staleness;
    let split = ["worker", "peer"].iter().find_map(|kind| totals.time_split.get(*kind));
    let TimeSplit { compute, send, wait, idle, .. } = split.copied().unwrap_or_default();
    cells.push(number(reached.map(|point| point.energy_j)));
    let staleness = [stale.p50, stale.p90, stale.p99, stale.max].map(|versions| versions as f64);
    cells.extend(
        [stale.mean]
            .into_iter()
            .chain(staleness)
            .map(|value| number(record.measured(Figure::Staleness, value))),
    );
    cells.extend([
        totals.bytes_up.to_string(),
        totals.bytes_down.to_string(),
        totals.messages.to_string(),
        totals.dropped_updates.values().sum::<u64>().to_string(),
        totals.lost_updates.to_string(),
        totals.energy_j.to_string(),
        totals.energy_marginal_j.to_string(),
        compute.to_string(),
        send.to_string(),
        wait.to_string(),
        idle.to_string(),
        totals.trace_digest.clone(),
        totals.weight_digest.clone(),
        serde_json::json!(record.end)["kind"].as_str().unwrap_or_default().to_owned(),
    ]);
    cells
}

fn curve_row(run: &str, point: &Point, is_deployed: bool) -> [String; 9] {
    // A deployed server does not know what all nodes have spent so far.
    let spent = |text: String| if is_deployed { String::new() } else { text };
    [
        run.to_owned(),
        point.version.to_string(),
        seconds(point.at),
        spent(point.updates.to_string()),
        spent(point.bytes.to_string()),
        spent(point.energy_j.to_string()),
        number(point.accuracy),
        number(point.loss),
        number(point.reward),
    ]
}

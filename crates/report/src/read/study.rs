//! The directory of a study.

use super::csv::Csv;
use crate::figure::Quantity;
use hcddl_domain::error::UserError;
use hcddl_plan::measure::objective::{Objective, Task};
use hcddl_plan::measure::score::{Better, Score};
use hcddl_runtime::record::cell::unescape;
use hcddl_sim::study::StudyError;
use hcddl_sim::study::added::HARDWARE;
use hcddl_sim::study::cost::{Cost, WAN_BYTES};
use hcddl_sim::study::dir::{AxisJson, StudyDir, file, read_json};
use hcddl_sim::study::outcome::Finished;
use hcddl_sim::study::outline::{Outline, TUNED_COLUMN};
use hcddl_sim::study::tables::OBJECTIVE;
use hcddl_stats::crossed::Design;
use hcddl_stats::kaplan_meier::Outcome;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

/// The file that makes a directory that of a study.
pub const HEAD: &str = "study.json";

/// What was asked: study.json.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Head {
    /// Version of the format.
    pub format: u64,
    /// Its name.
    pub name: String,
    /// The question in words.
    #[serde(default)]
    pub question: Option<String>,
    /// Name of the scenario that was varied.
    #[serde(default)]
    pub scenario: String,
    /// What was varied, besides seeds; the first is the slowest.
    #[serde(default)]
    pub axes: Vec<StudyAxis>,
    /// Seeds by purpose.
    pub seeds: BTreeMap<String, Vec<u64>>,
    /// Accuracy that runs were to reach.
    #[serde(default)]
    pub target_accuracy: Option<f64>,
    /// Runs that it consists of.
    pub runs: u64,
    /// Whether all are done.
    pub complete: bool,
    /// Whether no gradients were computed.
    #[serde(default)]
    pub timing_only: bool,
}

/// A key that was varied.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct StudyAxis {
    /// The key.
    pub name: String,
    /// Its values, as labels.
    pub levels: Vec<String>,
}

impl StudyAxis {
    /// Whether its levels are numeric values of a scenario key, as opposed to labels such as `1.10` or `007`.
    #[must_use]
    pub fn is_numeric(&self) -> bool {
        let is_value = |level: &String| {
            level.parse::<serde_json::Number>().is_ok_and(|number| number.to_string() == *level)
        };
        self.name.contains('.') && self.levels.iter().all(is_value)
    }
}

/// One run of a study.
#[derive(Clone, Debug, PartialEq)]
pub struct StudyRun {
    /// Its number.
    pub number: u64,
    /// Which setting it has: position in [`Study::settings`].
    pub setting: usize,
    /// Seeds: data, init, interleaving.
    pub seeds: [u64; 3],
    /// How it ended: finished, stalled or failed.
    pub status: String,
    /// Digest of its final model.
    pub weight_digest: String,
    hardware_seed: u64,
    pub(crate) ended_by_rounds: bool,
    values: BTreeMap<String, f64>,
    /// The study's, which tables up to 0.4.0 do not name.
    objective: Option<Objective>,
    /// The objective at each point of the run's curve.
    scores: Vec<f64>,
    /// Likewise the bytes across the WAN.
    wan_bytes: Vec<f64>,
}

impl StudyRun {
    /// Data, init, interleaving and hardware. The last is 0 unless the study varies it.
    pub(crate) fn all_seeds(&self) -> [u64; 4] {
        let [data, init, interleaving] = self.seeds;
        [data, init, interleaving, self.hardware_seed]
    }

    /// A number of runs.csv; NaN when it is not known.
    #[must_use]
    pub fn value(&self, column: &str) -> f64 {
        self.values.get(column).copied().unwrap_or(f64::NAN)
    }

    /// What reaching the target cost, or how much was spent without reaching it. Who could not go on would never have reached it.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        let time = self.value("time_to_target_s");
        if time.is_nan() && self.status != "finished" {
            Outcome { cost: f64::INFINITY, reached: false }
        } else if time.is_nan() {
            Outcome { cost: self.value("virtual_time_s"), reached: false }
        } else {
            Outcome { cost: time, reached: true }
        }
    }
}

/// A level of every axis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Positions in the axes' levels.
    pub levels: Vec<usize>,
    /// In words: `latency 10ms, policy async`.
    pub label: String,
}

/// One evaluation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// Version of the model.
    pub version: f64,
    /// Virtual seconds.
    pub time: f64,
    /// Client fits so far.
    pub updates: f64,
    /// Bytes sent so far.
    pub bytes: f64,
    /// Joules so far; NaN when not known.
    pub energy: f64,
    /// Accuracy; NaN when not known.
    pub accuracy: f64,
    /// Loss; NaN when not known.
    pub loss: f64,
    /// Reward; NaN when not known.
    pub reward: f64,
}

/// A count for a node (or a tier) of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Count {
    /// Position in [`Study::runs`].
    pub run: usize,
    /// Node or tier.
    pub name: String,
    /// Staleness, where that is counted.
    pub staleness: u64,
    /// How many, or bytes.
    pub count: f64,
}

/// Everything that a study found.
#[derive(Clone, Debug, PartialEq)]
pub struct Study {
    /// Its directory.
    pub dir: PathBuf,
    /// What was asked.
    pub head: Head,
    /// Every combination of levels, the first axis slowest.
    pub settings: Vec<Setting>,
    /// Finished runs by number.
    pub runs: Vec<StudyRun>,
    /// Evaluations of each run.
    pub curves: Vec<Vec<Point>>,
    /// Updates by contributor and staleness.
    pub staleness: Vec<Count>,
    /// Bytes by tier.
    pub traffic: Vec<Count>,
    /// Updates by contributor.
    pub participation: Vec<Count>,
    /// Final predictions of each run, one class for each character; empty when not kept.
    pub predictions: BTreeMap<usize, String>,
}

/// The only kind of seed in [`Head::seeds`] where all vary together.
pub(crate) const REPEATS: &str = "independent";

const NEXT_STEP: &str = "let `hcddl study` finish or continue the study";

/// Writes the tables of a study that was interrupted from what is finished of it; one that goes on in another process
/// has those of its last pause.
fn complete_tables(dir: &Path) -> Result<(), UserError> {
    let there = dir.join("runs.csv").is_file();
    if !dir.join(file::FINISHED).is_file() {
        return Ok(());
    }
    let fail =
        |error: StudyError| UserError::in_file(&dir.display().to_string(), error.to_string(), NEXT_STEP);
    let Some(json) = read_json(dir).map_err(fail)?.filter(|json| !there || !json.complete) else {
        return Ok(());
    };
    match StudyDir::open(dir, json, &[]).and_then(|mut study| study.write_tables()) {
        Err(error) if !there => Err(fail(error)),
        _ => Ok(()),
    }
}

impl Study {
    /// Reads the directory of a study, also of one that was interrupted.
    ///
    /// # Errors
    /// [`UserError`] when a file is missing or damaged, or holds no run.
    pub fn read(dir: &Path) -> Result<Self, UserError> {
        super::check_format(dir)?;
        complete_tables(dir)?;
        let mut head: Head = super::json(&dir.join(HEAD), NEXT_STEP)?;
        if let Some(axis) = head.axes.pop_if(|axis| axis.name == HARDWARE) {
            head.seeds.insert(
                "hardware".to_owned(),
                axis.levels.iter().filter_map(|seed| seed.parse().ok()).collect(),
            );
        }
        let outline = Outline::read(dir, &[])
            .map_err(|error| UserError::in_file(&dir.display().to_string(), error.to_string(), ""))?;
        if outline.has_repeats {
            head.seeds =
                BTreeMap::from([(REPEATS.to_owned(), head.seeds.remove("data").unwrap_or_default())]);
        }
        let settings = settings(&head.axes);
        let mut runs = runs(&Csv::read(&dir.join("runs.csv"), NEXT_STEP)?, &head)?;
        if runs.is_empty() {
            let file = dir.join("runs.csv").display().to_string();
            return Err(UserError::in_file(&file, "no run has finished yet", NEXT_STEP));
        }
        let position: BTreeMap<u64, usize> =
            runs.iter().enumerate().map(|(i, run)| (run.number, i)).collect();
        let csv = |file: &str| Csv::read_if_there(&dir.join(file));
        let curves = curves(&csv("curves.csv")?, &position, &mut runs)?;
        let counts = |file: &str, name: &str, count: &str| counts(&csv(file)?, &position, name, count);
        let predictions = csv("predictions.csv")?;
        let last = predictions.header.len().saturating_sub(1);
        let mut by_run = BTreeMap::new();
        for row in 0..predictions.len() {
            if let Some(run) = position.get(&predictions.whole(row, predictions.column("run")?)?) {
                by_run.insert(*run, predictions.text(row, last).to_owned());
            }
        }
        Ok(Self {
            dir: dir.to_owned(),
            settings,
            curves,
            staleness: counts("staleness.csv", "node", "count")?,
            traffic: counts("traffic.csv", "tier", "bytes")?,
            participation: counts("participation.csv", "node", "contributions")?,
            predictions: by_run,
            runs,
            head,
        })
    }

    /// This struct is closed, so the file is read again. [`Study::read`] has reported any damage.
    #[doc(hidden)]
    #[must_use]
    pub fn outline(&self) -> Outline {
        let axes = self
            .head
            .axes
            .iter()
            .map(|axis| AxisJson { name: axis.name.clone(), levels: axis.levels.clone() });
        Outline::read(&self.dir, &axes.collect::<Vec<_>>()).unwrap_or_default()
    }

    pub(crate) fn has(&self, column: &str) -> bool {
        self.runs.iter().any(|run| !run.value(column).is_nan())
    }

    pub(crate) fn objective(&self) -> Option<Objective> {
        self.runs
            .first()?
            .objective
            .clone()
            .or_else(|| Objective::for_task(Task::default(), |metric| self.has(metric)))
    }

    /// A value of a metric that it cannot have.
    pub(crate) fn outlier(&self, metric: &str) -> Option<f64> {
        let score = Score::of(metric);
        self.runs.iter().map(|run| run.value(metric)).find(|value| score.excludes(*value))
    }

    pub(crate) fn quantity(&self, metric: &str) -> Quantity {
        Quantity::of_score(metric, self.outlier(metric))
    }

    /// Cuts off what an interval of a metric cannot hold, which keeps its coverage.
    pub(crate) fn clamp(&self, metric: &str, end: f64) -> f64 {
        let range = Score::of(metric).range;
        if self.outlier(metric).is_some() { end } else { end.clamp(*range.start(), *range.end()) }
    }

    /// The evaluations of a run that have a field of [`Point`] or the objective, with its value.
    pub(crate) fn curve(&self, run: usize, metric: &str) -> impl Iterator<Item = (&Point, f64)> {
        let value = move |at: usize, point: &Point| match metric {
            "accuracy" => point.accuracy,
            "loss" => point.loss,
            "reward" => point.reward,
            _ => self.runs[run].scores.get(at).copied().unwrap_or(f64::NAN),
        };
        let points = self.curves[run].iter().enumerate().map(move |(at, point)| (point, value(at, point)));
        points.filter(|(_, value)| !value.is_nan())
    }

    /// What a run had spent at one of its evaluations.
    pub(crate) fn spent(&self, run: usize, at: usize, cost: Cost) -> f64 {
        let point = &self.curves[run][at];
        match cost {
            Cost::Time => point.time,
            Cost::Trips => point.updates,
            Cost::WanBytes => self.runs[run].wan_bytes.get(at).copied().unwrap_or(f64::NAN),
            Cost::Energy => point.energy,
        }
    }

    /// The least cost at which a run can have reached the target, as far as its evaluations tell.
    pub(crate) fn earliest_target(&self, run: usize, cost: Cost) -> f64 {
        let version = self.runs[run].value("commits_to_target");
        let before = self.curves[run].iter().rposition(|point| point.version < version);
        if version > before.map_or(0.0, |at| self.curves[run][at].version) + 1.0 {
            before.map_or(0.0, |at| self.spent(run, at, cost))
        } else {
            self.runs[run].value(cost.column())
        }
    }

    /// What a setting sets, by the whole names of the axes.
    #[must_use]
    pub fn keys(&self, setting: &Setting) -> BTreeMap<&str, &str> {
        let axes = self.head.axes.iter().zip(&setting.levels);
        axes.map(|(axis, level)| (axis.name.as_str(), axis.levels[*level].as_str())).collect()
    }

    /// Positions of the runs of a setting that did not fail.
    #[must_use]
    pub fn of_setting(&self, setting: usize) -> Vec<usize> {
        let runs = self.runs.iter().enumerate();
        runs.filter(|(_, run)| run.setting == setting && run.status != "failed").map(|(i, _)| i).collect()
    }

    /// A number of each of some runs.
    #[must_use]
    pub fn values(&self, runs: &[usize], column: &str) -> Vec<f64> {
        runs.iter().map(|run| self.runs[*run].value(column)).collect()
    }

    /// Which seeds some runs share.
    #[must_use]
    pub fn design(&self, runs: &[usize]) -> Design {
        if self.head.seeds.contains_key(REPEATS) {
            return Design::new(&Vec::from_iter(runs.iter().map(|run| [self.runs[*run].seeds[0], 0, 0])));
        }
        if self.head.seeds.contains_key("hardware") {
            return Design::with_factors(
                &runs.iter().map(|run| self.runs[*run].all_seeds()).collect::<Vec<_>>(),
            );
        }
        Design::new(&runs.iter().map(|run| self.runs[*run].seeds).collect::<Vec<_>>())
    }

    /// Runs of two settings with the same seeds.
    #[must_use]
    pub fn pairs(&self, a: usize, b: usize) -> Vec<(usize, usize)> {
        let of_b: BTreeMap<[u64; 4], usize> =
            self.of_setting(b).into_iter().map(|run| (self.runs[run].all_seeds(), run)).collect();
        let pair = |run: usize| Some((run, *of_b.get(&self.runs[run].all_seeds())?));
        self.of_setting(a).into_iter().filter_map(pair).collect()
    }

    /// Whether runs were to reach a target.
    #[must_use]
    pub fn has_target(&self) -> bool {
        !self.head.timing_only && self.target().is_some()
    }

    /// The target in words. Any other than an accuracy is recorded only by the runs.
    pub(crate) fn target(&self) -> Option<String> {
        if let Some(accuracy) = self.head.target_accuracy {
            return Some(format!("an accuracy of {}", crate::figure::Quantity::Share.text(accuracy)));
        }
        let lines = BufReader::new(std::fs::File::open(self.dir.join(file::FINISHED)).ok()?)
            .lines()
            .map_while(Result::ok);
        let runs = lines
            .filter(|line| line.contains("\"hold\""))
            .filter_map(|line| serde_json::from_str::<Finished>(&line).ok());
        runs.filter_map(|run| Some(run.target()?.to_string()))
            .reduce(|a, b| if a == b { a } else { "their own targets".to_owned() })
    }
}

/// Names of axes as short as they can be told apart.
#[must_use]
pub fn short_names(axes: &[StudyAxis]) -> Vec<String> {
    let last = |name: &str| name.rsplit('.').next().unwrap_or(name).to_owned();
    let short: Vec<String> = axes.iter().map(|axis| last(&axis.name)).collect();
    let unique = |name: &String| short.iter().filter(|other| *other == name).count() == 1;
    axes.iter().zip(&short).map(|(axis, name)| if unique(name) { name } else { &axis.name }.clone()).collect()
}

fn settings(axes: &[StudyAxis]) -> Vec<Setting> {
    let names = short_names(axes);
    let mut all = vec![Vec::new()];
    for axis in axes {
        all = all
            .into_iter()
            .flat_map(|levels: Vec<usize>| {
                (0..axis.levels.len()).map(move |level| {
                    let mut levels = levels.clone();
                    levels.push(level);
                    levels
                })
            })
            .collect();
    }
    let label = |levels: &[usize]| {
        let parts =
            levels.iter().enumerate().map(|(i, level)| format!("{} {}", names[i], axes[i].levels[*level]));
        let parts: Vec<String> = parts.collect();
        if parts.is_empty() { "all runs".to_owned() } else { parts.join(", ") }
    };
    all.into_iter().map(|levels| Setting { label: label(&levels), levels }).collect()
}

fn runs(csv: &Csv, head: &Head) -> Result<Vec<StudyRun>, UserError> {
    let number = csv.column("run")?;
    let status = csv.column("status")?;
    let digest = csv.find("weight_digest");
    let seed_columns = ["data_seed", "init_seed", "interleaving_seed"];
    let words = [
        "run",
        "status",
        "reason",
        "result.end",
        OBJECTIVE[0],
        OBJECTIVE[1],
        "trace_digest",
        "weight_digest",
        "epsilon_unit",
        "epsilon_clients_unit",
    ];
    let is_number = |name: &String| {
        !words.contains(&name.as_str())
            && !name.starts_with(TUNED_COLUMN)
            && !seed_columns.contains(&name.as_str())
            && !head.axes.iter().any(|axis| axis.name == *name)
    };
    let numbers: Vec<usize> =
        (0..csv.header.len()).filter(|column| is_number(&csv.header[*column])).collect();
    let mut runs = Vec::new();
    for row in 0..csv.len() {
        let mut setting = 0;
        for axis in &head.axes {
            let column = csv.column(&axis.name)?;
            let level = axis.levels.iter().position(|level| *level == csv.text(row, column));
            // 0.1.0 did not escape labels, so an apostrophe in its files is the user's own.
            let level = level
                .or_else(|| axis.levels.iter().position(|level| unescape(level) == csv.text(row, column)));
            let level = level.ok_or_else(|| csv.mistake(row, column, &axis.levels.join(", ")))?;
            setting = setting * axis.levels.len() + level;
        }
        let mut seeds = [0; 3];
        for (seed, name) in seeds.iter_mut().zip(seed_columns) {
            *seed = csv.whole(row, csv.column(name)?)?;
        }
        let mut values = BTreeMap::new();
        for column in &numbers {
            if let Some(value) = csv.number(row, *column)? {
                values.insert(csv.header[*column].clone(), value);
            }
        }
        let [metric, better, _] =
            OBJECTIVE.map(|name| csv.find(name).map_or("", |column| csv.text(row, column)));
        let better = [Better::Higher, Better::Lower].into_iter().find(|own| own.word() == better);
        // The metric's own column has the last evaluation, which need not be that of the saved model.
        values.extend(values.get(OBJECTIVE[2]).map(|score| (metric.to_owned(), *score)));
        runs.push(StudyRun {
            objective: better.map(|better| Objective { metric: metric.to_owned(), better }),
            scores: Vec::new(),
            wan_bytes: Vec::new(),
            number: csv.whole(row, number)?,
            setting,
            seeds,
            hardware_seed: csv.find(HARDWARE).map_or(Ok(0), |column| csv.whole(row, column))?,
            status: csv.text(row, status).to_owned(),
            ended_by_rounds: csv.find("reason").is_some_and(|column| csv.text(row, column) == "rounds"),
            weight_digest: digest.map_or(String::new(), |column| csv.text(row, column).to_owned()),
            values,
        });
    }
    Ok(runs)
}

fn curves(
    csv: &Csv,
    position: &BTreeMap<u64, usize>,
    runs: &mut [StudyRun],
) -> Result<Vec<Vec<Point>>, UserError> {
    let mut curves = vec![Vec::new(); runs.len()];
    let score = runs.first().and_then(|run| csv.find(&run.objective.as_ref()?.metric));
    if csv.is_empty() {
        return Ok(curves);
    }
    let run = csv.column("run")?;
    let names = ["version", "virtual_time_s", "updates", "bytes", "energy_j", "accuracy", "loss", "reward"];
    let columns = names.map(|name| csv.find(name));
    let wan_bytes = csv.find(WAN_BYTES);
    for row in 0..csv.len() {
        let Some(at) = position.get(&csv.whole(row, run)?) else { continue };
        let mut values = [f64::NAN; 8];
        for (value, column) in values.iter_mut().zip(columns) {
            if let Some(column) = column {
                *value = csv.number(row, column)?.unwrap_or(f64::NAN);
            }
        }
        let [version, time, updates, bytes, energy, accuracy, loss, reward] = values;
        runs[*at].scores.extend(
            score.map(|column| csv.number(row, column)).transpose()?.map(|value| value.unwrap_or(f64::NAN)),
        );
        runs[*at].wan_bytes.extend(
            wan_bytes
                .map(|column| csv.number(row, column))
                .transpose()?
                .map(|value| value.unwrap_or(f64::NAN)),
        );
        curves[*at].push(Point { version, time, updates, bytes, energy, accuracy, loss, reward });
    }
    Ok(curves)
}

fn counts(
    csv: &Csv,
    position: &BTreeMap<u64, usize>,
    name: &str,
    count: &str,
) -> Result<Vec<Count>, UserError> {
    if csv.is_empty() {
        return Ok(Vec::new());
    }
    let (run, name, count) = (csv.column("run")?, csv.column(name)?, csv.column(count)?);
    let staleness = csv.find("staleness");
    let mut counts = Vec::new();
    for row in 0..csv.len() {
        let Some(at) = position.get(&csv.whole(row, run)?) else { continue };
        counts.push(Count {
            run: *at,
            name: csv.text(row, name).to_owned(),
            staleness: staleness.map_or(Ok(0), |column| csv.whole(row, column))?,
            count: csv.number(row, count)?.unwrap_or(0.0),
        });
    }
    Ok(counts)
}

//! Runs and merges studies.

mod card;
mod tuning;

use crate::app::engine::{Engine, Work, devices};
use crate::app::error::check_threads;
use crate::app::{Context, Ending, Error, Event, Overrides, Usage, session};
use hcddl_report::study::Answer;
use hcddl_sim::study::design::RUNS_MAX;
use hcddl_sim::study::design::stage::{self, Stage, Variant};
use hcddl_sim::study::dir::{StudyJson, default_dir, file};
use hcddl_sim::study::file::StudyWritten;
use hcddl_sim::study::outcome::Status;
use hcddl_sim::study::{Study, StudyDir, merge, summary};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

/// Options of [`study()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StudyOptions {
    /// The study file.
    pub file: PathBuf,
    /// The study as YAML. `file` is then not read: it names the study, and paths start from its folder.
    pub text: Option<String>,
    /// The output directory; an unfinished study in it is continued. Default: `runs/<name>`, or on devices `runs/<name>-deployed`.
    pub out: Option<PathBuf>,
    /// The number of parallel runs; 0 for one per core, or for as many as the cluster allows.
    pub threads: usize,
    /// Where the runs are executed.
    pub engine: Engine,
    /// `[i, n]` runs only shard `i` of `n`, counted from 1. [`merge_studies`] combines the shards.
    pub shard: Option<[u64; 2]>,
    /// Skips training, and simulates only time, traffic, versions and staleness.
    pub timing_only: bool,
    /// A study with more runs is refused.
    pub max_runs: u64,
    /// `KEY=VALUE` overrides of scenario keys, or of the study's `seeds`, `target_accuracy`, `keep`, `rank_by` and `baseline`.
    pub sets: Vec<String>,
    /// The dataset directory, instead of the scenario's or `HCDDL_DATA`.
    pub data_dir: Option<PathBuf>,
    /// The directory of the first study of the search that this one belongs to.
    pub(crate) first_stage: Option<PathBuf>,
}

impl StudyOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(file: impl Into<PathBuf>) -> Self {
        Self {
            file: file.into(),
            text: None,
            out: None,
            threads: 0,
            engine: Engine::Local,
            shard: None,
            timing_only: false,
            max_runs: RUNS_MAX,
            first_stage: None,
            sets: Vec::new(),
            data_dir: None,
        }
    }
}

/// The result of [`study()`] and [`merge_studies`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StudyResult {
    /// The study directory, with `runs.csv` and `curves.csv`.
    pub dir: PathBuf,
    /// Whether every run of this call finished.
    pub ending: Ending,
    /// The number and the reason of each run that failed in this call.
    pub failed: Vec<(u64, String)>,
    /// A summary for people: which method wins, and a row for each combination of levels.
    pub table: String,
    /// The same with fewer columns, for a terminal.
    pub(crate) brief: String,
}

/// Runs a parameter sweep, like `hcddl study`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let dir = folder.path().join("run");
/// let file = folder.path().join("study.yml");
/// std::fs::write(&file, "
/// scenario: {topology: flat(2), model: softmax, training: {rounds: 2}}
/// axes: {tiers.global.policy: [sync, async]}
/// seeds: {data: 1, init: 1, interleaving: 1}
/// ")?;
/// let mut options = StudyOptions::new(file);
/// options.out = Some(dir);
/// let study = app::study(&cx, &options)?;
/// assert!(study.failed.is_empty() && study.dir.join("runs.csv").is_file());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The study is invalid, the directory holds another one, or the engine fails. Failed runs are part of the result.
pub fn study(cx: &Context<'_>, options: &StudyOptions) -> Result<StudyResult, Error> {
    cx.call(|| run(cx, options))
}

/// Combines the shards of a study in the directory `out`.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let study = app::merge_studies(&cx, &["shard1".into(), "shard2".into()], "merged".as_ref())?;
/// println!("{}", study.table);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The directories are not the shards of one study.
pub fn merge_studies(cx: &Context<'_>, shards: &[PathBuf], out: &Path) -> Result<StudyResult, Error> {
    cx.call(|| {
        if shards.is_empty() {
            return Err(Usage("name at least one shard directory".to_owned()).into());
        }
        let [table, brief] = summary::tables(&merge::merge(shards, out)?)?;
        Ok(answered(
            cx,
            StudyResult { dir: out.to_owned(), ending: Ending::Done, failed: Vec::new(), table, brief },
        ))
    })
}

/// A study that is ready to run.
struct Designed<'a> {
    study: Study<'a>,
    out: PathBuf,
    /// The files and folders that its datasets read.
    data: BTreeSet<PathBuf>,
}

/// Reads a study and finds its directory.
fn read(options: &StudyOptions) -> anyhow::Result<(StudyWritten, PathBuf)> {
    check_threads(options.threads)?;
    options.engine.check()?;
    if let Some([index, count]) = options.shard
        && !(1..=count).contains(&index)
    {
        return Err(
            Usage(format!("shard: expected I of N with 1 <= I <= N, found {index} of {count}")).into()
        );
    }
    let dir = options.data_dir.as_ref().map(std::path::absolute).transpose()?;
    let dir = dir.map(|dir| format!("data_dir={}", serde_json::Value::from(dir.display().to_string())));
    let sets: Vec<String> = options.sets.iter().cloned().chain(dir).collect();
    let written = match &options.text {
        Some(text) => hcddl_sim::study::file::parse(&options.file, text.clone(), &sets)?,
        None => hcddl_sim::study::file::read(&options.file, &sets)?,
    };
    let name = written.name() + if matches!(options.engine, Engine::Devices(_)) { "-deployed" } else { "" };
    Ok((written, options.out.clone().unwrap_or_else(|| default_dir(&name, options.shard))))
}

fn design_variant<'a>(
    cx: &Context<'a>,
    options: &StudyOptions,
    written: StudyWritten,
    out: &Path,
    variant: Variant,
) -> anyhow::Result<Designed<'a>> {
    let limits = hcddl_sim::study::design::StudyOptions {
        timing_only: options.timing_only,
        runs_max: options.max_runs,
    };
    let first_stage = options.first_stage.clone().unwrap_or_else(|| out.join(stage::TUNING_DIR));
    let (study, data) = hcddl_learn::data::located::during(|| {
        Study::in_dir(written, limits, cx.registry, out, variant, &first_stage)
    });
    Ok(Designed { study: study?, out: out.to_owned(), data })
}

/// The runs that give the results, as the engine will make them.
fn design_final<'a>(
    cx: &Context<'a>,
    options: &StudyOptions,
    mut written: StudyWritten,
    out: &Path,
    stage: Stage,
) -> anyhow::Result<Designed<'a>> {
    let Engine::Devices(engine) = &options.engine else {
        return design_variant(cx, options, written, out, Variant { stage, hosts: None });
    };
    devices::emulate(engine, &mut written)?;
    let designed =
        design_variant(cx, options, written, out, Variant { stage, hosts: Some(engine.host_names()?) })?;
    devices::check(&designed.study, options.threads)?;
    Ok(designed)
}

fn advise(cx: &Context<'_>, study: &Study<'_>) {
    study.warnings.iter().for_each(|warning| cx.emit(Event::Advice(warning)));
}

/// Validates a study without running it. Also returns the number of runs that tuning would take.
pub(crate) fn design<'a>(cx: &Context<'a>, options: &StudyOptions) -> anyhow::Result<(Study<'a>, u64)> {
    let (written, out) = read(options)?;
    let trials =
        if stage::is_tuned(&written)? { tuning::design(cx, options, &written, &out)?.study.runs } else { 0 };
    let study = design_final(cx, options, written, &out, Stage::Tuned(Vec::new()))?.study;
    advise(cx, &study);
    Ok((study, trials))
}

fn run(cx: &Context<'_>, options: &StudyOptions) -> anyhow::Result<StudyResult> {
    let (written, out) = read(options)?;
    let mut choice = tuning::Choice::default();
    if stage::is_tuned(&written)? {
        // Mistakes are reported before the tuning has taken its time.
        design_final(cx, options, written.clone(), &out, Stage::Tuned(Vec::new()))?.study.extends(&out)?;
        choice = match tuning::run(cx, options, &written, &out)? {
            ControlFlow::Continue(choice) => choice,
            ControlFlow::Break(result) => return Ok(result),
        };
    }
    let mut designed = design_final(cx, options, written, &out, choice.stage.clone())?;
    advise(cx, &designed.study);
    if designed.study.trial().is_some() {
        return execute(cx, options, &mut designed);
    }
    choice.describe_in(&mut designed.study.outline);
    designed.study.outline.validity = card::of(&designed.study)?;
    Ok(answered(cx, execute(cx, options, &mut designed)?))
}

/// Puts the answer between the title and the table.
fn answered(cx: &Context<'_>, mut result: StudyResult) -> StudyResult {
    // There is none before a run has ended.
    let Ok(study) = hcddl_report::read::Study::read(&result.dir) else { return result };
    let answer = Answer::of(&study);
    answer.new_warnings().iter().for_each(|warning| cx.warn(warning));
    let lines: Vec<String> =
        answer.sentences().iter().map(|sentence| hcddl_domain::text::in_line(sentence)).collect();
    if let Some(overview) = answer.overview_text() {
        result.table += &overview;
        if answer.has_many_methods() {
            result.brief = format!("{}\n{overview}", result.brief.lines().next().unwrap_or_default());
        } else {
            result.brief += &overview;
        }
    }
    for table in [&mut result.table, &mut result.brief].into_iter().filter(|_| !lines.is_empty()) {
        *table = table.replacen('\n', &format!("\n\n{}\n\n", lines.join("\n")), 1);
    }
    result
}

fn execute(
    cx: &Context<'_>,
    options: &StudyOptions,
    designed: &mut Designed<'_>,
) -> anyhow::Result<StudyResult> {
    let Designed { study, out, data } = designed;
    let base = base(study, cx).unwrap_or_else(|| study.written.base_text.clone());
    let text = study.written.text.clone();
    let copies = [(file::COPY, text.as_str()), (file::SCENARIO, base.as_str())];
    if options.shard.is_none() && study.extends(out)? {
        if super::engine::has_slurm_jobs(out) {
            return Err(Usage(format!(
                "`{}` still has jobs on Slurm; finish the study as it was before you add to it",
                out.display()
            ))
            .into());
        }
        study.grow(out, &copies)?.iter().for_each(|warning| cx.warn(warning));
    }
    let mut dir = StudyDir::open(out, StudyJson::of(study, options.shard), &copies)?;
    study.check_code(&dir)?.iter().for_each(|warning| cx.warn(warning));
    study.record(&dir)?;
    let _live = study.show_live(out);
    let pending = dir.pending();
    let (all, left) = (dir.json.numbers().len() as u64, pending.len() as u64);
    cx.step("study directory", &out.display().to_string());
    if left < all {
        cx.step("continued", &format!("{} of {all} runs are done", all - left));
    }
    cx.emit(Event::StudyStarted { runs: all, done: all - left });
    let interrupt = cx.interrupt();
    let mut failed = Vec::new();
    let work = Work { study, dir: out, runs: pending, parallel: options.threads, data: data.clone() };
    let ran = options.engine.run(cx, work, &mut |entry| {
        dir.append(&entry)?;
        let finished = entry.finished;
        if finished.status == Status::Failed {
            failed.push((finished.run, finished.reason.clone()));
        }
        cx.emit(Event::StudyRunEnded { run: finished.run, failed: failed.len() });
        Ok(())
    });
    cx.emit(Event::ProgressEnded);
    // The tables get the finished runs even if the cluster has failed.
    let written = dir.write_tables();
    ran?;
    written?;
    tell_failed(cx, study, &failed);
    let ending = match (interrupt.load(Ordering::SeqCst), failed.is_empty()) {
        (true, _) => Ending::Interrupted,
        (false, true) => Ending::Done,
        (false, false) => Ending::Failed,
    };
    let [table, brief] = summary::tables(&dir)?;
    Ok(StudyResult { dir: out.clone(), ending, failed, table, brief })
}

/// The scenario that is varied, with its options and files, if it is one without any level.
fn base(study: &Study<'_>, cx: &Context<'_>) -> Option<String> {
    let (sets, timing_only) = (study.base_sets(), study.timing_only);
    let options = Overrides { sets, timing_only, ..Overrides::default() };
    session::of(&study.written.base, &options, cx).ok()?.effective().ok()
}

/// Failed runs, those with the same reason once.
fn tell_failed(cx: &Context<'_>, study: &Study<'_>, failed: &[(u64, String)]) {
    let mut told: Vec<&str> = Vec::new();
    for (run, why) in failed {
        if !told.contains(&why.as_str()) {
            told.push(why);
            let levels = study.levels(&study.cell(*run));
            let count = failed.iter().filter(|(_, other)| other == why).count();
            let others = if count > 1 { format!(" and {} more", count - 1) } else { String::new() };
            cx.note("failed", &format!("run {run}{others} ({levels}): {why}"));
        }
    }
}

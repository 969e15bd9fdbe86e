//! Writes HTML reports.

use crate::app::{Context, Error, Overrides, Usage, gallery, session};
use anyhow::Context as _;
use hcddl_plan::scenario::source::Source as YamlSource;
use hcddl_report::carbon::Carbon;
use hcddl_report::compose::Subject;
use hcddl_report::page::{Report, files};
use hcddl_report::read::Source;
use hcddl_report::study::Answer;
use hcddl_report::validity::{self, Calibrated};
use hcddl_runtime::record::rundir::file;
use std::path::{Path, PathBuf};

/// Options of [`report()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReportOptions {
    /// The directories of runs and studies. Add more to compare them.
    pub dirs: Vec<PathBuf>,
    /// Where `report.html`, `figures/` and `data/` are written. Default: `report` in the first directory.
    pub out: Option<PathBuf>,
    /// The carbon intensity of electricity. Default: the world average.
    pub carbon: Carbon,
    /// A CSV file of power meter readings, for a single deployed run.
    pub meter: Option<PathBuf>,
}

impl ReportOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dirs: vec![dir.into()],
            out: None,
            carbon: Carbon::parse("world").expect("a built-in region"),
            meter: None,
        }
    }
}

/// Writes an HTML report on runs and studies, like `hcddl report`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let dir = folder.path().join("run");
/// # let text = "{topology: flat(2), model: softmax, training: {rounds: 2}}";
/// # let mut options = SimulateOptions::new(Scenario::text(text));
/// # options.out = Some(dir.clone());
/// # app::simulate(&cx, &options)?;
/// let report = app::report(&cx, &ReportOptions::new(&dir))?;
/// assert_eq!(report.page, dir.join("report/report.html"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// A directory holds no readable results, or the report cannot be written.
pub fn report(cx: &Context<'_>, options: &ReportOptions) -> Result<files::Written, Error> {
    cx.call(|| write(cx, options))
}

fn write(cx: &Context<'_>, options: &ReportOptions) -> anyhow::Result<files::Written> {
    if options.dirs.is_empty() {
        return Err(Usage("name at least one run or study directory".to_owned()).into());
    }

    let mut subjects = Vec::new();
    for dir in &options.dirs {
        cx.check_cancelled()?;
        if dir.join(super::tune::FILE).is_file() {
            let page = dir.join("report.html");
            return Err(Usage(format!(
                "`hcddl tune` writes its own report when it ends: open `{}`",
                page.display()
            ))
            .into());
        }
        let mut source = Source::read_so_far(dir)?;
        if let Source::Run(run) = &source
            && let Some(state) = run.unfinished()
        {
            cx.note(
                state,
                &format!("`{}` has not finished; the report shows its results so far", dir.display()),
            );
        }
        if let Some(meter) = &options.meter {
            match (&mut source, options.dirs.len()) {
                (Source::Run(run), 1) if run.deployed => run.take_meter(meter)?,
                _ => {
                    let text = "--meter FILE applies to one deployed run; pass only its directory";
                    return Err(Usage(text.to_owned()).into());
                }
            }
        }
        let validity = card(&mut source, dir, cx);
        subjects.push(Subject { source, validity });
    }
    let report = Report::about(&subjects, &options.carbon)?;
    let tables = answer_tables(&subjects);
    // Makes room for the files, of a long run.
    drop(subjects);
    let out = options.out.clone().unwrap_or_else(|| options.dirs[0].join("report"));
    cx.check_cancelled()?;
    let written = files::write(&report, &out)?;
    for (name, text) in tables {
        let path = out.join(name);
        hcddl_files::atomic::refresh(&path, text.as_bytes())
            .with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    Ok(written)
}

/// Each study's table for a paper, by the name of its file.
fn answer_tables(subjects: &[Subject]) -> Vec<(String, String)> {
    let mut tables = Vec::new();
    for (number, subject) in (1..).zip(subjects) {
        let Source::Study(study) = &subject.source else { continue };
        let stem = if subjects.len() > 1 { format!("{number}-answer") } else { "answer".to_owned() };
        let answer = Answer::of(study);
        tables.extend([(format!("{stem}.md"), answer.markdown()), (format!("{stem}.tex"), answer.latex())]);
        if let Some([markdown, latex]) = answer.overview_files() {
            let stem = stem.replace("answer", "overview");
            tables.extend([(format!("{stem}.md"), markdown), (format!("{stem}.tex"), latex)]);
        }
    }
    tables
}

/// The validity card; without the scenario it says just that. What else the scenario tells of a run is added to it.
fn card(source: &mut Source, dir: &Path, cx: &Context<'_>) -> Vec<(String, String)> {
    let file = match source {
        Source::Run(run) if run.deployed => return validity::deployed(),
        Source::Run(_) => dir.join(file::PLAN),
        Source::Study(_) => dir.join("scenario.yml"),
    };
    let session = match source {
        Source::Run(_) if dir.join(file::FLOWER).is_file() => {
            // The plan.yml of 0.2.0 does not name the app.
            let sets = vec!["flower.strategy=unknown".to_owned(), "training.rounds=1".to_owned()];
            session::load(&super::Scenario::file(&file), &Overrides { sets, ..Overrides::default() }, cx)
        }
        Source::Run(_) => session::of_run(dir, &Overrides::default(), cx),
        Source::Study(_) => session::of_study(dir, cx),
    };
    match session {
        Ok(session) => {
            if let Source::Run(run) = source {
                gallery::add(cx, run, &session);
            }
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let written = YamlSource::read(&file.display().to_string(), &text).map(|(_, value)| value);
            let mut card = validity::card(&session.plan, Calibrated::of(&written.unwrap_or_default()));
            if matches!(source, Source::Study(_)) {
                let text = "the study's base scenario, before its axes are applied";
                card.insert(0, ("scenario".to_owned(), text.to_owned()));
            }
            card
        }
        Err(error) => vec![("unknown".to_owned(), format!("the scenario cannot be read here: {error}"))],
    }
}

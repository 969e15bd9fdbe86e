//! Runs scenarios and checks their `expect` sections.

use crate::app::{Context, Overrides, Scenario, Usage, session};
use anyhow::Context as _;
use hcddl_deploy::deploy::remote::quote;
use hcddl_domain::Seeds;
use hcddl_plan::measure::outcome::{RunnerKind, Silent, SimOptions};
use hcddl_plan::measure::review::{Finding, FindingKind, Unfired};
use hcddl_plan::verdict;
use hcddl_report::junit::{self, CaseResult};
use hcddl_sim::many::{caught, in_order};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Named like the flags of `hcddl test`.
pub struct TestOptions {
    pub paths: Vec<PathBuf>,
    pub overrides: Overrides,
    pub filter: Option<String>,
    pub seeds: Option<u64>,
    pub threads: usize,
    pub junit: Option<PathBuf>,
}

/// One run to do.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Case {
    file: PathBuf,
    /// A seed of its own; `None` for those of the scenario.
    seed: Option<u64>,
}

/// Runs the scenarios, and passes each result to `on_result` in order.
pub fn run(
    cx: &Context<'_>,
    options: &TestOptions,
    mut on_result: impl FnMut(&CaseResult) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<CaseResult>> {
    let cases = cases(options)?;
    // The report is opened before the work: a wrong path must not cost an hour of runs.
    if let Some(report) = &options.junit {
        std::fs::write(report, "").map_err(|error| {
            Usage(format!(
                "cannot write `{}`: {error}; name a file in a folder that exists",
                report.display()
            ))
        })?;
    }
    let interrupt = cx.interrupt();
    let mut results = Vec::new();
    let (mut unfired, mut said) = (Unfired::default(), std::collections::BTreeSet::new());
    let run = |index: usize| run_one(options, cx, &cases[index], &interrupt);
    in_order(cx.registry, cases.len(), options.threads, run, |(mut result, findings)| {
        let file = &cases[results.len()].file;
        unfired.add_run(&findings);
        if cases.get(results.len() + 1).is_none_or(|next| next.file != *file) {
            result.failures.extend(std::mem::take(&mut unfired).failures());
        }
        for Finding { kind, subject, text, .. } in findings {
            if !result.failures.contains(&text) && said.insert((file, kind, subject)) {
                cx.warn(&format!("{}: {text}", file.display()));
            }
        }
        on_result(&result)?;
        results.push(result);
        anyhow::Ok(!interrupt.load(Ordering::SeqCst))
    })?;
    if let Some(report) = &options.junit {
        std::fs::write(report, junit::xml(&results).map_err(anyhow::Error::msg)?)
            .with_context(|| format!("cannot write `{}`", report.display()))?;
    }
    Ok(results)
}

fn run_one(
    options: &TestOptions,
    cx: &Context<'_>,
    case: &Case,
    interrupt: &Arc<AtomicBool>,
) -> (CaseResult, Vec<Finding>) {
    let started = Instant::now();
    let scenario = Overrides { seed: case.seed.or(options.overrides.seed), ..options.overrides.clone() };
    let (seeds, failures, findings) = caught(|| attempt(&case.file, &scenario, cx, interrupt))
        .unwrap_or_else(|panic| (None, vec![format!("a bug in hcddl: {panic}")], Vec::new()));
    (result(case, &scenario, seeds, failures, started.elapsed()), findings)
}

/// The seeds of the run, once they are known, what it failed to do, and its findings.
fn attempt(
    file: &Path,
    scenario: &Overrides,
    cx: &Context<'_>,
    interrupt: &Arc<AtomicBool>,
) -> (Option<Seeds>, Vec<String>, Vec<Finding>) {
    let session = match session::load(&Scenario::file(file), scenario, cx) {
        Ok(session) => session,
        Err(error) => return (None, vec![error.to_string()], Vec::new()),
    };
    let seeds = Some(session.plan.seeds);
    let engine = SimOptions { threads: 1, runner: RunnerKind::Direct, ..SimOptions::default() };
    let learner = match session.learner_to_simulate() {
        Ok(learner) => learner,
        Err(error) => return (seeds, vec![error.to_string()], Vec::new()),
    };
    let ran = session.run(learner, &engine, &mut Silent, Arc::clone(interrupt), None);
    match ran {
        Ok(ran) => {
            let failures = verdict::unmet(&session.plan.expect, &ran.record);
            // The warnings about the data were given when they were loaded.
            let is_new = |finding: &Finding| {
                finding.kind != FindingKind::Scenario || session.plan.warnings.contains(&finding.text)
            };
            (seeds, failures, ran.record.findings.into_iter().filter(is_new).collect())
        }
        Err(error) => (seeds, vec![error.to_string()], Vec::new()),
    }
}

fn result(
    case: &Case,
    scenario: &Overrides,
    seeds: Option<Seeds>,
    failures: Vec<String>,
    took: Duration,
) -> CaseResult {
    let file = case.file.display();
    let name = case.seed.map_or(file.to_string(), |seed| format!("{file} --seed {seed}"));
    // Three equal seeds are one --seed; different ones come from the file itself.
    let seed = scenario.seed.or(seeds.filter(|s| *s == Seeds::all(s.data)).map(|s| s.data));
    let mut replay = format!("hcddl sim {}", quote(&file.to_string()));
    if let Some(seed) = seed {
        replay.push_str(&format!(" --seed {seed}"));
    }
    for set in &scenario.sets {
        replay.push_str(&format!(" --set {}", quote(set)));
    }
    if let Some(dir) = &scenario.data_dir {
        replay.push_str(&format!(" --data-dir {}", quote(&dir.display().to_string())));
    }
    if let Some(schedule) = &scenario.schedule {
        replay.push_str(&format!(" --schedule {}", quote(&schedule.display().to_string())));
    }
    if scenario.timing_only {
        replay.push_str(" --timing-only");
    }
    CaseResult { name, took, failures, replay }
}

/// Every run that was asked for, in order of path and seed.
fn cases(options: &TestOptions) -> anyhow::Result<Vec<Case>> {
    let mut files = Vec::new();
    for path in &options.paths {
        collect(path, &mut files)?;
    }
    files.sort();
    files.dedup();
    let filter = options.filter.as_deref().unwrap_or("");
    files.retain(|file| file.to_string_lossy().contains(filter));
    if files.is_empty() {
        let below: Vec<String> = options.paths.iter().map(|path| format!("`{}`", path.display())).collect();
        let matching =
            options.filter.as_ref().map_or(String::new(), |text| format!(" with `{text}` in its path"));
        return Err(Usage(format!(
            "no scenario file (*.yml, *.yaml){matching} in {}; name a file or another folder",
            below.join(", ")
        ))
        .into());
    }
    let first = options.overrides.seed.unwrap_or(1);
    let seeds: Vec<Option<u64>> = match options.seeds {
        None => vec![None],
        Some(count) => (0..count).map(|i| first.checked_add(i)).collect(),
    };
    let with_seeds = |file: PathBuf| {
        seeds.iter().map(move |seed| Case { file: file.clone(), seed: *seed }).collect::<Vec<_>>()
    };
    Ok(files.into_iter().flat_map(with_seeds).collect())
}

/// Adds a file, or all scenario files below a folder.
fn collect(path: &Path, files: &mut Vec<PathBuf>) -> Result<(), Usage> {
    let cannot = |error: std::io::Error| Usage(format!("cannot read `{}`: {error}", path.display()));
    if !std::fs::metadata(path).map_err(cannot)?.is_dir() {
        files.push(path.to_owned());
        return Ok(());
    }
    for entry in std::fs::read_dir(path).map_err(cannot)? {
        let entry = entry.map_err(cannot)?;
        let kind = entry.file_type().map_err(cannot)?;
        let path = entry.path();
        let is_scenario = path
            .extension()
            .is_some_and(|ending| ["yml", "yaml"].iter().any(|known| ending.eq_ignore_ascii_case(known)));
        // Links to folders are not followed: they may lead in circles.
        if kind.is_dir() {
            collect(&path, files)?;
        } else if is_scenario && !is_study(&path) {
            files.push(path);
        }
    }
    Ok(())
}

/// Whether a file among scenarios is a study, which `hcddl study` runs.
fn is_study(path: &Path) -> bool {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    text.lines().any(|line| line.starts_with("scenario:"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(paths: &[&Path]) -> TestOptions {
        TestOptions {
            paths: paths.iter().map(|path| (*path).to_owned()).collect(),
            overrides: Overrides::default(),
            filter: None,
            seeds: None,
            threads: 0,
            junit: None,
        }
    }

    #[test]
    fn finds_every_scenario_once_and_in_order() {
        let base = tempfile::tempdir().unwrap();
        std::fs::create_dir(base.path().join("sub")).unwrap();
        for name in ["b.yml", "a.yaml", "sub/c.yml", "data.csv"] {
            std::fs::write(base.path().join(name), "").unwrap();
        }
        let names = |options: &TestOptions| -> Vec<(String, Option<u64>)> {
            let name = |file: &Path| file.strip_prefix(base.path()).unwrap().display().to_string();
            cases(options).unwrap().iter().map(|case| (name(&case.file), case.seed)).collect()
        };
        let all = options(&[base.path(), &base.path().join("sub/c.yml")]);
        assert_eq!(names(&all), ["a.yaml", "b.yml", "sub/c.yml"].map(|name| (name.to_owned(), None)));
        let some = TestOptions { filter: Some("c.y".to_owned()), seeds: Some(2), ..options(&[base.path()]) };
        assert_eq!(names(&some), [1, 2].map(|seed| ("sub/c.yml".to_owned(), Some(seed))));
        let none = TestOptions { filter: Some("zzz".to_owned()), ..options(&[base.path()]) };
        let error = cases(&none).unwrap_err().to_string();
        assert!(error.starts_with("no scenario file (*.yml, *.yaml) with `zzz` in its path in `"), "{error}");
        let missing = cases(&options(&[Path::new("no/such")])).unwrap_err().to_string();
        assert!(missing.starts_with("cannot read `no/such`: "), "{missing}");
    }

    #[test]
    fn a_failure_says_how_to_see_it_again() {
        let case = Case { file: "my scenarios/x.yml".into(), seed: Some(7) };
        let scenario = Overrides {
            seed: Some(7),
            sets: vec!["training.rounds=5".to_owned()],
            data_dir: None,
            timing_only: true,
            schedule: None,
        };
        let failed = vec!["accuracy is 0.5, expected at least 0.9".to_owned()];
        let result = result(&case, &scenario, Some(Seeds::all(7)), failed, Duration::from_millis(250));
        assert_eq!(result.name, "my scenarios/x.yml --seed 7");
        assert_eq!(
            result.replay,
            "hcddl sim 'my scenarios/x.yml' --seed 7 --set training.rounds=5 --timing-only"
        );
    }

    #[test]
    fn the_seeds_of_the_file_are_named_when_they_are_one() {
        let case = Case { file: "x.yml".into(), seed: None };
        let replay = |seeds| result(&case, &Overrides::default(), seeds, vec![], Duration::ZERO).replay;
        assert_eq!(replay(Some(Seeds::all(3))), "hcddl sim x.yml --seed 3");
        assert_eq!(replay(Some(Seeds { data: 1, init: 2, interleaving: 3 })), "hcddl sim x.yml");
        assert_eq!(replay(None), "hcddl sim x.yml");
    }
}

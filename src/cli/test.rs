//! `hcddl test PATH...`

use crate::app;
use crate::app::test::TestOptions;
use crate::cli::terminal::context;
use crate::cli::{Ending, ScenarioArgs, interrupt, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use hcddl_report::junit::CaseResult;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Instant;

#[derive(Debug, Args)]
pub struct TestArgs {
    /// Scenario files, or folders to search for them (*.yml, *.yaml)
    #[arg(required = true, value_name = "PATH")]
    pub(super) paths: Vec<PathBuf>,
    #[command(flatten)]
    pub(super) scenario: ScenarioArgs,
    /// Run only files whose path contains this
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
    /// Run each scenario with N consecutive seeds, starting at --seed (or 1)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    /// Number of scenarios to run in parallel; 0 for one per core
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=1024))]
    threads: u16,
    /// Write a JUnit XML report
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
}

pub fn execute(args: &TestArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = TestOptions {
        overrides: args.scenario.overrides(),
        paths: args.paths.clone(),
        filter: args.filter.clone(),
        seeds: args.seeds,
        threads: args.threads.into(),
        junit: args.junit.clone(),
    };
    let started = Instant::now();
    let results = app::test::run(&context(registry), &options, |result| output::result(&line(result)))?;
    let failed = results.iter().filter(|result| !result.failures.is_empty()).count();
    let passed = results.len() - failed;
    let took = hcddl_report::terminal::seconds(started.elapsed().as_secs_f64());
    output::result(&format!("{passed} passed, {failed} failed in {took}\n"))?;
    Ok(match (interrupt::flag().load(Ordering::SeqCst), failed) {
        (true, _) => Ending::Interrupted,
        (false, 0) => Ending::Done,
        (false, _) => Ending::Failed,
    })
}

fn line(result: &CaseResult) -> String {
    let took = hcddl_report::terminal::seconds(result.took.as_secs_f64());
    if result.failures.is_empty() {
        return format!("ok    {} ({took})\n", result.name);
    }
    let mut text = format!("FAIL  {} ({took})\n", result.name);
    for failure in &result.failures {
        text.push_str(&format!("      {failure}\n"));
    }
    text + &format!("      replay: {}\n", result.replay)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_lists_its_reasons_and_its_command() {
        let result = CaseResult {
            name: "x.yml".to_owned(),
            took: std::time::Duration::from_millis(250),
            failures: vec!["too slow".to_owned()],
            replay: "hcddl sim x.yml".to_owned(),
        };
        assert_eq!(line(&result), "FAIL  x.yml (250 ms)\n      too slow\n      replay: hcddl sim x.yml\n");
    }
}

//! The audit across features: a random combination of them, mostly on defaults, runs and keeps every invariant.
//!
//! A new feature is an entry in `audit.yml`, `private.yml`, `logs.yml` or `text.yml`, and a new invariant a file listed in [`INVARIANTS`].
//! `AUDIT_SEEDS=1000..3000` runs other scenarios, or repeats one, and `AUDIT_DEPLOY_ALL=1` deploys each.
//! The folder of a scenario that fails is kept.

mod account;
mod data;
mod deployed;
mod draw;
mod ends;
mod federation;
mod logs;
mod objective;
mod outputs;
mod participation;
mod planted;
mod predictions;
mod reference;
mod resume;
mod scores;
mod sensitivity;
mod study;
mod subtraction;
mod text;
mod traffic;

use super::catalogue::{Catalogue, seeds};
use super::effects::tells_of_divergence;
use super::read;
use anyhow::{Context as _, Result, ensure};
use draw::Audit;
use hcddl::Registry;
use hcddl::app::{self, Context, Overrides, Scenario, SimulateOptions, SimulatedRun};
use hcddl::plan::Plan;
use hcddl_sim::many::{caught, in_order};
use std::collections::BTreeMap;
use std::io::Write;
use std::ops::Range;
use std::path::PathBuf;

/// Gets a scenario that `check` accepts, and its simulation. Returns whether it applied.
type Invariant = fn(&Case<'_>, &SimulatedRun) -> Result<bool>;

type Invariants = &'static [(&'static str, Invariant)];

const INVARIANTS: Invariants = &[
    ("outputs are read back", outputs::check),
    ("predictions on the test rows give every score", scores::simulated),
    ("all scores are those of one version", scores::of_one_version),
    ("every reader names the true end", ends::check),
    ("a prediction depends on its own row alone", predictions::rows_alone),
    ("a continued run starts as the old model", predictions::continued),
    ("the account agrees with the commits", participation::check),
    ("a resumed run is the same run", resume::check),
    ("a study has the results of its present scenario", study::check),
    ("every reader has one objective with one value", objective::check),
    ("a deployment ends as its simulation and is read back", deployed::check),
    ("predictions give every score of a deployment", scores::deployed),
    ("a deployed tree has the weights of its replay", deployed::tree_replays),
    ("a synchronous deployment sends what was simulated", traffic::check),
    ("a site sends only what it allows and records", federation::check),
    ("one record moves no sum beyond its bound", sensitivity::of_records),
    ("one client moves no sum beyond its bound", sensitivity::of_clients),
];

const OF_LOGS: Invariants = &[
    ("outputs are read back", outputs::check),
    ("predictions on the test rows give the headline", logs::headline),
    ("a prediction reads no later row, in a file or a stream", logs::causal),
    ("a continued run starts as the old model", predictions::continued),
    ("a run that resumes after a rotation is the same run", resume::check),
    ("a deployment ends as its simulation and is read back", deployed::check),
    ("predictions give a deployment's headline", logs::deployed_headline),
    ("a synchronous deployment sends what was simulated", traffic::check),
];

const OF_TEXT: Invariants = &[
    ("outputs are read back", outputs::check),
    ("the export has the printed loss", text::exported),
    ("a resumed run is the same run", resume::check),
    ("a deployment ends as its simulation and is read back", deployed::check),
];

/// One scenario, in a folder with its data.
struct Case<'a> {
    seed: u64,
    sets: Vec<String>,
    /// With the tags of its shape.
    features: Vec<&'a str>,
    input: &'a str,
    is_deployed: bool,
    folder: tempfile::TempDir,
}

impl<'a> Case<'a> {
    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn overrides(&self) -> Overrides {
        let mut overrides = Overrides::default();
        overrides.sets.clone_from(&self.sets);
        overrides
    }

    fn simulate(&self, cx: &Context<'_>, out: &str) -> Result<SimulatedRun> {
        let mut options = SimulateOptions::new(Scenario::file(self.path("scenario.yml")));
        (options.overrides, options.out, options.threads) = (self.overrides(), Some(self.path(out)), 1);
        Ok(app::simulate(cx, &options)?.runs.remove(0))
    }

    fn has_faults(&self) -> bool {
        self.sets.iter().any(|set| set.starts_with("faults"))
    }

    fn plan(&self) -> Result<Plan> {
        let written = hcddl::scenario::load::load(&self.path("scenario.yml"), &self.sets)?;
        Ok(hcddl::scenario::resolve(&written, &Registry::default())?)
    }

    /// Whether other rows, secret noise or another order of arrival may decide if it diverges.
    fn is_unstable(&self) -> bool {
        self.features.contains(&"huge learning rate")
    }

    /// What it adds to the counts: its outcome, its features and the invariants that applied.
    fn audit(&self, cx: &Context<'_>, invariants: Invariants) -> Result<Vec<&'a str>> {
        if let Err(refusal) = app::check(cx, &Scenario::file(self.path("scenario.yml")), &self.overrides()) {
            ensure!(
                refusal.location().is_some_and(|place| !place.path.is_empty()),
                "names no key: {refusal}"
            );
            ensure!(!refusal.to_string().contains("not YAML"), "the audit's own input is wrong: {refusal}");
            println!("{}: {refusal}\n  with {}", self.seed, self.sets.join("; "));
            return Ok(vec!["refused"]);
        }
        let run = self.simulate(cx, "run").context("`check` accepts what `sim` refuses")?;
        let mut counted = match run.summary.reason.problem() {
            None => [&["finished"], &self.features[..]].concat(),
            Some(why) => {
                ensure!(self.has_faults() || tells_of_divergence(why), "stopped without a fault: {why}");
                vec!["stopped by a fault, or diverged"]
            }
        };
        for (name, check) in invariants {
            counted.extend(check(self, &run).with_context(|| format!("not true: {name}"))?.then_some(name));
        }
        Ok(counted)
    }
}

#[test]
fn the_first_scenarios_keep_all_invariants() {
    for (file, invariants, seeds) in [
        ("audit/audit.yml", INVARIANTS, 0..4),
        ("audit/private.yml", INVARIANTS, 1..2),
        ("audit/logs.yml", OF_LOGS, 1..2),
        ("audit/text.yml", OF_TEXT, 1..2),
    ] {
        assert!(audit_seeds(file, &read(file), invariants, seeds) > 0, "{file}: no scenario finished");
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_scenario_is_refused_or_keeps_all_invariants() {
    audit("audit/audit.yml", INVARIANTS);
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_private_scenario_is_refused_or_keeps_all_invariants() {
    audit("audit/private.yml", INVARIANTS);
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_scenario_with_a_log_is_refused_or_keeps_all_invariants() {
    audit("audit/logs.yml", OF_LOGS);
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_scenario_with_a_pretrained_model_is_refused_or_keeps_all_invariants() {
    audit("audit/text.yml", OF_TEXT);
}

fn audit(file: &str, invariants: Invariants) {
    let audit: Audit = read(file);
    audit_seeds(file, &audit, invariants, seeds("AUDIT_SEEDS", audit.quick, audit.scenarios));
}

/// Returns the number of scenarios that finished.
fn audit_seeds(file: &str, audit: &Audit, invariants: Invariants, seeds: Range<u64>) -> u64 {
    let (registry, catalogue): (_, Catalogue) = (Registry::default(), read("settings.yml"));
    let run = |index: usize| {
        let case = audit.draw(&catalogue, seeds.start + index as u64);
        caught(|| case.audit(&Context::new(&registry), invariants))
            .unwrap_or_else(|panic| Err(panic.into()))
            .map_err(|error| {
                let Case { seed, sets, folder, .. } = case;
                format!(
                    "AUDIT_SEEDS={seed}..{}: {error:#}\n  in {}: {}",
                    seed + 1,
                    folder.keep().display(),
                    sets.join("; ")
                )
            })
    };
    let (total, mut counts, mut faults) = (seeds.end - seeds.start, BTreeMap::<&str, u64>::new(), Vec::new());
    let Ok(()) = in_order(&registry, total as usize, 0, run, |result| {
        match result {
            Ok(counted) => counted.into_iter().for_each(|name| *counts.entry(name).or_default() += 1),
            Err(fault) => faults.push(fault),
        }
        Ok::<_, std::convert::Infallible>(true)
    });
    // Past the capture of `println!`, so that a passing gate shows the counts too.
    let reached = invariants.iter().map(|(name, _)| *name).chain(["refused"]);
    let count = |name: &str| counts.get(name).copied().unwrap_or(0);
    let table: String = reached.map(|name| format!("{:5} {name}\n", count(name))).collect();
    std::io::stderr().write_all(format!("{file}, {total} scenarios:\n{table}").as_bytes()).unwrap();
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    if total >= audit.quick {
        assert!(10 * count("refused") <= total, "more than a tenth is refused; see `excludes` in {file}");
        for (name, least) in &audit.minimums {
            assert!(count(name) >= *least, "`{name}` was reached {} times, not {least}", count(name));
        }
    }
    if total >= audit.scenarios {
        let features = audit.features.iter().flat_map(|group| group.of.keys().map(String::as_str));
        for name in features.chain(invariants.iter().map(|(name, _)| *name)) {
            assert!(counts.contains_key(name), "no scenario finished with `{name}`");
        }
        assert!(2 * counts["finished"] > total, "most scenarios must finish");
    }
    count("finished")
}

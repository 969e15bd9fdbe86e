//! The audit across features: a random combination of them is refused by `check`, or it runs and keeps every invariant.
//!
//! A new feature is an entry in `audit.yml`, `private.yml`, `logs.yml` or `text.yml`, and a new invariant a file listed in [`INVARIANTS`].
//! `AUDIT_SEEDS=1000..3000` runs other scenarios, or repeats one, and `AUDIT_DEPLOY_ALL=1` deploys each.
//! The folder of a scenario that fails is kept.

mod data;
mod deployed;
mod federation;
mod logs;
mod outputs;
mod resume;
mod scores;
mod sensitivity;
mod text;
mod traffic;

use super::catalogue::{Catalogue, Setting, Shape, choose, seeds};
use super::read;
use anyhow::{Context as _, Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, Overrides, Scenario, SimulateOptions, SimulatedRun};
use hcddl::domain::Stream;
use hcddl_sim::many::{caught, in_order};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Gets a scenario that `check` accepts, and its simulation. Returns whether it applied.
type Invariant = fn(&Case<'_>, &SimulatedRun) -> Result<bool>;

type Invariants = &'static [(&'static str, Invariant)];

const INVARIANTS: Invariants = &[
    ("outputs are read back", outputs::check),
    ("predictions on the test rows give the headline", scores::headline),
    ("a prediction depends on its own row alone", scores::rows_alone),
    ("a continued run starts as the old model", scores::continued),
    ("a resumed run is the same run", resume::check),
    ("a deployment finishes and is read back", deployed::check),
    ("predictions give a deployment's headline", scores::deployed_headline),
    ("a synchronous deployment sends what was simulated", traffic::check),
    ("a site sends only what it allows and records", federation::check),
    ("one record moves no sum beyond its bound", sensitivity::of_records),
    ("one client moves no sum beyond its bound", sensitivity::of_clients),
];

const OF_LOGS: Invariants = &[
    ("outputs are read back", outputs::check),
    ("predictions on the test rows give the headline", logs::headline),
    ("a prediction reads no later row, in a file or a stream", logs::causal),
    ("a continued run starts as the old model", scores::continued),
    ("a run that resumes after a rotation is the same run", resume::check),
    ("a deployment finishes and is read back", deployed::check),
    ("predictions give a deployment's headline", logs::deployed_headline),
    ("a synchronous deployment sends what was simulated", traffic::check),
];

const OF_TEXT: Invariants = &[
    ("outputs are read back", outputs::check),
    ("the export has the printed loss", text::exported),
    ("a resumed run is the same run", resume::check),
    ("a deployment finishes and is read back", deployed::check),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Audit {
    scenarios: u64,
    deployed: u64,
    deployed_with_test_file: Option<u64>,
    base: String,
    shapes: Vec<Shape>,
    features: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    chance: f64,
    of: BTreeMap<String, Feature>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Feature {
    sets: Vec<String>,
    input: Option<String>,
}

/// One scenario, in a folder with its data.
struct Case<'a> {
    seed: u64,
    sets: Vec<String>,
    features: Vec<&'a str>,
    input: &'a str,
    is_deployed: bool,
    folder: tempfile::TempDir,
}

impl Audit {
    fn draw(&self, catalogue: &Catalogue, seed: u64) -> Case<'_> {
        let mut stream = Stream::new(seed, "audit", 0, 0);
        let shape = &self.shapes[seed as usize % self.shapes.len()];
        let mut sets = vec![format!("seed={seed}")];
        sets.extend(shape.sets.iter().map(|set| choose(set, stream.word())));
        sets.extend(catalogue.draw(shape, &mut stream).iter().map(Setting::assignment));
        let (mut features, mut input) = (Vec::new(), "");
        for Group { chance, of } in &self.features {
            let (name, feature) = of.iter().nth(stream.below(of.len() as u64) as usize).unwrap();
            let fits = shape.lowest_tier().is_some() || !feature.sets.concat().contains("TIER");
            if stream.uniform() < *chance && fits {
                let fill =
                    |set: &String| shape.fill(set).replace("TIER", shape.lowest_tier().unwrap_or_default());
                sets.extend(feature.sets.iter().map(|set| choose(&fill(set), stream.word())));
                features.push(name.as_str());
                input = feature.input.as_deref().unwrap_or(input);
            }
        }
        let case = Case { features, input, ..self.case(seed, sets, &mut stream) };
        if input == logs::INPUT {
            logs::write_all(case.folder.path(), &mut stream);
        }
        case
    }

    fn case(&self, seed: u64, sets: Vec<String>, stream: &mut Stream) -> Case<'_> {
        let folder = tempfile::tempdir().unwrap();
        data::write_all(folder.path(), stream);
        std::fs::write(folder.path().join("scenario.yml"), &self.base).unwrap();
        let has_test_file = sets.iter().any(|set| set.contains("test: test.csv"));
        let period = self.deployed_with_test_file.filter(|_| has_test_file).unwrap_or(self.deployed);
        Case {
            seed,
            sets,
            features: Vec::new(),
            input: "",
            is_deployed: seed.is_multiple_of(period) || std::env::var_os("AUDIT_DEPLOY_ALL").is_some(),
            folder,
        }
    }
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

    /// With a huge learning rate, other rows, secret noise or another order of arrival can make a deployment diverge
    /// although its simulation did not.
    fn is_divergence(&self, code: Option<i32>, said: &str) -> bool {
        code == Some(1) && self.features.contains(&"huge learning rate") && tells_of_divergence(said)
    }

    /// What it adds to the counts: its outcome, its features and the invariants that applied.
    fn audit(&self, cx: &Context<'_>, invariants: Invariants) -> Result<Vec<&'a str>> {
        if let Err(refusal) = app::check(cx, &Scenario::file(self.path("scenario.yml")), &self.overrides()) {
            ensure!(
                refusal.location().is_some_and(|place| !place.path.is_empty()),
                "names no key: {refusal}"
            );
            ensure!(!refusal.to_string().contains("not YAML"), "the audit's own input is wrong: {refusal}");
            println!("{}: {refusal}", self.seed);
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

fn tells_of_divergence(message: &str) -> bool {
    message.contains("not finite") || message.contains("`training.not_finite")
}

#[test]
fn every_scenario_is_refused_or_keeps_all_invariants() {
    audit("audit/audit.yml", INVARIANTS);
}

#[test]
fn every_private_scenario_is_refused_or_keeps_all_invariants() {
    audit("audit/private.yml", INVARIANTS);
}

#[test]
fn every_scenario_with_a_log_is_refused_or_keeps_all_invariants() {
    audit("audit/logs.yml", OF_LOGS);
}

#[test]
fn every_scenario_with_a_pretrained_model_is_refused_or_keeps_all_invariants() {
    audit("audit/text.yml", OF_TEXT);
}

fn audit(file: &str, invariants: Invariants) {
    let (audit, catalogue): (Audit, Catalogue) = (read(file), read("settings.yml"));
    let (registry, seeds) = (Registry::default(), seeds("AUDIT_SEEDS", audit.scenarios));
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
    println!("{counts:#?}");
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    if total >= audit.scenarios {
        let features = audit.features.iter().flat_map(|group| group.of.keys().map(String::as_str));
        for name in features.chain(invariants.iter().map(|(name, _)| *name)) {
            assert!(counts.contains_key(name), "no scenario finished with `{name}`");
        }
        assert!(2 * counts["finished"] > total, "most scenarios must finish");
    }
}

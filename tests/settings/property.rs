//! In random valid scenarios, changing a written setting changes the weights or the trace, or draws a warning or a refusal that
//! names the setting. `exceptions.yml` lists the harmless exceptions.
//!
//! `SETTINGS_SEEDS=1000..2000` runs other scenarios, or repeats one.

use super::catalogue::{Catalogue, Setting, Shape, seeds};
use super::read;
use crate::common::{Log, digests, direct};
use hcddl::domain::Stream;
use hcddl::error::UserError;
use hcddl::node::Reason;
use hcddl::registry::Registry;
use hcddl::scenario::{keys_markdown, parse, resolve};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Exception {
    key: String,
    #[serde(default)]
    when: Vec<String>,
    reason: String,
}

enum Outcome {
    Ran {
        digests: (String, String),
        warnings: Vec<String>,
    },
    Refused(UserError),
    /// The run began and did not reach its end, for example because it diverged.
    Failed,
}

struct Search {
    catalogue: Catalogue,
    exceptions: Vec<Exception>,
    registry: Registry,
}

/// One setting changed, as the `--set` options before and after.
struct Change {
    path: String,
    before: Vec<String>,
    after: Vec<String>,
}

/// Whether the text matches one of the patterns that ` | ` separates. `*` stands for any text.
fn matches(patterns: &str, text: &str) -> bool {
    patterns.split(" | ").any(|pattern| match pattern.split_once('*') {
        None => pattern == text,
        Some((head, tail)) => text.strip_prefix(head).is_some_and(|rest| {
            (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|end| matches(tail, end))
        }),
    })
}

/// Whether one path is the other or contains it. List indices do not count.
fn overlaps(a: &str, b: &str) -> bool {
    let is_key = |key: &&str| key.parse::<usize>().is_err();
    a.split('.').filter(is_key).zip(b.split('.').filter(is_key)).all(|(a, b)| a == b)
        && !a.starts_with(char::is_numeric)
}

fn names(message: &str, path: &str) -> bool {
    message.split('`').skip(1).step_by(2).any(|quoted| overlaps(quoted.split(':').next().unwrap(), path))
}

fn assignments(shape: &Shape, settings: &[Setting]) -> Vec<String> {
    shape.sets.iter().cloned().chain(settings.iter().map(Setting::assignment)).collect()
}

impl Search {
    fn run(&self, sets: &[String]) -> Outcome {
        let attempt = || -> Result<Outcome, UserError> {
            let written = parse("base.yml", &self.catalogue.base, sets)?;
            let plan = resolve(&written, &self.registry)?;
            let learner = written.learner(&plan, &self.registry)?;
            let warnings = [plan.warnings.clone(), learner.notes()].concat();
            let mut log = Log::default();
            let interrupt = log.interrupt.clone();
            Ok(match hcddl::sim::run(&plan, &self.registry, learner, &direct(), &mut log, interrupt, None) {
                Ok(result) if !matches!(result.summary.reason, Reason::Interrupted | Reason::Failed(_)) => {
                    Outcome::Ran { digests: digests(&result), warnings }
                }
                _ => Outcome::Failed,
            })
        };
        attempt().unwrap_or_else(Outcome::Refused)
    }

    /// A short run may never reach a setting, for example that of a slow client.
    fn shows_on_retry(&self, change: &Change) -> bool {
        self.catalogue.retries.iter().any(|retry| {
            let run = |sets: &[String]| self.run(&[sets, retry.as_slice()].concat());
            match (run(&change.before), run(&change.after)) {
                (Outcome::Ran { digests: a, .. }, Outcome::Ran { digests: b, .. }) => a != b,
                _ => false,
            }
        })
    }

    /// Why the change is acceptable, or what is wrong with it.
    fn judge(&self, change: &Change, before: &(String, String), earlier: &[String]) -> Result<&str, String> {
        let Change { path, .. } = change;
        let refusal = match self.run(&change.after) {
            Outcome::Failed => return Ok("stops the run"),
            Outcome::Ran { digests, .. } if digests != *before => return Ok("changes the run"),
            Outcome::Ran { warnings, .. } if warnings.iter().chain(earlier).any(|text| names(text, path)) => {
                return Ok("warning");
            }
            Outcome::Refused(error) if overlaps(&error.path, path) || names(&error.to_string(), path) => {
                return Ok("refusal");
            }
            Outcome::Refused(error) => Some(format!("refusal={}: {}", error.path, error.message)),
            Outcome::Ran { .. } => None,
        };
        let facts = || change.before.iter().chain(&change.after).chain(&refusal);
        let holds = |pattern: &String| facts().any(|fact| matches(pattern, fact));
        match self.exceptions.iter().find(|one| matches(&one.key, path) && one.when.iter().all(holds)) {
            Some(exception) => Ok(&exception.reason),
            None if refusal.is_none() && self.shows_on_retry(change) => Ok("changes a longer run"),
            None => Err(refusal.unwrap_or_else(|| "is ignored".to_owned())),
        }
    }

    /// Draws a valid scenario and judges each of its changes.
    fn scenario(&self, seed: u64) -> Vec<Result<&str, String>> {
        let mut stream = Stream::new(seed, "settings", 0, 0);
        let shape = &self.catalogue.shapes[seed as usize % self.catalogue.shapes.len()];
        let valid = (0..200).find_map(|_| {
            let settings = self.catalogue.draw(shape, &mut stream);
            match self.run(&assignments(shape, &settings)) {
                Outcome::Ran { digests, warnings } => Some((settings, digests, warnings)),
                _ => None,
            }
        });
        let (settings, before, warnings) = valid.unwrap_or_else(|| panic!("seed {seed}: no valid scenario"));
        let mut verdicts = Vec::new();
        for (index, setting) in settings.iter().enumerate() {
            for (path, new) in setting.changes(&mut stream) {
                let mut changed = settings.clone();
                changed[index] = new;
                let change = Change {
                    path,
                    before: assignments(shape, &settings),
                    after: assignments(shape, &changed),
                };
                verdicts.push(self.judge(&change, &before, &warnings).map_err(|fault| {
                    let (path, new, scenario) =
                        (&change.path, changed[index].assignment(), change.before.join("; "));
                    format!("{path} {fault}: seed {seed} sets {new} in {scenario}")
                }));
            }
        }
        verdicts
    }
}

#[test]
fn every_change_has_an_effect_or_is_reported() {
    let search = Search {
        catalogue: read("settings.yml"),
        exceptions: read("exceptions.yml"),
        registry: Registry::default(),
    };
    let seeds = seeds("SETTINGS_SEEDS", search.catalogue.scenarios);
    let (mut counts, mut faults) = (BTreeMap::<&str, usize>::new(), Vec::new());
    for verdict in seeds.flat_map(|seed| search.scenario(seed)) {
        match verdict {
            Ok(reason) => *counts.entry(reason).or_default() += 1,
            Err(fault) => faults.push(fault),
        }
    }
    println!("{counts:#?}");
    assert!(faults.is_empty(), "mend, warn about or list in exceptions.yml:\n{}", faults.join("\n"));
    assert!(
        2 * counts["changes the run"] > counts.values().sum::<usize>(),
        "most changes must have an effect"
    );
}

#[test]
fn every_key_is_drawn_or_listed() {
    let catalogue: Catalogue = read("settings.yml");
    let drawn = catalogue.groups.values().flat_map(BTreeMap::keys);
    let drawn: Vec<String> = drawn.map(|key| key.replace("TIER", "NAME").replace("NODE", "NAME")).collect();
    let page = keys_markdown();
    let mut keys: Vec<&str> =
        page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect();
    assert!(keys.len() > 100);
    keys.retain(|key| !drawn.iter().any(|drawn| overlaps(drawn, key)));
    keys.retain(|key| !catalogue.not_drawn.keys().any(|patterns| matches(patterns, key)));
    assert!(keys.is_empty(), "add to settings.yml: {keys:?}");
}

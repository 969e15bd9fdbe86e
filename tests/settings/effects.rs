//! Judges one change of a scenario. It must alter the run and with it a study's identity, or draw a message that names it.
//! `exceptions.yml` lists the harmless exceptions.

use super::catalogue::{Catalogue, choose};
use super::read;
use crate::common::{Log, direct};
use hcddl::error::UserError;
use hcddl::measure::outcome::Summary;
use hcddl::measure::review::FindingKind;
use hcddl::node::Reason;
use hcddl::registry::Registry;
use hcddl::scenario::{parse, resolve};
use hcddl_sim::study::identity::{Contents, identity};
use serde::Deserialize;
use std::collections::BTreeMap;

const ALTERS_THE_RUN: &str = "changes the run";
const ALTERS_ANOTHER_DRAW: &str = "changes a longer run with other seeds";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Exception {
    key: String,
    #[serde(default)]
    when: Vec<String>,
    reason: String,
    /// Settings with one `<a|b>`, a change that needs this exception.
    example: Vec<String>,
    /// Further settings that remove the reason, so that the same change has an effect.
    control: Option<Vec<String>>,
}

/// What a user can see of a run.
pub struct Run {
    pub reason: Reason,
    /// The summary and every evaluation, as text, in which NaN equals itself.
    results: String,
    /// What the processes of a deployment would be told.
    deployment: String,
    identity: serde_json::Value,
    warnings: Vec<String>,
    /// Whether its review says that some clients or updates had no say.
    leaves_clients_out: bool,
}

/// One setting changed, as the `--set` options before and after.
pub struct Change {
    pub path: String,
    pub before: Vec<String>,
    pub after: Vec<String>,
}

/// Why a change is acceptable, or what is wrong with it.
pub type Verdict<'a> = Result<&'a str, String>;

pub struct Judge {
    pub catalogue: Catalogue,
    pub registry: Registry,
    exceptions: Vec<Exception>,
}

/// Whether the text matches one of the patterns that ` | ` separates. `*` stands for any text.
pub fn matches(patterns: &str, text: &str) -> bool {
    patterns.split(" | ").any(|pattern| match pattern.split_once('*') {
        None => pattern == text,
        Some((head, tail)) => text.strip_prefix(head).is_some_and(|rest| {
            (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|end| matches(tail, end))
        }),
    })
}

/// Whether one path is the other or contains it. List indices do not count.
pub fn overlaps(a: &str, b: &str) -> bool {
    let is_key = |key: &&str| key.parse::<usize>().is_err();
    a.split('.').filter(is_key).zip(b.split('.').filter(is_key)).all(|(a, b)| a == b)
        && !a.starts_with(char::is_numeric)
}

fn names(message: &str, path: &str) -> bool {
    message.split('`').skip(1).step_by(2).any(|quoted| overlaps(quoted.split(':').next().unwrap(), path))
}

pub fn tells_of_divergence(message: &str) -> bool {
    message.contains("not finite") || message.contains("`training.not_finite")
}

impl Judge {
    pub fn new() -> Self {
        Self {
            catalogue: read("settings.yml"),
            registry: Registry::default(),
            exceptions: read("exceptions.yml"),
        }
    }

    pub fn run(&self, sets: &[String]) -> Result<Run, UserError> {
        let written = parse("base.yml", &self.catalogue.base, sets)?;
        let plan = resolve(&written, &self.registry)?;
        let learner = written.learner(&plan, &self.registry)?;
        let warnings =
            [plan.warnings.clone(), learner.notes(), written.evaluation_warnings(&plan, learner.as_ref())]
                .concat();
        let mut log = Log::default();
        let interrupt = log.interrupt.clone();
        let result =
            hcddl_sim::sim::record(&plan, &self.registry, learner, &direct(), &mut log, interrupt, None)
                .unwrap_or_else(|error| panic!("a valid plan cannot run: {error}: {sets:?}"));
        // The summary repeats the seeds, which is no effect.
        let summary = Summary { wall_time_s: 0.0, seeds: [0; 3], ..result.record.summary() };
        Ok(Run {
            results: format!("{summary:?} {:?}", log.evaluations),
            reason: summary.reason,
            deployment: format!(
                "{:?} {:?} {:?} {:?} {}",
                plan.deploy,
                plan.extension().node_log,
                plan.extension().members,
                plan.extension().max_pause,
                plan.extension().emulates_network
            ),
            identity: identity(&written, &mut Contents::default()),
            warnings: [warnings, result.record.warnings].concat(),
            leaves_clients_out: result.record.findings.iter().any(|finding| {
                matches!(finding.kind, FindingKind::SilentClients | FindingKind::UnusedUpdates)
            }),
        })
    }

    /// A short run may never reach a setting, for example that of a slow client.
    fn shows_on_retry(&self, change: &Change) -> bool {
        self.catalogue.retries.iter().any(|retry| {
            let run = |sets: &[String]| self.run(&[sets, retry.as_slice()].concat());
            matches!((run(&change.before), run(&change.after)), (Ok(a), Ok(b)) if a.results != b.results)
        })
    }

    pub fn judge(&self, change: &Change, before: &Run) -> Verdict<'_> {
        let path = &change.path;
        let after = match self.run(&change.after) {
            Ok(after) => after,
            Err(error) if overlaps(&error.path, path) || names(&error.to_string(), path) => {
                return Ok("refusal");
            }
            Err(error) => return self.excuse(change, format!("refusal={}: {}", error.path, error.message)),
        };
        if after.results != before.results {
            return match &after.reason {
                // A study has seeds of its own.
                _ if after.identity == before.identity && !path.starts_with("seeds.") => {
                    Err("changes the run, but not a study's identity".to_owned())
                }
                Reason::Failed(why) if tells_of_divergence(why) => Ok("makes training diverge"),
                Reason::Failed(why) => self.excuse(change, format!("failure={why}")),
                Reason::Interrupted => self.excuse(change, "failure=the run has no end".to_owned()),
                _ => Ok(ALTERS_THE_RUN),
            };
        }
        if after.warnings.iter().chain(&before.warnings).any(|text| names(text, path)) {
            return Ok("warning");
        }
        if after.deployment != before.deployment {
            return Ok("changes a deployment's settings");
        }
        if self.shows_on_retry(change) {
            return Ok(ALTERS_ANOTHER_DRAW);
        }
        if before.leaves_clients_out {
            return Ok("the review names clients that had no say");
        }
        self.excuse(change, "is ignored".to_owned())
    }

    /// The verdict on an exception's example, with further settings.
    fn on_example(&self, exception: &Exception, more: &[String]) -> Verdict<'_> {
        let changed = exception.example.iter().find(|set| set.contains('<')).ok_or("it changes nothing")?;
        let (key, value) = changed.split_once('=').unwrap();
        let option = value.split_once(": <").and_then(|(before, _)| before.rsplit([' ', '{']).next());
        let sets = [&["topology=flat(5)".to_owned()], &exception.example[..], more].concat();
        let [before, after] = [0, 1].map(|digit| sets.iter().map(|set| choose(set, digit)).collect());
        let change =
            Change { path: option.map_or(key.to_owned(), |option| format!("{key}.{option}")), before, after };
        self.judge(&change, &self.run(&change.before).map_err(|error| error.to_string())?)
    }

    fn excuse(&self, change: &Change, fault: String) -> Verdict<'_> {
        let facts = || change.before.iter().chain(&change.after).chain([&fault]);
        let holds = |pattern: &String| facts().any(|fact| matches(pattern, fact));
        let applies = |one: &&Exception| {
            // An exception for a setting without effect must not also cover a failure.
            let is_of_failures = one.when.iter().any(|pattern| pattern.starts_with("failure="));
            matches(&one.key, &change.path)
                && one.when.iter().all(holds)
                && is_of_failures == fault.starts_with("failure=")
        };
        self.exceptions.iter().find(applies).map(|one| one.reason.as_str()).ok_or_else(|| fault.clone())
    }
}

/// Prints how often each verdict was given.
pub fn assert_acceptable<'a>(verdicts: impl Iterator<Item = Verdict<'a>>) {
    let mut counts = BTreeMap::<&str, usize>::new();
    let mut faults = Vec::new();
    for verdict in verdicts {
        match verdict {
            Ok(reason) => *counts.entry(reason).or_default() += 1,
            Err(fault) => faults.push(fault),
        }
    }
    println!("{counts:#?}");
    assert!(faults.is_empty(), "mend, warn about or list in exceptions.yml:\n{}", faults.join("\n"));
    assert!(2 * counts[ALTERS_THE_RUN] > counts.values().sum::<usize>(), "most changes must have an effect");
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_exception_is_needed_for_its_own_reason() {
    let (judge, mut faults) = (Judge::new(), Vec::new());
    for exception in &judge.exceptions {
        let shown = judge.on_example(exception, &[]);
        let control = exception.control.as_ref().map(|sets| judge.on_example(exception, sets));
        if shown != Ok(&exception.reason)
            || !matches!(control, None | Some(Ok(ALTERS_THE_RUN | ALTERS_ANOTHER_DRAW)))
        {
            faults.push(format!("{}\n  example: {shown:?}; control: {control:?}", exception.reason));
        }
    }
    assert!(faults.is_empty(), "mend or remove in exceptions.yml:\n{}", faults.join("\n"));
}

//! A study gives the results of its scenario's own run, also in the folder of a study with one key more.

use super::Case;
use anyhow::{Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, SimulatedRun, StudyOptions};
use std::fs;

/// The trace digest and the weight digest.
fn digests(case: &Case<'_>, sets: &[String], out: &str) -> Result<String> {
    let mut options = StudyOptions::new(case.path("study.yml"));
    options.sets = sets.to_vec();
    options.out = Some(case.path(out));
    options.threads = 1;
    let study = app::study(&Context::new(&Registry::default()), &options)?;
    let table = fs::read_to_string(study.dir.join("runs.csv"))?;
    Ok(hcddl::files::columns::read(&table, ["trace_digest", "weight_digest"])
        .map(|row| row.join(" "))
        .collect())
}

pub fn check(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    if case.seed % 3 != 1 {
        return Ok(false);
    }
    let [data, init, interleaving] = run.summary.seeds;
    let hardware = case
        .sets
        .iter()
        .rev()
        .find_map(|set| set.strip_prefix("seeds.hardware="))
        .map_or(String::new(), |seed| format!(", hardware: [{seed}]"));
    let seeds = format!("{{data: [{data}], init: [{init}], interleaving: [{interleaving}]{hardware}}}");
    fs::write(case.path("study.yml"), format!("{{scenario: scenario.yml, seeds: {seeds}}}"))?;
    let sets = Vec::from_iter(case.sets.iter().filter(|set| !set.starts_with("seed")).cloned());
    let expected = format!("{} {}", run.summary.trace_digest, run.summary.weight_digest);
    ensure!(digests(case, &sets, "study")? == expected, "the study's run is another one");
    for (index, removed) in sets.iter().enumerate() {
        let fewer = [&sets[..index], &sets[index + 1..]].concat();
        if let Ok(kept) = digests(case, &fewer, "study") {
            let fresh = digests(case, &fewer, &format!("study{index}"))?;
            ensure!(kept == fresh, "without `{removed}`, the study keeps its old results");
        }
    }
    let more = [sets.clone(), vec![format!("seeds.init=[{init}, {}]", init + 1)]].concat();
    if let Ok(fresh) = digests(case, &more, "larger") {
        // A study grows from the keys that were last written, also from those that only repeat a default.
        digests(case, &sets, "study")?;
        ensure!(digests(case, &more, "study")? == fresh, "a study that has grown differs from a new one");
    }
    Ok(true)
}

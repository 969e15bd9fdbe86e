//! The findings of a study's runs: each once, with the settings that it concerns.

use crate::read::{Study, csv::Csv};
use hcddl_sim::study::dir::file;
use std::collections::{BTreeMap, BTreeSet};

const LISTED_MAX: usize = 6;

/// Either the warnings about the scenario, or all others.
pub(super) fn grouped(study: &Study, of_scenario: bool) -> Vec<String> {
    let table = match Csv::read_if_there(&study.dir.join(file::FINDINGS)) {
        Ok(table) => table,
        Err(error) => return Vec::from_iter((!of_scenario).then(|| error.to_string())),
    };
    let [Some(run), Some(kind), Some(subject), Some(text)] =
        ["run", "kind", "subject", "text"].map(|name| table.find(name))
    else {
        return Vec::new();
    };
    let settings = BTreeMap::from_iter(study.runs.iter().map(|run| (run.number, run.setting)));
    // The first row of each finding, and its runs.
    let mut found: BTreeMap<[&str; 2], (usize, BTreeSet<u64>)> = BTreeMap::new();
    for row in (0..table.len()).filter(|row| (table.text(*row, kind) == "scenario") == of_scenario) {
        let (_, runs) = found
            .entry([kind, subject].map(|column| table.text(row, column)))
            .or_insert((row, BTreeSet::new()));
        runs.extend(table.whole(row, run).ok().filter(|run| settings.contains_key(run)));
    }
    let sentence = |(first, runs): (usize, BTreeSet<u64>)| {
        let own = BTreeSet::from_iter(runs.iter().map(|run| settings[run]));
        let mut labels = Vec::from_iter(
            own.iter().take(LISTED_MAX).map(|setting| format!("`{}`", study.settings[*setting].label)),
        );
        labels.extend((own.len() > LISTED_MAX).then(|| format!("and others in {}", file::FINDINGS)));
        let scope = if own.len() == study.settings.len() {
            String::new()
        } else {
            format!(", with {}", labels.join(", "))
        };
        format!(
            "{} (in {} of {} runs{scope}; first in run {})",
            table.text(first, text),
            runs.len(),
            study.runs.len(),
            table.text(first, run)
        )
    };
    BTreeMap::from_iter(found.into_values()).into_iter().map(sentence).collect()
}

//! The list of all runs and studies.

use super::entry::{Entry, State};
use crate::folder::Folder;
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};
use std::path::Path;

/// Limits the search when a home directory is served. Runs and studies do not count.
const OTHER_FOLDERS_MAX: usize = 5_000;

/// The files whose change can alter an entry that is not running.
const SOURCES: [&str; 7] = [
    "plan.yml",
    "summary.json",
    "metrics.csv",
    "live/status.json",
    "study.json",
    "finished.jsonl",
    "tune.json",
];

/// The stamp and JSON of each entry, so that a poll parses only what has changed.
#[derive(Default)]
pub struct Listing(BTreeMap<String, (String, String)>);

impl Listing {
    pub fn json(&mut self, root: &Path) -> String {
        let mut before = std::mem::take(&mut self.0);
        let (found, is_complete) = search(root);
        let mut rows = Vec::new();
        for (id, folder) in found {
            let stamp = SOURCES.map(|name| folder.stamp(name)).concat();
            let (row, is_settled) = match before.remove(&id) {
                Some((known, row)) if known == stamp => (row, true),
                _ => {
                    let entry = Entry::read(&id, &folder);
                    // A kill changes no file, and a repair may change any.
                    let is_between_stages = entry.kind == "search" && entry.state != State::Finished;
                    (
                        entry.json(),
                        !is_between_stages && !matches!(entry.state, State::Running | State::Damaged),
                    )
                }
            };
            if is_settled {
                self.0.insert(id, (stamp, row.clone()));
            }
            rows.push(row);
        }
        let name = Value::from(root.file_name().unwrap_or_default().to_string_lossy());
        format!(r#"{{"name":{name},"truncated":{},"runs":[{}]}}"#, !is_complete, rows.join(","))
    }
}

/// A run needs any two of its files: a user's own plan.yml is no run, and a run that has lost its plan is a damaged one.
pub fn is_run_or_study(folder: &Folder) -> bool {
    let names =
        ["plan.yml", "commits.csv", "repeat.json", "provenance.json", "deployment.json", "deploy.json"];
    names.into_iter().filter(|name| folder.has(name)).nth(1).is_some()
        || folder.has("study.json")
        || is_search(folder)
}

pub fn is_search(folder: &Folder) -> bool {
    folder.has("tune.json") && folder.has("scenario.yml")
}

/// Searches breadth first; also returns whether it reached every folder.
fn search(root: &Path) -> (Vec<(String, Folder)>, bool) {
    let mut queue: VecDeque<_> = Folder::root(root).map(|root| (".".to_owned(), root)).into_iter().collect();
    let (mut found, mut others) = (Vec::new(), 0);
    while let Some((id, folder)) = queue.pop_front() {
        if is_run_or_study(&folder) {
            found.push((id, folder));
            continue;
        }
        others += 1;
        if others > OTHER_FOLDERS_MAX {
            continue;
        }
        for (name, child) in folder.children().into_iter().filter(|(name, _)| !name.starts_with('.')) {
            queue.push_back((if id == "." { name } else { format!("{id}/{name}") }, child));
        }
    }
    (found, others <= OTHER_FOLDERS_MAX)
}

//! Finds the paths in a loaded scenario. Users' components may take a path in any option, so every word is a candidate.

use hcddl_plan::scenario::file::ScenarioFile;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Longer strings are embedded files.
const WORD_BYTES_MAX: usize = 4096;

/// What the scenarios of a study mention.
#[derive(Default)]
pub(super) struct Mentions {
    /// Among them are the names of components.
    pub words: BTreeSet<String>,
    /// The files and folders that runs may read.
    pub files: BTreeSet<PathBuf>,
    /// The paths to [`relocate`].
    pub absolute: BTreeSet<String>,
}

impl Mentions {
    /// Adds a scenario; `json` is the same as `file`.
    pub fn add(&mut self, file: &ScenarioFile, json: &mut Value) {
        self.files.extend(
            [&file.sites, &file.training.init_from]
                .into_iter()
                .flatten()
                .filter(|path| path.exists())
                .cloned(),
        );
        // The data directory holds other datasets too, so it is relocated but not sent whole.
        let data_dir = file.data_dir.as_ref().filter(|dir| dir.is_absolute());
        self.absolute.extend(data_dir.map(|dir| dir.display().to_string()));
        for (key, section) in json.as_object_mut().into_iter().flatten() {
            if !["name", "description", "deploy", "data_dir"].contains(&key.as_str()) {
                each_string(section, &mut |text| {
                    words(text).into_iter().for_each(|word| self.add_word(word))
                });
            }
        }
    }

    fn add_word(&mut self, word: &str) {
        let path = Path::new(word);
        // A bare `test` or `data` is more likely an option's value than the folder of that name.
        let is_like_a_path = word.contains(['/', '.']) && path.file_name().is_some();
        if self.words.insert(word.to_owned()) && is_like_a_path && path.exists() {
            self.files.insert(path.to_owned());
            self.absolute.extend(path.is_absolute().then(|| word.to_owned()));
        }
    }
}

/// Moves the `absolute` paths of a scenario below `root`. Relative paths move with the working directory.
pub(super) fn relocate(scenario: &mut Value, absolute: &BTreeSet<String>, root: &Path) {
    let root = root.to_string_lossy();
    each_string(scenario, &mut |text| {
        let paths = words(text).into_iter().filter(|word| absolute.contains(*word));
        let starts: BTreeSet<usize> = paths.map(|word| word.as_ptr().addr() - text.as_ptr().addr()).collect();
        starts.into_iter().rev().for_each(|start| text.insert_str(start, root.trim_end_matches('/')));
    });
}

/// A string itself, and the parts of a shorthand such as `name(a, key=b)`.
fn words(text: &str) -> Vec<&str> {
    let mut words = vec![text];
    if text.ends_with(')') && !text.starts_with('/') {
        words.extend(text.split(['(', ')', '[', ']', ',', '=', ':', '"', '\'']).map(str::trim));
    }
    words
}

fn each_string(value: &mut Value, visit: &mut dyn FnMut(&mut String)) {
    match value {
        Value::String(text) if text.len() <= WORD_BYTES_MAX => visit(text),
        Value::Array(items) => items.iter_mut().for_each(|item| each_string(item, visit)),
        Value::Object(map) => map.values_mut().for_each(|item| each_string(item, visit)),
        _ => {}
    }
}

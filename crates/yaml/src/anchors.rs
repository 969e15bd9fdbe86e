//! Anchors (`&name`), aliases (`*name`) and merge keys (`<<`).
//!
//! A few nested aliases can describe billions of values, so every copy is charged to a budget.

use super::{DEPTH_MAX, Reader, YamlError, error};
use saphyr_parser::Span;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

const VALUES_MAX: usize = 100_000;
const BYTES_MAX: usize = 16 << 20;

/// The anchors of a document, and how much has been copied for them.
#[derive(Default)]
pub(super) struct Anchors {
    by_id: BTreeMap<usize, Fragment>,
    values: usize,
    bytes: usize,
}

/// A value with the lines of its entries, by their paths relative to it.
#[derive(Clone)]
struct Fragment {
    value: Value,
    lines: Vec<(String, usize)>,
}

impl Anchors {
    /// Adds a copy to the totals and returns its depth.
    fn charge(&mut self, value: &Value) -> usize {
        self.values += 1;
        self.bytes += value.as_str().map_or(0, str::len);
        let items = value.as_array().into_iter().flatten();
        let children = items.chain(value.as_object().into_iter().flat_map(Map::values));
        children.map(|child| 1 + self.charge(child)).max().unwrap_or(0)
    }
}

impl Reader<'_> {
    /// Remembers the value that was just read.
    pub(super) fn anchor(&mut self, id: usize, value: &Value, span: Span) -> Result<(), YamlError> {
        let fragment = Fragment { value: value.clone(), lines: self.lines_below(&self.path_with("")) };
        self.charge(&fragment, span)?;
        self.anchors.by_id.insert(id, fragment);
        Ok(())
    }

    /// A copy of an anchored value. Its entries keep the lines on which they are written.
    pub(super) fn alias(&mut self, id: usize, span: Span) -> Result<Value, YamlError> {
        let Some(fragment) = self.anchors.by_id.get(&id).cloned() else {
            return Err(self.refuse(
                span,
                "this alias refers to a value that contains it",
                "write the value out",
            ));
        };
        self.charge(&fragment, span)?;
        for (path, line) in fragment.lines {
            self.lines.insert(self.path_with(&path), line);
        }
        Ok(fragment.value)
    }

    /// Replaces the entry `<<` by the keys that it supplies. The map's own keys win, then those of earlier sources.
    pub(super) fn merge(&mut self, mut own: Map<String, Value>, span: Span) -> Result<Value, YamlError> {
        let at = self.path_with("<<");
        let sources = match own.shift_remove("<<").unwrap_or_default() {
            Value::Array(items) => (0..).map(|index| format!("{at}.{index}.")).zip(items).collect(),
            value => vec![(format!("{at}."), value)],
        };
        let mut merged = Map::new();
        for (prefix, source) in sources {
            let Value::Object(source) = source else {
                return Err(self.refuse(
                    span,
                    "a merge key (`<<`) needs a map or a list of maps",
                    "write `<<: *name`",
                ));
            };
            for (key, value) in source {
                if !own.contains_key(&key) && !merged.contains_key(&key) {
                    self.move_lines(&format!("{prefix}{key}"), &self.path_with(&key));
                }
                merged.entry(key).or_insert(value);
            }
        }
        merged.extend(own);
        Ok(Value::Object(merged))
    }

    fn move_lines(&mut self, from: &str, to: &str) {
        let below = self.lines_below(&format!("{from}.")).into_iter().map(|(path, _)| format!(".{path}"));
        for suffix in below.chain([String::new()]) {
            if let Some(line) = self.lines.remove(&format!("{from}{suffix}")) {
                self.lines.insert(format!("{to}{suffix}"), line);
            }
        }
    }

    fn lines_below(&self, prefix: &str) -> Vec<(String, usize)> {
        let from = self.lines.range(prefix.to_owned()..);
        from.map_while(|(path, line)| Some((path.strip_prefix(prefix)?.to_owned(), *line))).collect()
    }

    fn charge(&mut self, fragment: &Fragment, span: Span) -> Result<(), YamlError> {
        if self.path.len() + self.anchors.charge(&fragment.value) > DEPTH_MAX {
            return Err(self.refuse(span, "this is nested more than 64 levels deep", "flatten it"));
        }
        let prefix = self.path_with("").len();
        let paths = fragment.lines.iter().map(|(path, _)| prefix + path.len());
        self.anchors.bytes = paths.fold(self.anchors.bytes, usize::saturating_add);
        if self.anchors.values > VALUES_MAX || self.anchors.bytes > BYTES_MAX {
            let message = format!(
                "anchors and aliases expand to more than {VALUES_MAX} values or {} MiB",
                BYTES_MAX >> 20
            );
            return Err(error(span, "", message, "use fewer or smaller aliases"));
        }
        Ok(())
    }
}

//! Traces stay CSV text inside a scenario: `csv` holds the file's contents in place of its name. As a tree of values, with
//! a copy at each step from the file to the plan, a trace would take a hundred times its size.

use super::columns;
use super::file::{TraceFile, TraceRecordFile};
use super::table::Problem;
use super::traces;
use hcddl_domain::digest::Digest;
use serde::Serialize;
use std::fmt;
use twox_hash::XxHash3_128;

/// Whether the value of `csv` is a file's contents, not its name.
pub(super) fn is_text(csv: &str) -> bool {
    csv.contains('\n')
}

type Records<'a> = Box<dyn Iterator<Item = Result<TraceRecordFile, Problem>> + 'a>;

/// The records of a trace, whether they are listed or embedded.
pub(super) fn records(trace: &TraceFile) -> Records<'_> {
    match trace.csv.as_deref().map(columns::records) {
        Some(Ok(records)) => Box::new(records),
        Some(Err(problem)) => Box::new(std::iter::once(Err(problem))),
        None => Box::new(trace.records.iter().cloned().map(Ok)),
    }
}

/// Digests text piece by piece, so that it never has to be in memory at once.
#[derive(Default)]
pub struct Hasher(XxHash3_128);

impl Hasher {
    /// Appends text.
    pub fn text(&mut self, text: &str) {
        self.0.write(text.as_bytes());
    }

    /// Appends the compact JSON of a scenario. An embedded trace counts as the list of its records, as it does in the
    /// digests that studies and schedules have stored.
    pub fn scenario(&mut self, mut json: &str) {
        const KEY: &str = "\"csv\":";
        while let Some((before, after)) = json.split_once(KEY) {
            self.text(before);
            json = self.trace(after).unwrap_or_else(|| {
                self.text(KEY);
                after
            });
        }
        self.text(json);
    }

    /// Appends the trace that `json` begins with, if it does, and returns what follows.
    fn trace<'a>(&mut self, json: &'a str) -> Option<&'a str> {
        let mut values = serde_json::Deserializer::from_str(json).into_iter::<String>();
        let csv = values.next()?.ok().filter(|csv| is_text(csv))?;
        let rest = &json[values.byte_offset()..];
        // An entry of `traces` has both keys, an injection only one.
        if let Some(rest) = rest.strip_prefix(",\"records\":[]") {
            // Records hold neither of these facts, so such a trace counts as its text.
            if columns::names_clients(&csv) || columns::has_goodput(&csv) {
                return None;
            }
            self.list("\"csv\":null,\"records\":[", columns::records(&csv).ok()?.flatten());
            return Some(rest);
        }
        self.list("\"records\":[", traces::records(&csv).ok()?.into_iter());
        Some(rest)
    }

    fn list(&mut self, opening: &str, records: impl Iterator<Item = impl Serialize>) {
        self.text(opening);
        for (index, record) in records.enumerate() {
            self.text(if index == 0 { "" } else { "," });
            self.text(&serde_json::to_string(&record).expect("a record is plain data"));
        }
        self.text("]");
    }

    /// The digest of all pieces.
    #[must_use]
    pub fn finish(&self) -> Digest {
        Digest(self.0.finish_128())
    }
}

impl fmt::Write for Hasher {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.text(text);
        Ok(())
    }
}

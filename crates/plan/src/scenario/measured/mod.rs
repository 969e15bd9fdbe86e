//! Measurements in the formats of other tools. Each becomes the CSV or JSON that a scenario takes anyway, so a run stores no other.

pub(super) mod fedscale;
mod mahimahi;
mod ping;

use super::table::Problem;

/// A file as CSV.
pub(super) struct Table {
    pub csv: String,
    /// Whether the tool that it comes from plays it in a loop.
    pub repeats: bool,
    /// What was assumed or left out.
    pub notes: Vec<String>,
}

impl Table {
    fn plain(csv: String) -> Self {
        Self { csv, repeats: false, notes: Vec::new() }
    }
}

/// What a file is read for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Purpose {
    LatencySamples,
    LatencyTrace,
    AnyTrace,
}

/// Recognises a format by its content. Any other text is left as it is.
pub(super) fn table(name: &str, text: String, purpose: Purpose) -> Result<Table, Problem> {
    if ping::recognises(&text) {
        ping::read(&text, purpose != Purpose::LatencySamples)
    } else if purpose == Purpose::AnyTrace && mahimahi::recognises(&text) {
        mahimahi::read(name, &text)
    } else {
        Ok(Table::plain(text))
    }
}

//! Measurements in the formats of other tools. Each becomes the CSV or JSON that a scenario takes anyway, so a run stores no other.

pub(super) mod fedscale;
mod mahimahi;
mod ping;

use super::table::Problem;
use super::traces;
use hcddl_domain::behaviour::Behaviour;
use std::path::Path;

/// A file as CSV.
pub(super) struct Table {
    pub csv: String,
    /// Whether the tool that it comes from plays it in a loop.
    pub repeats: bool,
    /// What was assumed or left out.
    pub notes: Vec<String>,
}

/// What a file is read for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Purpose {
    LatencySamples,
    LatencyTrace,
    AnyTrace,
}

/// Recognises a format by its content. Any other text is left as it is.
pub(super) fn table(
    name: &str,
    text: String,
    purpose: Purpose,
    behaviour: Behaviour,
) -> Result<Table, Problem> {
    if ping::recognises(&text) {
        ping::read(&text, purpose != Purpose::LatencySamples, behaviour)
    } else if purpose == Purpose::AnyTrace && mahimahi::recognises(&text) {
        mahimahi::read(name, &text, behaviour)
    } else {
        // The reader of general traces refuses the columns that it does not use.
        let unused = traces::unused_columns(&text).filter(|_| purpose != Purpose::AnyTrace);
        let notes = unused.into_iter().chain(traces::zero_round_trips(&text)).collect();
        Ok(Table { csv: text, repeats: false, notes })
    }
}

/// Windows saves the output of `ping` in the console's code page. Its numbers are ASCII in all of them.
pub(super) fn ping_in_code_page(path: &Path) -> Option<String> {
    // A pipe can be read only once.
    let bytes = path.is_file().then(|| std::fs::read(path))?.ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned()).filter(|text| ping::recognises(text))
}

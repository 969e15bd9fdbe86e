//! Configurations of other systems, which `hcddl-import` turns into scenarios. Without it, every file is a scenario in YAML.

use super::Source;
use hcddl_domain::addition::{self, Addition};
use hcddl_domain::error::UserError;
use serde_json::Value;

/// One of the scenarios that a configuration means.
pub struct Imported {
    pub name: String,
    /// It names the places of the original file.
    pub source: Source,
    pub scenario: Value,
    pub notes: Vec<String>,
}

type Read = Result<(Source, Value), UserError>;
type Converted = Result<(Value, Vec<String>), UserError>;

/// Recognises and converts the files of other systems.
pub struct Importer {
    /// Reads a file in the notation that its name or its first line tells.
    pub read: fn(file: &str, text: &str) -> Read,
    pub recognises: fn(&Value) -> bool,
    /// The one scenario that a file means, with notes. A scenario stays as it is.
    pub convert: fn(&mut Source, Value) -> Converted,
    /// All scenarios that a file means; none if it is a scenario itself.
    pub all: fn(&Source, &Value) -> Result<Vec<Imported>, UserError>,
}

inventory::collect!(Importer);

impl Addition for Importer {
    const SOURCE: addition::Source = addition::Source::Crate("hcddl-import");
}

static SCENARIOS_ONLY: Importer = Importer {
    read: Source::read,
    recognises: |_| false,
    convert: |_, value| Ok((value, Vec::new())),
    all: |_, _| Ok(Vec::new()),
};

pub(super) fn importer() -> &'static Importer {
    Importer::linked("other systems' files").unwrap_or(&SCENARIOS_ONLY)
}

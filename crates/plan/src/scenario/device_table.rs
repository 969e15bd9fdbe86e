//! The format version of the table that `hcddl profile --device` writes.

use crate::release;
use hcddl_cluster::device::Efficiency;
use hcddl_domain::error::UserError;
use serde_json::{Value, json};
use std::path::Path;

/// A table without a format version has this format too.
const FORMAT: u64 = 1;

/// The text of a table's file.
#[must_use]
pub fn to_json(table: &Efficiency) -> String {
    let mut file = json!(table);
    file["format"] = FORMAT.into();
    file["hcddl_version"] = release::describe().into();
    format!("{file}\n")
}

/// Checks the format version and removes it, which leaves the measurements.
pub(super) fn open(path: &Path, table: &mut Value) -> Result<(), UserError> {
    let Some(format) = table["format"].as_u64() else { return Ok(()) };
    release::check_format(path, format, FORMAT, table["hcddl_version"].as_str())?;
    if let Some(map) = table.as_object_mut() {
        map.retain(|key, _| key != "format" && key != "hcddl_version");
    }
    Ok(())
}

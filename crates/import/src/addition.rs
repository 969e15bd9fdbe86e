//! Lets the loader of scenarios take the files of other systems.

use crate::{Given, Meant, all, convert, read, system_of};
use hcddl_domain::error::UserError;
use hcddl_plan::scenario::importer::{Imported, Importer};
use hcddl_plan::scenario::{Source, load};
use serde_json::Value;
use std::path::Path;

inventory::submit!(Importer {
    read,
    recognises: |value| system_of(value).is_some(),
    convert: |source, value| match system_of(&value) {
        Some(system) => convert(system, source, value),
        None => Ok((value, Vec::new())),
    },
    all: scenarios,
});

fn scenarios(source: &Source, value: &Value) -> Result<Vec<Imported>, UserError> {
    let Some(system) = system_of(value) else { return Ok(Vec::new()) };
    let import = all(system, source, value.clone())?;
    let placed = |Meant { name, scenario, notes }| {
        let mut source = source.clone();
        import.place(&name, &mut source);
        Imported { name, source, scenario, notes }
    };
    Ok(import.meant.iter().cloned().map(placed).collect())
}

/// A file of another system, `-` for the standard input.
///
/// # Errors
/// [`UserError`] when it cannot be read, or its notation is broken.
pub fn given(path: &Path) -> Result<Given, UserError> {
    let (source, value) = load::read_value(path)?;
    Ok(Given { source, value })
}

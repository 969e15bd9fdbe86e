//! The answer of a study, as its report gives it.

use crate::folder::{Folder, ReadError, Result};
use hcddl_report::read::Study;
use hcddl_report::study::Answer;
use serde_json::Value;

/// Only a complete study has tables that can be read without writing them first.
fn complete(folder: &Folder) -> Result<Option<Study>> {
    if folder.json("study.json")?["complete"] != true || folder.open("runs.csv")?.is_none() {
        return Ok(None);
    }
    folder.check_all()?;
    Ok(Some(Study::read(folder.path())?))
}

pub fn json(folder: &Folder) -> Result<Value> {
    Ok(complete(folder)?.map(|study| Answer::of(&study).json()).unwrap_or_default())
}

pub fn svg(folder: &Folder) -> Result<String> {
    complete(folder)?.and_then(|study| Answer::of(&study).svg(None)).ok_or(ReadError::NotFound)
}

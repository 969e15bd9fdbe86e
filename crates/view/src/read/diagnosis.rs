//! A run's bottleneck, and its critical path moment by moment.

use crate::folder::{Folder, Result};
use hcddl_report::run::diagnosis::{self, Diagnosis};
use serde_json::{Value, json};

/// More than the slider has positions.
const MOMENTS_MAX: usize = 4000;

pub fn read(folder: &Folder) -> Result<Value> {
    // The report's reader follows links.
    for name in ["timeline.json", "commits.csv", diagnosis::FILE] {
        folder.open(name)?;
    }
    let Some((timeline, path)) = diagnosis::read_path(folder.path()) else { return Ok(Value::Null) };
    let Some(found) = Diagnosis::of(&timeline, &path) else { return Ok(Value::Null) };
    let step = path.last().map_or(0.0, |last| last.end) / MOMENTS_MAX as f64;
    let shown = path.iter().filter(|piece| {
        path.len() <= MOMENTS_MAX || (piece.start / step).floor() < (piece.end / step).floor()
    });
    let pieces = shown.map(|piece| {
        let (kind, from, to) = diagnosis::parts(piece.cause);
        json!([piece.end, kind, timeline.nodes[from].name, timeline.nodes[to].name])
    });
    Ok(json!({"summary": found.or_recorded(folder.path()).to_string(), "pieces": pieces.collect::<Vec<_>>()}))
}

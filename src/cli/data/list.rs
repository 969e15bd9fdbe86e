//! `hcddl data list`

use crate::app::data::{Listed, listed};
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::data_files::data_dir;
use serde_json::json;
use std::fmt::Write;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Dataset directory [default: $HCDDL_DATA, else the cache of `hcddl data fetch`]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub fn execute(args: &ListArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let directory = args.data_dir.clone().or_else(data_dir);
    let rows: Vec<Listed> =
        registry.learn.data.rows().iter().map(|row| listed(row, registry, directory.as_deref())).collect();
    output::result(&if args.json { as_json(&rows) } else { as_text(&rows, directory.as_deref()) })?;
    Ok(Ending::Done)
}

fn as_text(rows: &[Listed], directory: Option<&Path>) -> String {
    let mut text = match directory {
        Some(directory) => format!("data directory: {}\n", directory.display()),
        None => "no data directory: --data-dir, HCDDL_DATA or `hcddl data fetch`\n".to_owned(),
    };
    let width = rows.iter().map(|row| row.name.len()).max().unwrap_or(0);
    for row in rows {
        let _ = writeln!(text, "  {:width$}  {}\n  {:width$}  {}", row.name, row.summary, "", row.state);
        if !row.licence.is_empty() {
            let _ = writeln!(text, "  {:width$}  licence: {}; {}", "", row.licence, row.note);
        }
        if row.urls.iter().any(|(_, tried)| !tried) {
            let _ = writeln!(text, "  {:width$}  its address was never tried", "");
        }
    }
    text
}

fn as_json(rows: &[Listed]) -> String {
    let one = |row: &Listed| {
        let urls: Vec<_> = row.urls.iter().map(|(url, tried)| json!({"url": url, "tried": tried})).collect();
        json!({
            "name": row.name, "summary": row.summary, "state": row.state, "licence": row.licence,
            "note": row.note, "urls": urls,
        })
    };
    format!("{:#}\n", rows.iter().map(one).collect::<serde_json::Value>())
}

//! `hcddl data fetch NAME`

use super::megabytes;
use crate::app;
use crate::cli::{Ending, output};
use crate::fetch::{Fetch, Fetched};
use clap::Args;
use hcddl_learn::data::File;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct FetchArgs {
    /// The dataset
    name: String,
    /// Download directory [default: $HCDDL_DATA, else $XDG_CACHE_HOME/hcddl or ~/.cache/hcddl]
    #[arg(long, value_name = "DIR", alias = "data-dir")]
    to: Option<PathBuf>,
    /// Download from this mirror, which has the layout of a dataset directory [default: $HCDDL_DATA_MIRROR]
    #[arg(long, value_name = "URL")]
    url_base: Option<String>,
}

pub fn execute(args: &FetchArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let (source, fetch) = app::data::download(&args.name, args.to.clone(), args.url_base.clone(), registry)?;
    output::note("licence", source.licence);

    for file in source.files {
        if !file.tried && fetch.base.is_none() {
            output::note("note", &format!("{} was never tried: it may have changed", file.url));
        }
        output::result(&one(&fetch, file)?)?;
    }
    output::result(&format!("in {}; next: hcddl data check {}\n", fetch.to.display(), args.name))?;
    Ok(Ending::Done)
}

pub(super) fn one(fetch: &Fetch, file: &File) -> anyhow::Result<String> {
    let mut progress = hcddl_download::terminal_progress();
    let result = fetch.file(file, &mut |done, total| progress(file.path, done, total));
    Ok(match result? {
        Fetched::Before => format!("here already  {}\n", file.path),
        Fetched::Now { bytes, unpacked, checked } => {
            let unpacked = if unpacked > 0 { format!(", {unpacked} files unpacked") } else { String::new() };
            let checked = if checked { "" } else { ", no hash to compare with" };
            format!("fetched       {} ({}{unpacked}{checked})\n", file.path, megabytes(bytes))
        }
    })
}

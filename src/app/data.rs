//! Finds, verifies and downloads datasets.

pub mod missing;
pub mod partition;

use crate::app::Usage;
use crate::fetch::{Fetch, verify};
use hcddl_domain::Choice;
use hcddl_domain::table::nearest;
use hcddl_learn::data::{DataContext, File, Source, source};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::data_files::fetch_dir;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The source of a data set of which files can be had.
fn source_of(name: &str, registry: &Registry) -> Result<Source, Usage> {
    if let Some(source) = source(name) {
        return Ok(source);
    }
    let names = registry.learn.data.names();
    if names.contains(&name) {
        return Err(Usage(format!("`{name}` has no download source: there is nothing to fetch")));
    }
    Err(unknown(name, &names))
}

fn unknown(name: &str, names: &[&str]) -> Usage {
    let hint = nearest(name, names.iter().copied())
        .map_or_else(|| "`hcddl data list` shows them".to_owned(), |near| format!("did you mean `{near}`?"));
    Usage(format!("unknown dataset `{name}`; allowed: {}; {hint}", names.join(", ")))
}

/// The file in a data directory: as it is listed, or unpacked.
fn found(directory: &Path, file: &File) -> Option<PathBuf> {
    let listed = directory.join(file.path);
    let plain = file.is_gzip().then(|| listed.with_extension(""));
    std::iter::once(listed).chain(plain).find(|path| path.is_file())
}

/// Whether a data set's files are there. One without a list of files, or whose archive somebody unpacked, is taken
/// to be there when its folder holds something.
fn at_hand(directory: &Path, source: &Source) -> bool {
    let all = source.files.iter().all(|file| found(directory, file).is_some());
    let archives = source.files.iter().all(File::is_archive);
    let folder = std::fs::read_dir(directory.join(source.name));
    let mut entries = folder.into_iter().flatten().flatten().map(|entry| entry.file_name());
    let mut holds_something = || entries.any(|name| !name.to_string_lossy().ends_with(".part"));
    let from_torchvision = match source.name {
        "cifar10" => directory.join("cifar-10-batches-py").is_dir(),
        "cifar100" => directory.join("cifar-100-python").is_dir(),
        _ => false,
    };
    from_torchvision || (all && !source.files.is_empty()) || (archives && holds_something())
}

/// A data set as it is shown.
pub struct Listed {
    pub name: &'static str,
    pub summary: &'static str,
    pub state: String,
    pub licence: &'static str,
    pub note: &'static str,
    /// Addresses, and whether they were tried.
    pub urls: Vec<(&'static str, bool)>,
}

pub fn listed(
    row: &hcddl_domain::Row<hcddl_learn::data::BuildData>,
    registry: &Registry,
    directory: Option<&Path>,
) -> Listed {
    let base = Listed {
        name: row.name,
        summary: row.summary,
        state: String::new(),
        licence: "",
        note: "",
        urls: Vec::new(),
    };
    let Some(source) = source(row.name) else {
        // What can be made from nothing needs no files; the rest reads what its options name.
        let made = (row.build)(&Choice::named(row.name), registry, &DataContext::default()).is_ok();
        let state = if made { "built in" } else { "reads your own files" }.to_owned();
        return Listed { state, ..base };
    };
    let state = match directory {
        Some(directory) if at_hand(directory, &source) => "here".to_owned(),
        _ if source.files.is_empty() => "missing; prepare it manually".to_owned(),
        _ => format!("missing: `hcddl data fetch {}`", row.name),
    };
    let urls = source.files.iter().map(|file| (file.url, file.tried)).collect();
    Listed { state, licence: source.licence, note: source.note, urls, ..base }
}

/// The files of a dataset and their downloader.
pub fn download(
    name: &str,
    to: Option<PathBuf>,
    mirror: Option<String>,
    registry: &Registry,
) -> anyhow::Result<(Source, Fetch)> {
    let source = source_of(name, registry)?;
    if source.files.is_empty() {
        return Err(Usage(format!("`{}` has no files to download: {}", name, source.note)).into());
    }
    let Some(to) = to.or_else(fetch_dir) else {
        return Err(Usage(
            "there is no home directory for the dataset cache; choose a directory with --to".to_owned(),
        )
        .into());
    };
    let mirror = mirror.or_else(|| std::env::var("HCDDL_DATA_MIRROR").ok().filter(|url| !url.is_empty()));
    let fetch = Fetch { to, base: mirror, patience: Duration::from_secs(1) };
    Ok((source, fetch))
}

/// The named dataset, or else all that are available.
pub fn choose(
    name: Option<&str>,
    directory: Option<&Path>,
    registry: &Registry,
) -> anyhow::Result<Vec<Choice>> {
    let table = &registry.learn.data;
    let chosen: Vec<Choice> = match name {
        Some(text) => vec![choice(text)?],
        None => {
            let here = |name: &&str| match (source(name), directory) {
                (Some(source), Some(directory)) => at_hand(directory, &source),
                (Some(_), None) => false,
                (None, _) => (table.get(name).map(|row| row.build)).is_ok_and(|build| {
                    build(&Choice::named(name), registry, &DataContext::default()).is_ok()
                }),
            };
            table.names().into_iter().filter(here).map(Choice::named).collect()
        }
    };
    for choice in &chosen {
        if table.get(&choice.name).is_err() {
            return Err(unknown(&choice.name, &table.names()).into());
        }
    }
    Ok(chosen)
}

/// What is written as in a scenario.
fn choice(text: &str) -> anyhow::Result<Choice> {
    let scenario = format!("dataset: {text}\ntopology: flat(1)\nmodel: softmax");
    hcddl_plan::scenario::parse("dataset", &scenario, &[])?
        .file
        .data
        .choice()
        .map_err(|error| Usage(error.to_string()).into())
}

/// A file of a dataset, compared with its listed size and hash.
pub struct Verified {
    pub file: &'static File,
    pub size: u64,
    pub verdict: anyhow::Result<()>,
}

/// Verifies the files that are present. The dataset's reader reports missing ones.
pub fn verify_files(name: &str, directory: Option<&Path>) -> Vec<Verified> {
    let (Some(source), Some(directory)) = (source(name), directory) else { return Vec::new() };
    let mut verified = Vec::new();
    for file in source.files {
        let Some(path) = found(directory, file) else { continue };
        // An unpacked file has the length and the hash that are listed for its `.gz`.
        let packed = path.extension().is_some_and(|extension| extension == "gz");
        let plain = hcddl_learn::data::File { path: "", ..*file };
        let listed = if file.is_gzip() && !packed { &plain } else { file };
        let size = path.metadata().map_or(0, |metadata| metadata.len());
        verified.push(Verified { file, size, verdict: verify(&path, listed).map_err(Into::into) });
    }
    verified
}

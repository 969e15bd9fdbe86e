//! Which subfolder belongs to which node.

use super::{name_of, refusal};
use crate::dataset::table::{TableError, TableReader};
use hcddl_domain::OptionError;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Folders that archivers, interpreters and file systems add on their own.
const NOT_SITES: [&str; 3] = ["__MACOSX", "__pycache__", "lost+found"];
const NAMES_SHOWN: usize = 12;

/// The subfolders of `dir`, by name.
///
/// # Errors
/// When `dir` cannot be read.
pub fn subfolders(dir: &Path) -> Result<BTreeMap<String, PathBuf>, OptionError> {
    let unreadable = |error: std::io::Error| {
        let message = format!("cannot read the folder `{}`: {error}", dir.display());
        refusal("", message, "name a folder with one subfolder per site")
    };
    let mut folders = BTreeMap::new();
    for entry in std::fs::read_dir(dir).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        let name = name_of(&path);
        if path.is_dir() && !name.starts_with('.') && !NOT_SITES.contains(&name.as_str()) {
            folders.insert(name, path);
        }
    }
    Ok(folders)
}

/// The sites at a path by name: its subfolders, or else its tables, or the sheets of a workbook.
#[doc(hidden)]
pub fn sites_in(path: &Path) -> Result<BTreeMap<String, PathBuf>, OptionError> {
    let mut sites = if path.is_file() { BTreeMap::new() } else { subfolders(path)? };
    let Some(reader) = TableReader::get().ok().filter(|_| sites.is_empty()) else { return Ok(sites) };
    for table in (reader.tables_in)(path).map_err(TableError::into_option_error)? {
        let name = name_of(&table);
        if ["train", "test"].contains(&&*name.to_lowercase()) {
            let message = format!(
                "`{}` has no subfolders, and its table `{name}` is a split, not a site",
                path.display()
            );
            return Err(refusal("", message, "put each site's files into a subfolder of its own"));
        }
        if let Some(twin) = sites.insert(name, table.clone()) {
            return Err(refusal(
                "",
                format!("`{}` and `{}` name the same site", twin.display(), table.display()),
                "remove or rename one",
            ));
        }
    }
    Ok(sites)
}

/// The folder of each node: the one with its name, or else the next free one in sorted order.
///
/// # Errors
/// When `dir` cannot be read or does not have exactly one subfolder per node.
pub fn assign(dir: &Path, nodes: &[String]) -> Result<Vec<PathBuf>, OptionError> {
    let mut folders = sites_in(dir)?;
    if folders.len() != nodes.len() {
        return Err(wrong_count(dir, &folders, nodes.len()));
    }
    let named: Vec<Option<PathBuf>> = nodes.iter().map(|node| folders.remove(node)).collect();
    let mut free = folders.into_values();
    Ok(named.into_iter().filter_map(|folder| folder.or_else(|| free.next())).collect())
}

fn wrong_count(dir: &Path, folders: &BTreeMap<String, PathBuf>, nodes: usize) -> OptionError {
    let (dir, count) = (dir.display(), folders.len());
    if count == 0 {
        let message = format!("`{dir}` has no subfolders for its {nodes} workers or peers");
        return refusal("", message, "put each site's files into a subfolder of its own");
    }
    let mut names: Vec<&str> = folders.keys().take(NAMES_SHOWN).map(String::as_str).collect();
    names.extend((count > NAMES_SHOWN).then_some("..."));
    let message = format!("`{dir}` has {count} sites ({}) for {nodes} workers or peers", names.join(", "));
    refusal(
        "",
        message,
        format!(
            "use one worker or peer per site, as in `topology: flat({count})`, or list them all in `deploy.members`"
        ),
    )
}

//! `group_vars/` and `host_vars/` beside an inventory.

use super::raw::{Raw, Vars};
use super::yaml;
use hcddl_domain::error::UserError;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

/// Variables of groups and hosts by name.
#[derive(Debug, Default)]
pub(super) struct Layers {
    pub groups: BTreeMap<String, Vars>,
    pub hosts: BTreeMap<String, Vars>,
}

/// Reads the files for the groups and hosts of an inventory. Encrypted files are left out with a warning: what SSH
/// needs is seldom in them.
///
/// # Errors
/// [`UserError`] when a file cannot be read or is not YAML.
pub(super) fn read(folder: &Path, raw: &mut Raw) -> Result<Layers, UserError> {
    let groups = raw.groups.iter().map(|group| group.name.as_str()).chain(["all", "ungrouped"]);
    let mut warnings = Vec::new();
    let layers = Layers {
        groups: layer(&folder.join("group_vars"), groups, &mut warnings)?,
        hosts: layer(&folder.join("host_vars"), raw.hosts.iter().map(|h| h.name.as_str()), &mut warnings)?,
    };
    raw.warnings.append(&mut warnings);
    Ok(layers)
}

fn layer<'a>(
    folder: &Path,
    names: impl Iterator<Item = &'a str>,
    warnings: &mut Vec<String>,
) -> Result<BTreeMap<String, Vars>, UserError> {
    let mut all = BTreeMap::new();
    if !folder.is_dir() {
        return Ok(all);
    }
    // A name is that of a file in the folder, whatever it looks like.
    for name in names.filter(|name| is_file_name(name)).collect::<BTreeSet<_>>() {
        let mut vars = Vars::new();
        for path in files(&folder.join(name))? {
            let file = path.display().to_string();
            let text = super::read_text(&path).map_err(|problem| UserError::in_file(&file, problem, ""))?;
            if text.starts_with("$ANSIBLE_VAULT") {
                warnings
                    .push(format!("`{file}` is encrypted with Ansible Vault, so its variables are not used"));
                continue;
            }
            vars.extend(yaml::vars(&file, &text)?);
        }
        all.insert(name.to_owned(), vars);
    }
    Ok(all)
}

fn is_file_name(name: &str) -> bool {
    let mut parts = Path::new(name).components();
    matches!((parts.next(), parts.next()), (Some(Component::Normal(only)), None) if only == name)
}

/// The first of `name`, `name.yml`, `name.yaml` and `name.json` that exists; if it is a directory, the files below it.
fn files(stem: &Path) -> Result<Vec<PathBuf>, UserError> {
    const ENDINGS: [&str; 4] = ["", ".yml", ".yaml", ".json"];
    let candidates = ENDINGS.map(|ending| PathBuf::from(format!("{}{ending}", stem.display())));
    let Some(first) = candidates.iter().find(|path| path.exists()) else { return Ok(Vec::new()) };
    walk(first, &|name, is_dir| {
        let ending = name.rfind('.').map_or("", |dot| &name[dot..]);
        !name.ends_with('~') && (ending.is_empty() || !is_dir && ENDINGS.contains(&ending))
    })
}

/// A file, or the visible files below a directory in order. `counts` gets an entry's name and whether it is a directory.
pub(super) fn walk(path: &Path, counts: &dyn Fn(&str, bool) -> bool) -> Result<Vec<PathBuf>, UserError> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = std::fs::read_dir(path).map_err(|error| {
        UserError::in_file(&path.display().to_string(), format!("cannot be read: {error}"), "")
    })?;
    let mut files = Vec::new();
    for entry in entries.flatten().map(|entry| entry.path()).collect::<BTreeSet<_>>() {
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        if !name.starts_with('.') && entry.exists() && counts(&name, entry.is_dir()) {
            files.extend(walk(&entry, counts)?);
        }
    }
    Ok(files)
}

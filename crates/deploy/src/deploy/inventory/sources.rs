//! What `-i` names: a file, a directory of files, or a list of hosts.

use super::raw::{self, Raw};
use super::resolve::Variables;
use super::{Format, ini, json, read_text, vars_dirs, yaml};
use hcddl_domain::error::UserError;
use std::path::{Path, PathBuf};

/// Endings that Ansible skips in an inventory directory.
const IGNORED: [&str; 12] =
    [".pyc", ".pyo", ".swp", ".bak", "~", ".rpm", ".md", ".txt", ".rst", ".orig", ".cfg", ".retry"];

pub(super) fn load(path: &Path, format: Option<Format>) -> Result<Variables, UserError> {
    let name = path.display().to_string();
    if name.contains(',') && !path.exists() {
        return parse("-i", &name.replace(',', "\n"), Format::Ini);
    }
    let mut raw = Raw::default();
    for path in files(path)? {
        let file = path.display().to_string();
        let text = read_text(&path).map_err(|problem| {
            let next = "check the path; an inventory is a text file in UTF-8 with a host on each line";
            UserError::in_file(&file, problem, next)
        })?;
        raw = read(raw, &file, &text, format.unwrap_or_else(|| detect(&path, &text)))?;
    }
    let folder = if path.is_dir() { path } else { path.parent().unwrap_or(Path::new("")) };
    let layers = vars_dirs::read(folder, &mut raw)?;
    Variables::new(&name, raw, layers)
}

pub(super) fn parse(file: &str, text: &str, format: Format) -> Result<Variables, UserError> {
    Variables::new(file, read(Raw::default(), file, text, format)?, vars_dirs::Layers::default())
}

fn files(path: &Path) -> Result<Vec<PathBuf>, UserError> {
    vars_dirs::walk(path, &|name, _| {
        !matches!(name, "group_vars" | "host_vars" | "vars_plugins")
            && !IGNORED.iter().any(|end| name.ends_with(end))
    })
}

/// Adds a file to what has been read.
fn read(raw: Raw, file: &str, text: &str, format: Format) -> Result<Raw, UserError> {
    let place = raw::Place { file: file.to_owned(), line: Some(1) };
    if text.starts_with("#!") {
        let message = "this is a script; hcddl does not run dynamic inventories";
        return Err(place.error("", message, "", raw::list_step(file)));
    }
    if text.starts_with("$ANSIBLE_VAULT") {
        raw::refuse_templates(text, "", &place)?;
    }
    match format {
        Format::Ini => ini::parse(raw, file, text),
        Format::Yaml => yaml::parse(raw, file, text),
        Format::Json => json::parse(raw, file, text),
    }
}

fn detect(path: &Path, text: &str) -> Format {
    let mut words = text.lines().filter_map(|line| line.split_whitespace().next());
    let first = words.find(|word| !word.starts_with(['#', ';'])).unwrap_or_default();
    match path.extension().map(|ending| ending.to_string_lossy().to_lowercase()).as_deref() {
        Some("yml" | "yaml") => Format::Yaml,
        Some("json") => Format::Json,
        _ if first.starts_with('{') => Format::Json,
        _ if first == "---" || first.ends_with(':') && !first.ends_with("::") => Format::Yaml,
        _ => Format::Ini,
    }
}

//! What a restricted device accepts of a run's files.

use super::{Refusal, Terms, checked};
use crate::deploy::Deployment;
use crate::deploy::agent::{AgentStatus, status};
use crate::deploy::remote::Archive;
use hcddl_domain::Choice;
use hcddl_learn::data::Abilities;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Component, Path};

const SCENARIO: &str = "scenario.yml";
/// Nodes run in the run's directory, so it must hold nothing that an interpreter or a linker would load.
const EXTENSIONS: [&str; 11] =
    ["json", "yml", "pem", "key", "bin", "txt", "log", "csv", "safetensors", "fingerprint", "jinja"];

/// The options of a table that name its columns and cells, such as `pulse (/min)`. None is opened as a file.
const CELL_OPTIONS: [&str; 16] = [
    "label",
    "target",
    "forecast",
    "time",
    "group",
    "owner",
    "sensor",
    "value",
    "skip",
    "columns",
    "schema",
    "missing",
    "classes",
    "positive",
    "relabel",
    "separator",
];

type Files = BTreeMap<String, Vec<u8>>;

/// Checks an archive and packs its content anew, so that `tar` never sees the controller's bytes.
pub(super) fn rebuild(terms: &Terms, run: &str, received: &[u8]) -> Result<Vec<u8>, Refusal> {
    let mut archive = Archive::default();
    let (mut files, has_initial_model) = read(received, &mut archive)?;
    let deployment: Deployment = json(&files, Deployment::FILE)?;
    let AgentStatus { host, attached, node_program, .. } = json(&files, status::FILE)?;
    if node_program.is_some() {
        return Err(Refusal::Code);
    }
    if deployment.version != hcddl_plan::release::VERSION {
        return Err(Refusal::Version(deployment.version));
    }
    if deployment.settings.autostart.is_some() {
        return Err(Refusal::Autostart);
    }
    deployment.nodes.iter().try_for_each(|node| checked(&node.name).map(drop))?;
    check_data(terms, &deployment, &files, has_initial_model)?;
    files.remove(status::FILE);
    files.iter().for_each(|(path, bytes)| archive.file(path, bytes));
    let status = AgentStatus { run: run.to_owned(), host, attached, ..AgentStatus::default() };
    archive.file(status::FILE, status.line().as_bytes());
    Ok(archive.finish())
}

/// Returns the plain files and whether an initial model comes with them. Adds the links to samples to `archive`.
fn read(received: &[u8], archive: &mut Archive) -> Result<(Files, bool), Refusal> {
    let (mut files, mut has_initial_model) = (Files::new(), false);
    for entry in tar::Archive::new(received).entries()? {
        let mut entry = entry?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let parts = path.split('/').map(checked).collect::<Result<Vec<_>, _>>()?;
        let is_known =
            Path::new(&path).extension().is_none_or(|found| EXTENSIONS.iter().any(|known| found == *known));
        match (entry.header().entry_type(), &parts[..]) {
            (tar::EntryType::Symlink, ["data", name]) if is_known => {
                has_initial_model |= *name == crate::deploy::bundle::INITIAL_MODEL;
                let target =
                    String::from_utf8_lossy(&entry.link_name_bytes().unwrap_or_default()).into_owned();
                checked(target.strip_prefix("../../../data/").ok_or_else(|| Refusal::Name(target.clone()))?)?;
                archive.link(&path, &target);
            }
            (tar::EntryType::Regular, [_] | ["tls", _] | ["nodes", ..]) if is_known => {
                let mut bytes = Vec::new();
                entry.read_to_end(&mut bytes)?;
                files.insert(path, bytes);
            }
            _ => return Err(Refusal::Name(path)),
        }
    }
    Ok((files, has_initial_model))
}

fn json<T: DeserializeOwned>(files: &Files, name: &'static str) -> Result<T, Refusal> {
    files.get(name).and_then(|bytes| serde_json::from_slice(bytes).ok()).ok_or(Refusal::Damaged(name))
}

/// The run may read the device's data folder, and must do so if there is one.
fn check_data(
    terms: &Terms,
    deployment: &Deployment,
    files: &Files,
    has_initial_model: bool,
) -> Result<(), Refusal> {
    let own = terms.data_dir.as_deref();
    match (own, deployment.settings.data_on_device.as_deref()) {
        (Some(_), None) if deployment.settings.data_local => {}
        (None, None) => {}
        (None, _) => return Err(Refusal::NoData),
        (Some(own), Some(named)) if own == named => {}
        (Some(_), _) => return Err(Refusal::OtherData),
    }
    let document = files.get(SCENARIO).and_then(|bytes| hcddl_yaml::parse(str::from_utf8(bytes).ok()?).ok());
    let Some(Value::Object(mut scenario)) = document.map(|document| document.value) else {
        return Err(Refusal::Damaged(SCENARIO));
    };
    // These name files of the controller, which nodes do not open.
    scenario.remove("data_dir");
    scenario.remove("sites");
    if let Some(Value::Object(training)) = scenario.get_mut("training").filter(|_| has_initial_model) {
        training.remove("init_from");
    }
    if let Some(Value::Object(model)) =
        scenario.get_mut("model").filter(|model| model["name"] == "pretrained")
    {
        model.remove("from");
    }
    let has_columns =
        |data: &Value| Choice::from_value(data).is_ok_and(|data| Abilities::of(&data).has_columns);
    if let Some(Value::Object(table)) = scenario.get_mut("data").filter(|data| has_columns(data)) {
        table.retain(|key, _| !CELL_OPTIONS.contains(&key.as_str()));
    }
    if own.is_none() && !deployment.settings.data_local {
        scenario.remove("data");
    }
    check_paths(&Value::Object(scenario), own)
}

/// Any option of any component may be a path, also within the short form `name(value)`.
fn check_paths(value: &Value, own: Option<&Path>) -> Result<(), Refusal> {
    let is_inside = |word: &str| own.is_some_and(|own| Path::new(word).starts_with(own));
    let climbs = |word: &str| Path::new(word).components().any(|part| part == Component::ParentDir);
    let escapes =
        |word: &str| climbs(word) || word.contains('\\') || word.starts_with(['/', '~']) && !is_inside(word);
    match value {
        Value::String(text) if is_inside(text) && !climbs(text) => Ok(()),
        Value::String(text)
            if escapes(text)
                || text.split(|c: char| c.is_whitespace() || "()[]{},=:'\"".contains(c)).any(escapes) =>
        {
            Err(Refusal::Path(text.clone()))
        }
        Value::Array(items) => items.iter().try_for_each(|item| check_paths(item, own)),
        Value::Object(map) => map.values().try_for_each(|item| check_paths(item, own)),
        _ => Ok(()),
    }
}

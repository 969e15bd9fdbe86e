//! The scenario for a user's data.

use super::InitOptions;
use super::layout::{Kind, Layout};
use super::pretrained::Text;
use super::recipe::Recipe;
use crate::app::Usage;
use serde_json::Value;
use std::path::Path;

/// Paths below `base` are written relative to it.
pub(super) fn scenario(
    layout: &Layout,
    options: &InitOptions,
    base: Option<&Path>,
    recipe: &Recipe,
    has_owners: bool,
) -> Result<String, Usage> {
    let named = hcddl_tables::split_pattern(&layout.path).map_or(layout.path.as_path(), |(folder, _)| folder);
    let name = named.file_name().unwrap_or_default().to_string_lossy();
    let name = scalar(name.split('.').find(|part| !part.is_empty()).unwrap_or("own-data"));
    let clients = recipe.clients;
    let dataset = dataset(layout, options, base, recipe)?;
    let (topology, members) = match members(layout) {
        Some(names) => (
            "flat                  # a client for each of `deploy.members`".to_owned(),
            format!("\n  members: [{names}]    # the names of the sites' devices"),
        ),
        None => (format!("flat({clients})"), String::new()),
    };
    let division = match layout.sites() {
        Some(_) => format!(
            "# Each client has one site's data.\nsites: {}\n\
             # A deployed client reads the folder `hcddl_data` of the inventory on its own host.\ndeploy:\n  data: local{members}",
            path(&layout.path, base)
        ),
        None if has_owners => "partition: natural              # a client for each `owner`".to_owned(),
        None => "partition: iid                  # for others, see `hcddl list partitioners`".to_owned(),
    };
    let (model, training, evaluation) =
        (&recipe.model, section(&recipe.training), section(&recipe.evaluation));
    let (method, server) = match recipe.server.is_empty() {
        true => (
            "Federated averaging (FedAvg)",
            "    policy: fedavg              # see `hcddl list policies`\n".to_owned(),
        ),
        false => (
            "Synchronous gradient steps (FedSGD)",
            section(&recipe.server).lines().flat_map(|line| ["  ", line, "\n"]).collect(),
        ),
    };
    let space = if model.starts_with('\n') { "" } else { " " };
    Ok(format!(
        "\
# {method} on one server and {clients} clients.
#   hcddl check FILE    show how the data is read
#   hcddl sim FILE      train in simulation
# `hcddl list datasets` lists the dataset's options.

name: {name}
seed: 1                         # seeds the test split, the initial weights and the timing

topology: {topology}

dataset:
{dataset}{division}

model:{space}{model}

training:
{training}
tiers:
  global:
{server}
evaluation:
{evaluation}"
    ))
}

/// The sites' folders, if devices can have their names.
fn members(layout: &Layout) -> Option<String> {
    let folders = hcddl_learn::sites::sites_in(&layout.path).ok()?;
    let are_members =
        layout.sites() == Some(folders.len()) && folders.keys().all(|name| hcddl_domain::name::is_name(name));
    are_members.then(|| Vec::from_iter(folders.keys().map(|name| scalar(name))).join(", "))
}

fn dataset(
    layout: &Layout,
    options: &InitOptions,
    base: Option<&Path>,
    recipe: &Recipe,
) -> Result<String, Usage> {
    let is_text = matches!(layout.kind, Kind::Text(_));
    let name = match layout.has_images() {
        true => "folders",
        false if is_text => "documents",
        false => "table",
    };
    let mut entries = vec![("name", name.to_owned())];
    match &layout.kind {
        Kind::Table { train, test } | Kind::Text(Text { files: Some((train, test)), .. }) => {
            entries.push(("train", path(train, base)));
            entries.extend(test.as_ref().map(|test| ("test", path(test, base))));
        }
        Kind::Images => entries.push(("directory", path(&layout.path, base))),
        Kind::TableSites(_) | Kind::Text(_) | Kind::ImageSites(_) => {}
    }
    if layout.has_images() && !recipe.model.contains("pretrained") {
        entries.extend([("resize", "[32, 32]".to_owned()), ("normalise", "[0.5, 0.25]".to_owned())]);
    }
    for (key, name) in [
        ("label", &options.label),
        ("time", &options.time),
        ("group", &options.group),
        ("owner", &options.site),
    ] {
        entries.extend(name.as_ref().map(|name| (key, scalar(name))));
    }
    for (key, names) in
        [("target", &options.targets), ("forecast", &options.forecast), ("skip", &options.skip)]
    {
        let names: Vec<String> = names.iter().map(|name| scalar(name)).collect();
        entries.extend((!names.is_empty()).then(|| (key, format!("[{}]", names.join(", ")))));
    }
    entries.extend(options.anomalies.then(|| ("anomalies", "true".to_owned())));
    for (key, length) in [("horizon", &options.horizon), ("window", &options.window)] {
        let is_plain =
            |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '.');
        entries.extend(
            length.as_ref().map(|text| (key, if is_plain(text) { text.clone() } else { scalar(text) })),
        );
    }
    entries.retain(|(key, _)| {
        !["time", "skip"].contains(key) || recipe.dataset.iter().all(|(own, _)| own != key)
    });
    let is_written = |start: &&str| options.data_options.iter().any(|option| option.starts_with(start));
    let is_overruled = |key: &str| match key {
        "bins" => ["schema=", "standardise="].iter().any(is_written),
        "positive" => ["schema=", "classes="].iter().any(is_written),
        "words" | "class_weights" => is_written(&"schema="),
        _ => false,
    };
    entries.extend(recipe.dataset.iter().filter(|(key, _)| !is_overruled(key)).cloned());
    for option in &options.data_options {
        let invalid =
            || Usage(format!("--data-option: expected KEY=VALUE, such as day_first=true, found `{option}`"));
        let (key, value) = option.split_once('=').filter(|_| !option.contains('\n')).ok_or_else(invalid)?;
        entries.retain(|(known, _)| *known != key);
        if ["prompt", "answer", "system"].contains(&key) && !value.starts_with(['"', '\'']) {
            entries.push((key, scalar(&value.replace("\\n", "\n"))));
            continue;
        }
        // A separator, a decimal mark or a pattern would be YAML syntax.
        let is_mark =
            matches!(value.as_bytes(), [byte] if !byte.is_ascii_alphanumeric()) || value.starts_with('*');
        entries.push((key, if is_mark { scalar(value) } else { value.to_owned() }));
    }
    Ok(section(&entries))
}

/// A second line of a value is its comment, unless the first is empty.
fn section(entries: &[(&str, String)]) -> String {
    let line = |(key, value): &(&str, String)| match value.split_once('\n') {
        Some(("", _)) => format!("  {key}:{value}\n"),
        Some((value, comment)) => format!("  {:29} # {comment}\n", format!("{key}: {value}")),
        None => format!("  {key}: {value}\n"),
    };
    entries.iter().map(line).collect()
}

fn path(path: &Path, base: Option<&Path>) -> String {
    let relative = base.and_then(|base| path.strip_prefix(base).ok());
    scalar(&relative.filter(|path| !path.as_os_str().is_empty()).unwrap_or(path).to_string_lossy())
}

/// A user's text in YAML, quoted unless it can only be read as text.
pub(super) fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c))
        && text.parse::<f64>().is_err()
        && !["true", "false", "null", "yes", "no", "on", "off"].contains(&text.to_lowercase().as_str());
    if is_plain { text.to_owned() } else { Value::from(text).to_string() }
}

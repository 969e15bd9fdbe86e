//! The scenario for a user's data.

use super::InitOptions;
use super::layout::{Kind, Layout};
use crate::app::Usage;
use serde_json::Value;
use std::path::Path;

const BATCH: usize = 32;

/// Paths below `base` are written relative to it. `samples` counts the training samples of all clients.
pub(super) fn scenario(
    layout: &Layout,
    options: &InitOptions,
    base: Option<&Path>,
    samples: usize,
) -> Result<String, Usage> {
    let name = layout.path.file_name().unwrap_or_default().to_string_lossy();
    let name = scalar(name.split('.').find(|part| !part.is_empty()).unwrap_or("own-data"));
    let clients = layout.sites().unwrap_or((samples / BATCH).clamp(2, 4));
    let dataset = dataset(layout, options, base)?;
    let division = match layout.sites() {
        Some(_) => format!(
            "# Each client has one subfolder.\nsites: {}\n\
             # A deployed client reads the folder `hcddl_data` of the inventory on its own host.\ndeploy: {{data: local}}",
            path(&layout.path, base)
        ),
        None => "partition: iid                  # for others, see `hcddl list partitioners`".to_owned(),
    };
    let (model, learning_rate) = if layout.has_images() {
        ("{name: cnn, filters: 8, kernel: 5, hidden: 64}", 0.05)
    } else {
        ("{name: mlp, hidden: [64]}", if options.targets.is_empty() { 0.1 } else { 0.03 })
    };
    // About an epoch, but enough to learn from few samples and few enough to finish soon on many.
    let steps = (samples / clients / BATCH).clamp(10, 100);
    Ok(format!(
        "\
# Federated averaging (FedAvg) on one server and {clients} clients.
#   hcddl check FILE    show how the data is read
#   hcddl sim FILE      train in simulation
# `hcddl list datasets` lists the dataset's options.

name: {name}
seed: 1                         # seeds the test split, the initial weights and the timing

topology: flat({clients})

dataset:
{dataset}{division}

model: {model}

training:
  rounds: 30
  local: {{steps: {steps}}}
  batch_size: {BATCH}
  optimizer: {{name: sgd, learning_rate: {learning_rate}, weight_decay: 0.001}}
  clip_norm: 5                  # limits the effect of outliers

tiers:
  global:
    policy: fedavg              # see `hcddl list policies`

evaluation:
  every: 5                      # rounds between evaluations
"
    ))
}

fn dataset(layout: &Layout, options: &InitOptions, base: Option<&Path>) -> Result<String, Usage> {
    let mut entries = vec![("name", if layout.has_images() { "folders" } else { "table" }.to_owned())];
    match &layout.kind {
        Kind::Table { train, test } => {
            entries.push(("train", path(train, base)));
            entries.extend(test.as_ref().map(|test| ("test", path(test, base))));
        }
        Kind::Images => entries.push(("directory", path(&layout.path, base))),
        Kind::TableSites(_) | Kind::ImageSites(_) => {}
    }
    if layout.has_images() {
        entries.extend([("resize", "[32, 32]".to_owned()), ("normalise", "[0.5, 0.25]".to_owned())]);
    }
    entries.extend(options.label.as_ref().map(|label| ("label", scalar(label))));
    for (key, names) in [("target", &options.targets), ("skip", &options.skip)] {
        let names: Vec<String> = names.iter().map(|name| scalar(name)).collect();
        entries.extend((!names.is_empty()).then(|| (key, format!("[{}]", names.join(", ")))));
    }
    for option in &options.data_options {
        let invalid =
            || Usage(format!("--data-option: expected KEY=VALUE, such as day_first=true, found `{option}`"));
        let (key, value) = option.split_once('=').filter(|_| !option.contains('\n')).ok_or_else(invalid)?;
        entries.retain(|(known, _)| *known != key);
        // A separator or a decimal mark would be YAML syntax.
        let is_mark = matches!(value.as_bytes(), [byte] if !byte.is_ascii_alphanumeric());
        entries.push((key, if is_mark { scalar(value) } else { value.to_owned() }));
    }
    Ok(entries.iter().map(|(key, value)| format!("  {key}: {value}\n")).collect())
}

fn path(path: &Path, base: Option<&Path>) -> String {
    let relative = base.and_then(|base| path.strip_prefix(base).ok());
    scalar(&relative.filter(|path| !path.as_os_str().is_empty()).unwrap_or(path).to_string_lossy())
}

/// A user's text in YAML, quoted unless it can only be read as text.
fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c))
        && text.parse::<f64>().is_err()
        && !["true", "false", "null", "yes", "no", "on", "off"].contains(&text.to_lowercase().as_str());
    if is_plain { text.to_owned() } else { Value::from(text).to_string() }
}

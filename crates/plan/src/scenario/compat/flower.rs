//! Flower: `pyproject.toml` of an app, as far as it goes: `[tool.flwr.app.config]` and the default federation. Model and data
//! are in the app's Python, which nobody reads here: they are those of Flower's quickstart with PyTorch.

use super::{Reading, System};
use hcddl_core::error::UserError;
use serde::de::DeserializeOwned;
use serde_json::json;

pub(super) const SYSTEM: System =
    System { name: "Flower", files: "pyproject.toml", signs: &["tool.flwr"], read };

const CONFIG: &str = "tool.flwr.app.config";
const FEDERATIONS: &str = "tool.flwr.federations";

fn read(reading: &mut Reading) -> Result<(), UserError> {
    let rounds: u64 = config(reading, &["num-server-rounds", "num-rounds"], "training.rounds")?.unwrap_or(3);
    let batch: u64 = config(reading, &["batch-size"], "training.batch")?.unwrap_or(32);
    let epochs: u64 = config(reading, &["local-epochs", "epochs"], "training.local.epochs")?.unwrap_or(1);
    let lr: f64 = config(reading, &["learning-rate", "lr"], "training.optimizer.lr")?.unwrap_or(0.1);
    let momentum: Option<f64> = config(reading, &["momentum"], "training.optimizer.momentum")?;
    let mu: Option<f64> = config(reading, &["proximal-mu"], "training.proximal")?;
    let fraction: Option<f64> =
        config(reading, &["fraction-train", "fraction-fit"], "tiers.global.policy.clients")?;
    let alpha: Option<f64> = config(reading, &["dirichlet-alpha", "alpha"], "partition.alpha")?;
    let nodes = nodes(reading)?;
    let least: Option<u64> =
        config(reading, &["min-train-nodes", "min-fit-clients"], "tiers.global.policy.clients")?;
    // As its strategies count them: rounded down, and two at least unless told otherwise.
    let clients = fraction
        .filter(|fraction| *fraction < 1.0)
        .map(|fraction| ((nodes as f64 * fraction) as u64).max(least.unwrap_or(2)).min(nodes));
    for key in ["fraction-evaluate", "min-available-clients", "min-evaluate-clients"] {
        reading.drop(&format!("{CONFIG}.{key}"), "the root server evaluates, and all workers are available");
    }
    for section in
        ["build-system", "project", "tool.hatch", "tool.flwr.app.publisher", "tool.flwr.app.components"]
    {
        reading.drop(section, "Python package metadata");
    }
    let scenario = json!({
        "description": "from a pyproject.toml of Flower",
        "topology": format!("flat({nodes})"),
        "model": "cnn",
        "data": "cifar10",
        "partition": alpha.map_or_else(|| json!("iid"), |alpha| json!({"name": "dirichlet", "alpha": alpha})),
        "training": {
            "rounds": rounds,
            "batch": batch,
            "local": {"epochs": epochs},
            "optimizer": {"name": "sgd", "lr": lr, "momentum": momentum.unwrap_or(0.9)},
            "proximal": mu,
        },
        "tiers": {"global": {"policy": {"name": "fedavg", "clients": clients}}},
        "evaluation": {"every": 1},
    });
    let note = "model and data are in the app's Python code: set `model` and `dataset` (`hcddl list models`, `hcddl list datasets`)";
    reading.mean(scenario, vec![note.to_owned()]);
    Ok(())
}

/// The first of these settings that is written.
fn config<T: DeserializeOwned>(
    reading: &mut Reading,
    names: &[&str],
    to: &str,
) -> Result<Option<T>, UserError> {
    let path = names.iter().map(|name| format!("{CONFIG}.{name}")).find(|path| reading.has(path));
    match path {
        Some(path) => reading.keep(&path, to),
        None => Ok(None),
    }
}

/// Nodes of the default federation.
fn nodes(reading: &mut Reading) -> Result<u64, UserError> {
    let default: Option<String> = reading.get(&format!("{FEDERATIONS}.default"))?;
    let name = default.or_else(|| reading.keys(FEDERATIONS).into_iter().next());
    reading.replace(FEDERATIONS, "`topology`, sized from the default federation");
    let Some(name) = name else { return Ok(10) };
    if !reading.has(&format!("{FEDERATIONS}.{name}")) {
        let message = format!("there is no federation `{name}`");
        let all = reading.keys(FEDERATIONS).into_iter().filter(|key| key != "default").collect::<Vec<_>>();
        return Err(reading.error(&format!("{FEDERATIONS}.default"), message, all.join(", "), ""));
    }
    let path = format!("{FEDERATIONS}.{name}.options.num-supernodes");
    match reading.keep(&path, "topology")? {
        Some(0) => Err(reading.error(&path, "0 nodes", "1 or more", "")),
        nodes => Ok(nodes.unwrap_or(10)),
    }
}

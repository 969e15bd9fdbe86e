//! Flower: `pyproject.toml` of an app, as far as it goes: `[tool.flwr.app.config]` and the default federation. Model and data
//! are in the app's Python, which nobody reads here: they are those of Flower's quickstart with PyTorch.

use super::{Reading, System};
use hcddl_domain::error::UserError;
use serde::de::DeserializeOwned;
use serde_json::json;

pub(super) const SYSTEM: System =
    System { name: "Flower", files: "pyproject.toml", signs: &["tool.flwr"], read };

const CONFIG: &str = "tool.flwr.app.config";
const FEDERATIONS: &str = "tool.flwr.federations";

fn read(reading: &mut Reading) -> Result<(), UserError> {
    let mut guesses = Vec::new();
    let rounds =
        assume(reading, &["num-server-rounds", "num-rounds"], "training.rounds", 3u64, &mut guesses)?;
    let batch = assume(reading, &["batch-size"], "training.batch", 32u64, &mut guesses)?;
    let epochs = assume(reading, &["local-epochs", "epochs"], "training.local.epochs", 1u64, &mut guesses)?;
    let lr = assume(reading, &["learning-rate", "lr"], "training.optimizer.lr", 0.1f64, &mut guesses)?;
    let momentum = assume(reading, &["momentum"], "training.optimizer.momentum", 0.9f64, &mut guesses)?;
    let mu: Option<f64> = config(reading, &["proximal-mu"], "training.proximal")?;
    let fraction: Option<f64> =
        config(reading, &["fraction-train", "fraction-fit"], "tiers.global.policy.clients")?;
    let alpha: Option<f64> = config(reading, &["dirichlet-alpha", "alpha"], "partition.alpha")?;
    let nodes = match nodes(reading)? {
        Some(nodes) => nodes,
        None => assume(
            reading,
            &["num-supernodes", "num-clients", "num-partitions"],
            "topology",
            10,
            &mut guesses,
        )?,
    };
    let least: Option<u64> =
        config(reading, &["min-train-nodes", "min-fit-clients"], "tiers.global.policy.clients")?;
    // As its strategies count them: rounded down, and two at least unless told otherwise.
    let clients = fraction
        .filter(|fraction| *fraction < 1.0)
        .map(|fraction| ((nodes as f64 * fraction) as u64).max(least.unwrap_or(2)).min(nodes));
    for key in [
        "fraction-evaluate",
        "min-available-clients",
        "min-evaluate-clients",
        "min-available-nodes",
        "min-evaluate-nodes",
    ] {
        for path in paths(reading, key) {
            reading.drop(&path, "the root server evaluates, and all workers are available");
        }
    }
    for (table, own) in [("", "tool"), ("tool.", "flwr"), ("tool.flwr.app.", "config")] {
        for key in reading.keys(table).into_iter().filter(|key| key != own) {
            reading.drop(&format!("{table}{key}"), "Python package metadata");
        }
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
            "optimizer": {"name": "sgd", "lr": lr, "momentum": momentum},
            "proximal": mu,
        },
        "tiers": {"global": {"policy": {"name": "fedavg", "clients": clients}}},
        "evaluation": {"every": 1},
    });
    let note = "model and data are in the app's Python code: set `model` and `dataset` (`hcddl list models`, `hcddl list datasets`)";
    guesses.extend(alpha.is_none().then(|| "IID data".to_owned()));
    guesses.push("FedAvg with SGD".to_owned());
    reading.mean(
        scenario,
        vec![note.to_owned(), format!("not in the file, and assumed: {}", guesses.join(", "))],
    );
    Ok(())
}

/// The first of these settings that is written.
fn config<T: DeserializeOwned>(
    reading: &mut Reading,
    names: &[&str],
    to: &str,
) -> Result<Option<T>, UserError> {
    let mut paths: Vec<String> = names.iter().flat_map(|name| paths(reading, name)).collect();
    // The outermost one counts; the others stay unknown and are warned about.
    paths.sort_by_key(|path| path.matches('.').count());
    paths.first().map_or(Ok(None), |path| reading.keep(path, to))
}

/// Where the app's configuration has a setting, at any depth, with hyphens or underscores.
fn paths(reading: &mut Reading, name: &str) -> Vec<String> {
    let mut paths = [name, &name.replace('-', "_")].map(|name| reading.find_all(name)).concat();
    paths.retain(|path| {
        let Some(table) = path[..path.len() - name.len()].strip_prefix(CONFIG) else { return false };
        let mentions = |words: [&str; 2]| words.iter().any(|word| table.contains(word));
        // These names mean something else in other tables: LoRA has an alpha, and a server a learning rate.
        match name {
            "alpha" => table == "." || mentions(["data", "partition"]),
            "lr" | "learning-rate" | "momentum" => !mentions(["server", "strategy"]),
            "batch-size" => !mentions(["eval", "test"]),
            _ => true,
        }
    });
    paths
}

/// As [`config`], with a default that is listed among the guesses when it is used.
fn assume<T: DeserializeOwned + std::fmt::Display>(
    reading: &mut Reading,
    names: &[&str],
    to: &str,
    default: T,
    guesses: &mut Vec<String>,
) -> Result<T, UserError> {
    Ok(config(reading, names, to)?.unwrap_or_else(|| {
        guesses.push(format!("`{} = {default}`", names[0]));
        default
    }))
}

/// Nodes of the default federation.
fn nodes(reading: &mut Reading) -> Result<Option<u64>, UserError> {
    let default: Option<String> = reading.get(&format!("{FEDERATIONS}.default"))?;
    let name = default.or_else(|| reading.keys(FEDERATIONS).into_iter().next());
    reading.replace(FEDERATIONS, "`topology`, sized from the default federation");
    let Some(name) = name else { return Ok(None) };
    if !reading.has(&format!("{FEDERATIONS}.{name}")) {
        let message = format!("there is no federation `{name}`");
        let all = reading.keys(FEDERATIONS).into_iter().filter(|key| key != "default").collect::<Vec<_>>();
        return Err(reading.error(&format!("{FEDERATIONS}.default"), message, all.join(", "), ""));
    }
    let path = format!("{FEDERATIONS}.{name}.options.num-supernodes");
    match reading.keep(&path, "topology")? {
        Some(0) => Err(reading.error(&path, "0 nodes", "1 or more", "")),
        nodes => Ok(nodes),
    }
}

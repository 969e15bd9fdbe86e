//! The older HCDDL's `config.yml` as a scenario.
//!
//! What it meant, and what it means here: LeNet on Fashion-MNIST, one mini-batch gradient per worker and
//! round, Adam at the global server; every worker keeps the first 2,000 samples of its even share, in fixed
//! order. A synchronous local server forwards the mean gradient of its workers; the global server takes the
//! unweighted mean over its local servers. An asynchronous local server lets its workers run on and answers
//! the global server with the plain mean of what has arrived. `num_server_rounds` counts commits of the
//! global server: rounds of a synchronous one, updates of an asynchronous one.
//!
//! Its asynchronous global server applied each update as it arrived, of two children at a time, but gave out new parameters
//! only when all of a wave had answered: the policy `waves`. It ended and evaluated after whole waves, the latter where the
//! number of updates was a multiple of 5.

use super::{Reading, System};
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use serde_json::{Value, json};

pub(super) const SYSTEM: System = System {
    name: "the older HCDDL",
    files: "config.yml",
    signs: &["num_server_rounds", "arch", "parameter_server", "global_server"],
    read,
};

/// Samples that a worker of the older HCDDL kept.
const SHARD_LIMIT: u64 = 2000;

fn read(reading: &mut Reading) -> Result<(), UserError> {
    let rounds: u64 = reading.need("num_server_rounds", "training.rounds")?;
    let target: Option<f64> = reading.keep("target_accuracy", "training.target_accuracy")?;
    let batch: Option<u64> = reading.keep("batch_size", "training.batch")?;
    let arch: String = reading.need("arch", "topology")?;
    let _ = (reading.has("parameter_server"), reading.has("global_server"));
    reading.end_of("")?;
    let mut tiers = serde_json::Map::new();
    let (topology, wave) = match arch.as_str() {
        "flat" => flat(reading, &mut tiers)?,
        "hierarchical" => hierarchical(reading, &mut tiers)?,
        other => {
            let allowed = ["flat", "hierarchical"];
            let near = nearest(other, allowed).map_or_else(String::new, |n| format!("did you mean `{n}`?"));
            let message = format!("unknown architecture `{other}`");
            return Err(reading.error("arch", message, allowed.join(", "), near));
        }
    };
    let mut notes = Vec::new();
    let every = wave.map_or(10, |wave| if wave % 5 == 0 { wave } else { 5 * wave });
    let whole = wave.map_or(rounds, |wave| rounds.div_ceil(wave) * wave);
    if whole != rounds {
        notes.push(format!(
            "{whole} updates instead of {rounds}: the older HCDDL always completed a wave of all workers"
        ));
    }
    let scenario = json!({
        "description": "from a config.yml of the older HCDDL",
        "topology": topology,
        "model": "lenet",
        "data": "fashion_mnist",
        "partition": "iid",
        "training": {
            "rounds": whole,
            "target_accuracy": target,
            "batch": batch.unwrap_or(32),
            "local": {"steps": 1},
            "shuffle": false,
            "shard_limit": SHARD_LIMIT,
        },
        "evaluation": {"every": every},
        "tiers": tiers,
    });
    reading.mean(scenario, notes);
    Ok(())
}

type Tiers = serde_json::Map<String, Value>;

fn adam() -> Value {
    json!({"name": "adam", "lr": 1e-3, "beta1": 0.9, "beta2": 0.999, "eps": 1e-7})
}

/// The policy of a global server, and the children of a wave if it has waves.
fn global(policy: &str, children: u64) -> (Value, Option<u64>) {
    match policy {
        "async" => (json!({"name": "waves", "concurrency": children.min(2)}), Some(children)),
        _ => (json!(policy), None),
    }
}

/// The topology, and the children of a wave.
fn flat(reading: &mut Reading, tiers: &mut Tiers) -> Result<(Value, Option<u64>), UserError> {
    if !reading.has("parameter_server") {
        let next = "add `parameter_server: {aggr_type: sync, num_workers: 4}`";
        return Err(reading.error("parameter_server", "the key `parameter_server` is missing", "", next));
    }
    if reading.has("global_server") {
        let message = "`global_server` in a flat architecture";
        return Err(reading.error("global_server", message, "", "use `arch: hierarchical`, or leave it out"));
    }
    let policy = policy(reading, "parameter_server", "global")?;
    let workers = workers(reading, "parameter_server", "topology.workers")?;
    reading.end_of("parameter_server")?;
    let (policy, wave) = global(policy, workers);
    tiers.insert("global".to_owned(), json!({"policy": policy, "optimizer": adam()}));
    Ok((json!({"name": "flat", "workers": workers}), wave))
}

fn hierarchical(reading: &mut Reading, tiers: &mut Tiers) -> Result<(Value, Option<u64>), UserError> {
    if !reading.has("global_server") {
        let next = "add `global_server` with `aggr_type` and `local_servers`";
        return Err(reading.error("global_server", "the key `global_server` is missing", "", next));
    }
    if reading.has("parameter_server") {
        let message = "`parameter_server` in a hierarchical architecture";
        return Err(reading.error("parameter_server", message, "", "use `arch: flat`, or leave it out"));
    }
    let list = "global_server.local_servers";
    let Some(locals) = reading.get::<Vec<Value>>(list)? else {
        return Err(reading.error(list, "the key `local_servers` is missing", "", "add it"));
    };
    if locals.is_empty() {
        return Err(reading.error(list, "0 local servers", "at least 1", "use `arch: flat` for none"));
    }
    let root = policy(reading, "global_server", "global")?;
    reading.end_of("global_server")?;
    let (root, wave) = global(root, locals.len() as u64);
    tiers.insert("global".to_owned(), json!({"policy": root, "fold": "mean", "optimizer": adam()}));
    let mut servers = Vec::new();
    for i in 0..locals.len() {
        let (path, name) = (format!("{list}.{i}"), format!("local{}", i + 1));
        let policy = policy(reading, &path, &name)?;
        servers.push(json!({"workers": workers(reading, &path, &format!("topology.servers.{i}.workers"))?}));
        reading.end_of(&path)?;
        let (fold, push, wait) = match policy {
            "async" => ("mean", "on_request", false),
            _ => ("weighted", "every(1)", true),
        };
        let uplink = json!({"push": push, "send": "gradient", "wait": wait});
        tiers.insert(name, json!({"policy": policy, "fold": fold, "uplink": uplink}));
    }
    Ok((json!({"name": "tree", "servers": servers}), wave))
}

/// `aggr_type` in some files, `type` in others.
fn policy(reading: &mut Reading, path: &str, tier: &str) -> Result<&'static str, UserError> {
    let keys = [format!("{path}.aggr_type"), format!("{path}.type")];
    let to = format!("tiers.{tier}.policy");
    let written: [Option<String>; 2] = [reading.keep(&keys[0], &to)?, reading.keep(&keys[1], &to)?];
    let (key, written) = match written {
        [Some(written), None] => (&keys[0], written),
        [None, Some(written)] => (&keys[1], written),
        [Some(_), Some(_)] => {
            return Err(reading.error(&keys[1], "both `aggr_type` and `type`", "", "keep one of them"));
        }
        [None, None] => {
            return Err(reading.error(path, "the key `aggr_type` is missing", "sync, async", "add it"));
        }
    };
    match written.as_str() {
        "sync" => Ok("sync"),
        "async" => Ok("async"),
        other => Err(reading.error(key, format!("unknown type `{other}`"), "sync, async", "")),
    }
}

fn workers(reading: &mut Reading, path: &str, to: &str) -> Result<u64, UserError> {
    let key = format!("{path}.num_workers");
    match reading.need(&key, to)? {
        0 => Err(reading.error(&key, "0 workers", "at least 1", "")),
        workers => Ok(workers),
    }
}

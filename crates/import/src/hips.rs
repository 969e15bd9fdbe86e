//! HiPS and GeoMX: the options of `main.py` (a command line, or a script that calls it), `config.py`, and the environment of
//! their processes (`DMLC_*`, `MXNET_KVSTORE_*`), together or alone; `net.meta` beside them resumes from `net.params`.
//!
//! Parties of workers under local servers, these under a global one. `sync`: workers train for some epochs and changes are
//! averaged at both levels. `async`: each party's change is applied as it arrives, with `-dcasgd` delay-compensated. `local`:
//! one worker alone. HFA (GeoMX) averages every K1 steps within a party and every K2 of these between parties.

pub(super) mod geomx;

use super::{Reading, System};
use hcddl_domain::error::UserError;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(super) const SYSTEM: System = System {
    name: "HiPS",
    files: "a command line or script with main.py, config.py, DMLC_* variables, net.meta",
    signs: &[
        "main.m",
        "main.mode",
        "main.le",
        "main.num_local_epochs",
        "main.ds",
        "main.data_slice_idx",
        "main.dcasgd",
        "main.c",
        "main.n",
        "main.dt",
        "main.gc",
        "main.0.m",
        "main.0.mode",
        "main.0.ds",
        "main.0.data_slice_idx",
        "NUM_LOCAL_EPOCHS",
        "DMLC_ROLE",
        "DMLC_NUM_WORKER",
        "DMLC_NUM_ALL_WORKER",
        "MXNET_KVSTORE_USE_HFA",
        "global_iters",
        "cnn_fp16",
        "cnn_bsc",
        "cnn_mpq",
        "cnn_hfa",
    ],
    read,
};

/// A setting of one process: its options, then the constant of config.py.
struct Names([&'static str; 2], &'static str);

const MODE: Names = Names(["m", "mode"], "MODE");
const NETWORK: Names = Names(["n", "network"], "NETWORK");
const LEARNING_RATE: Names = Names(["l", "learning_rate"], "LEARNING_RATE");
const BATCH_SIZE: Names = Names(["b", "batch_size"], "BATCH_SIZE");
const LOCAL_EPOCHS: Names = Names(["le", "num_local_epochs"], "NUM_LOCAL_EPOCHS");
const DATA_TYPE: Names = Names(["dt", "data_type"], "DATA_TYPE");
const EVALUATION: Names = Names(["e", "eval_duration"], "EVAL_DURATION");
const BY_CLASS: Names = Names(["s", "split_by_class"], "SPLIT_BY_CLASS");
const DC_ASGD: Names = Names(["dcasgd", "use_dcasgd"], "USE_DCASGD");
const TWO_BIT: Names = Names(["gc", "use_2bit_compression"], "USE_2BIT_COMPRESSION");

/// What says nothing here, and why.
const WITHOUT_MEANING: &[(&str, &str)] = &[
    ("DATA_DIR", "`data_dir` and HCDDL_DATA set the data directory"),
    ("LOG_DIR", "set the output directory with `hcddl sim --out`"),
    ("USE_CPU", "hardware is set by `devices`"),
    ("DEFAULT_GPU_ID", "hardware is set by `devices`"),
    ("DMLC_ROLE", "nodes know their roles"),
    ("DMLC_ROLE_GLOBAL", "nodes know their roles"),
    ("DMLC_ROLE_MASTER_WORKER", "models start from a seed"),
    ("DMLC_ENABLE_CENTRAL_WORKER", "workers connect to local servers"),
    ("DMLC_NUM_SERVER", "one server holds the model of a party"),
    ("DMLC_PS_ROOT_URI", "host addresses come from an inventory"),
    ("DMLC_PS_ROOT_PORT", "set by `deploy.port`"),
    ("DMLC_PS_GLOBAL_ROOT_URI", "host addresses come from an inventory"),
    ("DMLC_PS_GLOBAL_ROOT_PORT", "set by `deploy.port`"),
    ("DMLC_INTERFACE", "host addresses come from an inventory"),
    ("PS_VERBOSE", "set by `-v`"),
    ("PORT", "set by `deploy.port`"),
    ("NVIDIA_VISIBLE_DEVICES", "hardware is set by `devices`"),
    ("LD_LIBRARY_PATH", "hcddl needs no library paths"),
    ("PYTHONPATH", "nodes do not need Python"),
    ("MXNET_CUDNN_AUTOTUNE_DEFAULT", "hcddl does not use MXNet"),
    ("test_acc", "a result"),
    ("begin_time", "a result"),
];

const HARDWARE: &str = "hardware is not imported: times assume PCs, gigabit LANs and a European WAN; set `devices` and `network`";

fn read(reading: &mut Reading) -> Result<(), UserError> {
    if geomx::applies(reading) {
        return geomx::read(reading);
    }
    let mut notes = vec!["HiPS trains until it is stopped: set `training.rounds`, or a target".to_owned()];
    notes.push(HARDWARE.to_owned());
    let mode: String = option(reading, &MODE, "tiers")?.unwrap_or_else(|| "sync".to_owned());
    let lr: f64 = option(reading, &LEARNING_RATE, "training.optimizer.lr")?.unwrap_or(1e-3);
    let batch: u64 = option(reading, &BATCH_SIZE, "training.batch")?.unwrap_or(32);
    let epochs: u64 = option(reading, &LOCAL_EPOCHS, "training.local.epochs")?.unwrap_or(1);
    let evaluation: u64 = option(reading, &EVALUATION, "evaluation.every")?.unwrap_or(1);
    let by_class = flag(reading, &BY_CLASS, "partition")?;
    let compensated = flag(reading, &DC_ASGD, "tiers.global.policy")?;
    let two_bit = flag(reading, &TWO_BIT, "tiers.global.compression.up")?;
    let (model, data) = (network(reading, &mut notes)?, data(reading)?);
    let data =
        if model["name"] == "alexnet" { json!({"name": data, "resize": [224, 224]}) } else { json!(data) };
    let topology = if mode == "local" { json!("flat(1)") } else { parties(reading, &mut notes)?.0 };
    let hfa = hfa(reading)?;
    let resumed = resumed(reading)?;
    discard(reading);
    if mode != "async" {
        let paths: Vec<String> = calls(reading)
            .iter()
            .flat_map(|call| DC_ASGD.0.map(|name| format!("{call}.{name}")))
            .chain([DC_ASGD.1.to_owned()])
            .collect();
        paths.iter().for_each(|path| reading.drop(path, "only `async` compensates delays"));
    }
    let mut global = match mode.as_str() {
        "sync" | "local" => json!({"policy": "fedavg"}),
        // A change is applied as it is: HiPS' SGD with learning rate 1.
        "async" if compensated => json!({"policy": "dc_asgd", "update": "delta", "optimizer": "sgd(1)"}),
        "async" => json!({"policy": "async", "update": "delta", "optimizer": "sgd(1)"}),
        other => {
            let path = written(reading, &MODE).unwrap_or_default();
            return Err(reading.error(&path, format!("unknown mode `{other}`"), "sync, async, local", ""));
        }
    };
    if two_bit {
        global["compression"] = json!({"up": "two_bit(0.000001)"});
    }
    shard(reading, &topology, &mut global)?;
    let mut tiers = json!({ "global": global });
    if mode != "local" {
        let push = hfa.map_or_else(|| "every(1)".to_owned(), |(_, between)| format!("every({between})"));
        tiers["local"] = json!({"policy": "fedavg", "uplink": {"push": push}});
    }
    let local = hfa.map_or_else(|| json!({ "epochs": epochs }), |(steps, _)| json!({ "steps": steps }));
    if written(reading, &MODE).is_none() && written(reading, &NETWORK).is_none() {
        notes.push(
            "neither mode nor network is given: these are the defaults of HiPS' config.py; for GeoMX' \
             examples set `model: geomx_cnn`, `dataset: mnist` and `tiers.global.policy: fsa`"
                .to_owned(),
        );
    }
    notes.extend(
        resumed.as_ref().map(|(_, rounds)| format!("continues after {rounds} rounds of the previous run")),
    );
    let mut scenario = json!({
        "description": "from a configuration of HiPS",
        "topology": topology,
        "model": model,
        "data": data,
        "partition": if by_class { "by_class" } else { "slices" },
        "training": {
            "rounds": 100,
            "batch": batch,
            "shuffle": false,
            "local": local,
            "optimizer": {"name": "sgd", "lr": lr},
            "init_from": resumed.map(|(path, _)| path),
        },
        "tiers": tiers,
        "network": {"lan": {"profile": "lan-gige"}, "wan": {"profile": "wan-eu"}},
        "devices": {"default": "pc"},
        "evaluation": {"every": evaluation},
    });
    geomx::transport(reading, &mut scenario, &mut notes)?;
    reading.mean(scenario, notes);
    Ok(())
}

/// Marks the settings that no scenario depends on.
fn discard(reading: &mut Reading) {
    for (key, why) in WITHOUT_MEANING {
        reading.drop(key, *why);
    }
    if reading.value("main") == Some(&json!({})) {
        reading.replace("main", "the settings of HiPS' config.py");
    }
    for path in calls(reading) {
        for (name, why) in
            [("ds", "each worker gets the data slice with its index"), ("c", "hardware is set by `devices`")]
        {
            reading.drop(&format!("{path}.{name}"), why);
        }
        for name in ["data_slice_idx", "cpu", "g", "gpu", "dd", "data_dir", "ld", "log_dir"] {
            reading.drop(&format!("{path}.{name}"), "scenarios configure this separately");
        }
    }
}

fn shard(reading: &mut Reading, topology: &Value, global: &mut Value) -> Result<(), UserError> {
    // Counts only where several servers hold the model.
    let bound: Option<u64> = reading.keep("MXNET_KVSTORE_BIGARRAY_BOUND", "tiers.global.whole_below")?;
    if topology.get("global_servers").is_some() {
        global["whole_below"] = bound.unwrap_or(1_000_000).into();
    }
    Ok(())
}

/// The calls of the training program: one, or a list.
fn calls(reading: &mut Reading) -> Vec<String> {
    let name = ["main"].into_iter().chain(geomx::PROGRAMS).find(|name| reading.has(name)).unwrap_or("main");
    match reading.value(name) {
        Some(Value::Array(calls)) => (0..calls.len()).map(|i| format!("{name}.{i}")).collect(),
        Some(_) => vec![name.to_owned()],
        None => Vec::new(),
    }
}

/// Where a setting is written first: as an option, else in config.py.
fn written(reading: &mut Reading, names: &Names) -> Option<String> {
    let calls = calls(reading);
    let options = calls.iter().flat_map(|call| names.0.map(|name| format!("{call}.{name}")));
    let all: Vec<String> = options.chain([names.1.to_owned()]).collect();
    all.into_iter().find(|path| reading.has(path))
}

/// A setting that all calls have alike.
fn option<T: DeserializeOwned>(
    reading: &mut Reading,
    names: &Names,
    to: &str,
) -> Result<Option<T>, UserError> {
    let first = written(reading, names);
    let value = first.as_ref().and_then(|path| reading.value(path).cloned());
    for call in calls(reading) {
        for path in names.0.map(|name| format!("{call}.{name}")) {
            if reading.value(&path).is_some_and(|other| Some(other) != value.as_ref()) {
                let message = "workers with different settings";
                return Err(reading.error(
                    &path,
                    message,
                    "the same for all of them",
                    "import them one by one",
                ));
            }
            reading.keep::<Value>(&path, to)?;
        }
    }
    match &first {
        Some(path) if path != names.1 => reading.drop(names.1, "set by an option of main.py"),
        _ => {
            reading.keep::<Value>(names.1, to)?;
        }
    }
    match first {
        Some(path) => reading.get(&path),
        None => Ok(None),
    }
}

fn flag(reading: &mut Reading, names: &Names, to: &str) -> Result<bool, UserError> {
    if let Some(Value::Bool(on)) = option(reading, names, to)? {
        return Ok(on);
    }
    Ok(option::<u64>(reading, names, to)?.is_some_and(|value| value != 0))
}

fn network(reading: &mut Reading, notes: &mut Vec<String>) -> Result<Value, UserError> {
    let name: String = option(reading, &NETWORK, "model")?.unwrap_or_else(|| "alexnet".to_owned());
    if let ("resnet18_v1" | "mobilenet", Some(path)) = (name.as_str(), written(reading, &NETWORK)) {
        reading.replace(
            &path,
            "the network that it seems to mean; HiPS does not know this spelling, and trains `simplenet`",
        );
    }
    match name.as_str() {
        "alexnet" => Ok(json!({"name": "alexnet", "variant": "imagenet"})),
        "simplenet" => Ok(json!("simple")),
        "resnet18-v1" | "resnet18_v1" => {
            Ok(json!({"name": "resnet18", "batch_norm": false, "init": "glorot_uniform"}))
        }
        "mobilenet-v1" | "mobilenet" => {
            notes.push(
                "HiPS keeps the running statistics of batch norm on each worker; hcddl averages them"
                    .to_owned(),
            );
            Ok(json!({"name": "mobilenet", "variant": "imagenet", "init": "glorot_uniform"}))
        }
        other => {
            let path = written(reading, &NETWORK).unwrap_or_default();
            let allowed = "alexnet, simplenet, resnet18-v1, mobilenet-v1";
            let next = "set it to one of these, and `model` in the scenario (`hcddl list models`)";
            Err(reading.error(&path, format!("there is no model for `{other}`"), allowed, next))
        }
    }
}

fn data(reading: &mut Reading) -> Result<&'static str, UserError> {
    let name: String = option(reading, &DATA_TYPE, "data")?.unwrap_or_else(|| "cifar10".to_owned());
    match name.to_lowercase().as_str() {
        "cifar10" => Ok("cifar10"),
        "fashion-mnist" => Ok("fashion_mnist"),
        other => {
            let path = written(reading, &DATA_TYPE).unwrap_or_default();
            Err(reading.error(&path, format!("unknown data `{other}`"), "cifar10, fashion-mnist", ""))
        }
    }
}

/// The topology, and its numbers of parties and workers. Below the global server `DMLC_NUM_WORKER` counts its own idle one.
fn parties(reading: &mut Reading, notes: &mut Vec<String>) -> Result<(Value, [u64; 2]), UserError> {
    let slices = calls(reading).iter().filter(|call| reading.has(&format!("{call}.ds"))).count() as u64;
    let all: Option<u64> = reading.keep("DMLC_NUM_ALL_WORKER", "topology")?;
    let parties: Option<u64> = reading.keep("DMLC_NUM_GLOBAL_WORKER", "topology")?;
    let each: Option<u64> = reading.keep("DMLC_NUM_WORKER", "topology")?;
    let holders: Option<u64> = reading.keep("DMLC_NUM_GLOBAL_SERVER", "topology.global_servers")?;
    for (key, value) in [
        ("DMLC_NUM_ALL_WORKER", all),
        ("DMLC_NUM_GLOBAL_WORKER", parties),
        ("DMLC_NUM_WORKER", each),
        ("DMLC_NUM_GLOBAL_SERVER", holders),
    ] {
        if value.is_some_and(|value| !(1..=1_000_000).contains(&value)) {
            return Err(reading.error(key, format!("{key} is {}", value.unwrap_or(0)), "1 to 1000000", ""));
        }
    }
    let all = all.or((slices > 1).then_some(slices));
    let is_guess = [all, parties, each].iter().flatten().count() < 2;
    let all = all.unwrap_or_else(|| {
        each.map_or(parties.unwrap_or(2).max(4), |each| (parties.unwrap_or(2) * each).min(1_000_000))
    });
    let parties = parties.unwrap_or_else(|| each.map_or(2, |each| all.div_ceil(each))).min(all);
    if is_guess {
        notes.push(format!("the topology is not fully given: assuming {all} workers in {parties} parties"));
    }
    // As alike as they can be.
    let workers = |party: u64| all / parties + u64::from(party < all % parties);
    let mut tree = if all.is_multiple_of(parties) {
        json!({"name": "tree", "fanout": [parties, all / parties]})
    } else {
        let servers: Vec<Value> = (0..parties).map(|party| json!({"workers": workers(party)})).collect();
        json!({"name": "tree", "servers": servers})
    };
    if let Some(holders) = holders.filter(|holders| *holders > 1) {
        tree["global_servers"] = holders.into();
    }
    Ok((tree, [parties, all]))
}

/// K1 and K2 of GeoMX' HFA, if it is on.
fn hfa(reading: &mut Reading) -> Result<Option<(u64, u64)>, UserError> {
    let on: u64 = reading.keep("MXNET_KVSTORE_USE_HFA", "tiers")?.unwrap_or(0);
    let steps: u64 = reading.keep("MXNET_KVSTORE_HFA_K1", "training.local.steps")?.unwrap_or(20);
    let between: u64 = reading.keep("MXNET_KVSTORE_HFA_K2", "tiers.local.uplink.push")?.unwrap_or(10);
    for (key, value) in [("MXNET_KVSTORE_HFA_K1", steps), ("MXNET_KVSTORE_HFA_K2", between)] {
        if value == 0 {
            return Err(reading.error(key, format!("{key} is 0"), "1 or more", ""));
        }
    }
    if on == 0 {
        for key in ["MXNET_KVSTORE_HFA_K1", "MXNET_KVSTORE_HFA_K2"] {
            reading.drop(key, "MXNET_KVSTORE_USE_HFA is off");
        }
    }
    Ok((on != 0).then_some((steps, between)))
}

/// The model beside `net.meta`, and the rounds behind it.
fn resumed(reading: &mut Reading) -> Result<Option<(String, u64)>, UserError> {
    let Some(rounds) = reading.get::<u64>("global_iters")? else { return Ok(None) };
    let meta = std::path::Path::new(reading.file_of("global_iters"));
    let model = meta.with_file_name("net.params").to_string_lossy().into_owned();
    reading.replace("global_iters", "training.init_from: net.params, in the same directory");
    for key in ["learning_rate", "batch_size"] {
        reading.drop(key, "it describes the previous run; options configure this one");
    }
    Ok(Some((model, rounds)))
}

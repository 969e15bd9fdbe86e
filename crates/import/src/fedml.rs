//! FedML: `fedml_config.yaml`, and the options of the older `main_fedavg.py` and its sisters. FedML puts all sections
//! together, so a setting counts wherever it is written.

pub(super) mod launch;
mod security;
mod workload;

use super::{Reading, System};
use hcddl_domain::error::UserError;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(super) const SYSTEM: System = System {
    name: "FedML",
    files: "fedml_config.yaml, a command line or script with main_fedavg.py or run_fedavg_*.sh",
    signs: &[
        "train_args.federated_optimizer",
        "train_args.comm_round",
        "common_args.training_type",
        "main_fedavg",
        "main_fedavg_rpc",
        "main_fedopt",
        "main_fedprox",
        "main_fednova",
        "main_hierarchical_fl",
    ],
    read,
};

/// What says nothing here, and why.
const WITHOUT_MEANING: &[(&str, &str)] = &[
    ("training_type", "`hcddl sim` simulates, `hcddl deploy` deploys"),
    ("data_cache_dir", "`data_dir` and HCDDL_DATA set the data directory"),
    ("data_dir", "`data_dir` and HCDDL_DATA set the data directory"),
    ("client_id_list", "nodes have names"),
    ("group_method", "workers are identical, so any grouping is random"),
    ("ci", "a switch of FedML's own tests"),
    ("is_mobile", "hardware is set by `devices`"),
    (launch::RANK, "nodes know their roles"),
    ("worker_num", "every client is a worker of its own"),
    ("using_gpu", "hardware is set by `devices`"),
    ("gpu", "hardware is set by `devices`"),
    ("gpu_id", "hardware is set by `devices`"),
    ("gpu_server_num", "hardware is set by `devices`"),
    ("gpu_num_per_server", "hardware is set by `devices`"),
    ("gpu_mapping_file", "hardware is set by `devices`"),
    ("gpu_mapping_key", "hardware is set by `devices`"),
    ("gpu_util_parse", "hardware is set by `devices`"),
    ("backend", "hcddl has a single transport"),
    ("comm_args", "hcddl has a single transport"),
    ("grpc_ipconfig_path", "host addresses come from an inventory"),
    ("CUDA_VISIBLE_DEVICES", "hardware is set by `devices`"),
    ("PYTHONPATH", "nodes do not need Python"),
    ("run_name", "set by `name`"),
    ("run_tag", "set by `name`"),
    ("log_file_dir", "set the output directory with `hcddl sim --out`"),
    ("using_mlops", "results are stored in the run directory"),
    ("enable_wandb", "results are stored in the run directory"),
    ("wandb_key", "results are stored in the run directory"),
    ("wandb_entity", "results are stored in the run directory"),
    ("wandb_project", "results are stored in the run directory"),
    ("wandb_name", "results are stored in the run directory"),
    ("enable_tracking", "results are stored in the run directory"),
    ("scenario", "`topology` and `tiers` determine which nodes train"),
    ("config_version", "there is one version"),
    ("bootstrap", "devices need only the hcddl binary"),
    ("mqtt_config_path", "hcddl has a single transport"),
    ("s3_config_path", "hcddl has a single transport"),
    ("model_file_cache_folder", "results are stored in the run directory"),
    ("global_model_file_path", "results are stored in the run directory"),
];

/// What differs between versions of the older programs, and what is taken where it is left out.
const LEFT_OUT: &[(&[&str], &str)] = &[
    (&["client_num_in_total"], "10"),
    (&["client_num_per_round"], "all"),
    (&["batch_size"], "10"),
    (&["epochs"], "1"),
    (&["client_optimizer"], "sgd"),
    (&["lr", "learning_rate"], "0.03"),
    (&["frequency_of_the_test"], "5"),
    (&["comm_round"], "10"),
    (&["dataset"], "mnist"),
    (&["model"], "lr"),
];

/// The program that is called, if it is one of the older ones. Each call is a run of its own.
fn program(reading: &mut Reading) -> Result<Option<&'static str>, UserError> {
    let mut calls = Vec::new();
    for name in SYSTEM.signs.iter().copied().filter(|sign| sign.starts_with("main_")) {
        match reading.value(name) {
            Some(Value::Array(several)) => calls.extend(vec![name; several.len()]),
            Some(_) => calls.push(name),
            None => {}
        }
    }
    if calls.len() > 1 {
        let message = format!("found {} commands, each of which is a separate run", calls.len());
        return Err(reading.error(
            calls[1],
            message,
            "one",
            "put each in its own file and import them separately",
        ));
    }
    Ok(calls.first().copied())
}

fn read(reading: &mut Reading) -> Result<(), UserError> {
    let mut notes = Vec::new();
    let dashes = if program(reading)?.is_some() { "--" } else { "" };
    launch_script(reading, &mut notes)?;
    let mut is_left_out = |names: &[&str]| names.iter().all(|name| reading.find(name).is_none());
    let left_out = LEFT_OUT.iter().filter(|(names, _)| is_left_out(names));
    let left_out: Vec<String> =
        left_out.map(|(names, value)| format!("`{dashes}{} {value}`", names[0])).collect();
    if !left_out.is_empty() {
        let all = left_out.join(", ");
        notes.push(format!("defaults for omitted arguments differ between FedML versions; using {all}"));
    }
    let rounds: u64 = keep(reading, "comm_round", "training.rounds")?.unwrap_or(10);
    let epochs: u64 = keep(reading, "epochs", "training.local.epochs")?.unwrap_or(1);
    let mut batch: u64 = keep(reading, "batch_size", "training.batch")?.unwrap_or(10);
    let every: u64 = keep(reading, "frequency_of_the_test", "evaluation.every")?.unwrap_or(5);
    let seed: Option<u64> = keep(reading, "random_seed", "seed")?;
    let optimizer = client(reading, &mut notes)?;
    let total: Option<u64> = keep(reading, "client_num_in_total", "topology")?;
    let workload::Workload { data, partition, users, model, fixed_batch } =
        workload::read(reading, &mut notes)?;
    let total = total.or(users).unwrap_or(10);
    if let Some(fixed) = fixed_batch.filter(|fixed| *fixed != batch) {
        batch = fixed;
        differs(
            reading,
            "batch_size",
            &format!("{fixed}: FedML's loader of this dataset ignores the option"),
            &mut notes,
        );
    }
    let sampled: Option<u64> = keep(reading, "client_num_per_round", "tiers.global.policy.clients")?;
    if let (Some(users), Some(path)) =
        (users.filter(|users| *users != total), reading.find("client_num_in_total"))
    {
        reading.replace(&path, format!("the {users} users of this dataset, as in FedML"));
    }
    if partition["name"] == "dirichlet" && reading.find("partition_alpha").is_none() {
        notes.push("`partition_alpha` is not given: using a Dirichlet partition with alpha 0.5".to_owned());
    }
    let clients = users.unwrap_or(total);
    for (name, why) in WITHOUT_MEANING {
        if let Some(path) = reading.find(name) {
            reading.drop(&path, *why);
        }
    }
    let sampled = sampled.filter(|sampled| *sampled < clients);
    let (topology, tiers) = servers(reading, clients, sampled, &mut notes)?;
    let proximal: Option<f64> = keep(reading, "fedprox_mu", "training.proximal")?;
    let is_prox = method(reading)?.as_deref() == Some("fedprox");
    let mut scenario = json!({
        "description": "from a configuration of FedML",
        "seed": seed,
        "topology": topology,
        "model": model,
        "data": data,
        "partition": partition,
        "training": {
            "rounds": rounds,
            "batch": batch,
            "local": {"epochs": epochs},
            "optimizer": optimizer,
            // Its trainer's default.
            "proximal": if is_prox { Some(proximal.unwrap_or(0.1)) } else { None },
        },
        "tiers": tiers,
        "devices": {"default": "pi-4b"},
        "evaluation": {"every": every.max(1)},
    });
    let per_round = sampled.unwrap_or(clients).max(1);
    security::Security { reading, scenario: &mut scenario, notes: &mut notes, clients, per_round }.read()?;
    notes.push(
        "hardware is not imported: times assume Raspberry Pi 4 clients; set `devices` and `network`"
            .to_owned(),
    );
    reading.mean(scenario, notes);
    Ok(())
}

/// Says that a script's options are those that FedML ships, since the script itself was not read.
fn launch_script(reading: &mut Reading, notes: &mut Vec<String>) -> Result<(), UserError> {
    let Some(path) = reading.find(launch::SCRIPT) else { return Ok(()) };
    let script: String = reading.get(&path)?.unwrap_or_default();
    if reading.find_all("dataset").len() > 1 {
        let message = format!("`{script}` is called here, and its options are also given in another file");
        return Err(reading.error(&path, message, "", "import only the script"));
    }
    reading.replace(&path, "the options that FedML ships in this script");
    notes.push(format!(
        "the options of `{script}` are those that FedML ships; if you edited the script, import it instead"
    ));
    Ok(())
}

/// A setting in whatever section.
fn keep<T: DeserializeOwned>(reading: &mut Reading, name: &str, to: &str) -> Result<Option<T>, UserError> {
    let mut paths = reading.find_all(name);
    let Some(last) = paths.pop() else { return Ok(None) };
    paths.iter().for_each(|path| reading.drop(path, format!("FedML overwrites it with `{last}`")));
    reading.keep(&last, to)
}

/// As [`keep`], with a default that is stated when it is used.
fn assume<T: DeserializeOwned + std::fmt::Display>(
    reading: &mut Reading,
    name: &str,
    to: &str,
    default: T,
    notes: &mut Vec<String>,
) -> Result<T, UserError> {
    Ok(keep(reading, name, to)?.unwrap_or_else(|| {
        notes.push(format!("`{name}` is not given: using {default}"));
        default
    }))
}

/// Says that the scenario does not have a setting as it is written.
fn differs(reading: &mut Reading, name: &str, instead: &str, notes: &mut Vec<String>) {
    reading.find_all(name).pop().iter().for_each(|path| reading.replace(path, instead));
    notes.push(format!("`{name}` becomes {instead}"));
}

/// As [`refuse`], but an import goes on without the setting, so that the others are not lost.
fn unsupported(
    reading: &mut Reading,
    name: &str,
    value: &str,
    allowed: &str,
    notes: &mut Vec<String>,
) -> Result<(), UserError> {
    let error = refuse(reading, name, value, allowed);
    let Some(path) = reading.find_all(name).pop() else {
        return Err(UserError { message: format!("the key `{name}` is missing"), ..error });
    };
    notes.push(format!("`{name}: {value}` has no counterpart and is left out; supported: {allowed}"));
    reading.leave_out(&path, error)
}

/// The error of a setting in whatever section.
fn refuse(reading: &mut Reading, name: &str, value: &str, allowed: &str) -> UserError {
    let path = reading.find(name).unwrap_or_else(|| name.to_owned());
    let next = "use one of these, or write the scenario by hand (`hcddl init`)";
    reading.error(&path, format!("`{value}` has no counterpart here"), allowed, next)
}

/// `federated_optimizer` in small letters, without signs; of the older programs what their name says.
fn method(reading: &mut Reading) -> Result<Option<String>, UserError> {
    let written: Option<String> = keep(reading, "federated_optimizer", "tiers.global.policy")?;
    let of_program = ["fedopt", "fedprox", "fednova", "hierarchical_fl"]
        .into_iter()
        .find(|name| !reading.keys(&format!("main_{name}")).is_empty());
    let name = written.or(of_program.map(str::to_owned));
    Ok(name.map(|name| name.to_lowercase().replace(['_', '-'], "")))
}

/// The clients' optimiser. FedML's SGD has no weight decay, whatever is written.
fn client(reading: &mut Reading, notes: &mut Vec<String>) -> Result<Value, UserError> {
    let name: String =
        keep(reading, "client_optimizer", "training.optimizer")?.unwrap_or_else(|| "sgd".to_owned());
    // The newer name wins.
    let (newer, older): (Option<f64>, Option<f64>) = (
        keep(reading, "learning_rate", "training.optimizer.lr")?,
        keep(reading, "lr", "training.optimizer.lr")?,
    );
    if let (Some(_), Some(path)) = (newer, reading.find("lr")) {
        reading.drop(&path, "set by `learning_rate`");
    }
    let lr = newer.or(older).unwrap_or(0.03);
    let (newer, older): (Option<f64>, Option<f64>) = (
        keep(reading, "weight_decay", "training.optimizer.weight_decay")?,
        keep(reading, "wd", "training.optimizer.weight_decay")?,
    );
    let decay = newer.or(older).unwrap_or(0.0);
    match name.to_lowercase().as_str() {
        "sgd" => {
            for name in ["weight_decay", "wd"] {
                if let Some(path) = reading.find(name) {
                    reading.drop(&path, "FedML's clients do not use it with SGD");
                }
            }
            Ok(json!({"name": "sgd", "lr": lr}))
        }
        "adamw" | "adamw_torch" | "adamw_hf" => Ok(json!({"name": "adamw", "lr": lr, "weight_decay": decay})),
        "adam" => {
            // The default of the distributed programs.
            let decay = match newer.or(older) {
                None if program(reading)?.is_some() => assume(reading, "wd", "", 1e-4, notes)?,
                _ => decay,
            };
            Ok(json!({"name": "adam", "lr": lr, "weight_decay": decay, "amsgrad": true}))
        }
        other => Err(refuse(reading, "client_optimizer", other, "sgd, adam, adamw")),
    }
}

/// Who reports to whom, and how servers combine.
fn servers(
    reading: &mut Reading,
    clients: u64,
    sampled: Option<u64>,
    notes: &mut Vec<String>,
) -> Result<(Value, Value), UserError> {
    let groups: u64 = keep(reading, "group_num", "topology")?.unwrap_or(1);
    let rounds: u64 = keep(reading, "group_comm_round", "tiers.local.uplink.push")?.unwrap_or(1);
    let applied = server_optimizer(reading)?;
    let with = |name: &str| json!({"name": name, "clients": sampled});
    let method = method(reading)?.unwrap_or_else(|| "fedavg".to_owned());
    let global = match method.as_str() {
        "fedavg" | "fedavgseq" | "fedprox" => json!({"policy": with("fedavg")}),
        "fedopt" | "fedoptseq" => json!({"policy": with("fedavg"), "optimizer": applied}),
        "fednova" => json!({"policy": with("fednova")}),
        "scaffold" => {
            let lr = &applied["lr"];
            json!({"policy": with("scaffold"), "optimizer": (*lr != 1.0).then(|| json!({"name": "sgd", "lr": lr}))})
        }
        "feddyn" => json!({"policy": with("feddyn")}),
        "mime" => {
            let beta: Option<f64> = keep(reading, "server_momentum", "tiers.global.policy.beta")?;
            json!({"policy": {"name": "mime", "clients": sampled, "beta": beta}})
        }
        "hierarchicalfl" => {
            if groups == 0 || groups > clients || rounds == 0 {
                return Err(refuse(reading, "group_num", &groups.to_string(), "1 to the number of clients"));
            }
            notes.push(
                "FedML samples clients across all groups; hcddl samples a share from each group".to_owned(),
            );
            if let (Some(sampled), Some(path)) = (sampled, reading.find("client_num_per_round")) {
                reading.replace(&path, "each group's share of it: `tiers.local.policy.clients`");
                if sampled < groups {
                    notes.push(format!(
                        "{sampled} clients per round are fewer than the groups, so each group samples one"
                    ));
                }
            }
            let policy = |each: Option<u64>| json!({"name": "fedavg", "clients": each});
            let each = sampled.map(|sampled| (sampled / groups).max(1));
            let servers: Vec<Value> = (0..groups)
                .map(|group| json!({"workers": clients / groups + u64::from(group < clients % groups)}))
                .collect();
            let local = json!({"policy": policy(each), "uplink": {"push": format!("every({rounds})")}});
            let mut tiers = json!({"global": {"policy": "fedavg"}, "local": local});
            // What does not divide evenly goes to the first groups.
            let more = sampled.filter(|sampled| *sampled > groups).map_or(0, |sampled| sampled % groups);
            for group in 1..=more {
                tiers[format!("local{group}")] = json!({"policy": policy(each.map(|each| each + 1))});
            }
            return Ok((json!({"name": "tree", "servers": servers}), tiers));
        }
        other => {
            let allowed = "FedAvg, FedOpt, FedProx, FedNova, SCAFFOLD, FedDyn, Mime, HierarchicalFL";
            return Err(refuse(reading, "federated_optimizer", other, allowed));
        }
    };
    Ok((json!(format!("flat({clients})")), json!({ "global": global })))
}

/// FedOpt's optimiser at the server.
fn server_optimizer(reading: &mut Reading) -> Result<Value, UserError> {
    let name: String =
        keep(reading, "server_optimizer", "tiers.global.optimizer")?.unwrap_or_else(|| "sgd".to_owned());
    let lr: f64 = keep(reading, "server_lr", "tiers.global.optimizer.lr")?.unwrap_or(1.0);
    let momentum: f64 = keep(reading, "server_momentum", "tiers.global.optimizer.beta")?.unwrap_or(0.0);
    Ok(match name.to_lowercase().as_str() {
        "sgd" if momentum > 0.0 => json!({"name": "momentum", "lr": lr, "beta": momentum}),
        "sgd" | "fedavg" => json!({"name": "sgd", "lr": lr}),
        // PyTorch's, as its server uses it.
        "adagrad" => json!({"name": "adagrad", "lr": lr, "eps": 1e-10}),
        name @ ("adam" | "yogi") => json!({"name": name, "lr": lr}),
        other => return Err(refuse(reading, "server_optimizer", other, "sgd, adam, yogi, adagrad")),
    })
}

//! The experiments of DiNNO (Yu, Vincent and Schwager, arXiv 2109.08665): a file has one `experiment`, data, graph and
//! network, and any number of `problem_configs`, each an optimiser with its settings. Each problem becomes a scenario. All
//! have the same seeds, so they start from one model and see one split, as there.
//!
//! MNIST experiments name a `data_split_type`, those of the floor plan have a section `data`.

use super::{Reading, System};
use hcddl_domain::error::UserError;
use serde_json::{Value, json};

pub(super) const SYSTEM: System = System {
    name: "DiNNO",
    files: "an experiment's YAML with `experiment` and `problem_configs`",
    signs: &["problem_configs"],
    read,
};

/// What all problems have in common.
struct Experiment {
    /// Without the graph, where robots that move make it.
    topology: Option<Value>,
    data: Value,
    data_dir: Option<String>,
    partition: Value,
    model: Value,
}

fn read(reading: &mut Reading) -> Result<(), UserError> {
    let problems = reading.keys("problem_configs");
    if problems.is_empty() {
        return Err(reading.error("problem_configs", "no problem is configured", "", "add one"));
    }
    let experiment = experiment(reading)?;
    solo(reading, &experiment)?;
    for problem in problems {
        self::problem(reading, &experiment, &format!("problem_configs.{problem}"))?;
    }
    Ok(())
}

fn experiment(reading: &mut Reading) -> Result<Experiment, UserError> {
    for (key, why) in [
        ("name", "each problem has its own name"),
        ("output_metadir", "set the output directory with `hcddl sim --out`"),
        ("writeout", "set the output directory with `hcddl sim --out`"),
        ("use_cuda", "hardware is set by `devices`"),
    ] {
        reading.drop(&format!("experiment.{key}"), why);
    }
    reading.keep::<u64>("experiment.seed", "seed")?;
    let is_density = reading.has("experiment.data");
    let (loss, data, partition, model) = if is_density { density(reading)? } else { mnist(reading)? };
    let written: Option<String> = reading.get("experiment.loss")?;
    reading.replace("experiment.loss", "the loss that fits the data");
    if let Some(other) = written.filter(|written| written != loss) {
        let next = "leave it out: the loss follows from the data";
        return Err(reading.error("experiment.loss", format!("unknown loss `{other}`"), loss, next));
    }
    let at = if is_density { "experiment.data.data_dir" } else { "experiment.data_dir" };
    let data_dir = reading.keep(at, "data_dir")?;
    Ok(Experiment { topology: graph(reading)?, data, data_dir, partition, model })
}

type Parts = (&'static str, Value, Value, Value);

fn mnist(reading: &mut Reading) -> Result<Parts, UserError> {
    let key = "experiment.data_split_type";
    let partition = match reading.need::<String>(key, "partition")?.as_str() {
        "hetero" => json!({"name": "by_class", "whole": true}),
        "random" => json!("iid"),
        other => {
            return Err(reading.error(key, format!("unknown split `{other}`"), "hetero, random", ""));
        }
    };
    let filters: Option<u64> = reading.keep("experiment.model.num_filters", "model.filters")?;
    let kernel: Option<u64> = reading.keep("experiment.model.kernel_size", "model.kernel")?;
    let hidden: Option<u64> = reading.keep("experiment.model.linear_width", "model.hidden")?;
    let model = json!({"name": "cnn", "filters": filters, "kernel": kernel, "hidden": hidden});
    Ok(("NLL", json!({"name": "mnist", "normalise": [0.1307, 0.3081]}), partition, model))
}

/// Keys of the section `data` and what they are called here.
const SCANS: &[(&str, &str)] = &[
    ("waypoint_subdir", "paths"),
    ("num_scans_in_window", "window"),
    ("num_scans", "scans"),
    ("num_beams", "beams"),
    ("beam_samps", "beam_samples"),
    ("beam_length", "beam_length"),
    ("collision_samps", "collision_samples"),
    ("fine_samps", "fine_samples"),
    ("samp_distribution_factor", "sample_power"),
    ("border_width", "border"),
    ("spline_res", "spline_resolution"),
    ("round_density", "round_density"),
    ("num_validation_scans", "validation_scans"),
];

fn density(reading: &mut Reading) -> Result<Parts, UserError> {
    let is_online = reading.has("experiment.data.num_scans_in_window");
    let mut data = json!({"name": "lidar", "online": is_online});
    for (theirs, ours) in SCANS {
        let value: Option<Value> =
            reading.keep(&format!("experiment.data.{theirs}"), &format!("data.{ours}"))?;
        data[*ours] = value.unwrap_or_default();
    }
    let key = "experiment.data.split_type";
    let split: Option<String> = reading.keep(key, "partition")?;
    if let Some(other) = split.filter(|split| split != "trajectory") {
        let next = "each robot trains on the scans along its own path";
        return Err(reading.error(key, format!("unknown split `{other}`"), "trajectory", next));
    }
    let key = "experiment.model.shape";
    let shape: Vec<u64> = reading.need(key, "model.hidden")?;
    let [2, hidden @ .., 1] = shape.as_slice() else {
        let message = format!("a network from {:?} to {:?} values", shape.first(), shape.last());
        return Err(reading.error(key, message, "from 2 (a place) to 1 (its density)", ""));
    };
    let scale: Option<f64> = reading.keep("experiment.model.scale", "model.scale")?;
    let model = json!({"name": "fourier", "hidden": hidden, "scale": scale});
    Ok(("BCE", data, json!("natural"), model))
}

fn graph(reading: &mut Reading) -> Result<Option<Value>, UserError> {
    let Some(name) = reading.keep::<String>("experiment.graph.type", "topology.name")? else {
        return Ok(None);
    };
    let peers: u64 = reading.need("experiment.graph.num_nodes", "topology.peers")?;
    let (chance, attempts) = ("experiment.graph.p", "experiment.graph.gen_attempts");
    if name == "random" {
        let probability: f64 = reading.need(chance, "topology.probability")?;
        let attempts: Option<u64> = reading.keep(attempts, "topology.attempts")?;
        return Ok(Some(
            json!({"name": name, "peers": peers, "probability": probability, "attempts": attempts}),
        ));
    }
    for key in [chance, attempts] {
        reading.drop(key, "it applies only to random graphs");
    }
    match name.as_str() {
        "cycle" => Ok(Some(json!({"name": "ring", "peers": peers}))),
        "wheel" | "complete" => Ok(Some(json!({"name": name, "peers": peers}))),
        other => {
            let message = format!("unknown graph `{other}`");
            Err(reading.error("experiment.graph.type", message, "wheel, cycle, complete, random", ""))
        }
    }
}

/// `individual_training`: each node alone, for comparison.
fn solo(reading: &mut Reading, experiment: &Experiment) -> Result<(), UserError> {
    let section = "experiment.individual_training";
    if reading.get::<bool>(&format!("{section}.train_solo"))? != Some(true) {
        reading.drop(section, "`train_solo` is not true");
        return Ok(());
    }
    let begun = reading.begin("solo");
    reading.replace(&format!("{section}.train_solo"), "a scenario with `peers.algorithm: local`");
    let name = optimizer_name(reading, &format!("{section}.optimizer"))?;
    let lr: Option<f64> = reading.keep(&format!("{section}.lr"), "training.optimizer.lr")?;
    let epochs: Option<u64> = reading.keep(&format!("{section}.epochs"), "training.rounds")?;
    let batch: Option<u64> = reading.keep(&format!("{section}.train_batch_size"), "training.batch")?;
    drop_evaluation(reading, section);
    reading.drop(&format!("{section}.verbose"), "use `-v` for verbose output");
    let training = json!({
        "rounds": epochs.unwrap_or(1),
        "batch": batch,
        "local": {"epochs": 1},
        "optimizer": {"name": name, "lr": lr, "persistent": true},
    });
    let radius = reading.keys("problem_configs").into_iter().find_map(|problem| {
        reading.value(&format!("problem_configs.{problem}.comm_radius")).and_then(Value::as_f64)
    });
    let topology = experiment.topology.clone().unwrap_or_else(|| moving(radius));
    let evaluation = json!({"every": 1, "per_node": true, "metrics": ["accuracy", "loss"]});
    mean(reading, experiment, &begun, [topology, training, json!("local"), evaluation]);
    Ok(())
}

fn problem(reading: &mut Reading, experiment: &Experiment, section: &str) -> Result<(), UserError> {
    let key = |name: &str| format!("{section}.{name}");
    let name: Option<String> = reading.get(&key("problem_name"))?;
    let name = name.unwrap_or_else(|| section.rsplit('.').next().unwrap_or(section).to_owned());
    let name = reading.begin(&name);
    reading.replace(&key("problem_name"), "the scenario's name");
    let batch: Option<u64> = reading.keep(&key("train_batch_size"), "training.batch")?;
    drop_evaluation(reading, section);
    reading.drop(&key("verbose_evals"), "use `-v` for verbose output");
    let topology = match &experiment.topology {
        Some(topology) => topology.clone(),
        None => {
            let radius: f64 = reading.need(&key("comm_radius"), "topology.radius")?;
            if reading.keep(&key("dynamic_graph"), "topology")? == Some(false) {
                let next = "set it to true, or name a graph in `experiment.graph`";
                let message = "moving robots with a fixed graph are not supported";
                return Err(reading.error(&key("dynamic_graph"), message, "true", next));
            }
            moving(Some(radius))
        }
    };
    let evaluation = evaluation(reading, section)?;
    let (mut training, algorithm) = algorithm(reading, &key("optimizer_config"))?;
    training["batch"] = json!(batch);
    mean(reading, experiment, &name, [topology, training, algorithm, evaluation]);
    Ok(())
}

fn moving(radius: Option<f64>) -> Value {
    json!({"name": "moving", "along": "data", "radius": radius})
}

fn mean(reading: &mut Reading, experiment: &Experiment, name: &str, parts: [Value; 4]) {
    let [topology, training, algorithm, evaluation] = parts;
    let seed = reading.value("experiment.seed").cloned();
    let scenario = json!({
        "name": name,
        "description": "from an experiment of DiNNO",
        "seed": seed,
        "topology": topology,
        "data": experiment.data,
        "data_dir": experiment.data_dir,
        "partition": experiment.partition,
        "model": experiment.model,
        "training": training,
        "peers": {"algorithm": algorithm},
        "devices": {"default": "pc"},
        "evaluation": evaluation,
    });
    reading.mean(scenario, Vec::new());
}

fn drop_evaluation(reading: &mut Reading, section: &str) {
    reading.drop(&format!("{section}.val_batch_size"), "an evaluation does not depend on it");
}

/// Names of its measures here; those without one are always there, or say the same.
const METRICS: &[(&str, &[&str])] = &[
    ("validation_loss", &["loss"]),
    ("top1_accuracy", &["accuracy"]),
    ("consensus_error", &["disagreement", "consensus_to_mean"]),
    ("forward_pass_count", &["forward_passes"]),
    ("current_epoch", &["epochs"]),
    ("train_loss_moving_average", &["moving_loss"]),
    ("mesh_grid_density", &[]),
];

fn evaluation(reading: &mut Reading, section: &str) -> Result<Value, UserError> {
    let key = format!("{section}.metrics");
    let written: Vec<String> = reading.keep(&key, "evaluation.metrics")?.unwrap_or_default();
    let mut metrics: Vec<&str> = Vec::new();
    for name in &written {
        let Some((_, ours)) = METRICS.iter().find(|(theirs, _)| theirs == name) else {
            let known: Vec<&str> = METRICS.iter().map(|(name, _)| *name).collect();
            return Err(reading.error(&key, format!("unknown metric `{name}`"), known.join(", "), ""));
        };
        metrics.extend(*ours);
    }
    let to = "evaluation.every";
    let older: Option<u64> = reading.keep(&format!("{section}.evaluate_frequency"), to)?;
    let newer: Option<u64> = reading.keep(&format!("{section}.metrics_config.evaluate_frequency"), to)?;
    for (key, why) in [
        ("tloss_decay", "the latest job always has weight 0.2"),
        ("mesh_only_at_end", "`hcddl report` draws the maps from the models that are kept"),
    ] {
        reading.drop(&format!("{section}.metrics_config.{key}"), why);
    }
    let has_maps = written.iter().any(|name| name == "mesh_grid_density");
    let saves = reading.keep(&format!("{section}.save_models"), "evaluation.keep_models")? == Some(true);
    Ok(json!({
        "every": newer.or(older).unwrap_or(20),
        "per_node": true,
        "keep_models": if has_maps || saves { Some(true) } else { None },
        "metrics": metrics,
    }))
}

fn optimizer_name(reading: &mut Reading, key: &str) -> Result<String, UserError> {
    let name: Option<String> = reading.keep(key, "training.optimizer.name")?;
    match name.as_deref() {
        None => Ok("adam".to_owned()),
        Some(name @ ("adam" | "adamw" | "sgd")) => Ok(name.to_owned()),
        Some(other) => {
            Err(reading.error(key, format!("unknown optimiser `{other}`"), "adam, adamw, sgd", ""))
        }
    }
}

/// The section `training` without the batch, and the peers' algorithm.
fn algorithm(reading: &mut Reading, section: &str) -> Result<(Value, Value), UserError> {
    let key = |name: &str| format!("{section}.{name}");
    let rounds: u64 = reading.need(&key("outer_iterations"), "training.rounds")?;
    reading.drop(&key("profile"), "the timeline is always recorded");
    let training = json!({ "rounds": rounds });
    match reading.need::<String>(&key("alg_name"), "peers.algorithm.name")?.as_str() {
        // Its older name.
        "dinno" | "cadmm" => {
            let rho: f64 = reading.need(&key("rho_init"), "peers.algorithm.rho")?;
            let scaling: Option<f64> = reading.keep(&key("rho_scaling"), "peers.algorithm.scaling")?;
            let algorithm = json!({"name": "dinno", "rho": rho, "scaling": scaling});
            Ok((primal(reading, section, rounds)?, algorithm))
        }
        "dsgt" => {
            let alpha: f64 = reading.need(&key("alpha"), "peers.algorithm.lr")?;
            reading.replace(&key("init_grads"), "the first estimate is always the first gradient");
            Ok((training, json!({"name": "dsgt", "lr": alpha})))
        }
        "dsgd" => {
            let alpha: f64 = reading.need(&key("alpha0"), "peers.algorithm.lr")?;
            let mu: Option<f64> = reading.keep(&key("mu"), "peers.algorithm.decay")?;
            Ok((training, json!({"name": "dsgd", "lr": alpha, "decay": mu})))
        }
        other => {
            let message = format!("unknown algorithm `{other}`");
            Err(reading.error(&key("alg_name"), message, "dinno, cadmm, dsgt, dsgd", ""))
        }
    }
}

/// The steps by which a node of DiNNO minimises. A fresh optimiser follows the schedule; one that persists keeps its first
/// rate, as there.
fn primal(reading: &mut Reading, section: &str, rounds: u64) -> Result<Value, UserError> {
    let key = |name: &str| format!("{section}.{name}");
    let steps: u64 = reading.need(&key("primal_iterations"), "training.local.steps")?;
    let name = optimizer_name(reading, &key("primal_optimizer"))?;
    let to = "training.optimizer.lr";
    let (constant, first): (Option<f64>, Option<f64>) =
        (reading.keep(&key("primal_lr"), to)?, reading.keep(&key("primal_lr_start"), to)?);
    let last: Option<f64> = reading.keep(&key("primal_lr_finish"), "training.schedule.to")?;
    let decay: Option<String> = reading.keep(&key("lr_decay_type"), "training.schedule.name")?;
    let persistent: Option<bool> =
        reading.keep(&key("persistant_primal_opt"), "training.optimizer.persistent")?;
    let Some(lr) = first.or(constant) else {
        return Err(reading.error(&key("primal_lr"), "the key `primal_lr` is missing", "", "add it"));
    };
    let schedule = match (decay.as_deref(), last) {
        (Some("linear" | "log"), Some(last)) if persistent != Some(true) && lr > 0.0 => {
            Some(json!({"name": decay, "over": rounds * steps, "to": last / lr}))
        }
        (None | Some("constant" | "linear" | "log"), _) => None,
        (Some(other), _) => {
            let message = format!("unknown schedule `{other}`");
            return Err(reading.error(&key("lr_decay_type"), message, "constant, linear, log", ""));
        }
    };
    Ok(json!({
        "rounds": rounds,
        "local": {"steps": steps},
        "optimizer": {"name": name, "lr": lr, "persistent": persistent.filter(|persistent| *persistent)},
        "schedule": schedule,
    }))
}

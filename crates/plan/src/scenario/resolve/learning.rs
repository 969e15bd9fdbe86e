//! What is trained, and how much at a time.

use super::Resolver;
use super::names::Names;
use super::tiers::Tiers;
use crate::plan::{LearningPlan, LocalRule, LocalWork, OwnWork, PeerPlan};
use crate::scenario::file::TrainingFile;
use hcddl_domain::error::UserError;
use hcddl_learn::privacy::Privacy;
use hcddl_protocol::node::split::Split;
use hcddl_protocol::node::work::UpdateKind;
use hcddl_protocol::topology::{NodeKind, Topology, TopologyNode};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn resolve(
    cx: &mut Resolver<'_>,
    topology: &Topology,
    names: &Names<'_>,
    tiers: &Tiers,
    peers: Option<&PeerPlan>,
) -> Result<LearningPlan, UserError> {
    let file = cx.file;
    let training = &file.training;
    let gradients = match peers {
        Some(peers) => !peers.local_steps,
        None => tiers.plans.iter().all(|tier| tier.update == UpdateKind::Gradient),
    };
    let gradients = gradients && training.split.is_none();
    check_numbers(cx)?;
    let split = check_split(cx, topology)?;
    let own_steps = match topology.is_peer_graph() {
        true => cx.build(&file.peers.clone().unwrap_or_default().algorithm, "peers.algorithm")?.0.own_steps(),
        false => None,
    };
    if own_steps.is_some() {
        let why = "`peers.algorithm.every` sets the number of local steps";
        cx.without_effect("training.local", why);
        for (name, key) in cx.file.training.nodes.keys().flat_map(|name| [(name, "steps"), (name, "epochs")])
        {
            cx.without_effect(&format!("training.nodes.{name}.{key}"), why);
        }
    } else if gradients && !file.evaluation.baselines {
        let why = match topology.is_peer_graph() {
            true => "`peers.algorithm` uses plain gradients and its own step size",
            false => "workers send plain gradients, and the server's optimiser takes the step",
        };
        for path in ["training.optimizer", "training.schedule", "training.proximal"] {
            cx.without_effect(path, why);
        }
        own_optimizers(cx, why);
        if let Some(epochs) = training.local.epochs.filter(|epochs| *epochs > 1) {
            let next = match topology.is_peer_graph() {
                true => "",
                false => "; with `tiers.global.policy: fedavg` they train locally",
            };
            cx.warnings.push(format!(
                "`training.local.epochs`: {why}, so that {epochs} epochs compute the same mean gradient {epochs} times{next}"
            ));
        }
    }
    if topology.is_peer_graph() {
        cx.without_effect("training.update", "the peer algorithm determines what is exchanged");
    }
    if file.timing_only {
        let why = "a timing-only run computes no gradients";
        for path in NOT_IN_TIMING_ONLY {
            cx.without_effect(path, why);
        }
        own_optimizers(cx, why);
    }
    let environment = environment(cx)?;
    let learner = learner(cx)?;
    let (model, data, partition) = choices(cx, learner.is_some())?;
    let (mut local, own) = (
        local(cx, (gradients || peers.is_some()) && !(peers.is_some() && environment.is_some()))?,
        own(cx, topology, names)?,
    );
    if let Some(steps) = own_steps {
        local = LocalWork::Steps(steps);
    }
    let optimizer = cx.build(&training.optimizer, "training.optimizer")?.1;
    let option = |name: &str| optimizer.options.get(name);
    let has_momentum =
        option("momentum").and_then(serde_json::Value::as_f64).is_some_and(|momentum| momentum > 0.0);
    let is_set = |name: &str| option(name).and_then(serde_json::Value::as_bool).unwrap_or(false);
    // Nesterov's first step is a longer one.
    let is_kept = is_set("persistent") || is_set("nesterov");
    let is_one_step = local == LocalWork::Steps(1)
        && own.values().all(|own| own.local.is_none())
        && tiers.plans.iter().all(|tier| tier.steps.is_none());
    if has_momentum && !is_kept && !gradients && is_one_step && !file.timing_only && split.is_none() {
        let text = "`training.optimizer.momentum` is reset for each job, and a job is one step here: it has no effect \
         without `persistent: true`";
        cx.warnings.push(text.to_owned());
    }
    Ok(LearningPlan {
        model,
        data,
        data_dir: file.data_dir.clone(),
        sites: None,
        partition,
        shard_limit: training.shard_limit.map(|limit| limit as usize),
        batch: match environment {
            Some(_) if !cx.source.has("training.batch") => ENVIRONMENT_BATCH,
            _ => training.batch as usize,
        },
        shuffle: training.shuffle,
        drop_last: training.drop_last,
        local,
        own,
        rule: rule(cx, tiers, gradients && own_steps.is_none())?,
        split,
        overlap: training.overlap,
        sends_fixed_tensors: false,
        poisoned: Vec::new(),
        drawn: BTreeSet::new(),
        gradients: match peers {
            Some(_) => gradients,
            None => training.split.is_none() && sends_gradients(topology, tiers),
        },
        // Whoever knows other features of the same samples holds all of them.
        shards: if split == Some(Split::Columns) { 1 } else { topology.trainers() },
        init_from: training.init_from.clone(),
        freeze: training.freeze.clone(),
        environment,
        learner,
    })
}

/// Says why optimisers of single nodes mean nothing.
fn own_optimizers(cx: &mut Resolver<'_>, why: &str) {
    for name in cx.file.training.nodes.keys() {
        cx.without_effect(&format!("training.nodes.{name}.optimizer"), why);
    }
}

/// Samples of a batch in an environment, unless the scenario says otherwise.
const ENVIRONMENT_BATCH: usize = 1000;

/// What only samples have.
const NOT_IN_ENVIRONMENTS: [&str; 5] =
    ["data", "partition", "training.shuffle", "training.drop_last", "training.shard_limit"];

/// The key `data_dir`, unless it holds this machine's default, which a run's plan.yml records without the user's doing.
fn chosen_data_dir(cx: &Resolver<'_>) -> Option<&'static str> {
    let default = crate::scenario::data_files::data_dir().and_then(|dir| std::path::absolute(dir).ok());
    (cx.file.data_dir != default).then_some("data_dir")
}

fn environment(cx: &mut Resolver<'_>) -> Result<Option<Choice>, UserError> {
    let Some(pick) = &cx.file.environment else { return Ok(None) };
    for path in NOT_IN_ENVIRONMENTS.into_iter().chain(chosen_data_dir(cx)) {
        cx.without_effect(path, "the nodes learn from episodes in an environment");
    }
    cx.named(pick, "environment").map(Some)
}

/// What only models and data have.
const NOT_IN_LEARNERS: [&str; 3] = ["model", "environment", "data"];
/// What only a learner with datasets follows.
const DATA_SETTINGS: [&str; 5] =
    ["partition", "training.batch", "training.shuffle", "training.drop_last", "training.shard_limit"];

fn learner(cx: &mut Resolver<'_>) -> Result<Option<Choice>, UserError> {
    let Some(pick) = &cx.file.learner else { return Ok(None) };
    if cx.file.flower().is_some() {
        return pick.choice().map(Some).map_err(|error| cx.source.option_error("flower", error));
    }
    let learner = cx.named(pick, "learner")?;
    let reads_data = cx.registry.learner_reads_data(Some(&learner));
    let replaced = NOT_IN_LEARNERS.into_iter().chain(chosen_data_dir(cx));
    for path in replaced.chain(DATA_SETTINGS.into_iter().filter(|_| !reads_data)) {
        cx.without_effect(path, "the `learner` replaces the model and data");
    }
    Ok(Some(learner))
}

/// What computes no gradients does not need these. What decides how long a node's work takes counts as ever: samples, the optimiser, the
/// gradient of each sample for itself.
const NOT_IN_TIMING_ONLY: [&str; 4] =
    ["training.schedule", "training.clip_norm", "training.not_finite", "training.init_from"];

/// The local optimiser and what goes with it. Where nobody uses one, what is written costs no time either.
fn rule(cx: &Resolver<'_>, tiers: &Tiers, is_unused: bool) -> Result<LocalRule, UserError> {
    let training = &cx.file.training;
    // A policy may bring a local optimiser along, for scenarios that name none.
    let usual = tiers.optimizer.as_ref().filter(|_| !cx.source.has("training.optimizer"));
    let optimizer = match usual {
        Some(choice) => {
            let fail = |error| cx.source.option_error("training.optimizer", error);
            let (row, choice) = cx.registry.local_optimizers.resolve(choice).map_err(fail)?;
            (row.build)(&choice, cx.registry).map_err(fail)?
        }
        None => {
            let written = cx.build(&training.optimizer, "training.optimizer")?.0;
            if is_unused {
                cx.build(&TrainingFile::default().optimizer, "training.optimizer")?.0
            } else {
                written
            }
        }
    };
    Ok(LocalRule {
        optimizer,
        schedule: cx.build(&training.schedule, "training.schedule")?.0,
        clip_norm: training.clip_norm,
        proximal: training.proximal,
        not_finite: training.not_finite,
        privacy: training.privacy,
    })
}

/// Whether any worker sends plain gradients.
fn sends_gradients(topology: &Topology, tiers: &Tiers) -> bool {
    let sends = |node: &TopologyNode| {
        node.kind == NodeKind::Worker
            && node.parent.is_some_and(|parent| {
                let tier = usize::from(tiers.of_node[parent as usize]);
                tiers.plans[tier].update == UpdateKind::Gradient
            })
    };
    topology.nodes.iter().any(sends)
}

fn local(cx: &Resolver<'_>, gradients: bool) -> Result<LocalWork, UserError> {
    let local = &cx.file.training.local;
    let usual = if gradients { LocalWork::Steps(1) } else { LocalWork::Epochs(1) };
    Ok(work(cx, "training.local", local.steps, local.epochs)?.unwrap_or(usual))
}

/// Steps or epochs, if one of them is written at this path.
fn work(
    cx: &Resolver<'_>,
    path: &str,
    steps: Option<u64>,
    epochs: Option<u64>,
) -> Result<Option<LocalWork>, UserError> {
    match (steps, epochs) {
        (Some(_), Some(_)) => {
            let next = "`steps: 1` or `epochs: 1`";
            Err(cx.source.error(path, "both `steps` and `epochs` are set", "one of them", next))
        }
        (Some(0), _) => Err(cx.source.error(&format!("{path}.steps"), "0 steps", "1 or more", "")),
        (_, Some(0)) => Err(cx.source.error(&format!("{path}.epochs"), "0 epochs", "1 or more", "")),
        (Some(steps), None) => Ok(Some(LocalWork::Steps(steps))),
        (None, Some(epochs)) => Ok(Some(LocalWork::Epochs(epochs))),
        (None, None) => Ok(None),
    }
}

/// What single nodes do otherwise, by their shard: the position among the nodes that train.
fn own(
    cx: &Resolver<'_>,
    topology: &Topology,
    names: &Names<'_>,
) -> Result<BTreeMap<u32, OwnWork>, UserError> {
    let mut own = BTreeMap::new();
    for (name, written) in &cx.file.training.nodes {
        let path = format!("training.nodes.{name}");
        let node = names.find(cx.source, &path, name)?.index();
        let trains = |node: &&TopologyNode| node.kind.trains();
        if !trains(&&topology.nodes[node]) {
            let next = "name the workers below it";
            return Err(cx.source.error(&path, "a server does not train", "workers, peers", next));
        }
        let local = work(cx, &path, written.steps, written.epochs)?;
        let at = format!("{path}.batch");
        cx.check(written.batch != Some(0), &at, 0, "1 or more samples")?;
        if cx.file.environment.is_some() && written.batch.is_some() {
            let message = "in an environment all nodes use the same batch size";
            return Err(cx.source.error(&at, message, "`training.batch`", "leave it out"));
        }
        let at = format!("{path}.optimizer");
        let optimizer = written.optimizer.as_ref().map(|pick| cx.build(pick, &at)).transpose()?;
        if optimizer.is_some()
            && let Some(key) =
                ["environment", "learner", "training.split"].into_iter().find(|key| cx.source.has(key))
        {
            let message = format!("with `{key}` all nodes have the same optimiser");
            return Err(cx.source.error(&at, message, "`training.optimizer`", "leave it out"));
        }
        let shard = topology.nodes[..node].iter().filter(trains).count() as u32;
        let batch = written.batch.map(|batch| batch as usize);
        own.insert(shard, OwnWork { local, batch, optimizer: optimizer.map(|(optimizer, _)| optimizer) });
    }
    Ok(own)
}

fn check_numbers(cx: &Resolver<'_>) -> Result<(), UserError> {
    let training = &cx.file.training;
    let positive = |x: f64| x.is_finite() && x > 0.0;
    let not_negative = |x: f64| x.is_finite() && x >= 0.0;
    cx.check(training.batch > 0, "training.batch", training.batch, "1 or more samples")?;
    let clip = training.clip_norm;
    cx.check(clip.is_none_or(positive), "training.clip_norm", clip.unwrap_or_default(), "above 0")?;
    cx.check(not_negative(training.proximal), "training.proximal", training.proximal, "0 or more")?;
    privacy(cx)?;
    let limit = training.shard_limit;
    cx.check(limit != Some(0), "training.shard_limit", 0, "1 or more samples")
}

/// A network is split between one server and the workers below it.
fn check_split(cx: &mut Resolver<'_>, topology: &Topology) -> Result<Option<Split>, UserError> {
    let Some(pick) = &cx.file.training.split else { return Ok(None) };
    let (split, _) = cx.build(pick, "training.split")?;
    let servers = topology.nodes.iter().filter(|node| !node.kind.trains()).count();
    if topology.is_peer_graph() || servers != 1 {
        let message = "split learning needs one server with workers";
        return Err(cx.source.error("training.split", message, "a topology such as flat(4)", ""));
    }
    let why = "in split learning, `training.split` determines how workers train";
    cx.without_effect("tiers", why);
    cx.without_effect("training.update", why);
    cx.without_effect("training.not_finite", "in split learning, one side cannot skip a step");
    cx.without_effect(
        "training.optimizer.persistent",
        "in split learning, optimisers are reset in each round",
    );
    if split == Split::Columns {
        let why = "in vertical federated learning, all workers use the same batches of the whole dataset";
        cx.without_effect("partition", why);
    }
    Ok(Some(split))
}

fn privacy(cx: &Resolver<'_>) -> Result<(), UserError> {
    let Some(Privacy { clip, noise, delta, epsilon, .. }) = cx.file.training.privacy else { return Ok(()) };
    let key = |name: &str| format!("training.privacy.{name}");
    let positive = |x: f64| x.is_finite() && x > 0.0;
    cx.check(positive(clip), &key("clip"), clip, "above 0")?;
    cx.check(noise.is_finite() && noise >= 0.0, &key("noise"), noise, "0 or more")?;
    cx.check(delta > 0.0 && delta < 1.0, &key("delta"), delta, "between 0 and 1")?;
    cx.check(epsilon.is_none_or(positive), &key("epsilon"), epsilon.unwrap_or_default(), "above 0")?;
    if epsilon.is_some() && noise == 0.0 {
        let message = "a privacy budget cannot be met without noise";
        return Err(cx.source.error(&key("noise"), message, "above 0", ""));
    }
    Ok(())
}

type Choice = hcddl_domain::Choice;

/// Names and positional options; the builders check the rest when they see the data.
fn choices(cx: &Resolver<'_>, own: bool) -> Result<(Choice, Choice, Choice), UserError> {
    let file = cx.file;
    let model = if own { Choice::named("none") } else { cx.named(&file.model, "model")? };
    let data = cx.named(&file.data, "data")?;
    Ok((model, data, cx.named(&file.partition, "partition")?))
}

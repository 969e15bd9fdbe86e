//! The part-of-speech tagger on clusters of small machines (github.com/JakobEdding/pytorch-dist-pos-tagger): `env.sh`, and
//! `hostfile` beside it.
//!
//! A two-layer GRU on UD English EWT, whose sentences are dealt out in equal random parts. `RAY_PARAMETER_SERVER_STRATEGY`
//! chooses between a synchronous server that sums gradients and an asynchronous one; without it (older files) all ranks
//! average gradients and step alike, as PyTorch's DistributedDataParallel does. One machine trains alone.

use super::{Reading, System};
use hcddl_domain::error::UserError;
use serde_json::{Value, json};

pub(super) const SYSTEM: System = System {
    name: "the POS tagger",
    files: "env.sh, hostfile",
    signs: &["SUSML_PARALLELISM_LEVEL", "SUSML_NUM_EPOCHS", "SUSML_BATCH_SIZE", "SUSML_LR"],
    read,
};

/// Sentences of the training part.
const SENTENCES: u64 = 12_544;

fn read(reading: &mut Reading) -> Result<(), UserError> {
    let machines: u64 = reading.need("SUSML_PARALLELISM_LEVEL", "topology")?;
    let batch: u64 = reading.keep("SUSML_BATCH_SIZE", "training.batch")?.unwrap_or(128);
    let epochs: u64 = reading.get("SUSML_NUM_EPOCHS")?.unwrap_or(5);
    let lr: f64 = reading.get("SUSML_LR")?.unwrap_or(1e-3);
    let seed: Option<u64> = reading.keep("SUSML_RAND_SEED", "seed")?;
    let frequency: Option<u64> = reading.keep("SUSML_MIN_FREQ", "data.min_frequency")?;
    let between: bool = reading.get("SUSML_EVAL_BETWEEN_BATCHES")?.unwrap_or(false);
    let every: u64 = reading.get("SUSML_EVAL_EVERY_X_BATCHES")?.unwrap_or(2);
    let strategy: Option<String> = reading.get("RAY_PARAMETER_SERVER_STRATEGY")?;
    let hosts: Vec<Value> = reading.get("hosts")?.unwrap_or_default();
    reading.end_of("")?;
    for (key, value) in
        [("SUSML_PARALLELISM_LEVEL", machines), ("SUSML_BATCH_SIZE", batch), ("SUSML_NUM_EPOCHS", epochs)]
    {
        if value == 0 || value > SENTENCES {
            return Err(reading.error(key, format!("{key} is {value}"), format!("1 to {SENTENCES}"), ""));
        }
    }
    let steps = SENTENCES.div_ceil(machines).div_ceil(batch);
    let adam = json!({"name": "adam", "lr": lr, "eps": 1e-8});
    let (topology, tiers, peers, rounds, an_epoch) = match strategy.as_deref() {
        _ if machines == 1 => {
            let tiers = json!({"global": {"policy": "sync", "optimizer": adam}});
            (json!("flat(1)"), tiers, Value::Null, epochs * steps, steps)
        }
        Some("sync") => {
            let tiers = json!({"global": {"policy": "sync", "fold": "sum", "optimizer": adam}});
            (json!(format!("flat({machines})")), tiers, Value::Null, epochs * steps, steps)
        }
        Some("async") => {
            let tiers = json!({"global": {"policy": "async", "optimizer": adam}});
            let an_epoch = machines * steps;
            (json!(format!("flat({machines})")), tiers, Value::Null, epochs * an_epoch, an_epoch)
        }
        None => {
            let peers = json!({"algorithm": {"name": "ring_all_reduce", "optimizer": adam}});
            (json!(format!("ring({machines})")), Value::Null, peers, epochs * steps, steps)
        }
        Some(other) => {
            let message = format!("unknown strategy `{other}`");
            return Err(reading.error("RAY_PARAMETER_SERVER_STRATEGY", message, "sync, async", ""));
        }
    };
    reading.replace("SUSML_NUM_EPOCHS", format!("training.rounds: {an_epoch} per epoch"));
    reading.replace("SUSML_LR", "the learning rate of Adam, at the server or at every peer");
    reading.replace("RAY_PARAMETER_SERVER_STRATEGY", "tiers.global.policy");
    let evaluated = if between { every } else { an_epoch };
    reading.replace("SUSML_EVAL_BETWEEN_BATCHES", "evaluation.every");
    reading.replace("SUSML_EVAL_EVERY_X_BATCHES", "evaluation.every, if it evaluates between batches");
    reading.replace("hosts", "an inventory: `hcddl deploy run` reads the hostfile as one");
    let mut notes = vec![
        "Horovod's Adasum is `topology: complete(N)` with `peers: {algorithm: {name: adasum, every: 1}}`"
            .to_owned(),
    ];
    let slots: u64 = hosts.iter().filter_map(|host| host["slots"].as_u64()).fold(0, u64::saturating_add);
    if !hosts.is_empty() && slots < machines {
        notes.push(format!("the hostfile has {slots} slots for {machines} processes"));
    }
    let scenario = json!({
        "description": "from the POS tagger's env.sh",
        "seed": seed,
        "topology": topology,
        "data": {"name": "ud_english_ewt", "min_frequency": frequency.unwrap_or(2)},
        "partition": "iid",
        "model": "gru_tagger",
        "training": {"rounds": rounds, "batch": batch},
        "tiers": tiers,
        "peers": peers,
        "network": {"lan": {"profile": "lan-gige"}},
        "devices": {"default": "pi-4b"},
        "evaluation": {"every": evaluated},
    });
    reading.mean(scenario, notes);
    Ok(())
}

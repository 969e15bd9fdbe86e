//! GeoMX's example programs, which train one CNN on MNIST, and the methods that its environment variables switch on.

use super::{Names, Reading, calls, discard, flag, hfa, option, parties, shard};
use hcddl_domain::error::UserError;
use serde_json::{Value, json};

pub(crate) const PROGRAMS: [&str; 5] = ["cnn", "cnn_fp16", "cnn_bsc", "cnn_mpq", "cnn_hfa"];
const SWITCHES: [&str; 4] = ["ENABLE_DGT", "ENABLE_P3", "ENABLE_INTER_TS", "ENABLE_INTRA_TS"];

const LEARNING_RATE: Names = Names(["lr", "learning_rate"], "LEARNING_RATE");
const BATCH_SIZE: Names = Names(["bs", "batch_size"], "BATCH_SIZE");
const EPOCHS: Names = Names(["ep", "epoch"], "EPOCH");
const MIXED_SYNC: Names = Names(["ms", "mixed_sync"], "MIXED_SYNC");
const DC_ASGD: Names = Names(["dc", "dcasgd"], "USE_DCASGD");
const BY_CLASS: Names = Names(["sc", "split_by_class"], "SPLIT_BY_CLASS");
const RATIO: Names = Names(["bcr", "bisparse_compression_ratio"], "BISPARSE_COMPRESSION_RATIO");

const MNIST_SAMPLES: u64 = 60_000;
const CODEC: &str = "tiers.global.compression.up";

/// Whether the files describe GeoMX's programs, not HiPS' main.py.
pub(super) fn applies(reading: &mut Reading) -> bool {
    !["main", "MODE", "NETWORK", "global_iters"].iter().any(|key| reading.has(key))
        && PROGRAMS.iter().chain(&SWITCHES).any(|key| reading.has(key))
}

pub(super) fn read(reading: &mut Reading) -> Result<(), UserError> {
    let program = program(reading)?;
    let mut notes = vec![
        format!("model, data and omitted options are those of GeoMX's example `{program}.py`"),
        super::HARDWARE.to_owned(),
    ];
    let (topology, [parties, workers]) = parties(reading, &mut notes)?;
    let batch: u64 = option(reading, &BATCH_SIZE, "training.batch")?.unwrap_or(32);
    let epochs: u64 = option(reading, &EPOCHS, "training.rounds")?.unwrap_or(5);
    let steps = (MNIST_SAMPLES / workers).div_ceil(batch.max(1)).saturating_mul(epochs);
    let mut scenario = json!({
        "description": "from a configuration of GeoMX",
        "topology": topology,
        "model": "geomx_cnn",
        "data": "mnist",
        "partition": if flag(reading, &BY_CLASS, "partition")? { "by_class" } else { "slices" },
        "training": {"rounds": steps, "batch": batch},
        "tiers": {},
        "network": {"lan": {"profile": "lan-gige"}, "wan": {"profile": "wan-eu"}},
        "devices": {"default": "pc"},
        "evaluation": {"every": 1},
    });
    match hfa(reading)? {
        Some((within, between)) => {
            let lr: f64 = option(reading, &LEARNING_RATE, "training.optimizer.lr")?.unwrap_or(0.01);
            scenario["training"]["rounds"] = (steps / within / between).max(1).into();
            scenario["training"]["local"] = json!({"steps": within});
            scenario["training"]["optimizer"] = json!({"name": "adam", "lr": lr, "persistent": true});
            let local =
                json!({"policy": "fedavg", "fold": "mean", "uplink": {"push": format!("every({between})")}});
            scenario["tiers"] = json!({"local": local, "global": {"policy": "hfa"}});
        }
        None if program == "cnn_hfa" => {
            return Err(reading.error(program, "`cnn_hfa.py` needs HFA", "", "set MXNET_KVSTORE_USE_HFA=1"));
        }
        None => gradients(reading, &mut scenario, steps.saturating_mul(parties))?,
    }
    compression(reading, program, &mut scenario["tiers"], &mut notes)?;
    shard(reading, &topology, &mut scenario["tiers"]["global"])?;
    transport(reading, &mut scenario, &mut notes)?;
    discard(reading);
    reading.mean(scenario, notes);
    Ok(())
}

fn program(reading: &mut Reading) -> Result<&'static str, UserError> {
    for call in calls(reading) {
        if reading.keys(&call).is_empty() {
            reading.replace(&call, "the program's defaults");
        }
    }
    let called: Vec<&str> = PROGRAMS.into_iter().filter(|name| reading.has(name)).collect();
    if let [first, second, ..] = called[..] {
        let message = format!("both `{first}.py` and `{second}.py` are called");
        return Err(reading.error(second, message, "one program", "import them one by one"));
    }
    Ok(called.first().copied().unwrap_or("cnn"))
}

/// Servers sum gradients, and the global one applies them. An asynchronous one commits each of the parties' `pushes`.
fn gradients(reading: &mut Reading, scenario: &mut Value, pushes: u64) -> Result<(), UserError> {
    let lr: f64 = option(reading, &LEARNING_RATE, "tiers.global.optimizer.lr")?.unwrap_or(0.01);
    let adam = json!({"name": "adam", "lr": lr, "eps": 1e-8});
    let to = "tiers.global.policy";
    let global = match (flag(reading, &MIXED_SYNC, to)?, flag(reading, &DC_ASGD, to)?) {
        (true, _) => json!({"policy": "async", "optimizer": adam}),
        (_, true) => json!({"policy": "dc_asgd", "optimizer": {"name": "sgd", "lr": lr}}),
        _ => json!({"policy": "sync", "fold": "sum", "optimizer": adam}),
    };
    if global["policy"] != "sync" {
        scenario["training"]["rounds"] = pushes.into();
    }
    scenario["tiers"] = json!({"local": {"policy": "sync", "fold": "sum"}, "global": global});
    Ok(())
}

fn compression(
    reading: &mut Reading,
    program: &str,
    tiers: &mut Value,
    notes: &mut Vec<String>,
) -> Result<(), UserError> {
    const BOUND: &str = "MXNET_KVSTORE_SIZE_LOWER_BOUND";
    let fraction: f64 = option(reading, &RATIO, CODEC)?.unwrap_or(0.01);
    let sparse = json!({"name": "bi_sparse", "fraction": fraction});
    reading.drop(BOUND, "only `by_size` treats small tensors differently");
    match program {
        "cnn_fp16" => {
            for tier in ["local", "global"] {
                tiers[tier]["compression"] = json!({"up": "fp16", "down": "fp16"});
            }
        }
        "cnn_bsc" => {
            notes.push(
                "`bi_sparse` sparsifies all tensors on the way up; GeoMX sparsifies large ones both ways"
                    .to_owned(),
            );
            tiers["global"]["compression"] = json!({"up": sparse});
        }
        "cnn_mpq" => {
            let bound: u64 = reading.keep(BOUND, CODEC)?.unwrap_or(200_000);
            notes.push(
                "`by_size` compresses updates to the global server; GeoMX also compresses the answers"
                    .to_owned(),
            );
            let codec = json!({"name": "by_size", "bound": bound, "small": "fp16", "large": sparse});
            tiers["global"]["compression"] = json!({"up": codec});
        }
        _ => {}
    }
    Ok(())
}

/// DGT, TSEngine and P3, which any program can use.
pub(super) fn transport(
    reading: &mut Reading,
    scenario: &mut Value,
    notes: &mut Vec<String>,
) -> Result<(), UserError> {
    if let Some(codec) = dgt(reading)? {
        let up = &mut scenario["tiers"]["global"]["compression"]["up"];
        if !up.is_null() {
            let message = "DGT cannot be combined with another compression";
            return Err(reading.error("ENABLE_DGT", message, "", "switch one of them off"));
        }
        *up = codec;
    }
    for (key, tier) in [("ENABLE_INTER_TS", "global"), ("ENABLE_INTRA_TS", "local")] {
        if reading.keep::<u64>(key, &format!("tiers.{tier}.traffic"))?.is_some_and(|on| on != 0) {
            scenario["tiers"][tier]["traffic"] = "overlay".into();
        }
    }
    reading.replace("MAX_GREED_RATE_TS", "the overlay's own choice of receivers");
    if reading.keep::<u64>("ENABLE_P3", "training.overlap")?.is_some_and(|on| on != 0) {
        scenario["training"]["overlap"] = true.into();
        notes.push("P3 becomes `training.overlap`, which sends whole layers".to_owned());
    }
    Ok(())
}

fn dgt(reading: &mut Reading) -> Result<Option<Value>, UserError> {
    let share: f64 = reading.keep("DMLC_K", &format!("{CODEC}.share"))?.unwrap_or(0.5);
    let bytes: Option<u64> = reading.keep("DGT_BLOCK_SIZE", &format!("{CODEC}.block"))?;
    let alpha: Option<f64> = reading.keep("DGT_CONTRIBUTION_ALPHA", &format!("{CODEC}.alpha"))?;
    reading.replace("DMLC_UDP_CHANNEL_NUM", "one low-priority channel");
    ["ADAPTIVE_K_FLAG", "DMLC_K_MIN"].iter().for_each(|key| reading.drop(key, "it has no effect in GeoMX"));
    let rest = match reading.keep::<u64>("ENABLE_DGT", &format!("{CODEC}.rest"))?.unwrap_or(0) {
        0 => return Ok(None),
        1 => "datagrams",
        2 => "background",
        3 => "four_bits",
        other => return Err(reading.error("ENABLE_DGT", format!("unknown mode {other}"), "0 to 3", "")),
    };
    let block = bytes.map(|bytes| bytes / 4);
    Ok(Some(json!({"name": "dgt", "share": share, "block": block, "alpha": alpha, "rest": rest})))
}

//! Rewrites a scenario that uses peft's names, or starts from one of its adapters, in the scenario's own terms. Hosts then need
//! only the adapter's weights.

use super::files::CONFIG;
use super::refusal;
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::data::documents::TextModel;
use hcddl_learn::safetensors::{self, DESCRIPTION, PEFT_PREFIX};
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

pub(super) const ADAPTER_CONFIG: &str = "adapter_config.json";
pub(super) const ADAPTER_WEIGHTS: &str = "adapter_model.safetensors";
/// Options of peft that change what an adapter computes, unless they are empty.
const UNSUPPORTED: [&str; 9] = [
    "use_dora",
    "use_qalora",
    "lora_bias",
    "rank_pattern",
    "alpha_pattern",
    "layer_replication",
    "target_parameters",
    "alora_invocation_tokens",
    "trainable_token_indices",
];
/// Modules whose whole weights an adapter may carry.
const HEADS: [&str; 5] = ["classifier.", "pre_classifier.", "score.", "fc.", "bert.pooler."];

pub(super) fn adopt(model: &mut Choice, init_from: &mut Option<PathBuf>) -> Result<(), OptionError> {
    rename(&mut model.options, "quantize", "quantise");
    read_template(model)?;
    if let Some(Value::Object(lora)) = model.options.get_mut("lora") {
        own_names(lora)?;
    }
    let from = PathBuf::from(model.options["from"].as_str().unwrap_or_default());
    if from.is_absolute() && from.join(ADAPTER_CONFIG).is_file() && !from.join(CONFIG).exists() {
        if init_from.is_some() {
            return Err(refusal(
                "from",
                "an adapter and `training.init_from` both name the start",
                "name the base model here",
            ));
        }
        let config = read(&from.join(ADAPTER_CONFIG))?;
        let unnamed = || {
            refusal(
                "from",
                "the adapter names no base model",
                "name the base here, and the adapter in `training.init_from`",
            )
        };
        model.options["from"] = config["base_model_name_or_path"]
            .as_str()
            .filter(|name| !name.is_empty())
            .ok_or_else(unnamed)?
            .into();
        if config["revision"].is_string() {
            model.options.entry("revision").or_insert(config["revision"].clone());
        }
        *init_from = Some(from.join(ADAPTER_WEIGHTS));
    }
    let Some(path) = init_from.as_mut().filter(|path| path.with_file_name(ADAPTER_CONFIG).is_file()) else {
        return Ok(());
    };
    // A folder was taken for a run.
    if path.ends_with("model.safetensors") && !path.exists() {
        path.set_file_name(ADAPTER_WEIGHTS);
    }
    if !path.ends_with(ADAPTER_WEIGHTS) {
        return Ok(());
    }
    take_options(model, path)?;
    take_tokenizer(model, path);
    read_template(model)
}

/// An adapter was trained with the tokenizer and the template beside it. A stored run has made its choice.
fn take_tokenizer(model: &mut Choice, weights: &Path) {
    let [tokenizer, _, template] = TextModel::FILES.map(|name| weights.with_file_name(name));
    if model.options.get("checksum").is_some_and(Value::is_string) {
        return;
    }
    if tokenizer.is_file() {
        model.options.entry("tokenizer").or_insert(json!(weights.parent().map(Path::to_string_lossy)));
    } else if template.is_file() {
        model.options.entry("chat_template").or_insert(template.to_string_lossy().into());
    }
}

/// Replaces the name of a template's file by its text, which then reaches every host and the model file.
fn read_template(model: &mut Choice) -> Result<(), OptionError> {
    let is_template = |text: &str| text.contains("{{") || text.contains("{%");
    let Some(Value::String(given)) = model.options.get_mut("chat_template") else { return Ok(()) };
    if !is_template(given) {
        let text = std::fs::read(&given).ok().and_then(|bytes| hcddl_domain::text::decode(bytes).ok());
        *given = text.filter(|text| is_template(text)).ok_or_else(|| {
            refusal(
                "chat_template",
                format!("`{given}` is neither a Jinja template nor a readable file with one"),
                "name a file such as chat_template.jinja",
            )
        })?;
    }
    Ok(())
}

/// With both names, reading the options reports the second.
fn rename(options: &mut Map<String, Value>, other: &str, own: &str) {
    if !options.contains_key(own)
        && let Some(value) = options.shift_remove(other)
    {
        options.insert(own.to_owned(), value);
    }
}

fn own_names(lora: &mut Map<String, Value>) -> Result<(), OptionError> {
    for (other, own) in [("r", "rank"), ("lora_alpha", "alpha"), ("target_modules", "targets")] {
        rename(lora, other, own);
    }
    lora.get_mut("targets")
        .filter(|one| one.is_string())
        .into_iter()
        .for_each(|one| *one = json!([one.take()]));
    if let Some(share) = lora.shift_remove("lora_dropout") {
        OptionError::check(
            share.as_f64() == Some(0.0),
            "lora.lora_dropout",
            share,
            "0, since pretrained models train without dropout",
        )?;
    }
    lora.shift_remove("bias")
        .map_or(Ok(()), |bias| OptionError::check(bias == "none", "lora.bias", bias, "none"))
}

fn read(path: &Path) -> Result<Value, OptionError> {
    let unreadable = |error: &dyn std::fmt::Display| {
        refusal("", format!("`{}` cannot be read: {error}", path.display()), "save the adapter again")
    };
    let bytes = std::fs::read(path).map_err(|error| unreadable(&error))?;
    hcddl_domain::text::decode(bytes)
        .map_err(|error| unreadable(&error))?
        .parse()
        .map_err(|error| unreadable(&error))
}

/// Fills `lora` from the adapter, and refuses what contradicts it.
fn take_options(model: &mut Choice, weights: &Path) -> Result<(), OptionError> {
    let Some(Value::Object(header)) = safetensors::header(weights) else {
        return Err(refusal(
            "",
            format!("`{}` is missing or damaged", weights.display()),
            "save the adapter again, as safetensors",
        ));
    };
    let names: Vec<&str> = header.keys().filter_map(|name| name.strip_prefix(PEFT_PREFIX)).collect();
    let found = options(&weights.with_file_name(ADAPTER_CONFIG), &names)?;
    let Value::Object(lora) = model.options.entry("lora").or_insert(json!({})) else { return Ok(()) };
    // hcddl draws a frozen A from a fixed seed.
    let is_own = header.get("__metadata__").is_some_and(|metadata| metadata[DESCRIPTION].is_string());
    if !is_own && lora.get("freeze_a") == Some(&true.into()) {
        return Err(refusal("lora.freeze_a", "a frozen A cannot be loaded from an adapter", "remove it"));
    }
    for (key, value) in found {
        let written = lora.entry(key).or_insert(value.clone());
        if written.as_f64().map(|number| number as f32) != value.as_f64().map(|number| number as f32) {
            return Err(refusal(
                &format!("lora.{key}"),
                format!("the adapter has {value}, not {written}"),
                "leave it out",
            ));
        }
    }
    Ok(())
}

fn options(path: &Path, tensors: &[&str]) -> Result<[(&'static str, Value); 3], OptionError> {
    let (config, hint) =
        (read(path)?, "merge it into its base with peft's `merge_and_unload`, and start from that model");
    let refuse = |key: &str| {
        refusal(
            "",
            format!("`{}` has `{key}`: {}, which is not supported", path.display(), config[key]),
            hint,
        )
    };
    let is_set = |key: &&str| ![Value::Null, json!(false), json!({}), json!([])].contains(&config[key]);
    // These change the base as they initialise the adapter.
    let changes_base = config["init_lora_weights"]
        .as_str()
        .is_some_and(|how| !["gaussian", "eva", "orthogonal"].contains(&how));
    let other = [
        (config["peft_type"] != "LORA").then_some("peft_type"),
        UNSUPPORTED.into_iter().find(is_set),
        changes_base.then_some("init_lora_weights"),
    ];
    other.into_iter().flatten().next().map_or(Ok(()), |key| Err(refuse(key)))?;
    let is_known = |name: &&&str| {
        name.ends_with(".lora_A.weight")
            || name.ends_with(".lora_B.weight")
            || HEADS.iter().any(|head| name.starts_with(head))
    };
    if let Some(name) = tensors.iter().find(|name| !is_known(name)) {
        return Err(refusal(
            "",
            format!("the adapter also holds `{}`, which LoRA does not train here", name.escape_debug()),
            hint,
        ));
    }
    let (rank, alpha) = (
        config["r"].as_u64().ok_or_else(|| refuse("r"))?,
        config["lora_alpha"].as_f64().ok_or_else(|| refuse("lora_alpha"))?,
    );
    let alpha = if config["use_rslora"] == true { alpha * (rank as f64).sqrt() } else { alpha };
    // The tensors say what a pattern or a list of layers in the configuration came to.
    let targets: Vec<_> = tensors.iter().filter_map(|name| name.strip_suffix(".lora_B.weight")).collect();
    Ok([("rank", json!(rank)), ("alpha", json!(alpha)), ("targets", json!(targets))])
}

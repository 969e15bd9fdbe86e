//! Bad files, options and batches get an error that names the problem.

use crate::{CLASSIFY, Case, FAMILIES, folder, lora};
use hcddl_pretrained::Family::{Bert, Gpt2, Llama, ResNet};
use hcddl_pretrained::{Base, Compute, Error, Generation, IGNORE, Input, Lora, Model, Options, Task, Tuning};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

#[track_caller]
fn refused<T>(result: Result<T, Error>, expected: &str) {
    let message = result.err().map(|error| error.to_string()).unwrap_or_default();
    assert!(message.contains(expected), "expected `{expected}` in `{message}`");
}

fn open(folder: &Path) -> Result<Model, Error> {
    Model::new(Base::open(folder)?, Options { task: CLASSIFY, tuning: Tuning::Head, seed: 0 })
}

fn config(folder: &Path) -> Value {
    serde_json::from_slice(&fs::read(folder.join("config.json")).unwrap()).unwrap()
}

fn open_with(folder: &Path, mut config: Value, key: &str, value: Value) -> Result<Model, Error> {
    config[key] = value;
    fs::write(folder.join("config.json"), config.to_string()).unwrap();
    open(folder)
}

#[test]
fn unsupported_and_mismatched_configs() {
    for (family, key, value, expected) in [
        (
            Llama,
            "model_type",
            json!("t5"),
            "config.json: `model_type` is \"t5\"; supported: llama, gpt2, bert",
        ),
        (Llama, "rope_scaling", json!({"type": "yarn"}), "`rope_scaling.type` is \"yarn\""),
        (Llama, "quantization_config", json!({"bits": 4}), "supported: unquantised"),
        (Llama, "num_key_value_heads", json!(3), "a divisor of 4"),
        (Llama, "num_hidden_layers", json!(3), "`model.layers.2.input_layernorm.weight` is missing"),
        (Llama, "vocab_size", json!(7), "has shape [600, 32], but config.json implies [7, 32]"),
        (Gpt2, "scale_attn_weights", json!(false), "is false; supported: true"),
        (Bert, "position_embedding_type", json!("relative_key"), "supported: \"absolute\""),
        (Bert, "hidden_act", json!("mish"), "supported: gelu"),
        (ResNet, "architecture", json!("resnet18d"), "timm's resnet18"),
        (ResNet, "model_args", json!({"act_layer": "silu"}), "act_layer"),
    ] {
        let folder = folder(family);
        refused(open_with(folder.path(), config(folder.path()), key, value), expected);
    }
}

#[test]
fn nonsense_in_any_key_is_reported_by_name() {
    for folder in FAMILIES.map(folder) {
        let config = config(folder.path());
        for key in config.as_object().unwrap().keys().filter(|key| !key.ends_with("token_id")) {
            for value in [json!(0), json!(-1), json!(1.5), json!(u64::MAX), json!("12"), json!([])] {
                refused(open_with(folder.path(), config.clone(), key, value), key);
            }
        }
    }
}

#[test]
fn missing_and_truncated_files() {
    let folder = folder(Gpt2);
    let (folder, weights) = (folder.path(), folder.path().join("model.safetensors"));
    let whole = fs::read(&weights).unwrap();
    for len in [0, 5, 100, whole.len() / 2, whole.len() - 1] {
        fs::write(&weights, &whole[..len]).unwrap();
        refused(open(folder), &format!("model.safetensors: is truncated or damaged ({len} bytes"));
    }
    fs::write(&weights, "version https://git-lfs.github.com/spec/v1\n").unwrap();
    refused(open(folder), "git lfs pull");
    fs::rename(&weights, folder.join("pytorch_model.bin")).unwrap();
    refused(open(folder), "only safetensors");
    for (shard, expected) in
        [("one.safetensors", "one.safetensors: cannot be read"), ("../one", "in this folder")]
    {
        fs::write(
            folder.join("model.safetensors.index.json"),
            json!({"weight_map": {"a": shard}}).to_string(),
        )
        .unwrap();
        refused(open(folder), expected);
    }
    fs::write(folder.join("config.json"), "{\"model_type\":").unwrap();
    refused(open(folder), "config.json: invalid JSON");
    refused(open(&folder.join("absent")), "config.json: cannot be read");
}

#[test]
fn options_that_do_not_fit() {
    for (family, task, tuning, expected) in [
        (Bert, Task::NextToken, Tuning::All, "a BERT model cannot predict the next token"),
        (Llama, Task::NextToken, Tuning::Head, "needs data with labels"),
        (Bert, Task::Classify { classes: 1 }, Tuning::Head, "at least 2 classes"),
        (
            Gpt2,
            CLASSIFY,
            Tuning::Lora(lora(&["c_fc", "proj"])),
            "`proj` matches no adaptable layer; allowed: c_attn, c_fc,",
        ),
        (ResNet, CLASSIFY, Tuning::Lora(lora(&["fc"])), "allowed: conv1, conv2, downsample.0"),
        (Llama, CLASSIFY, Tuning::Lora(Lora { rank: 0, ..lora(&[]) }), "rank is 0"),
        (Llama, CLASSIFY, Tuning::Lora(Lora { alpha: f32::NAN, ..lora(&[]) }), "alpha is NaN"),
    ] {
        refused(
            Model::new(Base::open(folder(family).path()).unwrap(), Options { task, tuning, seed: 0 }),
            expected,
        );
    }
}

#[test]
fn batches_and_prompts_that_do_not_fit() {
    let (model, compute) = (Case::new(Gpt2, Tuning::All).model, Compute::new(1));
    let weights = model.initial().unwrap();
    let loss = |ids: &[u32], targets: &[u32]| {
        model.loss(&weights, Input::Tokens { ids, length: ids.len() }, targets, compute)
    };
    refused(loss(&[600], &[1]), "token 600 is beyond");
    refused(loss(&[1], &[600]), "target 600 is beyond");
    refused(loss(&[1, 2], &[1]), "needs 2");
    refused(loss(&[IGNORE, 2], &[IGNORE, 1]), "pad on the right");
    refused(loss(&[1; 65], &[1; 65]), "the model's 64");
    assert_eq!(loss(&[1, 2], &[IGNORE; 2]).unwrap().count, 0);
    refused(
        model.logits(&weights, Input::Images { pixels: &[0.0; 3], height: 1, width: 1 }, compute),
        "reads text",
    );
    refused(model.peft(&weights, "base", None), "this model has none");
    let how = Generation { tokens: 60, temperature: 0.0, seed: 0, stop: Vec::new() };
    refused(model.generate(&weights, &[1; 5], &how, compute), "ask for at most 59");
    refused(model.generate(&weights, &[], &how, compute), "no tokens");
    refused(model.generate(&weights[..3], &[1], &how, compute), "got 3 weights");
    refused(model.generate(&vec![f32::NAN; model.size()], &[1], &how, compute), "not finite");
}

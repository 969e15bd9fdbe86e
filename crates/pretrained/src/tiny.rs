//! Tiny random models for tests.

use crate::{Base, Config, Family, Model, Options, Parameter, Task, Tuning, export::peft};
use hcddl_domain::rng::Stream;
use serde_json::{Value, json};
use std::path::Path;
use std::{fs, io};

/// Writes config.json and model.safetensors of a model with 64 positions, or for images of 32 x 32 pixels.
///
/// # Errors
/// The folder cannot be written.
pub fn write_tiny(folder: &Path, family: Family, vocabulary: usize) -> io::Result<()> {
    let path = folder.join("config.json");
    fs::create_dir_all(folder)?;
    fs::write(&path, format!("{:#}\n", config(family, vocabulary)))?;
    let options = Options { task: Task::Classify { classes: 2 }, tuning: Tuning::All, seed: 0 };
    let model = Config::read(&path)
        .and_then(|config| Model::new(Base::without_weights(config), options))
        .map_err(io::Error::other)?;
    let stored = model.survey.tensors.iter().filter(|tensor| model.role(&tensor.name).is_stored());
    let tensors: Vec<_> = stored.map(|tensor| (tensor.clone(), random(tensor))).collect();
    fs::write(folder.join("model.safetensors"), peft::serialize(&tensors).map_err(io::Error::other)?)
}

fn config(family: Family, vocabulary: usize) -> Value {
    match family {
        Family::Llama => json!({
            "model_type": "llama", "vocab_size": vocabulary, "max_position_embeddings": 64, "hidden_size": 32,
            "intermediate_size": 48, "num_hidden_layers": 2, "num_attention_heads": 4, "num_key_value_heads": 2,
            "tie_word_embeddings": true, "eos_token_id": 0,
        }),
        Family::Gpt2 => json!({
            "model_type": "gpt2", "vocab_size": vocabulary, "n_positions": 64, "n_embd": 32, "n_layer": 2, "n_head": 4,
            "bos_token_id": 0, "eos_token_id": 0,
        }),
        Family::Bert => json!({
            "model_type": "bert", "vocab_size": vocabulary, "max_position_embeddings": 64, "hidden_size": 32,
            "intermediate_size": 48, "num_hidden_layers": 2, "num_attention_heads": 4,
        }),
        Family::ResNet => json!({
            "architecture": "resnet18", "model_args": {"layers": [1, 1, 1, 1], "channels": [8, 8, 16, 32]},
            "pretrained_cfg": {"input_size": [3, 32, 32], "mean": [0.5, 0.5, 0.5], "std": [0.25, 0.25, 0.25]},
        }),
    }
}

fn random(Parameter { name, shape }: &Parameter) -> Vec<f32> {
    let (mut stream, len) = (Stream::new(0, name, 0, 0), shape.iter().product::<usize>());
    let (centre, spread) = match shape[..] {
        [_] if name.ends_with("weight") || name.ends_with("var") => (1.0, 0.2),
        [_] => (0.0, 0.1),
        _ => (0.0, (3.0 / (len / shape[0]) as f64).sqrt()),
    };
    (0..len).map(|_| (centre + spread * (2.0 * stream.uniform() - 1.0)) as f32).collect()
}

//! Which files make up a model, and whether they are whole.

use super::{HubError, Snapshot};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;

pub const CONFIG: &str = "config.json";
pub const WEIGHTS: &str = "model.safetensors";
pub const INDEX: &str = "model.safetensors.index.json";
/// Taken where a model has them.
pub const OPTIONAL: [&str; 7] = [
    "generation_config.json",
    "preprocessor_config.json",
    "tokenizer.json",
    "tokenizer_config.json",
    "special_tokens_map.json",
    "chat_template.jinja",
    "chat_template.json",
];
/// Only exports need them, so a model that was cached without them still opens offline.
const FOR_EXPORTS: [&str; 4] =
    ["tokenizer.model", "spiece.model", "sentencepiece.bpe.model", "added_tokens.json"];
/// The limit that the safetensors format sets.
const HEADER_BYTES_MAX: u64 = 100_000_000;

/// Selects a model's files from those `listed`, and has `obtain` provide each in `folder`.
pub fn collect(
    name: &str,
    folder: &Path,
    listed: &BTreeSet<String>,
    obtain: &mut dyn FnMut(&str) -> Result<(), HubError>,
) -> Result<Snapshot, HubError> {
    require(name, listed, CONFIG)?;
    let sharded = !listed.contains(WEIGHTS);
    if sharded && !listed.contains(INDEX) {
        return Err(no_weights(name, listed));
    }
    let optional = OPTIONAL.into_iter().filter(|file| listed.contains(*file));
    // Early BERT models have only their vocabulary.
    let words = Some("vocab.txt").filter(|file| listed.contains(*file) && !listed.contains("tokenizer.json"));
    let mut small: Vec<&str> =
        [CONFIG].into_iter().chain(optional).chain(words).chain(sharded.then_some(INDEX)).collect();
    small.iter().try_for_each(|file| obtain(file))?;
    small.extend(FOR_EXPORTS.into_iter().filter(|file| listed.contains(*file) && obtain(file).is_ok()));
    let shards = if sharded { shards(&folder.join(INDEX))? } else { [WEIGHTS.to_owned()].into() };
    shards.iter().try_for_each(|file| require(name, listed, file))?;
    shards.iter().try_for_each(|file| obtain(file))?;
    let weights: Vec<_> = shards.iter().map(|file| folder.join(file)).collect();
    let files = small.iter().map(|file| folder.join(file)).chain(weights.clone()).collect();
    Ok(Snapshot { folder: folder.to_owned(), commit: None, weights, files })
}

/// The model in a folder.
pub fn inspect(folder: &Path) -> Result<Snapshot, HubError> {
    collect(&folder.to_string_lossy(), folder, &list(folder)?, &mut |file| check(&folder.join(file)))
}

pub fn list(folder: &Path) -> Result<BTreeSet<String>, HubError> {
    let entries = folder.read_dir().map_err(HubError::unreadable(folder))?.flatten();
    Ok(entries
        .filter(|entry| entry.path().is_file())
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect())
}

pub fn require(name: &str, listed: &BTreeSet<String>, file: &str) -> Result<(), HubError> {
    if listed.contains(file) {
        Ok(())
    } else {
        Err(HubError::Incomplete { name: name.to_owned(), file: file.to_owned() })
    }
}

fn no_weights(name: &str, listed: &BTreeSet<String>) -> HubError {
    let is_pickle = |file: &&String| {
        file.starts_with("pytorch_model") || ["model.pt", "model.pth"].contains(&file.as_str())
    };
    match listed.iter().find(is_pickle) {
        Some(file) => HubError::Pickle { name: name.to_owned(), file: file.clone() },
        None => HubError::Incomplete { name: name.to_owned(), file: WEIGHTS.to_owned() },
    }
}

fn shards(index: &Path) -> Result<BTreeSet<String>, HubError> {
    let content: Value = read_json(index)?;
    let map = content["weight_map"].as_object().filter(|map| !map.is_empty());
    let shard = |file: &Value| match file.as_str() {
        // The name becomes a path in the cache.
        Some(file) if file.ends_with(".safetensors") && !file.contains(['/', '\\']) => Ok(file.to_owned()),
        _ => {
            Err(HubError::damaged(index, format!("names {file}, which is not a safetensors file beside it")))
        }
    };
    map.ok_or_else(|| HubError::damaged(index, "has no `weight_map`"))?.values().map(shard).collect()
}

fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<T, HubError> {
    let bytes = std::fs::read(path).map_err(HubError::unreadable(path))?;
    let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
    serde_json::from_slice(text).map_err(|error| {
        HubError::damaged(
            path,
            format!("{}: {error}", if error.is_eof() { "is truncated" } else { "is not valid JSON" }),
        )
    })
}

/// Finds a truncated file without reading its tensors.
pub fn check(path: &Path) -> Result<(), HubError> {
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("safetensors") => check_weights(path),
        Some("json") => read_json::<serde::de::IgnoredAny>(path).map(drop),
        _ => path.metadata().map(drop).map_err(HubError::unreadable(path)),
    }
}

fn check_weights(path: &Path) -> Result<(), HubError> {
    let mut file = std::fs::File::open(path).map_err(HubError::unreadable(path))?;
    let length = crate::transfer::length(path);
    let in_header =
        |_| HubError::damaged(path, format!("is truncated: it ends in its header, after {length} bytes"));
    let foreign = || HubError::damaged(path, "is not a safetensors file");
    let mut prefix = [0; 8];
    file.read_exact(&mut prefix).map_err(in_header)?;
    if &prefix == b"version " {
        return Err(HubError::damaged(
            path,
            "is a Git LFS pointer, which `git lfs pull` replaces with the weights",
        ));
    }
    let header_bytes =
        Some(u64::from_le_bytes(prefix)).filter(|bytes| *bytes <= HEADER_BYTES_MAX).ok_or_else(foreign)?;
    let mut header = vec![0; header_bytes as usize];
    file.read_exact(&mut header).map_err(in_header)?;
    let Ok(Value::Object(tensors)) = serde_json::from_slice(&header) else { return Err(foreign()) };
    let data_bytes =
        tensors.values().filter_map(|tensor| tensor["data_offsets"][1].as_u64()).max().unwrap_or(0);
    let expected = data_bytes.saturating_add(8 + header_bytes);
    if length == expected {
        return Ok(());
    }
    let state = if length < expected { "truncated" } else { "too long" };
    Err(HubError::damaged(path, format!("is {state}: it has {length} bytes instead of {expected}")))
}

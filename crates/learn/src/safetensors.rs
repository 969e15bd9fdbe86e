//! The flat vector as named tensors in a safetensors file, which Python's `safetensors` reads too.

use crate::Learner;
use safetensors::{Dtype, SafeTensors, tensor::TensorView};
use std::io::Read;
use std::path::Path;

/// Names and shapes of the tensors in flat order, as [`super::Learner::tensors`] gives them.
pub type Tensors = [(String, Vec<usize>)];

fn len(tensors: &Tensors) -> usize {
    tensors.iter().map(|(_, shape)| shape.iter().product::<usize>()).sum()
}

/// The bytes of a file.
///
/// # Errors
/// When there are more or fewer values than the tensors hold.
pub fn to_bytes(tensors: &Tensors, values: &[f32]) -> Result<Vec<u8>, String> {
    serialize(tensors, values, None)
}

fn serialize(tensors: &Tensors, values: &[f32], description: Option<String>) -> Result<Vec<u8>, String> {
    if values.len() != len(tensors) {
        return Err(format!("{} values for tensors of {}", values.len(), len(tensors)));
    }
    let bytes: Vec<u8> = values.iter().flat_map(|v| v.to_le_bytes()).collect();
    let mut rest = bytes.as_slice();
    let mut views = Vec::with_capacity(tensors.len());
    for (name, shape) in tensors {
        let (own, after) = rest.split_at(4 * shape.iter().product::<usize>());
        rest = after;
        let view = TensorView::new(Dtype::F32, shape.clone(), own).map_err(|e| e.to_string())?;
        views.push((name.as_str(), view));
    }
    let metadata = description.map(|json| [(crate::description::KEY.to_owned(), json)].into());
    safetensors::serialize(views, metadata).map_err(|e| e.to_string())
}

/// In front of the tensors of the copy that never trains on held-out rows, where a model is refitted.
pub(crate) const SCORED_PREFIX: &str = "scored.";

/// The tensors of a refitted model: the scored copy, then the one that predicts.
pub(crate) fn with_scored_copy(tensors: &Tensors) -> Vec<(String, Vec<usize>)> {
    let scored = tensors.iter().map(|(name, shape)| (format!("{SCORED_PREFIX}{name}"), shape.clone()));
    scored.chain(tensors.iter().cloned()).collect()
}

/// The values in a file's bytes, in the flat order of `tensors`.
///
/// # Errors
/// Bytes that are not such a file; a tensor that is missing, of another shape or not f32.
pub fn from_bytes(bytes: &[u8], tensors: &Tensors) -> Result<Vec<f32>, String> {
    let file = SafeTensors::deserialize(bytes).map_err(|e| format!("not a safetensors file: {e}"))?;
    // PyTorch counts batches beside the running statistics: whole numbers are no parameters.
    let is_float = |name: &&str| file.tensor(name).is_ok_and(|tensor| tensor.dtype() == Dtype::F32);
    let others = file.names().into_iter().filter(|name| !tensors.iter().any(|(own, _)| own == name));
    let others = others.filter(is_float);
    let others: Vec<&str> = others.collect();
    let mut values = Vec::with_capacity(len(tensors));
    for (name, shape) in tensors {
        let Ok(tensor) = file.tensor(name) else {
            return Err(format!("no tensor `{name}`; it holds {}", file.names().join(", ")));
        };
        if tensor.shape() != shape || tensor.dtype() != Dtype::F32 {
            let (found, dtype) = (tensor.shape(), tensor.dtype());
            return Err(format!("tensor `{name}` is {dtype:?} {found:?}, the model needs F32 {shape:?}"));
        }
        let words = tensor.data().chunks_exact(4);
        values.extend(words.map(|w| f32::from_le_bytes([w[0], w[1], w[2], w[3]])));
    }
    if !others.is_empty() {
        return Err(format!("it was saved from another network: the model has no {}", others.join(", ")));
    }
    Ok(values)
}

/// Writes a file.
///
/// # Errors
/// As [`to_bytes`], or the file cannot be written.
pub fn save(path: &Path, tensors: &Tensors, values: &[f32]) -> std::io::Result<()> {
    let bytes = to_bytes(tensors, values).map_err(std::io::Error::other)?;
    hcddl_files::atomic::replace(path, &bytes).map_err(|error| {
        std::io::Error::new(error.kind(), format!("`{}` cannot be written: {error}", path.display()))
    })
}

/// Reads a file.
///
/// # Errors
/// As [`from_bytes`], or the file cannot be read.
pub fn load(path: &Path, tensors: &Tensors) -> Result<Vec<f32>, String> {
    let bytes = std::fs::read(path).map_err(|e| format!("`{}` cannot be read: {e}", path.display()))?;
    from_bytes(&bytes, tensors).map_err(|message| format!("`{}`: {message}", path.display()))
}

/// The bytes of a file with a learner's whole model: these trainable values, its frozen weights and its description.
///
/// # Errors
/// As [`to_bytes`].
pub fn model_to_bytes(learner: &dyn Learner, values: &[f32]) -> Result<Vec<u8>, String> {
    let description = learner.capabilities().description.and_then(|it| serde_json::to_string(it).ok());
    // A header may have 100 MB, and escaping can double the text. The weights must be saved in any case.
    let description = description.filter(|json| json.len() < 45_000_000);
    match learner.capabilities().frozen.and_then(|frozen| Some((frozen, frozen.whole(values)?))) {
        Some((frozen, whole)) => serialize(frozen.whole_tensors(), &whole, description),
        None => serialize(&learner.tensors(), values, description),
    }
}

/// The metadata key of the epsilons of the run that trained a model.
#[doc(hidden)]
pub const PRIVACY: &str = "privacy";

/// The metadata key of the probability from which a model predicts the second of two classes.
#[doc(hidden)]
pub const THRESHOLD: &str = "decision_threshold";

/// The metadata key of the site that a model of a log was delivered to.
#[doc(hidden)]
pub const SITE: &str = "site";

/// The metadata key of a model's description.
#[doc(hidden)]
pub const DESCRIPTION: &str = crate::description::KEY;

/// What peft puts before the name of each tensor.
#[doc(hidden)]
pub const PEFT_PREFIX: &str = "base_model.model.";

/// The header of a file, without reading its tensors; `None` if it is missing or damaged.
#[doc(hidden)]
#[must_use]
pub fn header(path: &Path) -> Option<serde_json::Value> {
    /// The limit of the format.
    const BYTES_MAX: u64 = 100_000_000;
    let (mut file, mut len, mut header) = (std::fs::File::open(path).ok()?, [0; 8], Vec::new());
    file.read_exact(&mut len).ok()?;
    file.take(u64::from_le_bytes(len).min(BYTES_MAX)).read_to_end(&mut header).ok()?;
    serde_json::from_slice(&header).ok()
}

/// An entry of a file's metadata.
#[doc(hidden)]
#[must_use]
pub fn metadata(bytes: &[u8], key: &str) -> Option<String> {
    SafeTensors::read_metadata(bytes).ok()?.1.metadata().as_ref()?.get(key).cloned()
}

/// A file with one more entry in its metadata; `None` if it is damaged. The header is edited as text, because the library
/// writes several entries in a random order.
#[doc(hidden)]
#[must_use]
pub fn with_metadata(bytes: &[u8], key: &str, text: &str) -> Option<Vec<u8>> {
    let (len, _) = SafeTensors::read_metadata(bytes).ok()?;
    let (header, tensors) = bytes[size_of::<u64>()..].split_at(len);
    let mut header: serde_json::Value = serde_json::from_slice(header).ok()?;
    header["__metadata__"][key] = text.into();
    let mut header = header.to_string().into_bytes();
    header.resize(header.len().next_multiple_of(8), b' ');
    Some([&(header.len() as u64).to_le_bytes()[..], &header, tensors].concat())
}

/// The trainable values in a file with a learner's whole model.
///
/// # Errors
/// As [`load`].
pub fn load_trainable(path: &Path, learner: &dyn Learner) -> Result<Vec<f32>, String> {
    match learner.capabilities().frozen {
        Some(frozen) => load(path, frozen.whole_tensors()).map(|whole| frozen.trainable(&whole)),
        None => load(path, &learner.tensors()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn tensors() -> Vec<(String, Vec<usize>)> {
        vec![("b.weight".to_owned(), vec![2, 3]), ("a.bias".to_owned(), vec![3])]
    }

    #[test]
    fn what_was_saved_is_loaded_in_flat_order() {
        let values: Vec<f32> = (0..9).map(|i| i as f32 * 0.5).collect();
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("model.safetensors");
        save(&path, &tensors(), &values).unwrap();
        assert_eq!(load(&path, &tensors()), Ok(values));
    }

    #[test]
    fn another_model_is_refused_by_name() {
        let bytes = to_bytes(&tensors(), &[0.0; 9]).unwrap();
        let mut other = tensors();
        other[1].1 = vec![4];
        assert!(from_bytes(&bytes, &other).unwrap_err().contains("`a.bias` is F32 [3]"));
        other[1].0 = "c".to_owned();
        assert!(from_bytes(&bytes, &other).unwrap_err().contains("no tensor `c`"));
        assert!(to_bytes(&tensors(), &[0.0; 8]).is_err());
        assert!(load(Path::new("/nowhere"), &tensors()).unwrap_err().contains("cannot be read"));
    }

    proptest! {
        #[test]
        fn reading_never_panics(cut in 0usize..200, noise in prop::collection::vec((0usize..200, any::<u8>()), 0..5)) {
            let mut bytes = to_bytes(&tensors(), &[1.0; 9]).unwrap();
            for (at, byte) in noise {
                if let Some(b) = bytes.get_mut(at) {
                    *b = byte;
                }
            }
            bytes.truncate(bytes.len().saturating_sub(cut));
            let _ = from_bytes(&bytes, &tensors());
        }
    }
}

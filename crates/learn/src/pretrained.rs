//! `training.init_from`: the tensors of a file that fit a model, and a report of those that do not.

use crate::description::Description;
use crate::initial::{Alignment, Record};
use crate::plan::LearningPlan;
use crate::safetensors::{PEFT_PREFIX, SCORED_PREFIX, Tensors};
use crate::tables::LearnError;
use half::{bf16, f16};
use hcddl_domain::OptionError;
use safetensors::tensor::TensorView;
use safetensors::{Dtype, SafeTensors};
use std::collections::BTreeMap;
use std::path::Path;

/// Loaded tensors by name.
#[derive(Debug, Default)]
pub(crate) struct Pretrained {
    pub values: BTreeMap<String, Vec<f32>>,
    /// What was and was not loaded, unless the file and the model match.
    pub note: Option<String>,
    /// Where the run departs from what the file records.
    pub warnings: Vec<String>,
    /// The file's decision threshold, if it describes its model.
    pub threshold: Option<f64>,
}

impl Pretrained {
    /// As [`Pretrained::load`], with inputs and classes found by their names if both models are described.
    pub fn continuing(
        plan: &LearningPlan,
        both: Option<(Record, &Description)>,
        tensors: &Tensors,
        behaviour: hcddl_domain::behaviour::Behaviour,
    ) -> Result<Self, LearnError> {
        let path = plan.init_from.as_deref();
        let Some((record, new)) = both else { return Self::load(path, tensors, &Alignment::default()) };
        let differences = record.compare(new, plan).map_err(|error| LearnError::at("init_from", error))?;
        let alignment = Alignment::new(&record.description, new, tensors, behaviour);
        Ok(Self {
            warnings: differences
                .iter()
                .chain(&alignment.warnings)
                .map(|text| format!("the model of `training.init_from` {text}"))
                .collect(),
            threshold: Some(record.threshold(&new.signature.names.classes)),
            ..Self::load(path, tensors, &alignment)?
        })
    }

    /// Loads the tensors that have the name and shape of one of the model's; nothing without a file.
    pub fn load(path: Option<&Path>, tensors: &Tensors, alignment: &Alignment) -> Result<Self, LearnError> {
        let Some(path) = path else { return Ok(Self::default()) };
        let bytes = std::fs::read(path).map_err(|error| unfit(format!(" cannot be read: {error}")));
        bytes.and_then(|bytes| Self::parse(&bytes, tensors, alignment)).map_err(|error| {
            let message = format!("`{}`{}", path.display(), error.message);
            LearnError::at("init_from", OptionError { message, ..error })
        })
    }

    fn parse(bytes: &[u8], tensors: &Tensors, alignment: &Alignment) -> Result<Self, OptionError> {
        let file = SafeTensors::deserialize(bytes)
            .map_err(|error| unfit(format!(": not a safetensors file: {error}")))?;
        let (mut values, mut skipped) = (BTreeMap::new(), Vec::new());
        let (mut has_matrix, mut has_mismatch) = (false, false);
        if let Err(error) = crate::description::description(bytes) {
            return Err(unfit(format!(" {error}")));
        }
        for (name, shape) in tensors {
            let shape = &alignment.stored_shape(name, shape);
            match file
                .tensor(name)
                .or_else(|_| file.tensor(in_module(name)))
                .or_else(|_| file.tensor(name.trim_start_matches(SCORED_PREFIX)))
                .or_else(|_| file.tensor(&format!("{PEFT_PREFIX}{name}")))
            {
                Ok(found) if found.shape() == shape => {
                    values.insert(name.clone(), alignment.apply(name, shape.clone(), widen(name, &found)?));
                    has_matrix |= shape.len() > 1;
                }
                Ok(found) if found.shape().iter().rev().eq(shape) => {
                    let message = format!(
                        ": tensor `{name}` is {:?}, the model needs its transpose {shape:?}",
                        found.shape()
                    );
                    let hint =
                        "built-in linear layers are [inputs, outputs]; PyTorch's are [outputs, inputs]";
                    return Err(OptionError { hint: hint.to_owned(), ..unfit(message) });
                }
                Ok(found) => {
                    skipped.push(format!("{name} ({:?} in the file, {shape:?} in the model)", found.shape()));
                    has_mismatch = true;
                }
                Err(_) => skipped.push(name.clone()),
            }
        }
        let left =
            listed("not loaded", &skipped) + listed("only in the file", &unused(&file, tensors)).as_str();
        // The last bias fits any network with as many outputs, so it proves nothing.
        if values.is_empty() || has_mismatch && !has_matrix {
            return Err(unfit(format!(": no weights fit the model{left}")));
        }
        let loses_scored_copy = unused(&file, tensors).iter().any(|name| name.starts_with(SCORED_PREFIX));
        let leak = if loses_scored_copy {
            "the initial model also trained on its held-out rows (`model.refit`), so this run's scores are too good \
             unless its test rows are newer; "
        } else {
            ""
        };
        let note = (!left.is_empty()).then(|| {
            let names: Vec<String> = values.keys().cloned().collect();
            let (count, total, loaded) = (names.len(), tensors.len(), listed("loaded", &names));
            format!("{leak}`training.init_from` provides {count} of {total} tensors{loaded}{left}")
        });
        Ok(Self { values, note, ..Self::default() })
    }

    /// The flat vector of these tensors: loaded values where there are any, and those of `random` elsewhere.
    pub fn complete(&self, tensors: &Tensors, random: impl FnOnce() -> Vec<f32>) -> Vec<f32> {
        if tensors.iter().all(|(name, _)| self.values.contains_key(name)) {
            return tensors.iter().flat_map(|(name, _)| &self.values[name]).copied().collect();
        }
        let (mut flat, mut start) = (random(), 0);
        for (name, shape) in tensors {
            if let Some(loaded) = self.values.get(name) {
                flat[start..start + loaded.len()].copy_from_slice(loaded);
            }
            start += shape.iter().product::<usize>();
        }
        flat
    }
}

/// The name of a Python model's tensor in its own state dict.
fn in_module(name: &str) -> &str {
    name.strip_prefix("module1.").unwrap_or(name)
}

/// `message` follows the file's name.
fn unfit(message: String) -> OptionError {
    OptionError::new("", message, "a model saved from the same network")
}

/// A clause that lists tensors; empty if there are none.
pub(crate) fn listed(label: &str, names: &[String]) -> String {
    if names.is_empty() { String::new() } else { format!("; {label}: {}", names.join(", ")) }
}

/// The file's tensors that the model lacks, apart from PyTorch's batch counters, which are not parameters.
fn unused(file: &SafeTensors<'_>, tensors: &Tensors) -> Vec<String> {
    let mut names = file.names();
    names.retain(|name| {
        !name.ends_with("num_batches_tracked")
            && tensors.iter().all(|(own, _)| {
                own != name.trim_start_matches(PEFT_PREFIX) && own != name && in_module(own) != *name
            })
    });
    names.sort_unstable();
    names.iter().map(|name| name.escape_debug().to_string()).collect()
}

/// The exact values of a tensor as f32.
fn widen(name: &str, tensor: &TensorView<'_>) -> Result<Vec<f32>, OptionError> {
    let bytes = tensor.data();
    let decode: fn([u8; 2]) -> f32 = match tensor.dtype() {
        Dtype::F32 => return Ok(bytes.as_chunks::<4>().0.iter().copied().map(f32::from_le_bytes).collect()),
        Dtype::F16 => |value| f16::from_le_bytes(value).to_f32(),
        Dtype::BF16 => |value| bf16::from_le_bytes(value).to_f32(),
        other => {
            return Err(OptionError::new("", format!(": tensor `{name}` is {other:?}"), "F32, F16, BF16"));
        }
    };
    Ok(bytes.as_chunks::<2>().0.iter().copied().map(decode).collect())
}

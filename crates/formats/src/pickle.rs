//! The Python version of CIFAR, which torchvision downloads: pickled dictionaries with a NumPy array and lists of labels.
//!
//! Nothing in a pickle is executed. The parser drops each constructor and keeps the state that it would have been given.

use hcddl_data::dataset::readers::{CIFAR_PIXELS as PIXELS, CifarImages as Images, open, wrong};
use hcddl_domain::OptionError;
use serde_pickle::{DeOptions, Error, ErrorCode, HashableValue, Value};
use std::path::Path;

const ALLOWED: &str = "a batch of CIFAR's Python version";

/// `growth` is the memory that its values take, as a multiple of the file's size.
pub(super) fn parse(
    path: &Path,
    options: DeOptions,
    growth: u64,
    allowed: &str,
) -> Result<Value, OptionError> {
    let bytes = path.metadata().map_or(0, |file| file.len());
    hcddl_data::memory::ensure(bytes.saturating_mul(growth), &format!("`{}`", path.display()))?;
    serde_pickle::value_from_reader(open(path)?, options.replace_unresolved_globals()).map_err(|error| {
        let message = match error {
            Error::Eval(ErrorCode::EOFWhileParsing, _) => "is truncated".to_owned(),
            // The parser also says this of a nested container that is used twice.
            Error::Syntax(ErrorCode::Recursive) => {
                "uses one list or dictionary in several places; save a `copy.deepcopy` of each entry"
                    .to_owned()
            }
            error => format!("is not a pickle: {}", hcddl_domain::text::in_cell(&error.to_string(), 100)),
        };
        wrong(path, &message, allowed)
    })
}

/// Appends a batch, whose labels are stored under `key`.
pub(super) fn read(path: &Path, key: &str, classes: u8, to: &mut Images) -> Result<(), OptionError> {
    let invalid = |message: String| wrong(path, &message, ALLOWED);
    let batch = parse(path, DeOptions::new(), 2, ALLOWED)?;
    let Some(Value::List(labels)) = entry(&batch, key) else {
        return Err(invalid(format!("has no list `{key}`")));
    };
    if labels.is_empty() {
        return Err(wrong(path, "holds no images", "1 or more"));
    }
    let count = labels.len();
    let (pixels, column_major) =
        entry(&batch, "data").and_then(|data| array(data, count)).ok_or_else(|| {
            invalid(format!("has {count} labels, but `data` is not a uint8 array of {count} x {PIXELS}"))
        })?;
    for (image, label) in labels.iter().enumerate() {
        let class = if let Value::I64(label) = label { u8::try_from(*label).ok() } else { None };
        let class = class.filter(|class| *class < classes).ok_or_else(|| {
            wrong(
                path,
                &format!("has the label {label} for image {image}"),
                format!("labels from 0 to {}", classes - 1),
            )
        })?;
        to.1.push(class.into());
    }
    if column_major {
        to.0.extend((0..pixels.len()).map(|at| pixels[at % PIXELS * count + at / PIXELS]));
    } else {
        to.0.extend(pixels);
    }
    Ok(())
}

/// Python 2 wrote the keys as bytes; a copy saved by Python 3 may have text.
fn entry<'a>(batch: &'a Value, key: &str) -> Option<&'a Value> {
    let Value::Dict(batch) = batch else { return None };
    batch.get(&HashableValue::Bytes(key.into())).or_else(|| batch.get(&HashableValue::String(key.into())))
}

/// The bytes of an array of `count` images, and whether they are in Fortran order.
fn array(state: &Value, count: usize) -> Option<(&[u8], bool)> {
    let Value::Tuple(state) = state else { return None };
    let [_version, Value::Tuple(shape), _dtype, Value::Bool(column_major), Value::Bytes(bytes)] = &state[..]
    else {
        return None;
    };
    let fits = *shape == [count, PIXELS].map(|side| Value::I64(side as i64))
        && Some(bytes.len()) == count.checked_mul(PIXELS);
    fits.then_some((bytes, *column_major))
}

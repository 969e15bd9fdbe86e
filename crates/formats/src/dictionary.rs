//! A pickled dictionary of numbers, texts and lists. Nothing in it is executed, and any other object becomes null.

use hcddl_data::dataset::readers::{Entries, wrong};
use hcddl_domain::OptionError;
use serde_json::Value as Json;
use serde_pickle::{DeOptions, HashableValue, Value};
use std::path::Path;

const ALLOWED: &str = "a pickled `dict` with an entry for each client";
/// A client, its fields, and the items of a list.
const DEPTH_MAX: u32 = 3;

pub(super) fn read(path: &Path, count: usize) -> Result<Entries, OptionError> {
    let Value::Dict(entries) =
        crate::pickle::parse(path, DeOptions::new().keep_restore_state(), 20, ALLOWED)?
    else {
        return Err(wrong(path, "holds no plain dictionary", ALLOWED));
    };
    let first = entries.iter().take(count).map(|(name, value)| (key(name), json(value, 1))).collect();
    Ok(Entries { first, total: entries.len() })
}

fn key(key: &HashableValue) -> String {
    match key {
        HashableValue::String(text) => text.clone(),
        HashableValue::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        other => other.to_string(),
    }
}

fn json(value: &Value, depth: u32) -> Json {
    if let Some(number) = numpy_scalar(value) {
        return number.into();
    }
    match value {
        Value::I64(number) => (*number).into(),
        Value::F64(number) => (*number).into(),
        Value::String(text) => text.as_str().into(),
        Value::List(items) | Value::Tuple(items) if depth < DEPTH_MAX => {
            items.iter().map(|item| json(item, depth + 1)).collect()
        }
        Value::Dict(entries) if depth < DEPTH_MAX => {
            entries.iter().map(|(name, value)| (key(name), json(value, depth + 1))).collect()
        }
        _ => Json::Null,
    }
}

/// NumPy pickles a number as its type and its bytes. The parser can lose the type's name, but the bytes tell: an integer of
/// any plausible size would be a subnormal float.
fn numpy_scalar(value: &Value) -> Option<f64> {
    let Value::Tuple(arguments) = value else { return None };
    let [Value::Tuple(_), Value::Bytes(bytes)] = &arguments[..] else { return None };
    if let Ok(bytes) = bytes[..].try_into() {
        let float = f64::from_le_bytes(bytes);
        return Some(if float.is_subnormal() { i64::from_le_bytes(bytes) as f64 } else { float });
    }
    let bytes = bytes[..].try_into().ok()?;
    let float = f32::from_le_bytes(bytes);
    Some(if float > 0.0 && float < 1e-12 { i32::from_le_bytes(bytes).into() } else { float.into() })
}

//! Named values, and their encoding as the vectors that nodes keep and carry beside a model.
//!
//! The first vector holds a description in JSON, four bytes to a float. The second holds all weights and arrays.

use super::{AlgorithmError, Weights};
use hcddl_domain::Params;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use thin_vec::{ThinVec, thin_vec};

/// What an algorithm sends beside a model, or keeps at a client.
pub type Values = BTreeMap<String, Value>;

/// One of [`Values`].
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub enum Value {
    /// Python's `None`.
    Nothing,
    /// True or false.
    Bool(bool),
    /// A whole number.
    Integer(i64),
    /// Any other number.
    Number(f64),
    /// A string.
    Text(String),
    /// A model, or a vector of its shape.
    Weights(Weights),
    /// An array of any other shape.
    Array {
        /// Its dimensions.
        shape: Vec<usize>,
        /// The NumPy type that Python gives it, such as `float32`.
        dtype: String,
        /// In row-major order.
        values: Params,
    },
    /// Several values.
    List(Vec<Value>),
    /// As a list, for Python's keys.
    Tuple(Vec<Value>),
    /// Keys and values, in their order.
    Map(Vec<(Value, Value)>),
}

impl Value {
    /// If it is a number of any kind.
    #[must_use]
    pub fn number(&self) -> Option<f64> {
        match *self {
            Self::Bool(value) => Some(f64::from(value)),
            Self::Integer(value) => Some(value as f64),
            Self::Number(value) => Some(value),
            _ => None,
        }
    }

    /// If it is weights.
    #[must_use]
    pub fn weights(&self) -> Option<&Weights> {
        if let Self::Weights(weights) = self { Some(weights) } else { None }
    }

    fn describe<'a>(&'a self, data: &mut Vec<&'a Params>) -> Json {
        match self {
            Self::Nothing => Json::Null,
            Self::Bool(value) => json!(value),
            Self::Integer(value) => json!(value),
            // Its bits, so that it is exact and its size does not depend on it.
            Self::Number(value) => json!({"f": format!("{:016x}", value.to_bits())}),
            Self::Text(text) => json!(text),
            // Python, too, has a number in the place of weights without a shape.
            Self::Weights(Weights { constant: Some(0.0), .. }) => json!(0),
            Self::Weights(Weights { constant: Some(value), .. }) => {
                Self::from(*value).describe(&mut Vec::new())
            }
            Self::Weights(Weights { values, statistics, .. }) => {
                data.extend(std::iter::once(values).chain(statistics));
                json!({"w": [values.len(), statistics.as_ref().map_or(0, Params::len)]})
            }
            Self::Array { shape, dtype, values } => {
                data.push(values);
                json!({"a": [shape, dtype]})
            }
            Self::List(items) => items.iter().map(|item| item.describe(data)).collect(),
            Self::Tuple(items) => json!({"t": Json::from_iter(items.iter().map(|item| item.describe(data)))}),
            Self::Map(pairs) => {
                json!({"m": Json::from_iter(pairs.iter().map(|(key, value)| vec![key.describe(data), value.describe(data)]))})
            }
        }
    }
}

macro_rules! value_from {
    ($($kind:ty => $variant:ident),*) => {
        $(impl From<$kind> for Value {
            fn from(value: $kind) -> Self {
                Self::$variant(value.into())
            }
        })*
    };
}

value_from!(bool => Bool, i64 => Integer, f32 => Number, f64 => Number, String => Text, &str => Text, Weights => Weights);

/// Reads and writes [`Values`] by type.
pub trait ValuesExt {
    /// The weights with this name. A number counts as [constant](Weights::constant) weights.
    ///
    /// # Errors
    /// If there are none. Use `unwrap_or_default()` for a state that starts at zero.
    fn weights(&self, name: &str) -> Result<Weights, AlgorithmError>;
    /// The number with this name.
    ///
    /// # Errors
    /// If there is none.
    fn number(&self, name: &str) -> Result<f64, AlgorithmError>;
    /// Adds or replaces a value.
    fn set(&mut self, name: &str, value: impl Into<Value>);
}

impl ValuesExt for Values {
    fn weights(&self, name: &str) -> Result<Weights, AlgorithmError> {
        match self.get(name).and_then(Value::weights) {
            Some(weights) => Ok(weights.clone()),
            None => self.number(name).map(|value| Weights::constant(value as f32)),
        }
    }

    fn number(&self, name: &str) -> Result<f64, AlgorithmError> {
        let missing = || AlgorithmError::MissingValue {
            name: name.to_owned(),
            present: self.keys().cloned().collect(),
        };
        self.get(name).and_then(Value::number).ok_or_else(missing)
    }

    fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.insert(name.to_owned(), value.into());
    }
}

struct Reader<'a> {
    data: Option<&'a Params>,
    at: usize,
}

impl Reader<'_> {
    fn take(&mut self, len: usize) -> Option<Params> {
        let data = self.data?;
        let range = self.at..self.at.checked_add(len).filter(|end| *end <= data.len())?;
        self.at = range.end;
        Some(data.part(&range))
    }

    fn items(&mut self, list: &Json) -> Option<Vec<Value>> {
        list.as_array()?.iter().map(|item| self.value(item)).collect()
    }

    fn value(&mut self, description: &Json) -> Option<Value> {
        let size = |size: &Json| usize::try_from(size.as_u64()?).ok();
        let (kind, inner) = match description {
            Json::Null => return Some(Value::Nothing),
            Json::Bool(value) => return Some(Value::Bool(*value)),
            Json::Number(value) => return value.as_i64().map(Value::Integer),
            Json::String(text) => return Some(Value::Text(text.clone())),
            Json::Array(_) => return self.items(description).map(Value::List),
            Json::Object(tagged) => tagged.iter().next()?,
        };
        Some(match kind.as_str() {
            "f" => Value::Number(f64::from_bits(u64::from_str_radix(inner.as_str()?, 16).ok()?)),
            "w" => {
                let values = self.take(size(&inner[0])?)?;
                let statistics = Some(self.take(size(&inner[1])?)?).filter(|all| !all.is_empty());
                Value::Weights(Weights { values, statistics, constant: None })
            }
            "a" => {
                let shape: Vec<usize> = inner[0].as_array()?.iter().map(size).collect::<Option<_>>()?;
                let values = self.take(shape.iter().try_fold(1usize, |len, size| len.checked_mul(*size))?)?;
                Value::Array { shape, dtype: inner[1].as_str()?.to_owned(), values }
            }
            "t" => Value::Tuple(self.items(inner)?),
            "m" => {
                let pairs =
                    inner.as_array()?.iter().map(|pair| Some((self.value(&pair[0])?, self.value(&pair[1])?)));
                Value::Map(pairs.collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }
}

pub(crate) fn encode(values: &Values) -> ThinVec<Params> {
    if values.is_empty() {
        return ThinVec::new();
    }
    let mut data = Vec::new();
    let description: Json =
        values.iter().map(|(name, value)| (name.clone(), value.describe(&mut data))).collect();
    // Only this byte of UTF-8 could make a float that is not finite.
    let mut text = description.to_string().replace('\x7f', "\\u007f").into_bytes();
    text.resize(text.len().next_multiple_of(4), b' ');
    let head = Params::new(text.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect());
    match data[..] {
        [] => thin_vec![head],
        [only] => thin_vec![head, only.clone()],
        _ => thin_vec![
            head,
            Params::new(Vec::from_iter(data.iter().filter_map(|part| part.values())).concat())
        ],
    }
}

/// `None` for vectors that `encode` has not made.
pub(crate) fn decode(vectors: &[Params]) -> Option<Values> {
    let Some(head) = vectors.first() else { return Some(Values::new()) };
    let text: Vec<u8> = head.values()?.iter().flat_map(|word| word.to_le_bytes()).collect();
    let description: BTreeMap<String, Json> = serde_json::from_slice(&text).ok()?;
    let mut reader = Reader { data: vectors.get(1).filter(|data| data.values().is_some()), at: 0 };
    description.into_iter().map(|(name, value)| Some((name, reader.value(&value)?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_come_back_whole_or_not_at_all() {
        let model = Value::Weights(Weights::new(vec![1.0, 2.0], Some(vec![3.0])));
        let array =
            Value::Array { shape: vec![1, 2], dtype: "int64".into(), values: Params::new(vec![4.0, 5.0]) };
        let key = Value::Tuple(vec![Value::Integer(-1), Value::Text("é\x7f".repeat(4))]);
        let list = Value::List(vec![array, Value::Number(f64::INFINITY), Value::Nothing, Value::Bool(true)]);
        let values = Values::from([("z".into(), Value::Map(vec![(key, model)])), ("a".into(), list)]);
        let mut vectors = encode(&values);
        assert!(vectors[0].largest().is_finite());
        assert_eq!(decode(&vectors), Some(values));
        vectors[1] = vectors[1].part(&(0..4));
        assert_eq!((decode(&vectors), decode(&vectors[..1]), decode(&vectors[1..])), (None, None, None));
    }
}

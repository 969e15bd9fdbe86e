//! Checked access to the keys of a config.json. A nested key is written with dots.

use crate::Error;
use hcddl_kernels::activation::Activation;
use serde_json::Value;
use std::path::Path;

/// Bounds that no real model reaches. They keep a damaged file from causing an overflow or an endless loop.
const SIZE_MAX: usize = 1 << 24;
pub(crate) const COUNT_MAX: usize = 1024;

pub(crate) struct Fields<'a> {
    path: &'a Path,
    pub root: Value,
}

impl<'a> Fields<'a> {
    pub fn open(path: &'a Path) -> Result<Self, Error> {
        Self::parse(&std::fs::read_to_string(path).map_err(|error| Error::unreadable(path, &error))?, path)
    }

    pub fn parse(text: &str, path: &'a Path) -> Result<Self, Error> {
        match serde_json::from_str(text.trim_start_matches('\u{feff}')) {
            Ok(root) => Ok(Self { path, root }),
            Err(error) => {
                Err(Error::file(path, format!("invalid JSON ({error}); correct it, or download it again")))
            }
        }
    }

    /// Null counts as absent.
    pub fn get(&self, key: &str) -> Option<&Value> {
        key.split('.').try_fold(&self.root, |value, key| value.get(key)).filter(|value| !value.is_null())
    }

    pub fn refuse(&self, key: &str, supported: &str) -> Error {
        let value = self.get(key).map_or_else(|| "missing".to_owned(), Value::to_string);
        Error::file(self.path, format!("`{key}` is {value}; supported: {supported}"))
    }

    pub fn read<T>(
        &self,
        key: &str,
        default: Option<T>,
        supported: &str,
        convert: impl Fn(&Value) -> Option<T>,
    ) -> Result<T, Error> {
        self.get(key).map_or(default, convert).ok_or_else(|| self.refuse(key, supported))
    }

    /// A dimension of a tensor.
    pub fn size(&self, key: &str, default: Option<usize>) -> Result<usize, Error> {
        self.read(key, default, &format!("an integer from 1 to {SIZE_MAX}"), |value| integer(value, SIZE_MAX))
    }

    /// A number of layers or heads.
    pub fn count(&self, key: &str, default: Option<usize>) -> Result<usize, Error> {
        self.read(key, default, &format!("an integer from 1 to {COUNT_MAX}"), |value| {
            integer(value, COUNT_MAX)
        })
    }

    pub fn divisor(&self, key: &str, default: Option<usize>, of: usize) -> Result<usize, Error> {
        let count = self.count(key, default)?;
        if of.is_multiple_of(count) {
            Ok(count)
        } else {
            Err(self.refuse(key, &format!("a divisor of {of}")))
        }
    }

    pub fn positive(&self, key: &str, default: Option<f64>) -> Result<f64, Error> {
        self.read(key, default, "a positive number", |value| value.as_f64().filter(|number| *number > 0.0))
    }

    pub fn flag(&self, key: &str, default: bool) -> Result<bool, Error> {
        self.read(key, Some(default), "true or false", Value::as_bool)
    }

    /// One token or a list of them. Some files write -1 for none.
    pub fn tokens(&self, key: &str) -> Result<Vec<u32>, Error> {
        self.read(key, Some(Vec::new()), "a token id or a list of them", |value| {
            let all = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            all.iter().filter(|id| **id != -1).map(|id| u32::try_from(id.as_u64()?).ok()).collect()
        })
    }

    pub fn activation(&self, key: &str, default: Activation) -> Result<Activation, Error> {
        let supported = "gelu, gelu_new, gelu_pytorch_tanh, relu, silu";
        self.read(key, Some(default), supported, |value| match value.as_str()? {
            "gelu" => Some(Activation::Gelu),
            "gelu_new" | "gelu_pytorch_tanh" => Some(Activation::GeluTanh),
            "relu" => Some(Activation::Relu),
            "silu" => Some(Activation::Silu),
            _ => None,
        })
    }

    /// Refuses an option of which only the default is implemented.
    pub fn only(&self, key: &str, default: impl Into<Value>) -> Result<(), Error> {
        let default = default.into();
        let is_default =
            |value: &Value| *value == default || (value.is_number() && value.as_f64() == default.as_f64());
        if self.get(key).is_none_or(is_default) {
            Ok(())
        } else {
            Err(self.refuse(key, &default.to_string()))
        }
    }
}

pub(crate) fn integer(value: &Value, most: usize) -> Option<usize> {
    usize::try_from(value.as_u64()?).ok().filter(|number| (1..=most).contains(number))
}

pub(crate) fn array<T, const N: usize>(value: &Value, item: impl Fn(&Value) -> Option<T>) -> Option<[T; N]> {
    value.as_array()?.iter().map(item).collect::<Option<Vec<T>>>()?.try_into().ok()
}

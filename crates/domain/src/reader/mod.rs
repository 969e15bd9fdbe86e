//! The one deserialiser of scenarios, component options and checkpoints.
//!
//! serde compiles a type's reading code anew for each deserialiser, and general ones instantiate every form that the type
//! could be read from. This one asks only for the form that the type names, and keeps the rest out of generic code.

mod cursor;
mod deserializer;
mod json;
#[cfg(test)]
mod tests;

use cursor::Cursor;
use serde::Deserialize;
use serde_json::{Error, Value};

/// A value, or the start of one that holds others.
#[derive(Clone, Copy, Debug)]
pub enum Token<'de> {
    Null,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    F32(f32),
    F64(f64),
    Text(&'de str),
    Bytes(&'de [u8]),
    /// So many values follow.
    List(usize),
    /// So many keys follow, each with its value.
    Map(usize),
}

/// Gives the next token of a document.
pub type Tokens<'a, 'de> = &'a mut dyn FnMut() -> Result<Token<'de>, Error>;

/// What is being read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Document {
    /// A list is never taken for a map whose keys are left out.
    Scenario,
    /// A list can stand for a struct's fields in their order.
    Options,
    /// As `Options`, and types take their compact form. Values nest at most this deep.
    Binary { depth_max: usize },
}

/// Why a document is not of the wanted type.
#[derive(Debug, thiserror::Error)]
#[error("{message}{}", if path.is_empty() { String::new() } else { format!(" at `{}`", path.escape_debug()) })]
pub struct ReadError {
    /// As in `faults.events[0].at`; empty for the whole document.
    pub path: String,
    /// serde's message.
    pub message: String,
}

/// Reads one value.
///
/// # Errors
/// The tokens fail, or do not fit `T`.
pub fn read<'de, T: Deserialize<'de>>(tokens: Tokens<'_, 'de>, document: Document) -> Result<T, ReadError> {
    let mut cursor = Cursor::new(tokens, document);
    T::deserialize(&mut cursor).map_err(|error| cursor.located(error))
}

/// Reads a JSON value.
///
/// # Errors
/// It does not fit `T`.
pub fn from_json<'de, T: Deserialize<'de>>(value: &'de Value, document: Document) -> Result<T, ReadError> {
    read(&mut *json::tokens(value), document)
}

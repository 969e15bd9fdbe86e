//! Reads MessagePack with the shared deserialiser. rmp-serde's own compiles to several times as much code.

use super::layout::DEPTH_MAX;
use hcddl_domain::reader::{self, Document, ReadError, Token};
use rmp::Marker;
use rmp::decode::{read_array_len, read_map_len};
use rmpv::ValueRef;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Error;

/// Reads one value, and leaves the rest in `bytes`.
pub(super) fn read<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, ReadError> {
    reader::read(&mut || token(bytes), Document::Binary { depth_max: DEPTH_MAX })
}

fn token<'de>(bytes: &mut &'de [u8]) -> Result<Token<'de>, Error> {
    let token = match bytes.first().copied().map(Marker::from_u8) {
        Some(Marker::FixArray(_) | Marker::Array16 | Marker::Array32) => {
            read_array_len(bytes).ok().map(|len| Token::List(len as usize))
        }
        Some(Marker::FixMap(_) | Marker::Map16 | Marker::Map32) => {
            read_map_len(bytes).ok().map(|len| Token::Map(len as usize))
        }
        _ => rmpv::decode::read_value_ref(bytes).ok().and_then(scalar),
    };
    // A damaged length must not reserve gigabytes.
    let fits = |token: &Token<'_>| !matches!(token, Token::List(len) | Token::Map(len) if *len > bytes.len());
    token.filter(fits).ok_or_else(|| Error::custom("a value is invalid or cut short"))
}

fn scalar(value: ValueRef<'_>) -> Option<Token<'_>> {
    match value {
        ValueRef::Nil => Some(Token::Null),
        ValueRef::Boolean(flag) => Some(Token::Bool(flag)),
        ValueRef::Integer(number) => {
            number.as_u64().map(Token::Unsigned).or(number.as_i64().map(Token::Signed))
        }
        ValueRef::F32(number) => Some(Token::F32(number)),
        ValueRef::F64(number) => Some(Token::F64(number)),
        ValueRef::String(text) => text.into_str().map(Token::Text),
        ValueRef::Binary(bytes) => Some(Token::Bytes(bytes)),
        ValueRef::Array(_) | ValueRef::Map(_) | ValueRef::Ext(..) => None,
    }
}

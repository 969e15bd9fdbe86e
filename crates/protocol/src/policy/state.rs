//! A policy's state in a checkpoint.

use serde::de::{DeserializeOwned, Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
pub use serde_json::Error as TextError;
use std::fmt;

/// Why a policy cannot continue from a stored state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnreadableState(String);

impl UnreadableState {
    /// With the decoder's error.
    pub fn new(cause: impl fmt::Display) -> Self {
        Self(cause.to_string())
    }
}

/// MessagePack with the names of the fields, in which weights are raw blocks.
pub fn to_bytes(state: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(state).expect("a policy's state can be serialised")
}

pub fn from_bytes<T: DeserializeOwned>(state: &[u8]) -> Result<T, UnreadableState> {
    rmp_serde::from_slice(state).map_err(UnreadableState::new)
}

/// One character for each byte. Only a user's wrapper that passes on nothing but the methods for text needs it.
#[must_use]
pub fn to_text(bytes: Vec<u8>) -> String {
    bytes.into_iter().map(char::from).collect()
}

pub fn from_text(
    text: &str,
    load: impl FnOnce(&[u8]) -> Result<(), UnreadableState>,
) -> Result<(), TextError> {
    let bytes = text.chars().map(u8::try_from).collect::<Result<Vec<u8>, _>>().map_err(TextError::custom)?;
    load(&bytes).map_err(TextError::custom)
}

/// Implements the methods of [`Policy`](crate::policy::Policy) that save and load, for a type that implements serde's traits.
///
/// Write `serde_state!();` inside the `impl`. The whole state survives a restart of the server, so forget running jobs on
/// [`PolicyEvent::Start`](crate::policy::PolicyEvent::Start).
#[macro_export]
macro_rules! serde_state {
    ($($field:ident)?) => {
        fn save_bytes(&self) -> Vec<u8> {
            $crate::policy::state::to_bytes(&self$(.$field)?)
        }
        fn load_bytes(&mut self, state: &[u8]) -> ::std::result::Result<(), $crate::policy::UnreadableState> {
            (*self)$(.$field)? = $crate::policy::state::from_bytes(state)?;
            Ok(())
        }
        fn recall_bytes(&mut self, state: &[u8]) -> ::std::result::Result<(), $crate::policy::UnreadableState> {
            self.load_bytes(state)
        }
        fn save(&self) -> String {
            $crate::policy::state::to_text(self.save_bytes())
        }
        fn load(&mut self, state: &str) -> ::std::result::Result<(), $crate::policy::state::TextError> {
            $crate::policy::state::from_text(state, |bytes| self.load_bytes(bytes))
        }
        fn recall(&mut self, state: &str) -> ::std::result::Result<(), $crate::policy::state::TextError> {
            $crate::policy::state::from_text(state, |bytes| self.recall_bytes(bytes))
        }
    };
}

/// One block of bytes. Checkpoints up to 0.5.0 have a string in its place.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct StoredState(pub Vec<u8>);

impl Serialize for StoredState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if u32::try_from(self.0.len()).is_err() {
            // MessagePack would truncate the length, and the file could never be read.
            return Err(serde::ser::Error::custom("a policy's state of 4 GiB or more cannot be stored"));
        }
        match str::from_utf8(&self.0) {
            Ok(text) => serializer.serialize_str(text),
            Err(_) => serializer.serialize_bytes(&self.0),
        }
    }
}

impl<'de> Deserialize<'de> for StoredState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_byte_buf(BytesOrText).map(Self)
    }
}

struct BytesOrText;

impl<'de> Visitor<'de> for BytesOrText {
    type Value = Vec<u8>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a policy's state")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
        Ok(bytes.to_vec())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Vec<u8>, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut bytes: A) -> Result<Vec<u8>, A::Error> {
        std::iter::from_fn(|| bytes.next_element().transpose()).collect()
    }
}

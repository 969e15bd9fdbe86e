//! Flat parameter vectors.

use super::spare::{self, Values};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A flat f32 vector in the model's documented order: parameters, a gradient, a delta or optimiser state.
///
/// Cloning shares the values. In a timing-only run the length is known and the values are absent.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Params {
    len: usize,
    values: Option<Arc<Values>>,
}

impl Params {
    /// Real values.
    #[must_use]
    pub fn new(values: Vec<f32>) -> Self {
        Self { len: values.len(), values: Some(Arc::new(Values::new(values))) }
    }

    /// Memory for so many values, which are arbitrary until they are written: that of long vectors which nobody holds any more, if there
    /// is some.
    #[must_use]
    pub fn room(len: usize) -> Vec<f32> {
        spare::vector(len)
    }

    /// `len` values that nobody computes.
    #[must_use]
    pub fn absent(len: usize) -> Self {
        Self { len, values: None }
    }

    /// Number of f32 elements.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// True when there are no elements.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The values, or `None` in a timing-only run.
    #[must_use]
    pub fn values(&self) -> Option<&[f32]> {
        self.values.as_deref().map(Values::as_slice)
    }

    /// The largest magnitude of its values, which is finite if all of them are; 0 if there are none. They are read for the first one who
    /// asks: in a simulation that is who made them, while they are in a near cache.
    #[must_use]
    pub fn largest(&self) -> f32 {
        self.values.as_deref().map_or(0.0, Values::largest)
    }

    /// Whether both share the very same values, as clones do.
    #[must_use]
    pub fn shares_with(&self, other: &Self) -> bool {
        self.values.as_ref().zip(other.values.as_ref()).is_some_and(|(one, other)| Arc::ptr_eq(one, other))
    }

    /// Takes the values out, copying only when somebody else still holds them.
    #[must_use]
    pub fn into_values(self) -> Option<Vec<f32>> {
        self.values.map(|shared| match Arc::try_unwrap(shared) {
            Ok(values) => values.into_vec(),
            Err(shared) => {
                let mut copy = spare::empty(self.len);
                copy.extend_from_slice(shared.as_slice());
                copy
            }
        })
    }

    /// Zeros as long as this, absent if its values are.
    #[must_use]
    pub fn zeros(&self) -> Self {
        self.values().map_or(Self::absent(self.len), |values| Self::new(vec![0.0; values.len()]))
    }

    /// A part of it.
    ///
    /// # Panics
    /// If it does not reach so far.
    #[must_use]
    pub fn part(&self, range: &Range<usize>) -> Self {
        if *range == (0..self.len) {
            return self.clone();
        }
        self.values().map_or(Self::absent(range.len()), |values| Self::new(values[range.clone()].to_vec()))
    }

    /// The same with another part, which is as long as the range.
    ///
    /// # Panics
    /// If it is not, or this does not reach so far.
    #[must_use]
    pub fn with(&self, range: &Range<usize>, part: &Self) -> Self {
        let (Some(values), Some(part)) = (self.values(), part.values()) else { return self.clone() };
        let mut values = values.to_vec();
        values[range.clone()].copy_from_slice(part);
        Self::new(values)
    }

    /// Bytes as raw little-endian f32.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.len as u64 * 4
    }
}

impl fmt::Debug for Params {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.values() {
            Some(values) if values.len() <= 8 => write!(f, "{values:?}"),
            Some(values) => write!(f, "[{} values, {}]", self.len, super::digest::of_values(values)),
            None => write!(f, "[{} values, absent]", self.len),
        }
    }
}

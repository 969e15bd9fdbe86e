//! Memory of long vectors that nobody holds any more, for those that come over the network. The kernel clears the pages of new memory,
//! which takes longer than to fill them. Nothing is kept where nothing comes, as in a simulation, and no result depends on it.

use hcddl_kernels::{Isa, elementwise};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Shorter vectors are had anew: 4 MiB.
const LEAST: usize = 1 << 20;
/// Values that are kept at most: 128 MiB.
const MOST: usize = 1 << 25;

/// How long vectors are that were asked for last.
static WANTED: AtomicUsize = AtomicUsize::new(usize::MAX);
/// At most one of that length: more would raise the peak of a node that sends as much as it receives.
static KEPT: Mutex<Vec<Vec<f32>>> = Mutex::new(Vec::new());

fn kept() -> MutexGuard<'static, Vec<Vec<f32>>> {
    // Vectors are whole whatever has happened to a thread.
    KEPT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// So many values, which may be anything.
pub(super) fn vector(len: usize) -> Vec<f32> {
    if (LEAST..=MOST).contains(&len) {
        let mut kept = kept();
        if WANTED.swap(len, Ordering::Relaxed) != len {
            kept.clear();
        }
        if let Some(vector) = kept.pop() {
            return vector;
        }
    }
    vec![0.0; len]
}

/// An empty vector with room for so many values. What is kept would otherwise lie idle at a node's peak.
pub(super) fn empty(len: usize) -> Vec<f32> {
    let spare = (len == WANTED.load(Ordering::Relaxed)).then(|| kept().pop()).flatten();
    let mut vector = spare.unwrap_or_else(|| Vec::with_capacity(len));
    vector.clear();
    vector
}

/// Values of a vector, whose memory may be used again.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Values(#[serde(with = "super::raw_block")] Vec<f32>, #[serde(skip)] Largest);

/// The bits of the largest magnitude, inverted; 0 until somebody has asked. It is never stored or sent, so nobody can claim one.
type Largest = AtomicU32;

impl PartialEq for Values {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl Values {
    pub fn new(values: Vec<f32>) -> Self {
        Self(values, Largest::default())
    }

    pub fn largest(&self) -> f32 {
        let mut inverted = self.1.load(Ordering::Relaxed);
        if inverted == 0 {
            inverted = !elementwise::largest(Isa::best(), &self.0).to_bits();
            self.1.store(inverted, Ordering::Relaxed);
        }
        f32::from_bits(!inverted)
    }

    pub fn as_slice(&self) -> &[f32] {
        &self.0
    }

    pub fn into_vec(mut self) -> Vec<f32> {
        std::mem::take(&mut self.0)
    }
}

impl Drop for Values {
    fn drop(&mut self) {
        if self.0.len() == WANTED.load(Ordering::Relaxed) {
            let mut kept = kept();
            let wanted = WANTED.load(Ordering::Relaxed);
            if self.0.len() == wanted && kept.is_empty() {
                kept.push(std::mem::take(&mut self.0));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_value_is_not_stored() {
        let values = Values::new(vec![1.0, -3.0]);
        assert_eq!([values.largest(), values.largest(), Values::new(vec![]).largest()], [3.0, 3.0, 0.0]);
        assert_eq!(serde_json::json!(values), serde_json::json!([1.0, -3.0]));
        assert_eq!(values, Values::new(vec![1.0, -3.0]));
    }

    /// Tests share a process: nobody else uses so long vectors.
    #[test]
    fn memory_of_the_length_that_comes_is_used_again() {
        let len = MOST / 2 - 1;
        drop(Values::new(vec![1.0; len]));
        let first = vector(len);
        assert!(first.iter().all(|value| *value == 0.0), "nothing is kept before somebody asks");
        let place = first.as_ptr();
        drop(Values::new(first));
        let again = vector(len);
        assert_eq!((again.as_ptr(), again.len()), (place, len));
        (0..3).for_each(|_| drop(Values::new(vec![0.0; len])));
        assert_eq!(kept().len(), 1);
        // Another length, and what is there is freed.
        assert_eq!(vector(LEAST).len(), LEAST);
        assert_eq!(kept().len(), 0);
    }
}

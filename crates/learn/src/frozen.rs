//! Frozen weights: the part of a model that is outside the flat vector, held once and shared by all nodes of a process.

use hcddl_domain::digest::{Digest, of_values};
use std::fmt;
use std::sync::Arc;

/// A run of tensors, of which some are frozen.
#[derive(Clone)]
pub(crate) struct Layout {
    /// The length of each tensor, and whether it is frozen.
    tensors: Vec<(usize, bool)>,
    /// The frozen values of the whole model; those of this run begin at `start`.
    values: Arc<[f32]>,
    start: usize,
}

impl fmt::Debug for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.tensors).finish()
    }
}

impl Layout {
    /// Keeps the frozen values of a whole model.
    pub fn new(tensors: Vec<(usize, bool)>, whole: &[f32]) -> Self {
        let empty = Self { tensors, values: Arc::default(), start: 0 };
        let values = empty.pieces(whole, true).flatten().copied().collect();
        Self { values, ..empty }
    }

    /// Splits off the first tensors.
    pub fn take(&mut self, count: usize) -> Self {
        let tensors = self.tensors.drain(..count).collect();
        let first = Self { tensors, values: Arc::clone(&self.values), start: self.start };
        self.start += first.frozen().len();
        first
    }

    /// Whether each tensor is frozen.
    pub fn flags(&self) -> impl Iterator<Item = bool> {
        self.tensors.iter().map(|(_, is_frozen)| *is_frozen)
    }

    /// Of one item per tensor, those of the trainable tensors.
    pub fn keep_trainable<T>(&self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        items
            .into_iter()
            .zip(self.flags())
            .filter(|(_, is_frozen)| !is_frozen)
            .map(|(item, _)| item)
            .collect()
    }

    pub fn whole_len(&self) -> usize {
        self.tensors.iter().map(|(len, _)| len).sum()
    }

    pub fn frozen(&self) -> &[f32] {
        let len: usize = self.tensors.iter().filter(|(_, is_frozen)| *is_frozen).map(|(len, _)| len).sum();
        &self.values[self.start..self.start + len]
    }

    /// The frozen or the trainable tensors within the values of all.
    fn pieces<'a>(&self, whole: &'a [f32], frozen: bool) -> impl Iterator<Item = &'a [f32]> {
        let mut end = 0;
        self.tensors.iter().filter_map(move |&(len, is_frozen)| {
            end += len;
            (is_frozen == frozen).then_some(&whole[end - len..end])
        })
    }

    /// The trainable values within the values of all tensors.
    pub fn trainable(&self, whole: &[f32]) -> impl Iterator<Item = f32> {
        self.pieces(whole, false).flatten().copied()
    }

    /// Writes the values of all tensors.
    pub fn merge(&self, trainable: &[f32], whole: &mut [f32]) {
        let (mut sources, mut start) = ([trainable, self.frozen()], 0);
        for &(len, is_frozen) in &self.tensors {
            let (own, rest) = sources[usize::from(is_frozen)].split_at(len);
            whole[start..start + len].copy_from_slice(own);
            sources[usize::from(is_frozen)] = rest;
            start += len;
        }
    }
}

/// The weights that `training.freeze` takes out of a learner's flat vector.
#[derive(Debug)]
pub struct FrozenWeights {
    pub(crate) layout: Layout,
    pub(crate) tensors: Vec<(String, Vec<usize>)>,
    pub(crate) is_seeded: bool,
    pub(crate) step_share: f64,
}

impl FrozenWeights {
    /// Identifies the frozen values.
    #[must_use]
    pub fn digest(&self) -> Digest {
        of_values(self.layout.frozen())
    }

    /// The number of frozen values.
    #[must_use]
    pub fn params_len(&self) -> usize {
        self.layout.frozen().len()
    }

    /// Whether some values were drawn from the init seed. A run with another init seed then needs another learner.
    #[must_use]
    pub fn is_seeded(&self) -> bool {
        self.is_seeded
    }

    /// The operations of a gradient step, as a fraction of those with nothing frozen.
    #[must_use]
    pub fn step_share(&self) -> f64 {
        self.step_share
    }

    /// Names and shapes of the whole model's tensors, in flat order.
    #[must_use]
    pub fn whole_tensors(&self) -> &[(String, Vec<usize>)] {
        &self.tensors
    }

    /// The whole model with these trainable values; `None` if their number is wrong.
    #[must_use]
    pub fn whole(&self, trainable: &[f32]) -> Option<Vec<f32>> {
        let len = self.layout.whole_len();
        (trainable.len() + self.params_len() == len).then(|| {
            let mut whole = vec![0.0; len];
            self.layout.merge(trainable, &mut whole);
            whole
        })
    }

    /// The trainable values of a whole model.
    ///
    /// # Panics
    /// If `whole` is too short.
    #[must_use]
    pub fn trainable(&self, whole: &[f32]) -> Vec<f32> {
        self.layout.trainable(whole).collect()
    }
}

//! Samples in memory, and how batches are made of them.

mod fingerprint;
mod resized;
mod select;
pub mod windows;

use super::{Places, Scale};
use crate::batch::{Batch, IGNORE};
use hcddl_kernels::cache::prefetch;
use hcddl_kernels::{Isa, elementwise};
use serde::{Deserialize, Serialize};

/// Samples one after another. Each is one row of `row_len` values, or a sequence of such rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Samples {
    features: Features,
    targets: Labels,
    row_len: usize,
    /// Of sequences: where each one's rows start, and the end.
    starts: Option<Vec<u32>>,
    owners: Option<Owners>,
    /// Where each one stands in its source, if some were left out or moved since it was read.
    #[serde(skip)]
    places: Option<Places>,
    /// Kept here because a new field of `DataSet` would break users' struct literals.
    #[serde(skip)]
    pub(super) origin: Option<std::sync::Arc<super::table::Origin>>,
    #[serde(skip)]
    pub(crate) account: Option<std::sync::Arc<crate::dataset::account::Account>>,
    /// Set under differential privacy, and where records have groups.
    #[serde(skip)]
    #[doc(hidden)]
    pub units: Option<crate::dataset::unit::Units>,
    /// Each one's time, if they have one.
    #[serde(skip)]
    #[doc(hidden)]
    pub times: Vec<f64>,
    /// See [`Samples::block`].
    #[serde(skip)]
    pub(crate) blocks: Vec<u8>,
    #[serde(skip)]
    pub(crate) windows: Option<Box<windows::Windows>>,
    #[serde(skip)]
    pub(crate) resize: Option<super::resize::Resize>,
}

/// Input values of all rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Features {
    /// Pixels as they came, made f32 batch by batch.
    Bytes {
        /// The pixels.
        #[serde(deserialize_with = "crate::memory::exact")]
        pixels: Vec<u8>,
        /// How they become f32.
        scale: Scale,
    },
    /// Numbers.
    Floats(#[serde(deserialize_with = "crate::memory::exact")] Vec<f32>),
    /// Token numbers; 0 is the padding of sequences that are shorter than the longest of their batch.
    Tokens(Vec<u32>),
}

/// What should come out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Labels {
    /// A class for each sample.
    Classes(Vec<u16>),
    /// A class for each row.
    Tags(Vec<u16>),
    /// So many values for each row.
    Values {
        /// The values of all rows.
        values: Vec<f32>,
        /// Values of one row.
        len: usize,
    },
}

/// Who each sample comes from: a user, a speaker, a robot.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Owners {
    /// Number of the owner of each sample.
    pub of: Vec<u32>,
    /// Their names.
    pub names: Vec<String>,
}

impl Samples {
    /// Samples of one row each.
    ///
    /// # Panics
    /// If features and labels do not match.
    #[must_use]
    pub fn new(features: Features, targets: Labels, row_len: usize) -> Self {
        let samples = Self {
            features,
            targets,
            row_len,
            starts: None,
            owners: None,
            places: None,
            origin: None,
            account: None,
            units: None,
            times: Vec::new(),
            blocks: Vec::new(),
            windows: None,
            resize: None,
        };
        assert_eq!(samples.values(), samples.len() * row_len, "features and labels do not match");
        samples
    }

    /// Sequences: sample i is the rows from `starts[i]` to `starts[i + 1]`, at least one.
    ///
    /// # Panics
    /// If features, labels and starts do not match.
    #[must_use]
    pub fn sequences(features: Features, targets: Labels, row_len: usize, starts: Vec<u32>) -> Self {
        let rows = starts[starts.len() - 1] as usize;
        let samples = Self {
            features,
            targets,
            row_len,
            starts: Some(starts),
            owners: None,
            places: None,
            origin: None,
            account: None,
            units: None,
            times: Vec::new(),
            blocks: Vec::new(),
            windows: None,
            resize: None,
        };
        assert_eq!(samples.values(), rows * row_len, "features and sequences do not match");
        let labels = match &samples.targets {
            Labels::Classes(classes) => classes.len() == samples.len(),
            Labels::Tags(tags) => tags.len() == rows,
            Labels::Values { values, len } => values.len() == rows * len,
        };
        assert!(labels, "labels and sequences do not match");
        samples
    }

    /// Samples of `width` pixels and a class each.
    ///
    /// # Panics
    /// If there are not `width` pixels for each label.
    #[must_use]
    pub fn from_bytes(pixels: Vec<u8>, classes: Vec<u16>, width: usize, scale: Scale) -> Self {
        Self::new(Features::Bytes { pixels, scale }, Labels::Classes(classes), width)
    }

    /// Samples of `width` values and a class each.
    ///
    /// # Panics
    /// If there are not `width` values for each label.
    #[must_use]
    pub fn from_floats(values: Vec<f32>, classes: Vec<u16>, width: usize) -> Self {
        Self::new(Features::Floats(values), Labels::Classes(classes), width)
    }

    /// The same samples, with where each one stands in its source.
    ///
    /// # Panics
    /// If there is not a place for each sample.
    #[must_use]
    pub fn placed(self, of: Vec<u32>) -> Self {
        assert_eq!(of.len(), self.len(), "a place for each sample");
        Self { places: Some(Places { read: of.len(), of }), ..self }
    }

    /// Where each one stands in its source, if that is not the order here.
    pub(crate) fn places(&self) -> Option<&Places> {
        self.places.as_ref()
    }

    /// The same samples, with who they come from.
    ///
    /// # Panics
    /// If there is not an owner for each sample.
    #[must_use]
    pub fn owned_by(self, owners: Owners) -> Self {
        assert_eq!(owners.of.len(), self.len(), "an owner for each sample");
        Self { owners: Some(owners), ..self }
    }

    fn values(&self) -> usize {
        match &self.features {
            Features::Bytes { pixels, .. } => pixels.len(),
            Features::Floats(values) => values.len(),
            Features::Tokens(tokens) => tokens.len(),
        }
    }

    /// Number of samples.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        match (&self.starts, &self.targets) {
            (Some(starts), _) => starts.len() - 1,
            (None, Labels::Classes(labels) | Labels::Tags(labels)) => labels.len(),
            (None, Labels::Values { values, len }) => {
                self.windows().map_or(values.len() / len, windows::Windows::len)
            }
        }
    }

    /// True when there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Input values of all rows. The windows of a log have none until [`Samples::gather`] makes them.
    #[must_use]
    pub fn features(&self) -> &Features {
        &self.features
    }

    /// What should come out, of all samples.
    #[must_use]
    pub fn targets(&self) -> &Labels {
        &self.targets
    }

    /// Where the values of a sample lie among all.
    ///
    /// # Panics
    /// If the index is out of range.
    #[must_use]
    pub fn place(&self, index: usize) -> std::ops::Range<usize> {
        let rows = self.rows(index);
        rows.start * self.row_len..rows.end * self.row_len
    }

    /// Class of each sample, if samples have classes.
    #[must_use]
    pub fn classes(&self) -> Option<&[u16]> {
        match &self.targets {
            Labels::Classes(classes) => Some(classes),
            Labels::Tags(_) | Labels::Values { .. } => None,
        }
    }

    /// The largest class or tag, if samples or rows have one.
    #[must_use]
    pub fn largest_label(&self) -> Option<u32> {
        match &self.targets {
            Labels::Classes(labels) | Labels::Tags(labels) => {
                labels.iter().max().map(|label| u32::from(*label))
            }
            Labels::Values { .. } => None,
        }
    }

    /// The largest token, if samples are made of tokens.
    #[must_use]
    pub fn largest_token(&self) -> Option<u32> {
        match &self.features {
            Features::Tokens(tokens) => tokens.iter().max().copied(),
            Features::Bytes { .. } | Features::Floats(_) => None,
        }
    }

    /// Who samples come from, if that is known.
    #[must_use]
    pub fn owners(&self) -> Option<&Owners> {
        self.owners.as_ref()
    }

    /// Rows of a sample: 1, or the length of its sequence.
    #[must_use]
    #[inline]
    pub fn steps(&self, index: usize) -> usize {
        self.rows(index).len()
    }

    /// Mean rows of a sample.
    #[must_use]
    #[inline]
    pub fn mean_steps(&self) -> f64 {
        self.starts
            .as_ref()
            .map_or(1.0, |starts| f64::from(starts[starts.len() - 1]) / (starts.len() - 1).max(1) as f64)
    }

    #[inline]
    pub(crate) fn rows(&self, index: usize) -> std::ops::Range<usize> {
        match &self.starts {
            Some(starts) => starts[index] as usize..starts[index + 1] as usize,
            None => index..index + 1,
        }
    }

    /// Makes a batch of the samples of these indexes, in order.
    ///
    /// # Panics
    /// If an index is out of range.
    pub fn gather(&self, isa: Isa, indexes: impl ExactSizeIterator<Item = usize> + Clone, to: &mut Batch) {
        if let Some(windows) = &self.windows {
            return windows.gather(&indexes.collect::<Vec<_>>(), self.row_len, to);
        }
        if self.resize.is_some() {
            return self.gather_resized(isa, &indexes.map(|index| index as u32).collect::<Vec<_>>(), to);
        }
        // They lie anywhere: asked for together, they come together.
        indexes.clone().for_each(|index| self.prefetch(self.rows(index).start));
        to.samples = indexes.len();
        to.steps = match &self.starts {
            Some(_) => indexes.clone().map(|i| self.steps(i)).max().unwrap_or(1),
            None => 1,
        };
        if self.starts.is_some() {
            // Where a sequence is shorter than others nothing will be written.
            to.x.clear();
        }
        to.x.resize(to.samples * to.steps * self.row_len, 0.0);
        match &self.targets {
            Labels::Classes(classes) => {
                let labels = to.targets.classes_mut();
                labels.clear();
                labels.extend(indexes.clone().map(|i| u32::from(classes[i])));
            }
            Labels::Tags(_) => {
                let labels = to.targets.classes_mut();
                labels.clear();
                labels.resize(to.samples * to.steps, IGNORE);
            }
            Labels::Values { len, .. } => {
                let values = to.targets.values_mut();
                values.clear();
                values.resize(to.samples * to.steps * len, 0.0);
            }
        }
        for (sample, index) in indexes.enumerate() {
            for (step, row) in self.rows(index).enumerate() {
                let place = step * to.samples + sample;
                self.row(isa, row, &mut to.x[place * self.row_len..(place + 1) * self.row_len]);
                match &self.targets {
                    Labels::Classes(_) => {}
                    Labels::Tags(tags) => to.targets.classes_mut()[place] = u32::from(tags[row]),
                    Labels::Values { values, len } => to.targets.values_mut()[place * len..(place + 1) * len]
                        .copy_from_slice(&values[row * len..(row + 1) * len]),
                }
            }
        }
    }

    /// Asks for the beginning of a row; the processor foresees the rest.
    #[inline]
    fn prefetch(&self, row: usize) {
        let range = |most: usize| row * self.row_len..row * self.row_len + self.row_len.min(most);
        match &self.features {
            Features::Floats(values) => values.get(range(64)).into_iter().for_each(prefetch),
            Features::Bytes { pixels, .. } => pixels.get(range(256)).into_iter().for_each(prefetch),
            Features::Tokens(_) => {}
        }
    }

    #[inline]
    fn row(&self, isa: Isa, row: usize, to: &mut [f32]) {
        let range = row * self.row_len..(row + 1) * self.row_len;
        match &self.features {
            Features::Floats(values) => to.copy_from_slice(&values[range]),
            Features::Tokens(tokens) => {
                to.iter_mut().zip(&tokens[range]).for_each(|(to, token)| *to = *token as f32);
            }
            Features::Bytes { pixels, scale } => match scale {
                Scale::Same { divisor, mean: 0.0, deviation: 1.0 } => {
                    elementwise::divide(isa, to, &pixels[range], *divisor);
                }
                Scale::Same { divisor, mean, deviation } => {
                    elementwise::normalise(isa, to, &pixels[range], *divisor, *mean, *deviation);
                }
                Scale::Each { divisor, mean, deviation } => {
                    elementwise::normalise_each(isa, to, &pixels[range], *divisor, mean, deviation);
                }
            },
        }
    }

    /// Makes all values of a row 0 but these, and what should come out as well unless it is `labelled`.
    pub(crate) fn blind(&mut self, known: &std::ops::Range<usize>, labelled: bool) {
        self.resize_now();
        let hidden = |i: usize| !known.contains(&(i % self.row_len));
        match &mut self.features {
            Features::Bytes { pixels, .. } => {
                pixels.iter_mut().enumerate().filter(|(i, _)| hidden(*i)).for_each(|(_, value)| *value = 0);
            }
            Features::Floats(values) => {
                values.iter_mut().enumerate().filter(|(i, _)| hidden(*i)).for_each(|(_, value)| *value = 0.0);
            }
            Features::Tokens(tokens) => {
                tokens.iter_mut().enumerate().filter(|(i, _)| hidden(*i)).for_each(|(_, value)| *value = 0);
            }
        }
        match &mut self.targets {
            _ if labelled => {}
            Labels::Classes(labels) | Labels::Tags(labels) => labels.fill(0),
            Labels::Values { values, .. } => values.fill(0.0),
        }
    }

    /// Keeps the first `limit` samples; all when that is not less.
    pub(crate) fn truncate(&mut self, limit: Option<usize>) {
        if let Some(limit) = limit.filter(|limit| *limit < self.len()) {
            // As if there were no others: lists of samples are about these.
            let places = self.places.is_some();
            self.retain(&(0..limit as u32).collect::<Vec<_>>());
            self.places.take_if(|_| !places);
        }
    }
}

#[cfg(test)]
mod tests;

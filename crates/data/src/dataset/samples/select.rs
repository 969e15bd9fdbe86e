//! Some samples as a set of their own.

use super::{Features, Labels, Owners, Places, Samples};
use crate::dataset::holdout::picked;
use std::ops::Range;

/// A vector that grows would need up to three times its length.
fn copied<T: Copy>(values: &[T], spans: impl Iterator<Item = Range<usize>> + Clone) -> Vec<T> {
    let mut all = Vec::with_capacity(spans.clone().map(|span| span.len()).sum());
    spans.for_each(|span| all.extend_from_slice(&values[span]));
    all
}

fn compact<T: Copy>(values: &mut Vec<T>, spans: impl Iterator<Item = Range<usize>>) {
    let mut len = 0;
    for span in spans {
        values.copy_within(span.clone(), len);
        len += span.len();
    }
    values.truncate(len);
    // Shrinking may copy.
    if len < values.capacity() / 4 {
        values.shrink_to_fit();
    }
}

impl Samples {
    /// The samples of these indexes, in order, as a set of their own.
    ///
    /// # Panics
    /// If an index is out of range.
    #[must_use]
    pub fn select(&self, indexes: &[u32]) -> Self {
        let spans = self.spans(indexes);
        let features = match &self.features {
            Features::Bytes { pixels, scale } => {
                Features::Bytes { pixels: copied(pixels, spans), scale: scale.clone() }
            }
            Features::Floats(values) => Features::Floats(copied(values, spans)),
            Features::Tokens(tokens) => Features::Tokens(copied(tokens, spans)),
        };
        self.select_with(features, indexes)
    }

    /// Keeps the samples of these ascending indexes, without a second copy of them.
    pub(crate) fn retain(&mut self, indexes: &[u32]) {
        debug_assert!(indexes.is_sorted());
        let mut kept = self.select_with(Features::Floats(Vec::new()), indexes);
        std::mem::swap(&mut kept.features, &mut self.features);
        match &mut kept.features {
            Features::Bytes { pixels, .. } => compact(pixels, self.spans(indexes)),
            Features::Floats(values) => compact(values, self.spans(indexes)),
            Features::Tokens(tokens) => compact(tokens, self.spans(indexes)),
        }
        *self = kept;
    }

    /// Where the features of each sample are stored.
    fn spans(&self, indexes: &[u32]) -> impl Iterator<Item = Range<usize>> + Clone {
        let rows = indexes.iter().filter(|_| self.windows.is_none()).map(|index| self.rows(*index as usize));
        rows.map(|rows| rows.start * self.row_len..rows.end * self.row_len)
    }

    fn select_with(&self, features: Features, indexes: &[u32]) -> Self {
        let stored = if self.windows.is_some() { &[] } else { indexes };
        let rows = |row_len: usize| {
            let rows = stored.iter().flat_map(|i| self.rows(*i as usize));
            rows.flat_map(move |row| row * row_len..(row + 1) * row_len)
        };
        let targets = match &self.targets {
            Labels::Classes(classes) => {
                Labels::Classes(indexes.iter().map(|i| classes[*i as usize]).collect())
            }
            Labels::Tags(tags) => Labels::Tags(rows(1).map(|i| tags[i]).collect()),
            Labels::Values { values, len } => {
                Labels::Values { values: rows(*len).map(|i| values[i]).collect(), len: *len }
            }
        };
        let starts = self.starts.is_some().then(|| {
            let ends = indexes.iter().scan(0, |end, i| {
                *end += self.steps(*i as usize) as u32;
                Some(*end)
            });
            std::iter::once(0).chain(ends).collect()
        });
        let owners = self.owners.as_ref().map(|owners| Owners {
            of: indexes.iter().map(|i| owners.of[*i as usize]).collect(),
            names: owners.names.clone(),
        });
        let places = Some(match &self.places {
            Some(Places { read, of }) => {
                Places { read: *read, of: indexes.iter().map(|i| of[*i as usize]).collect() }
            }
            None => Places { read: self.len(), of: indexes.to_vec() },
        });
        Self {
            features,
            targets,
            row_len: self.row_len,
            starts,
            owners,
            places,
            origin: self.origin.clone(),
            account: self.account.clone(),
            resize: self.resize,
            units: self.units.as_ref().map(|units| units.select(indexes)),
            times: picked(&self.times, indexes),
            blocks: picked(&self.blocks, indexes),
            windows: self.windows().map(|windows| Box::new(windows.select(indexes))),
        }
    }
}

//! A model as an algorithm sees it. Running statistics are measured and not trained, so they take no part in its arithmetic.

use super::AlgorithmError;
use hcddl_domain::Params;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Learners store each number that a training loop returns as a scalar statistic with this prefix.
const REPORTED: &str = "payload:";

/// A model, or any vector of its shape.
///
/// Weights add, subtract, multiply and divide with each other and with `f32`, by value, by reference and in place. A clone shares
/// its values until one of the two changes. The default is a zero that fits every model, so a momentum needs no first value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Weights {
    pub(super) values: Params,
    pub(super) statistics: Option<Params>,
    /// Every value, while the weights have no shape.
    pub(super) constant: Option<f32>,
}

impl Default for Weights {
    fn default() -> Self {
        Self::constant(0.0)
    }
}

impl Weights {
    /// This value everywhere. The weights take their shape from the first others that they are combined with.
    #[must_use]
    pub fn constant(value: f32) -> Self {
        Self { values: Params::absent(0), statistics: None, constant: Some(value) }
    }

    /// The trainable values in the order of their tensors, and the running statistics if they belong to these.
    #[must_use]
    pub fn new(values: Vec<f32>, statistics: Option<Vec<f32>>) -> Self {
        Self { values: Params::new(values), statistics: statistics.map(Params::new), constant: None }
    }

    /// The trainable values. A [constant](Weights::constant) has none.
    #[must_use]
    pub fn values(&self) -> &[f32] {
        self.values.values().unwrap_or_default()
    }

    /// The running statistics. A result of arithmetic has none, and gets current ones where it is used as a model.
    #[must_use]
    pub fn statistics(&self) -> Option<&[f32]> {
        self.statistics.as_ref()?.values()
    }
}

/// One named part of a model.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Tensor {
    /// As in a model file.
    pub name: String,
    /// Its dimensions.
    pub shape: Vec<usize>,
    /// Whether it is among [`Weights::statistics`] instead of [`Weights::values`].
    pub is_statistic: bool,
    /// Its place there.
    pub range: Range<usize>,
}

/// The tensors of a run's model.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    tensors: Vec<Tensor>,
    /// The places in the vector that nodes exchange.
    trainable: Vec<Range<usize>>,
    pub(crate) statistics: Vec<Range<usize>>,
    reported: Vec<(String, usize)>,
    len: usize,
}

impl Layout {
    #[doc(hidden)]
    #[must_use]
    pub fn new(len: usize, shapes: Vec<(String, Vec<usize>)>, statistics: Vec<Range<usize>>) -> Self {
        let starts = std::iter::once(0).chain(statistics.iter().map(|range| range.end));
        let ends = statistics.iter().map(|range| range.start).chain([len]);
        let trainable = starts.zip(ends).map(|(start, end)| start..end).collect();
        let (mut tensors, mut reported, mut filled) = (Vec::new(), Vec::new(), [0, 0]);
        for (name, shape) in shapes {
            let at = filled[0] + filled[1];
            let is_statistic = statistics.iter().any(|range| range.contains(&at));
            let start = filled[usize::from(is_statistic)];
            let range = start..start + shape.iter().product::<usize>();
            filled[usize::from(is_statistic)] = range.end;
            reported.extend(
                name.strip_prefix(REPORTED).filter(|_| shape.is_empty()).map(|name| (name.to_owned(), at)),
            );
            tensors.push(Tensor { name, shape, is_statistic, range });
        }
        Self { tensors, trainable, statistics, reported, len }
    }

    /// In the order of the model.
    #[must_use]
    pub fn tensors(&self) -> &[Tensor] {
        &self.tensors
    }

    /// The values of the tensor with this name.
    #[must_use]
    pub fn get<'w>(&self, weights: &'w Weights, name: &str) -> Option<&'w [f32]> {
        let tensor = self.tensors.iter().find(|tensor| tensor.name == name)?;
        let all = if tensor.is_statistic { weights.statistics()? } else { weights.values() };
        all.get(tensor.range.clone())
    }

    /// From the vector that nodes exchange.
    #[doc(hidden)]
    #[must_use]
    pub fn split(&self, flat: &Params) -> Weights {
        let Some(all) = flat.values().filter(|_| !self.statistics.is_empty()) else {
            return Weights { values: flat.clone(), statistics: None, constant: None };
        };
        let gather =
            |ranges: &[Range<usize>]| Vec::from_iter(ranges.iter().map(|range| &all[range.clone()])).concat();
        Weights::new(gather(&self.trainable), Some(gather(&self.statistics)))
    }

    /// The reverse of `split`. Weights without statistics get those of `fallback`.
    pub(crate) fn join(&self, weights: &Weights, fallback: &Params) -> Result<Params, AlgorithmError> {
        if let Some(value) = weights.constant {
            let len = self.trainable.iter().map(Range::len).sum();
            return self.join(&Weights::new(vec![value; len], None), fallback);
        }
        if self.statistics.is_empty() && weights.values.len() == self.len {
            return Ok(weights.values.clone());
        }
        let mut flat = fallback.values().map_or_else(|| vec![0.0; self.len], <[f32]>::to_vec);
        for (part, ranges) in
            [(Some(weights.values()), &self.trainable), (weights.statistics(), &self.statistics)]
        {
            let Some(mut rest) = part else { continue };
            let expected = ranges.iter().map(Range::len).sum();
            if rest.len() != expected {
                return Err(AlgorithmError::Length { expected, found: rest.len() });
            }
            for range in ranges {
                flat[range.clone()].copy_from_slice(&rest[..range.len()]);
                rest = &rest[range.len()..];
            }
        }
        Ok(Params::new(flat))
    }

    /// The numbers that a client's training loop has put into its update.
    pub(crate) fn reported(&self, update: &Params) -> impl Iterator<Item = (String, f64)> {
        let whole = update.values().filter(|values| values.len() == self.len);
        self.reported.iter().filter_map(move |(name, at)| Some((name.clone(), f64::from(whole?[*at]))))
    }
}

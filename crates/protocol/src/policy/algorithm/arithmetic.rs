//! The arithmetic of [`Weights`]. An operand that is passed by value lends its memory to the result.

use super::{AlgorithmError, Weights};
use std::borrow::Borrow;
use std::iter::Sum;
use std::ops::{Add, AddAssign, Div, DivAssign, Mul, MulAssign, Neg, Sub, SubAssign};

impl Weights {
    /// Applies a function to each value.
    #[must_use]
    pub fn map(&self, function: impl Fn(f32) -> f32) -> Self {
        match self.constant {
            Some(value) => Self::constant(function(value)),
            None => Self::new(self.values().iter().copied().map(function).collect(), None),
        }
    }

    /// Applies a function to each pair of values.
    ///
    /// # Panics
    /// If the lengths differ.
    #[must_use]
    pub fn zip(&self, other: &Self, function: impl Fn(f32, f32) -> f32) -> Self {
        match (self.constant, other.constant) {
            (Some(a), _) => other.map(|b| function(a, b)),
            (_, Some(b)) => self.map(|a| function(a, b)),
            _ => Self::new(self.pairs(other).map(|(a, b)| function(a, b)).collect(), None),
        }
    }

    /// [`Weights::zip`] in place.
    ///
    /// # Panics
    /// If the lengths differ.
    pub fn zip_assign(&mut self, other: &Self, function: impl Fn(f32, f32) -> f32) {
        if self.constant.is_some() {
            *self = self.zip(other, function);
            return;
        }
        let mut values = std::mem::take(self).values.into_values().unwrap_or_default();
        if let Some(b) = other.constant {
            values.iter_mut().for_each(|a| *a = function(*a, b));
        } else {
            assert_eq!(values.len(), other.values().len(), "weights of different models");
            values.iter_mut().zip(other.values()).for_each(|(a, b)| *a = function(*a, *b));
        }
        *self = Self::new(values, None);
    }

    /// `self += factor * other`, without a temporary vector.
    pub fn add_scaled(&mut self, factor: f32, other: &Self) {
        self.zip_assign(other, |a, b| a + factor * b);
    }

    /// The square root of each value.
    #[must_use]
    pub fn sqrt(&self) -> Self {
        self.map(f32::sqrt)
    }

    /// The magnitude of each value.
    #[must_use]
    pub fn abs(&self) -> Self {
        self.map(f32::abs)
    }

    /// The larger value of each pair.
    #[must_use]
    pub fn maximum(&self, other: &Self) -> Self {
        self.zip(other, f32::max)
    }

    /// The smaller value of each pair.
    #[must_use]
    pub fn minimum(&self, other: &Self) -> Self {
        self.zip(other, f32::min)
    }

    /// The dot product, summed in 64 bits. That of two constants is NaN unless one is zero, because they have no length.
    #[must_use]
    pub fn dot(&self, other: &Self) -> f32 {
        let product = |(a, b): (f32, f32)| f64::from(a) * f64::from(b);
        match (self.constant, other.constant) {
            (Some(0.0), _) | (_, Some(0.0)) => 0.0,
            (Some(_), Some(_)) => f32::NAN,
            (Some(a), None) => other.values().iter().map(|b| product((a, *b))).sum::<f64>() as f32,
            (None, Some(_)) => other.dot(self),
            (None, None) => self.pairs(other).map(product).sum::<f64>() as f32,
        }
    }

    /// The Euclidean norm.
    #[must_use]
    pub fn norm(&self) -> f32 {
        self.dot(self).sqrt()
    }

    /// The cosine of the angle between the two; 1 if either is zero.
    #[must_use]
    pub fn cosine(&self, other: &Self) -> f32 {
        let lengths = self.norm() * other.norm();
        if lengths == 0.0 { 1.0 } else { self.dot(other) / lengths }
    }

    fn pairs(&self, other: &Self) -> impl Iterator<Item = (f32, f32)> {
        assert_eq!(self.values.len(), other.values.len(), "weights of different models");
        self.values().iter().copied().zip(other.values().iter().copied())
    }
}

macro_rules! operator {
    ($binary:ident, $method:ident, $assign:ident, $assign_method:ident) => {
        operator!($binary, $method, $assign, $assign_method, other: &Weights => other);
        operator!($binary, $method, $assign, $assign_method, other: Weights => &other);
        operator!($binary, $method, $assign, $assign_method, other: f32 => &Weights::constant(other));

        impl $binary<&Weights> for f32 {
            type Output = Weights;
            fn $method(self, weights: &Weights) -> Weights {
                weights.map(|value| self.$method(value))
            }
        }

        impl $binary<Weights> for f32 {
            type Output = Weights;
            fn $method(self, mut weights: Weights) -> Weights {
                weights.zip_assign(&Weights::constant(self), |value, number| number.$method(value));
                weights
            }
        }
    };
    ($binary:ident, $method:ident, $assign:ident, $assign_method:ident, $other:ident: $kind:ty => $borrowed:expr) => {
        impl $assign<$kind> for Weights {
            fn $assign_method(&mut self, $other: $kind) {
                self.zip_assign($borrowed, f32::$method);
            }
        }

        impl $binary<$kind> for Weights {
            type Output = Weights;
            fn $method(mut self, $other: $kind) -> Weights {
                self.$assign_method($other);
                self
            }
        }

        impl $binary<$kind> for &Weights {
            type Output = Weights;
            fn $method(self, $other: $kind) -> Weights {
                self.zip($borrowed, f32::$method)
            }
        }
    };
}

operator!(Add, add, AddAssign, add_assign);
operator!(Sub, sub, SubAssign, sub_assign);
operator!(Mul, mul, MulAssign, mul_assign);
operator!(Div, div, DivAssign, div_assign);

impl Neg for Weights {
    type Output = Weights;
    fn neg(self) -> Weights {
        self * -1.0
    }
}

impl Neg for &Weights {
    type Output = Weights;
    fn neg(self) -> Weights {
        self.map(f32::neg)
    }
}

impl<W: Borrow<Weights>> Sum<W> for Weights {
    fn sum<I: Iterator<Item = W>>(items: I) -> Self {
        items.fold(Self::default(), |sum, item| sum + item.borrow())
    }
}

/// What can be averaged: weights, a reference to them, or a result such as that of [`RuleUpdate::delta`](super::RuleUpdate::delta).
pub trait IntoWeights {
    /// # Errors
    /// That of a result.
    fn into_weights(self) -> Result<Weights, AlgorithmError>;
}

impl IntoWeights for Weights {
    fn into_weights(self) -> Result<Weights, AlgorithmError> {
        Ok(self)
    }
}

impl IntoWeights for &Weights {
    fn into_weights(self) -> Result<Weights, AlgorithmError> {
        Ok(self.clone())
    }
}

impl IntoWeights for Result<Weights, AlgorithmError> {
    fn into_weights(self) -> Self {
        self
    }
}

/// The mean. That of models which all have running statistics has the mean of those too.
///
/// # Errors
/// If there is no item, or one is an error.
pub fn average(items: impl IntoIterator<Item = impl IntoWeights>) -> Result<Weights, AlgorithmError> {
    weighted_average(items.into_iter().map(|item| (item, 1.0)))
}

/// [`average`] with a weight for each item. The weights are divided by their sum.
///
/// # Errors
/// If that sum is zero or not finite, or an item is an error.
pub fn weighted_average(
    items: impl IntoIterator<Item = (impl IntoWeights, f32)>,
) -> Result<Weights, AlgorithmError> {
    let items = Vec::from_iter(items);
    let total: f64 = items.iter().map(|(_, weight)| f64::from(*weight)).sum();
    if total == 0.0 || !total.is_finite() {
        return Err(AlgorithmError::Average { items: items.len(), total: total.abs() });
    }
    let (mut mean, mut statistics) = (Weights::default(), Some(Weights::default()));
    for (item, weight) in items {
        let (item, share) = (item.into_weights()?, (f64::from(weight) / total) as f32);
        mean.add_scaled(share, &item);
        statistics = statistics
            .zip(item.statistics())
            .map(|(sum, own)| sum + share * Weights::new(own.to_vec(), None));
    }
    Ok(Weights { statistics: statistics.map(|mean| mean.values), ..mean })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(values: [f32; 2]) -> Weights {
        Weights::new(values.into(), None)
    }

    #[test]
    fn operands_keep_their_order_in_every_form() {
        let (a, b) = (of([6.0, 8.0]), of([2.0, 4.0]));
        for quotient in [&a / &b, a.clone() / &b, &a / b.clone(), a.clone() / b.clone()] {
            assert_eq!(quotient, of([3.0, 2.0]));
        }
        for difference in [1.0 - &b, 1.0 - b.clone(), -(&b - 1.0), -&b + 1.0, Weights::constant(1.0) - &b] {
            assert_eq!(difference, of([-1.0, -3.0]));
        }
        assert_eq!((a.norm(), a.dot(&b), a.cosine(&-&a)), (10.0, 44.0, -1.0));
        assert_eq!([&a, &b].into_iter().sum::<Weights>(), of([8.0, 12.0]));
    }

    #[test]
    fn the_default_is_a_zero_of_any_shape() {
        let (a, zero) = (of([-3.0, 4.0]), Weights::default());
        assert_eq!(&a / (zero.sqrt() + 0.5), of([-6.0, 8.0]));
        assert_eq!((zero.maximum(&a), a.minimum(&zero).abs()), (of([0.0, 4.0]), of([3.0, 0.0])));
        assert_eq!((zero.norm(), a.cosine(&zero), a.dot(&(zero + 2.0))), (0.0, 1.0, 2.0));
    }

    #[test]
    fn a_change_in_place_reuses_memory_and_leaves_clones_alone() {
        let mut a = of([1.0, 2.0]);
        let place = a.values().as_ptr();
        a *= 2.0;
        assert_eq!(a.values().as_ptr(), place);
        let clone = a.clone();
        a.add_scaled(0.5, &clone);
        assert_eq!((a, clone), (of([3.0, 6.0]), of([2.0, 4.0])));
    }

    #[test]
    fn a_mean_covers_statistics_and_needs_a_weight() {
        let model = |value: f32| Weights::new(vec![value], Some(vec![2.0 * value]));
        assert_eq!(weighted_average([(model(4.0), 3.0), (model(8.0), 1.0)]), Ok(model(5.0)));
        assert_eq!(average([model(4.0), model(8.0) * 1.0]), Ok(Weights::new(vec![6.0], None)));
        assert_eq!(
            weighted_average([(model(1.0), 0.0)]),
            Err(AlgorithmError::Average { items: 1, total: 0.0 })
        );
    }
}

//! The scaling of features.

use super::columns::Columns;
use crate::dataset::table::{Feature, Kind};

/// Features further from zero than this make SGD diverge at ordinary learning rates.
const MAGNITUDE_MAX: f64 = 30.0;

/// The mean and standard deviation of each feature.
fn moments(values: &[f32], width: usize) -> Vec<(f64, f64)> {
    let rows = (values.len() / width) as f64;
    let mean_of = |term: &dyn Fn(usize, f64) -> f64| {
        let mut sums = vec![-0.0; width];
        for row in values.chunks_exact(width) {
            row.iter().enumerate().for_each(|(at, value)| sums[at] += term(at, f64::from(*value)));
        }
        sums.into_iter().map(|sum| sum / rows).collect::<Vec<f64>>()
    };
    let means = mean_of(&|_, value| value);
    let variances = mean_of(&|at, value| (value - means[at]) * (value - means[at]));
    means.into_iter().zip(variances.into_iter().map(f64::sqrt)).collect()
}

/// The features as they are in the file.
pub(super) fn features(columns: &Columns) -> Vec<Feature> {
    columns.features.iter().map(|at| Feature::new(columns.name(*at), Kind::Numeric)).collect()
}

/// Scales both splits by the training rows, and records that in `features`. A constant feature becomes 0.
pub(super) fn standardise(train: &mut [f32], test: &mut [f32], features: &mut [Feature]) {
    let moments = moments(train, features.len());
    for (feature, (mean, std)) in features.iter_mut().zip(moments) {
        (feature.mean, feature.std) = (mean, if std > 0.0 { std } else { 1.0 });
    }
    for (value, feature) in train.iter_mut().chain(test).zip(features.iter().cycle()) {
        *value = ((f64::from(*value) - feature.mean) / feature.std) as f32;
    }
}

/// A warning if the features are too large to train on without scaling.
pub(super) fn warning(train: &[f32], columns: &Columns) -> Option<String> {
    let sizes = moments(train, columns.features.len()).into_iter().map(|(mean, std)| mean.abs().max(std));
    let (at, size) = sizes.enumerate().max_by(|a, b| a.1.total_cmp(&b.1))?;
    (size > MAGNITUDE_MAX).then(|| {
        format!(
            "the column {} has values of about {size:.0} and is not scaled, which hinders training; set `standardise: true`, or \
             use the dataset `table`",
            columns.feature(at)
        )
    })
}

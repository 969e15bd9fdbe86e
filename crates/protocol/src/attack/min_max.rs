//! Min-max and min-sum: all liars send the honest updates' mean, moved as far as no fold can object to (Shejwalkar, Houmansadr:
//! Manipulating the Byzantine: Optimizing Model Poisoning Attacks and Defenses for Federated Learning, NDSS 2021).
//!
//! m = mean + gamma p, with gamma as large as the distance of m to any honest update is no longer than the longest between two of
//! them (min-max); or as the sum of its squared distances is no more than the greatest such sum of an honest one (min-sum). Both are
//! quadratic in gamma, so it is solved for and not searched.

use super::{Attack, AttackRow, Known};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(super) const ROW: AttackRow = AttackRow {
    name: "min_max",
    summary: "sends the honest mean, perturbed as far as the distances between honest updates allow (Min-Max, Min-Sum)",
    example: "{name: min_max, by: max, towards: deviation}",
    positional: &["by", "towards"],
    options: options::<MinMax>,
    build,
};

#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct MinMax {
    /// The bound on the perturbation: the maximum distance or the sum of squared distances.
    by: By,
    /// Direction of the perturbation.
    towards: Towards,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum By {
    /// The longest distance.
    #[default]
    Max,
    /// The sum of the squared distances.
    Sum,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Towards {
    /// Against the standard deviation of each value.
    #[default]
    Deviation,
    /// Against the mean.
    Mean,
    /// Against the signs of the mean.
    Sign,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Attack>, OptionError> {
    Ok(Arc::new(choice.options::<MinMax>()?))
}

fn dot(a: impl Iterator<Item = f32>, b: impl Iterator<Item = f32>) -> f64 {
    a.zip(b).map(|(a, b)| f64::from(a) * f64::from(b)).sum()
}

fn squared_distance(a: &[f32], b: &[f32]) -> f64 {
    a.iter().zip(b).map(|(a, b)| f64::from(a - b).powi(2)).sum()
}

impl MinMax {
    fn direction(&self, known: &Known<'_>, mean: &[f32]) -> Vec<f32> {
        match self.towards {
            Towards::Deviation => known.deviation(mean).iter().map(|value| -value).collect(),
            Towards::Mean => {
                let length = dot(mean.iter().copied(), mean.iter().copied()).sqrt() as f32;
                mean.iter().map(|value| if length > 0.0 { -value / length } else { 0.0 }).collect()
            }
            Towards::Sign => {
                mean.iter().map(|value| if *value == 0.0 { 0.0 } else { -value.signum() }).collect()
            }
        }
    }

    /// The greatest gamma with |mean + gamma p - x|^2 <= bound for each honest x, or in sum.
    fn gamma(&self, known: &Known<'_>, mean: &[f32], direction: &[f32]) -> f64 {
        let honest = known.honest;
        let apart = |x: &[f32]| honest.iter().map(move |y| squared_distance(x, y)).collect::<Vec<f64>>();
        let length = dot(direction.iter().copied(), direction.iter().copied());
        if length == 0.0 {
            return 0.0;
        }
        // length gamma^2 + 2 along gamma + (from - bound) <= 0
        let root = |along: f64, from: f64, length: f64, bound: f64| {
            let under = along * along - length * (from - bound);
            (under.max(0.0).sqrt() - along) / length
        };
        let of = |x: &&[f32]| {
            let away = mean.iter().zip(*x).map(|(mean, x)| mean - x);
            (dot(direction.iter().copied(), away), squared_distance(mean, x))
        };
        let each = honest.iter().map(of);
        match self.by {
            By::Max => {
                let bound = honest.iter().flat_map(|x| apart(x)).fold(0.0, f64::max);
                each.map(|(along, from)| root(along, from, length, bound)).fold(f64::INFINITY, f64::min)
            }
            By::Sum => {
                let bound = honest.iter().map(|x| apart(x).iter().sum()).fold(0.0, f64::max);
                let (along, from) = each.fold((0.0, 0.0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
                root(along, from, honest.len() as f64 * length, bound)
            }
        }
    }
}

impl Attack for MinMax {
    fn measures_updates(&self) -> bool {
        true
    }

    fn collude(&self, known: &Known<'_>) -> Option<Vec<f32>> {
        let mut mean = known.mean();
        let direction = self.direction(known, &mean);
        let gamma = self.gamma(known, &mean, &direction).max(0.0) as f32;
        mean.iter_mut().zip(direction).for_each(|(mean, way)| *mean += gamma * way);
        Some(mean)
    }
}

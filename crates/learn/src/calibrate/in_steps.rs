//! From kernels that are called alone to kernels in a step: four factors, fitted to whole steps by least squares in logarithms.

use super::{Found, grids, rounded};
use hcddl_domain::math;
use hcddl_domain::operation::{Kind, Operations};

/// Logarithms of how many times as long take: steps that lie in caches; those that do not; the kernels of convolutions that do not
/// unfold, whose terms lie further apart in a layer than where they are measured; and the shortest calls, which overlap only when one
/// is repeated.
type Factors = [f64; 4];

/// Seconds of a call that gets half of the last factor. From 30 to 300 ns steps fit equally well on a Zen 5.
const SHORT: f64 = 1e-7;
/// What a factor costs beside the errors, which keeps it at 1 where the steps say little about it.
const RIDGE: f64 = 0.02;

/// The table with the factors that fit these steps and their measured seconds best.
pub(super) fn fitted(alone: &Found, steps: &[(Operations, f64)]) -> Found {
    const SMALL: f64 = 0.1;
    let logarithms = |factors: Factors| -> Vec<f64> {
        let found = with(alone, factors, |value| value);
        steps.iter().map(|(all, _)| math::ln(found.seconds(all))).collect()
    };
    let predicted = logarithms([0.0; 4]);
    // The share of each step that each factor acts on.
    let shares = [0, 1, 2, 3].map(|i| {
        let longer = logarithms(std::array::from_fn(|j| if i == j { SMALL } else { 0.0 }));
        longer.iter().zip(&predicted).map(|(longer, predicted)| (longer - predicted) / SMALL).collect()
    });
    let errors = steps.iter().zip(&predicted).map(|((_, took), predicted)| math::ln(*took) - predicted);
    with(alone, least_squares(&shares, errors.collect()), rounded)
}

/// Ridge regression, one factor after another until they rest (Gauss-Seidel).
fn least_squares(shares: &[Vec<f64>; 4], mut errors: Vec<f64>) -> Factors {
    let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
    let mut factors = [0.0; 4];
    for _ in 0..200 {
        for (factor, shares) in factors.iter_mut().zip(shares) {
            let change = (dot(shares, &errors) - RIDGE * *factor) / (dot(shares, shares) + RIDGE);
            *factor += change;
            errors.iter_mut().zip(shares).for_each(|(error, share)| *error -= change * share);
        }
    }
    factors
}

/// The table with these factors: those of steps are its `context`, those of kernels go into their efficiencies.
fn with(alone: &Found, [inside, outside, direct, short]: Factors, round: fn(f64) -> f64) -> Found {
    let mut found = alone.clone();
    found.efficiency.context = [inside, outside].map(|factor| round(math::exp(factor)));
    for (kind, grid) in &mut found.efficiency.kinds {
        let of_kind = if is_direct(*kind) { direct } else { 0.0 };
        for (point, efficiency) in grid.efficiency.to_mut().iter_mut().enumerate() {
            let flops = kind.flops(grids::size(*kind, &grid.axes, point));
            let seconds = flops / (*efficiency * alone.flops_per_second);
            *efficiency = round(*efficiency / math::exp(of_kind + short / (1.0 + seconds / SHORT)));
        }
    }
    found
}

/// Whether only convolutions that do not unfold call it.
fn is_direct(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::ProductIndirect
            | Kind::ProductPlanes
            | Kind::ListTerms
            | Kind::PackFilters
            | Kind::PackChannels
            | Kind::GatherFilters
            | Kind::GatherChannels
            | Kind::UnpackWeights
    )
}

#[cfg(test)]
mod tests {
    use super::super::{check, context, unmeasured};
    use super::*;
    use hcddl_cluster::device::Efficiency;

    #[test]
    fn factors_found_with_the_networks_predict_the_models() {
        let half = |kind| {
            let mut grid = unmeasured(kind);
            grid.efficiency.to_mut().fill(0.5);
            (kind, grid)
        };
        let (kinds, reach) = (Kind::ALL.map(half).into(), vec![(1.0, 1.0)]);
        let efficiency = Efficiency { kinds, reach, cache: 16e6, context: [1.0; 2], panel: 32 };
        let waited = std::time::Duration::ZERO;
        let alone = Found { flops_per_second: 1e11, memory_bytes_per_second: 1e10, efficiency, waited };
        let machine = with(&alone, [0.02, 0.2, 0.3, 0.4], |value| value);
        let mut steps = Vec::new();
        for (case, batches) in context::cases() {
            steps.extend(batches.iter().map(|batch| case.operations(*batch)));
        }
        let steps: Vec<_> = steps.into_iter().map(|all| (all.clone(), machine.seconds(&all))).collect();
        let found = fitted(&alone, &steps);
        for case in check::cases() {
            for all in check::BATCHES.map(|batch| case.operations(batch)) {
                let ratio = found.seconds(&all) / machine.seconds(&all);
                assert!((ratio - 1.0).abs() < 0.02, "{}: {ratio}", case.model);
            }
        }
    }
}

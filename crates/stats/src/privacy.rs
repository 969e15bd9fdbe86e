//! How much noise keeps private: an accountant of Rényi differential privacy for the Gaussian mechanism on samples that are drawn
//! at random.
//!
//! One step takes each sample with probability q and adds noise of deviation sigma (in units of what one sample can change). Its
//! privacy at order a is bounded as in Mironov, Talwar, Zhang: Rényi Differential Privacy of the Sampled Gaussian Mechanism,
//! arXiv 1908.10530, section 3.3; steps add up; and the best order gives epsilon at delta by Balle et al., arXiv 1905.09982,
//! theorem 21. Opacus and TensorFlow Privacy compute the same, and the tests hold values of Opacus.

use super::pld;
use hcddl_domain::math;
use serde::{Deserialize, Serialize};

/// The privacy accountant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Accountant {
    /// Rényi differential privacy: what Opacus and most papers report.
    #[default]
    Rdp,
    /// Privacy loss distributions: a tighter bound on epsilon for the same steps.
    Pld,
}

/// What one node has released about its records in one run.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Mechanism {
    pub sampling_rate: f64,
    pub noise_multiplier: f64,
    pub steps: u64,
    /// The sum of 1 / noise² over its evaluations.
    pub evaluation_precision: f64,
}

impl Mechanism {
    fn divergence(&self, order: f64) -> f64 {
        let training = match self.steps {
            0 => 0.0,
            _ if self.noise_multiplier <= 0.0 => f64::INFINITY,
            steps => steps as f64 * renyi(self.sampling_rate, self.noise_multiplier, order),
        };
        training + order * self.evaluation_precision / 2.0
    }

    /// A mechanism that reveals at least as much as either.
    fn bounding(self, other: Self) -> Self {
        Self {
            sampling_rate: self.sampling_rate.max(other.sampling_rate),
            noise_multiplier: self.noise_multiplier.min(other.noise_multiplier),
            steps: self.steps.max(other.steps),
            evaluation_precision: self.evaluation_precision.max(other.evaluation_precision),
        }
    }
}

impl Accountant {
    /// The epsilon of runs one after the other. In each, a record is at any one of the nodes.
    #[doc(hidden)]
    #[must_use]
    pub fn chained(self, runs: &[&[Mechanism]], delta: f64) -> f64 {
        let by_renyi = of_renyi(delta, |order| {
            runs.iter().map(|nodes| nodes.iter().map(|node| node.divergence(order)).fold(0.0, f64::max)).sum()
        });
        let bounds = runs.iter().filter_map(|nodes| nodes.iter().copied().reduce(Mechanism::bounding));
        let trained: Vec<_> = bounds
            .clone()
            .filter(|run| run.steps > 0)
            .map(|run| (run.sampling_rate, run.noise_multiplier, run.steps))
            .collect();
        if self == Self::Rdp || by_renyi.is_infinite() || trained.is_empty() {
            return by_renyi;
        }
        pld::epsilon(&trained, bounds.map(|run| run.evaluation_precision).sum(), delta).min(by_renyi)
    }

    /// epsilon at `delta` after so many steps, each with a part `rate` of the samples and noise of deviation `noise`.
    #[must_use]
    pub fn epsilon(self, rate: f64, noise: f64, steps: u64, delta: f64) -> f64 {
        self.composed(rate, noise, steps, 0.0, delta)
    }

    /// As [`Accountant::epsilon`], together with Gaussian mechanisms on all samples. `precision` is the sum of 1 / noise² over
    /// these.
    #[doc(hidden)]
    #[must_use]
    pub fn composed(self, rate: f64, noise: f64, steps: u64, precision: f64, delta: f64) -> f64 {
        match self {
            _ if steps == 0 || rate == 0.0 => gaussian_epsilon(1.0, precision, delta),
            _ if noise <= 0.0 => f64::INFINITY,
            Self::Pld => pld::epsilon(&[(rate, noise, steps)], precision, delta),
            Self::Rdp => renyi_epsilon(&[(rate, noise, steps)], precision, delta),
        }
    }

    /// The least noise, within 0.1 %, at which so many steps keep to a budget. `None` if no noise is enough.
    #[doc(hidden)]
    #[must_use]
    pub fn noise_within(self, budget: f64, rate: f64, steps: u64, precision: f64, delta: f64) -> Option<f64> {
        let fits = |noise: f64| self.composed(rate, noise, steps, precision, delta) <= budget;
        let mut high = (0..20).map(|power| f64::from(1 << power)).find(|noise| fits(*noise))?;
        let mut low = if high > 1.0 { high / 2.0 } else { 0.1 };
        while high > 1.001 * low {
            let middle = (low * high).sqrt();
            if fits(middle) { high = middle } else { low = middle }
        }
        Some(high)
    }

    /// The most steps whose epsilon at `delta` stays within a budget.
    #[must_use]
    pub fn steps_within(self, budget: f64, rate: f64, noise: f64, delta: f64) -> u64 {
        self.steps_beside(budget, rate, noise, 0.0, delta)
    }

    /// As [`Accountant::steps_within`], for [`Accountant::composed`].
    #[doc(hidden)]
    #[must_use]
    pub fn steps_beside(self, budget: f64, rate: f64, noise: f64, precision: f64, delta: f64) -> u64 {
        let fits = |steps: u64| self.composed(rate, noise, steps, precision, delta) <= budget;
        match self {
            Self::Rdp => most(1, fits),
            // What the looser bound allows is a good place to begin.
            Self::Pld => most(Self::Rdp.steps_beside(budget, rate, noise, precision, delta).max(1), fits),
        }
    }
}

/// epsilon at `delta` of sums that a tree of noises hides (see the fold `dp_ftrl`): each of so many commits belongs to one partial
/// sum of 1, 2, 4, .. commits, each of which has noise of deviation `noise`, and a client has taken part in so many of them.
///
/// At worst a client's commits lie together: of the sums of 2^l commits then as few as possible have them all, so that the
/// squares of its parts add up to k min(k, 2^l). All sums together are one Gaussian mechanism, whose epsilon is exact (Balle and
/// Wang, Improving the Gaussian Mechanism, arXiv 1805.06530, theorem 8).
#[must_use]
pub fn tree_epsilon(noise: f64, commits: u64, taken: u64, delta: f64) -> f64 {
    gaussian_epsilon(noise, tree_sensitivity_squared(commits, taken), delta)
}

/// The squared L2 sensitivity of all partial sums in [`tree_epsilon`]. Those of several trees add up.
#[must_use]
pub fn tree_sensitivity_squared(commits: u64, taken: u64) -> f64 {
    let levels = u64::BITS - commits.leading_zeros();
    (0..levels).map(|level| taken as f64 * taken.min(1 << level) as f64).sum()
}

/// The exact epsilon of one Gaussian mechanism, rounded up.
#[must_use]
pub fn gaussian_epsilon(noise: f64, sensitivity_squared: f64, delta: f64) -> f64 {
    if sensitivity_squared == 0.0 {
        return 0.0;
    }
    if noise <= 0.0 {
        return f64::INFINITY;
    }
    let apart = sensitivity_squared.sqrt() / noise;
    let tail = |x: f64| 0.5 * math::erfc(x / 2f64.sqrt());
    let exceeds = |epsilon: f64| {
        let (near, far) = (epsilon / apart - apart / 2.0, epsilon / apart + apart / 2.0);
        // exp(epsilon) may overflow where the tail has long vanished.
        tail(near) - math::exp(epsilon + math::ln(tail(far))) > delta
    };
    if !exceeds(0.0) {
        return 0.0;
    }
    let (mut low, mut high) = (0.0, 1.0);
    while exceeds(high) {
        (low, high) = (high, 2.0 * high);
    }
    for _ in 0..60 {
        let middle = 0.5 * (low + high);
        if exceeds(middle) { low = middle } else { high = middle }
    }
    high
}

/// The orders that are tried: those of Opacus.
fn orders() -> impl Iterator<Item = f64> {
    let fine = (1..100).map(|tenths| 1.0 + f64::from(tenths) / 10.0);
    fine.chain((12..64).map(f64::from))
}

/// epsilon at `delta` after so many steps, each with a part `rate` of the samples and noise of deviation `noise`.
#[must_use]
pub fn epsilon(rate: f64, noise: f64, steps: u64, delta: f64) -> f64 {
    Accountant::Rdp.epsilon(rate, noise, steps, delta)
}

/// As [`Accountant::composed`] by Rényi DP, for several runs with their own rate, noise and steps.
#[doc(hidden)]
#[must_use]
pub fn renyi_epsilon(runs: &[(f64, f64, u64)], precision: f64, delta: f64) -> f64 {
    let runs = runs.iter().filter(|(rate, _, steps)| *steps > 0 && *rate > 0.0);
    if runs.clone().any(|(_, noise, _)| *noise <= 0.0) {
        return f64::INFINITY;
    }
    of_renyi(delta, |order| {
        let each = runs.clone().map(|(rate, noise, steps)| *steps as f64 * renyi(*rate, *noise, order));
        each.sum::<f64>() + order * precision / 2.0
    })
}

/// The best epsilon that the divergences of all orders give.
fn of_renyi(delta: f64, divergence: impl Fn(f64) -> f64) -> f64 {
    let at = |order: f64| {
        divergence(order) - (math::ln(delta) + math::ln(order)) / (order - 1.0)
            + math::ln((order - 1.0) / order)
    };
    orders().map(at).filter(|epsilon| !epsilon.is_nan()).fold(f64::INFINITY, f64::min).max(0.0)
}

/// The most steps whose epsilon at `delta` stays within a budget.
#[must_use]
pub fn steps_within(budget: f64, rate: f64, noise: f64, delta: f64) -> u64 {
    most(1, |steps| epsilon(rate, noise, steps, delta) <= budget)
}

/// The greatest number that fits, if all below one that does fit too; looked for from `guess` on.
fn most(guess: u64, fits: impl Fn(u64) -> bool) -> u64 {
    let mut most = guess;
    while !fits(most) {
        if most <= 1 {
            return 0;
        }
        most /= 2;
    }
    while fits(2 * most) {
        most *= 2;
        if most > 1 << 50 {
            return most;
        }
    }
    let (mut low, mut high) = (most, 2 * most);
    while high - low > 1 {
        let middle = low + (high - low) / 2;
        if fits(middle) { low = middle } else { high = middle }
    }
    low
}

/// The Rényi divergence of one step at an order above 1.
fn renyi(rate: f64, noise: f64, order: f64) -> f64 {
    if rate >= 1.0 {
        return order / (2.0 * noise * noise);
    }
    let moment = match order.fract() == 0.0 {
        true => whole_moment(rate, noise, order as u32),
        false => moment(rate, noise, order),
    };
    moment / (order - 1.0)
}

/// ln(exp a + exp b)
fn log_add(a: f64, b: f64) -> f64 {
    let (low, high) = if a < b { (a, b) } else { (b, a) };
    if low == f64::NEG_INFINITY { high } else { high + math::ln(1.0 + math::exp(low - high)) }
}

/// ln(exp a - exp b), for a not below b.
fn log_subtract(a: f64, b: f64) -> f64 {
    match b {
        f64::NEG_INFINITY => a,
        b if b >= a => f64::NEG_INFINITY,
        b => a + math::ln(1.0 - math::exp(b - a)),
    }
}

/// ln A(order) for a whole order: the sum over i of C(order, i) (1 - q)^(order - i) q^i exp((i^2 - i) / 2 sigma^2).
fn whole_moment(rate: f64, noise: f64, order: u32) -> f64 {
    let n = f64::from(order);
    let term = |i: u32| {
        let i = f64::from(i);
        let chosen = math::lgamma(n + 1.0) - math::lgamma(i + 1.0) - math::lgamma(n - i + 1.0);
        chosen + i * math::ln(rate) + (n - i) * math::ln(1.0 - rate) + (i * i - i) / (2.0 * noise * noise)
    };
    (0..=order).map(term).fold(f64::NEG_INFINITY, log_add)
}

/// ln erfc(x), also where erfc has no digits left.
fn log_erfc(x: f64) -> f64 {
    let plain = math::erfc(x);
    if x < 25.0 {
        return math::ln(plain);
    }
    // The asymptotic series.
    let squared = x * x;
    let series = 1.0 - 0.5 / squared + 0.75 / (squared * squared) - 1.875 / (squared * squared * squared);
    -squared - math::ln(x) - 0.5 * math::ln(std::f64::consts::PI) + math::ln(series)
}

/// ln A(order) for any order: two series of terms whose signs change, from either side of the point where both densities are alike.
fn moment(rate: f64, noise: f64, order: f64) -> f64 {
    let (log_rate, log_rest) = (math::ln(rate), math::ln(1.0 - rate));
    let twice = 2.0 * noise * noise;
    let middle = noise * noise * math::ln(1.0 / rate - 1.0) + 0.5;
    let (mut left, mut right) = (f64::NEG_INFINITY, f64::NEG_INFINITY);
    let (mut log_chosen, mut positive) = (0.0, true);
    // The terms shrink soon after the order; this many are never needed.
    for step in 0..10_000u32 {
        let i = f64::from(step);
        let j = order - i;
        let below = math::ln(0.5) + log_erfc((i - middle) / (2f64.sqrt() * noise));
        let above = math::ln(0.5) + log_erfc((middle - j) / (2f64.sqrt() * noise));
        let first = log_chosen + i * log_rate + j * log_rest + (i * i - i) / twice + below;
        let second = log_chosen + j * log_rate + i * log_rest + (j * j - j) / twice + above;
        if positive {
            (left, right) = (log_add(left, first), log_add(right, second));
        } else {
            (left, right) = (log_subtract(left, first), log_subtract(right, second));
        }
        if first.max(second) < -30.0 {
            break;
        }
        // C(order, i + 1) = C(order, i) (order - i) / (i + 1)
        log_chosen += math::ln(j.abs()) - math::ln(i + 1.0);
        positive = positive == (j > 0.0);
    }
    log_add(left, right)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without sampling the divergence is order / (2 sigma^2), and the best order is known.
    #[test]
    fn noise_on_all_samples_is_the_gaussian_mechanism() {
        assert_eq!(renyi(1.0, 2.0, 8.0), 1.0);
        assert_eq!(epsilon(0.0, 1.0, 10, 1e-5), 0.0);
        assert_eq!(epsilon(0.1, 0.0, 10, 1e-5), f64::INFINITY);
    }

    /// Both series give the same at the same order.
    #[test]
    fn whole_orders_agree_with_the_others() {
        for (rate, noise) in [(0.01, 1.1), (0.1, 0.8), (0.004, 4.0), (0.5, 2.0)] {
            for order in [2.0, 3.0, 8.0] {
                let (whole, any) =
                    (whole_moment(rate, noise, order as u32), moment(rate, noise, order + 1e-9));
                assert!(
                    (whole - any).abs() < 1e-6 * whole.abs().max(1e-3),
                    "{rate} {noise} {order}: {whole} {any}"
                );
            }
        }
    }

    /// `opacus.accountants.analysis.rdp` of Opacus 1.6 with its usual orders.
    #[test]
    fn epsilon_is_that_of_opacus() {
        for (rate, noise, steps, delta, expected) in [
            (0.01, 1.1, 10_000, 1e-5, 5.631_992_368_548_41),
            (256.0 / 60_000.0, 1.1, 14_063, 1e-5, 2.596_655_528_688_368_4),
            (0.1, 4.0, 100, 1e-3, 0.726_610_914_120_641),
            (0.5, 2.0, 50, 1e-5, 10.277_893_380_848_077),
            (1.0, 5.0, 100, 1e-5, 10.725_509_696_418_232),
            (64.0 / 60_000.0, 0.7, 4685, 1e-5, 1.888_695_890_279_160_4),
            (0.001, 0.5, 1000, 1e-6, 5.329_067_567_391_664),
        ] {
            let found = epsilon(rate, noise, steps, delta);
            assert!(
                (found / expected - 1.0).abs() < 1e-6,
                "{rate} {noise} {steps}: {found}, expected {expected}"
            );
        }
    }

    /// A client with a part in one of 1,000 commits is in ten sums; with one in each it is in all that there are.
    #[test]
    fn a_tree_hides_who_takes_part_seldom() {
        let once = tree_epsilon(10f64.sqrt(), 1000, 1, 1e-5);
        // One Gaussian mechanism with as much noise as it can change.
        assert!((once - Accountant::Pld.epsilon(1.0, 1.0, 1, 1e-5)).abs() < 1e-2, "{once}");
        assert!(tree_epsilon(10.0, 1000, 1000, 1e-5) > 100.0 * once);
        assert_eq!((tree_epsilon(1.0, 0, 0, 1e-5), tree_epsilon(0.0, 5, 1, 1e-5)), (0.0, f64::INFINITY));
    }

    #[test]
    #[ignore = "slow: run .ci/full sweeps"]
    fn a_budget_is_kept_and_used() {
        for (accountant, budget) in
            [(Accountant::Rdp, 0.5), (Accountant::Rdp, 3.0), (Accountant::Rdp, 8.0), (Accountant::Pld, 3.0)]
        {
            let steps = accountant.steps_within(budget, 0.01, 1.1, 1e-5);
            let spent = |steps| accountant.epsilon(0.01, 1.1, steps, 1e-5);
            assert!(spent(steps) <= budget && spent(steps + 1) > budget, "{budget}: {steps}");
        }
        assert!(Accountant::Pld.steps_within(3.0, 0.01, 1.1, 1e-5) > steps_within(3.0, 0.01, 1.1, 1e-5));
        assert_eq!(steps_within(0.01, 0.5, 0.5, 1e-5), 0);
    }
}

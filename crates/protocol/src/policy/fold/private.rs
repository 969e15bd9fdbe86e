//! Differential privacy for clients (DP-FedAvg): each update is shortened to `clip`, and noise is added to their mean, so that the
//! model tells little about whether one client took part at all (McMahan, Ramage, Talwar, Zhang: Learning Differentially Private
//! Recurrent Language Models, arXiv 1710.06963). The metric `epsilon` says how little.
//!
//! mean_i u_i min(1, clip / |u_i|) + N(0, (noise clip / n)^2).
//!
//! With `quantile` the clip follows the lengths of the updates: b is the share of those that are not longer, with noise of its own,
//! and clip becomes clip exp(-rate (b - quantile)) (Andrew, Thakkar, McMahan, Ramaswamy: Differentially Private Learning with
//! Adaptive Clipping, arXiv 1905.03871). What that noise costs is made up for by more noise on the mean, so that the whole is as
//! private as `noise` says.
//!
//! Seeded noise is named by the run's seeds, the bits of the server's model and its place in the tree. Deployed servers use a secret
//! [`NoiseSource`] instead.

use super::bucketing::drawn_from;
use super::robust::{counted, squared_norm};
use super::{ClientPrivacy, FoldRow, FoldRule, Origin, Slice, linear};
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NodeId, OptionError, Tables, math, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "private",
    summary: "client-level differential privacy: clips updates and adds Gaussian noise to their mean (DP-FedAvg)",
    example: "{name: private, clip: 1.0, noise: 1.0}",
    positional: &["clip", "noise"],
    options: options::<Private>,
    build,
};

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Private {
    /// Updates are clipped to this L2 norm (S).
    clip: f64,
    /// Noise multiplier (z): the standard deviation of the noise on the sum, divided by `clip`.
    noise: f64,
    /// Adaptive clipping: the target fraction of unclipped updates, with `clip` as the initial norm. Default: a fixed norm.
    quantile: Option<f64>,
    /// Learning rate of the adaptive clipping norm.
    rate: f64,
    /// The delta of differential privacy. Choose it well below 1/N for N clients.
    delta: f64,
    #[serde(skip)]
    source: NoiseSource,
    #[serde(skip)]
    expected: Option<usize>,
}

impl Default for Private {
    fn default() -> Self {
        Self {
            clip: 1.0,
            noise: 1.0,
            quantile: None,
            rate: 0.2,
            delta: 1e-5,
            source: NoiseSource::default(),
            expected: None,
        }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: Private = choice.options()?;
    let positive = |x: f64| x > 0.0 && x.is_finite();
    OptionError::check(positive(rule.clip), "clip", rule.clip, "above 0")?;
    OptionError::check(rule.noise >= 0.0 && rule.noise.is_finite(), "noise", rule.noise, "0 or more")?;
    let quantile = rule.quantile.unwrap_or(0.5);
    OptionError::check(quantile > 0.0 && quantile < 1.0, "quantile", quantile, "between 0 and 1")?;
    OptionError::check(positive(rule.rate), "rate", rule.rate, "above 0")?;
    OptionError::check(rule.delta > 0.0 && rule.delta < 1.0, "delta", rule.delta, "between 0 and 1")?;
    Ok(Arc::new(rule))
}

/// Refuses a private rule as the option `then` of another: it would clip means of clients, and no ledger would count it.
pub(super) fn check_not_nested(inner: &dyn FoldRule) -> Result<(), OptionError> {
    if inner.privacy().is_none() {
        return Ok(());
    }
    let message = "differential privacy needs individual updates, not their means";
    Err(OptionError::new("then", message, "an aggregator without noise, such as median"))
}

impl Private {
    /// Deviations of the noise on the sum (in clips) and on the number of short updates, if that is asked for; the paper takes a
    /// twentieth of the clients for the second one.
    fn deviations(&self, clients: usize) -> (f64, f64) {
        let counting = clients as f64 / 20.0;
        match self.quantile {
            Some(_) if self.noise > 0.0 => {
                let left = 1.0 / (self.noise * self.noise) - 1.0 / (4.0 * counting * counting);
                // With so few clients counting costs more than there is: it then has as much noise as the sum.
                match left > 0.5 / (self.noise * self.noise) {
                    true => (1.0 / left.sqrt(), counting),
                    false => (self.noise * 2f64.sqrt(), self.noise / 2f64.sqrt()),
                }
            }
            _ => (self.noise, 0.0),
        }
    }
}

impl FoldRule for Private {
    fn name(&self) -> &'static str {
        "private"
    }

    fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
        Vec::from_iter(
            self.quantile.is_none().then_some(("rate", "without `quantile`, the clipping norm is fixed")),
        )
    }

    fn is_by_value(&self) -> bool {
        false
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        self.fold_from(&Origin { places: &[], by: NodeId(0) }, inputs, base, state, out);
    }

    fn fold_from(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        base: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) {
        let inputs = counted(inputs);
        let clip = state.first().map_or(self.clip, |state| f64::from(state[0]));
        let norms: Vec<f64> = inputs.iter().map(|input| squared_norm(input).sqrt()).collect();
        let clients = self.expected.unwrap_or(inputs.len());
        let count = clients.max(1) as f64;
        let factors = norms.iter().map(|norm| (clip / norm).min(1.0) / count);
        let shortened: Vec<Slice<'_>> = inputs
            .iter()
            .zip(factors)
            .map(|(input, factor)| Slice { weight: (f64::from(input.weight) * factor) as f32, ..**input })
            .collect();
        linear(&shortened, out);
        let (sum, counting) = self.deviations(clients);
        let mut stream = self.source.fresh(drawn_from(base, "privacy", origin.by));
        if let (Some(quantile), Some(state)) = (self.quantile, state.first_mut()) {
            let within = norms.iter().filter(|norm| **norm > 0.0 && **norm <= clip).count() as f64;
            // A client that is absent or zeroed out counts one half, so that it moves the count by no more than that.
            let within =
                within + 0.5 * (clients as f64 - norms.iter().filter(|norm| **norm != 0.0).count() as f64);
            let share = (within + counting * stream.normal()) / count;
            state[0] = (clip * math::exp(-self.rate * (share - quantile))) as f32;
        }
        let deviation = sum * clip / count;
        if deviation > 0.0 {
            stream.add_gaussian_singly(out, deviation);
        }
    }

    /// The clip, where it changes.
    fn slots(&self) -> usize {
        usize::from(self.quantile.is_some())
    }

    fn first(&self, _: usize, base: &[f32]) -> Vec<f32> {
        vec![self.clip as f32; base.len()]
    }

    fn privacy(&self) -> Option<ClientPrivacy> {
        Some(ClientPrivacy { noise: self.noise, delta: self.delta, is_tree: false })
    }

    fn with_noise(&self, source: NoiseSource, expected: Option<usize>) -> Option<Arc<dyn FoldRule>> {
        Some(Arc::new(Self { source, expected, ..self.clone() }))
    }

    /// The norms, and a draw for each value.
    fn passes(&self, inputs: usize) -> f64 {
        1.5 + 20.0 / inputs.max(1) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fold(rule: &Private, updates: &[[f32; 2]], state: &mut [Vec<f32>]) -> [f32; 2] {
        let inputs: Vec<Slice<'_>> =
            updates.iter().map(|values| Slice { values, weight: 1.0, snapshot: None }).collect();
        let mut out = [9.0; 2];
        rule.fold(&inputs, &[1.0, 2.0], state, &mut out);
        out
    }

    /// (3, 4) has the length 5, and counts as (.6, .8) under a clip of 1; (.2, 0) as it is.
    #[test]
    fn updates_are_shortened_and_averaged() {
        let rule = Private { noise: 0.0, ..Private::default() };
        let found = fold(&rule, &[[3.0, 4.0], [0.2, 0.0]], &mut []);
        assert!((found[0] - 0.4).abs() < 1e-6 && (found[1] - 0.4).abs() < 1e-6, "{found:?}");
    }

    /// Over many models the noise has the deviation that was asked for: 2 x 1 / 4.
    #[test]
    fn noise_is_as_large_as_promised() {
        let rule = Private { noise: 2.0, ..Private::default() };
        let values = [[0.0]; 4];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let draw = |model: u32| {
            let mut out = [0.0];
            rule.fold(&inputs, &[model as f32], &mut [], &mut out);
            f64::from(out[0])
        };
        let draws: Vec<f64> = (0..20_000).map(draw).collect();
        let deviation = (draws.iter().map(|x| x * x).sum::<f64>() / draws.len() as f64).sqrt();
        assert!((deviation - 0.5).abs() < 0.01, "{deviation}");
        assert!(draws.iter().sum::<f64>().abs() / 20_000.0 < 0.02);
    }

    /// Local servers have the same model: with the same noise it would add up at the root, and whoever compares them could take it off.
    #[test]
    fn each_server_has_noise_of_its_own() {
        let rule = Private::default();
        let draw = |by: u32| {
            let mut out = [0.0];
            let input = Slice { values: &[0.0], weight: 1.0, snapshot: None };
            rule.fold_from(&Origin { places: &[], by: NodeId(by) }, &[input], &[1.0], &mut [], &mut out);
            out[0]
        };
        assert_ne!(draw(1), draw(2));
        assert_eq!(draw(1), draw(1));
    }

    /// All updates are longer than the clip, so it grows until half of them are not.
    #[test]
    fn the_clip_follows_the_updates() {
        let rule = Private { noise: 0.0, quantile: Some(0.5), ..Private::default() };
        let mut state = vec![rule.first(0, &[0.0; 2])];
        let updates = [[3.0, 4.0], [6.0, 8.0], [9.0, 12.0], [0.0, 20.0]];
        for _ in 0..200 {
            fold(&rule, &updates, &mut state);
        }
        assert!((9.0..=15.5).contains(&state[0][0]), "{}", state[0][0]);
    }

    /// The noise of counting is taken from that of the sum: together they are as private as without.
    #[test]
    fn counting_costs_nothing_more() {
        for (noise, clients) in [(1.0, 100), (1.0, 4), (0.3, 1000)] {
            let rule = Private { noise, quantile: Some(0.5), ..Private::default() };
            let (sum, counting) = rule.deviations(clients);
            let both = 1.0 / (sum * sum) + 1.0 / (4.0 * counting * counting);
            assert!((both * noise * noise - 1.0).abs() < 1e-9, "{noise} {clients}: {sum} {counting}");
        }
    }
}

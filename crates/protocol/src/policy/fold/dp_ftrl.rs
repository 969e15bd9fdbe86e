//! DP-FTRL: what hides the clients is noise on partial sums of updates instead of on each commit, so that nothing need be drawn at
//! random (Kairouz, McMahan, Song, Thakkar, Thakurta, Xu: Practical and Private (Deep) Learning without Sampling or Shuffling,
//! arXiv 2103.00039).
//!
//! Commits 1, 2, .. are the leaves of a binary tree, and each node of it has a noise of its own. The sum of the first t commits, each
//! (sum_i u_i min(1, clip / |u_i|)) / n, gets the noises of the few nodes that together have these t leaves, so that the noise on the
//! model grows with ln t and not with t. A commit adds what the sum changes by. With a server optimiser that is plain SGD the model
//! is the paper's; with momentum it is its DP-FTRLM.
//!
//! A restarted server begins a new tree: it may repeat commits, and the key of its old noise is gone.

use super::robust::{counted, squared_norm};
use super::{ClientPrivacy, FoldRow, FoldRule, Origin, Slice, bucketing, linear};
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NodeId, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "dp_ftrl",
    summary: "client-level differential privacy without sampling: clips updates and adds noise by tree aggregation (DP-FTRL)",
    example: "{name: dp_ftrl, clip: 1.0, noise: 4.0}",
    positional: &["clip", "noise"],
    options: options::<DpFtrl>,
    build,
};

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct DpFtrl {
    /// Updates are clipped to this L2 norm.
    clip: f64,
    /// Noise multiplier: the standard deviation of the noise on each partial sum, divided by `clip`.
    noise: f64,
    /// The delta of differential privacy. Choose it well below 1/N for N clients.
    delta: f64,
    #[serde(skip)]
    source: NoiseSource,
}

impl Default for DpFtrl {
    fn default() -> Self {
        Self { clip: 1.0, noise: 4.0, delta: 1e-5, source: NoiseSource::default() }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: DpFtrl = choice.options()?;
    OptionError::check(rule.clip > 0.0 && rule.clip.is_finite(), "clip", rule.clip, "above 0")?;
    OptionError::check(rule.noise >= 0.0 && rule.noise.is_finite(), "noise", rule.noise, "0 or more")?;
    OptionError::check(rule.delta > 0.0 && rule.delta < 1.0, "delta", rule.delta, "between 0 and 1")?;
    Ok(Arc::new(rule))
}

/// The noises that begin and end with commit `t`: that of the new node, and those of the nodes that are in it. Each as its level and
/// its place there.
fn changed(t: u64) -> ((u64, u64), impl Iterator<Item = (u64, u64)>) {
    let level = u64::from(t.trailing_zeros());
    ((level, t >> level), (0..level).map(move |below| (below, (t - 1) >> below)))
}

/// What is kept from commit to commit: their number, the name of the tree and its incarnation, in parts that an f32 holds exactly.
struct Book<'a>(&'a mut Vec<f32>);

impl Book<'_> {
    const PART: u64 = 1 << 16;

    fn begun(&mut self, base: &[f32], by: NodeId, source: &NoiseSource) {
        let name = source.fresh(bucketing::drawn_from(base, "privacy", by)).word();
        let parts = (0..4).map(|part| ((name >> (16 * part)) % Self::PART) as f32);
        *self.0 = [0.0, 0.0].into_iter().chain(parts).chain([source.incarnation() as f32]).collect();
    }

    /// Checkpoints of 0.1.0 do not store it.
    fn incarnation(&self) -> u32 {
        self.0.get(6).map_or(0, |incarnation| *incarnation as u32)
    }

    /// The number of the next commit.
    fn next(&mut self) -> u64 {
        let t = self.0[0] as u64 + Self::PART * self.0[1] as u64 + 1;
        (self.0[0], self.0[1]) = ((t % Self::PART) as f32, (t / Self::PART) as f32);
        t
    }

    fn name(&self) -> u64 {
        self.0[2..6].iter().rev().fold(0, |name, part| name * Self::PART + *part as u64)
    }
}

impl FoldRule for DpFtrl {
    fn name(&self) -> &'static str {
        "dp_ftrl"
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
        let mut book = Book(&mut state[0]);
        if book.0.is_empty() || book.incarnation() != self.source.incarnation() {
            book.begun(base, origin.by, &self.source);
        }
        // Noises of one commit are taken off again in another: all of them, if both have as many updates.
        let count = inputs.len().max(1) as f64;
        let shortened: Vec<Slice<'_>> = inputs
            .iter()
            .map(|input| {
                let factor = (self.clip / squared_norm(input).sqrt()).min(1.0) / count;
                Slice { weight: (f64::from(input.weight) * factor) as f32, ..**input }
            })
            .collect();
        linear(&shortened, out);
        let deviation = self.noise * self.clip / count;
        let t = book.next();
        if deviation == 0.0 {
            return;
        }
        let name = book.name();
        let mut add = |(level, place): (u64, u64), by: f64| {
            self.source.tree_node(name, level, place).add_gaussian_singly(out, by);
        };
        let (begins, ends) = changed(t);
        add(begins, deviation);
        ends.for_each(|node| add(node, -deviation));
    }

    /// The book.
    fn slots(&self) -> usize {
        1
    }

    fn first(&self, _: usize, _: &[f32]) -> Vec<f32> {
        Vec::new()
    }

    fn keeps_wholes(&self) -> bool {
        true
    }

    fn privacy(&self) -> Option<ClientPrivacy> {
        Some(ClientPrivacy { noise: self.noise, delta: self.delta, is_tree: true })
    }

    fn with_noise(&self, source: NoiseSource, _: Option<usize>) -> Option<Arc<dyn FoldRule>> {
        Some(Arc::new(Self { source, ..self.clone() }))
    }

    /// The norms, and two draws for each value on average.
    fn passes(&self, inputs: usize) -> f64 {
        1.5 + 40.0 / inputs.max(1) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is learned, so the model is made of noise alone: after 7 commits of three of them (4 + 2 + 1), after 8 of one. The
    /// deviation of each is 2 x 1 / 4.
    #[test]
    fn noise_does_not_add_up() {
        let rule = DpFtrl { noise: 2.0, ..DpFtrl::default() };
        let values = [[0.0f32; 1]; 4];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let mut squares = [0.0f64; 9];
        let runs = 4000;
        for run in 0..runs {
            let (mut state, mut model) = (vec![Vec::new()], [0.0f32]);
            for square in &mut squares[1..] {
                let mut out = [0.0];
                rule.fold(&inputs, &[run as f32], &mut state, &mut out);
                model[0] += out[0];
                *square += f64::from(model[0]).powi(2) / f64::from(runs);
            }
        }
        for (t, nodes) in [(1, 1.0), (2, 1.0), (3, 2.0), (4, 1.0), (7, 3.0), (8, 1.0)] {
            let found = squares[t] / 0.25;
            assert!((found / nodes - 1.0).abs() < 0.1, "after {t} commits: {found} noises, expected {nodes}");
        }
    }

    /// (3, 4) has the length 5, and counts as (.6, .8) under a clip of 1; (.2, 0) as it is.
    #[test]
    fn updates_are_shortened_and_the_number_of_commits_is_kept() {
        let rule = DpFtrl { noise: 0.0, ..DpFtrl::default() };
        let updates = [[3.0, 4.0], [0.2, 0.0]];
        let inputs = updates.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let (mut state, mut out) = (vec![Vec::new()], [9.0; 2]);
        for _ in 0..70_000 {
            rule.fold(&inputs, &[1.0, 2.0], &mut state, &mut out);
        }
        assert!((out[0] - 0.4).abs() < 1e-6 && (out[1] - 0.4).abs() < 1e-6, "{out:?}");
        let mut book = Book(&mut state[0]);
        assert_eq!(book.next(), 70_001);
        let name = book.name();
        assert_eq!(name, bucketing::drawn_from(&[1.0, 2.0], "privacy", NodeId(0)).word());
    }
}

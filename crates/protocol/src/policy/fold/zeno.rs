//! Zeno++: an update counts if it points where an update does that can be trusted, and then with the length of that one (Xie, Koyejo,
//! Gupta: Zeno++: Robust Fully Asynchronous SGD, arXiv 1903.07020). There the server computes the one to compare with on samples of
//! its own; here a child does that is trusted: give it clean data, and it may be on the server's machine.
//!
//! With v the last update of a trusted child and g another one, g' = g |v| / |g| counts if <v, g'> - rho |g'|^2 >= 0, that is if the
//! cosine of the angle between v and g is `least` = rho or more.

use super::{FoldRow, FoldRule, Origin, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "zeno",
    summary: "Byzantine-robust, asynchronous: accepts updates that align with the latest update of a trusted client (Zeno++)",
    example: "{name: zeno, trusted: 1, least: 0.0}",
    positional: &["trusted", "least"],
    options: options::<Zeno>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Zeno {
    /// Number of trusted clients, counted from the first.
    trusted: usize,
    /// Minimum cosine similarity to the trusted update, from -1 to 1.
    least: f64,
}

impl Default for Zeno {
    fn default() -> Self {
        Self { trusted: 1, least: 0.0 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: Zeno = choice.options()?;
    OptionError::check(rule.trusted > 0, "trusted", rule.trusted, "1 or more")?;
    OptionError::check((-1.0..=1.0).contains(&rule.least), "least", rule.least, "-1 to 1")?;
    Ok(Arc::new(rule))
}

fn dot(a: &[f32], b: &[f32]) -> f64 {
    a.iter().zip(b).map(|(a, b)| f64::from(*a) * f64::from(*b)).sum()
}

impl FoldRule for Zeno {
    fn name(&self) -> &'static str {
        "zeno"
    }

    fn is_by_value(&self) -> bool {
        false
    }

    fn knows_children(&self) -> bool {
        true
    }

    fn judges_alone(&self) -> bool {
        true
    }

    /// Somebody must be left to be judged.
    fn least(&self) -> usize {
        self.trusted.saturating_add(1)
    }

    fn is_robust(&self) -> bool {
        true
    }

    fn trusted_clients(&self) -> Option<usize> {
        Some(self.trusted)
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold_from(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        base: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) {
        self.fold_judging(origin, inputs, base, state, out);
    }

    fn fold_judging(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        _: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) -> Vec<usize> {
        let mut rejected = Vec::new();
        let trusted = &mut state[0];
        let from = || {
            origin.places.iter().zip(inputs.iter().enumerate()).filter(|(_, (_, input))| input.weight != 0.0)
        };
        if let Some((_, (_, newest))) = from().rfind(|(place, _)| **place < self.trusted) {
            trusted.copy_from_slice(newest.values);
        }
        let length = dot(trusted, trusted).sqrt();
        out.fill(0.0);
        let mut count = 0;
        for (place, (index, input)) in from() {
            let own = dot(input.values, input.values).sqrt();
            let factor = match *place < self.trusted {
                true => 1.0,
                // Before a trusted child has said something nobody else is heard.
                false if length * own == 0.0 || dot(trusted, input.values) < self.least * length * own => {
                    rejected.push(index);
                    continue;
                }
                false => length / own,
            };
            let weight = (factor * f64::from(input.weight)) as f32;
            out.iter_mut().zip(input.values).for_each(|(out, value)| *out += weight * value);
            count += 1;
        }
        if count > 1 {
            out.iter_mut().for_each(|value| *value /= count as f32);
        }
        rejected
    }

    /// The last update of a trusted child.
    fn slots(&self) -> usize {
        1
    }

    fn passes(&self, _: usize) -> f64 {
        2.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::NodeId;

    /// The trusted child says (3, 4), of length 5: (0, 10) counts as (0, 5), (-1, 0) and what comes before do not count.
    #[test]
    fn updates_follow_a_trusted_one() {
        let rule = Zeno::default();
        let mut state = vec![vec![0.0; 2]];
        let mut hear = |place: usize, values: [f32; 2]| {
            let (input, mut out) = (Slice { values: &values, weight: 1.0, snapshot: None }, [9.0; 2]);
            rule.fold_from(&Origin { places: &[place], by: NodeId(0) }, &[input], &[], &mut state, &mut out);
            out
        };
        assert_eq!(hear(1, [1.0, 1.0]), [0.0, 0.0]);
        assert_eq!(hear(0, [3.0, 4.0]), [3.0, 4.0]);
        assert_eq!(hear(1, [0.0, 10.0]), [0.0, 5.0]);
        assert_eq!(hear(2, [-1.0, 0.0]), [0.0, 0.0]);
    }

    /// Of a commit of several the mean: (3, 4) and (0, 10), which counts as (0, 5).
    #[test]
    fn several_updates_are_averaged() {
        let (mut state, mut out) = (vec![vec![0.0; 2]], [9.0; 2]);
        let inputs = [[3.0, 4.0], [0.0, 10.0], [-1.0, 0.0]];
        let inputs = inputs.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let origin = Origin { places: &[0, 1, 2], by: NodeId(0) };
        Zeno::default().fold_from(&origin, &inputs, &[], &mut state, &mut out);
        assert_eq!(out, [1.5, 4.5]);
    }
}

//! Delay compensation: g~ = g + lambda g*g*(x_t - x_{v_i}), a first-order estimate of the gradient at x_t from the
//! one at the worker's own snapshot (Zheng et al., arXiv 1609.08326, DC-ASGD-c). Adaptive (DC-ASGD-a): lambda =
//! lambda_0 / sqrt(MS + eps) with MS = m MS + (1 - m) g*g for each parameter.
//!
//! MXNet's `DCASGD` has a single snapshot for all workers, the model before the last update, whoever sent that: it
//! corrects for one step of the model, not for the worker's delay. `snapshot: shared` does the same, for comparison.

use super::{FoldRow, FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "delay_compensated",
    summary: "each gradient is corrected for the distance the model moved since its snapshot",
    example: "{name: delay_compensated, lambda: 0.04, adaptive: false, decay: 0.95, snapshot: own}",
    positional: &["lambda"],
    options: options::<DelayCompensated>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DelayCompensated {
    /// Strength of the correction; 0 is plain asynchronous SGD. The default is MXNet's.
    pub lambda: f32,
    /// Whether lambda is scaled by the running mean square of the gradient.
    adaptive: bool,
    /// Decay of the running mean square (m).
    decay: f32,
    /// The reference model for the correction: `own`, the model that the worker trained on, or `shared`, the model before the
    /// last update, as in MXNet.
    pub snapshot: Snapshot,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Snapshot {
    #[default]
    Own,
    Shared,
}

impl Default for DelayCompensated {
    fn default() -> Self {
        Self { lambda: 0.04, adaptive: false, decay: 0.95, snapshot: Snapshot::Own }
    }
}

/// Keeps the adaptive lambda finite (the paper's epsilon).
const EPSILON: f32 = 1e-7;

/// The options, checked; `dc_asgd` passes its own on.
pub(crate) fn parse(choice: &Choice) -> Result<DelayCompensated, OptionError> {
    let rule: DelayCompensated = choice.options()?;
    if !(rule.lambda >= 0.0 && rule.lambda.is_finite()) {
        return Err(OptionError::new(
            "lambda",
            format!("expected a strength, found {}", rule.lambda),
            "0 or more",
        ));
    }
    if !(0.0..1.0).contains(&rule.decay) {
        return Err(OptionError::new(
            "decay",
            format!("expected a decay, found {}", rule.decay),
            "at least 0 and below 1",
        ));
    }
    Ok(rule)
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    Ok(Arc::new(parse(choice)?))
}

impl FoldRule for DelayCompensated {
    fn name(&self) -> &'static str {
        "delay_compensated"
    }

    fn adds_up(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|i| i.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        let (shared, state) = state.split_at_mut(usize::from(self.snapshot == Snapshot::Shared));
        for input in inputs {
            let snapshot = match shared {
                [last] => last.as_slice(),
                // A server that was killed may not know any more what it had given: then nothing is compensated.
                _ => input.snapshot.unwrap_or(base),
            };
            for i in 0..out.len() {
                let g = input.values[i];
                let lambda = if self.adaptive {
                    let mean_square = &mut state[0][i];
                    *mean_square = self.decay * *mean_square + (1.0 - self.decay) * g * g;
                    self.lambda / (*mean_square + EPSILON).sqrt()
                } else {
                    self.lambda
                };
                out[i] += input.weight * (g + lambda * g * g * (base[i] - snapshot[i]));
            }
        }
        if let [last] = shared {
            last.copy_from_slice(base);
        }
    }

    fn needs_snapshots(&self) -> bool {
        self.snapshot == Snapshot::Own
    }

    fn is_about_gradients(&self) -> bool {
        true
    }

    fn slots(&self) -> usize {
        usize::from(self.snapshot == Snapshot::Shared) + usize::from(self.adaptive)
    }

    fn first(&self, slot: usize, base: &[f32]) -> Vec<f32> {
        match self.snapshot {
            Snapshot::Shared if slot == 0 => base.to_vec(),
            _ => vec![0.0; base.len()],
        }
    }

    fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
        Vec::from_iter((!self.adaptive).then_some(("decay", "`adaptive` is false")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corrects_by_the_distance_from_the_workers_own_snapshot() {
        let rule = DelayCompensated { lambda: 0.5, ..DelayCompensated::default() };
        let mut out = [0.0];
        let input = Slice { values: &[2.0], weight: 1.0, snapshot: Some(&[1.0]) };
        rule.fold(&[input], &[4.0], &mut [], &mut out);
        assert_eq!(out, [2.0 + 0.5 * 4.0 * 3.0]);
    }

    /// As after a server was killed that kept no checkpoint.
    #[test]
    fn what_was_computed_at_an_unknown_model_is_left_alone() {
        let (input, mut out) = (Slice { values: &[2.0], weight: 1.0, snapshot: None }, [0.0]);
        DelayCompensated::default().fold(&[input], &[4.0], &mut [], &mut out);
        assert_eq!(out, [2.0]);
    }

    #[test]
    fn the_adaptive_form_divides_by_the_root_mean_square() {
        let rule =
            DelayCompensated { lambda: 1.0, adaptive: true, decay: 0.0, ..DelayCompensated::default() };
        let mut state = [vec![0.0]];
        let mut out = [0.0];
        let input = Slice { values: &[2.0], weight: 1.0, snapshot: Some(&[1.0]) };
        rule.fold(&[input], &[4.0], &mut state, &mut out);
        assert_eq!(state[0], [4.0]);
        assert!((out[0] - (2.0 + 0.5 * 4.0 * 3.0)).abs() < 1e-6);
    }

    /// MXNet's rule by hand, lambda .5 and gradients of 2: the first update meets its own model and is left alone. The
    /// second, of a worker that is two versions behind, is corrected by the last step of the model, 4 - 1, and not by
    /// the distance to what the worker had.
    #[test]
    fn a_shared_snapshot_is_the_model_before_the_last_update() {
        let rule =
            DelayCompensated { lambda: 0.5, snapshot: Snapshot::Shared, ..DelayCompensated::default() };
        let mut state = [rule.first(0, &[1.0])];
        for (base, corrected) in [(1.0, 2.0), (4.0, 2.0 + 0.5 * 4.0 * 3.0)] {
            let mut out = [0.0];
            let input = Slice { values: &[2.0], weight: 1.0, snapshot: None };
            rule.fold(&[input], &[base], &mut state, &mut out);
            assert_eq!((out, state[0][0]), ([corrected], base));
        }
    }
}

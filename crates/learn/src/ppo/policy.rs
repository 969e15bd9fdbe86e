//! How an actor's outputs become actions, and how likely these are.

use crate::environment::Actions;
use hcddl_domain::{Stream, math};

/// A distribution of actions around an actor's outputs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Policy {
    /// Outputs are logits of a softmax; the action is the number of a choice.
    Choices,
    /// Outputs are means of independent normal distributions of this variance.
    Numbers {
        /// Of each number.
        variance: f64,
    },
}

impl Policy {
    /// The one for such actions.
    #[must_use]
    pub fn of(actions: Actions, variance: f64) -> Self {
        match actions {
            Actions::Choices(_) => Self::Choices,
            Actions::Numbers(_) => Self::Numbers { variance },
        }
    }

    /// Draws an action.
    pub fn act(self, outputs: &[f32], chance: &mut Stream, action: &mut [f32]) {
        match self {
            Self::Choices => {
                let (largest, total) = softmax(outputs);
                let mut left = chance.uniform() * total;
                let passed = outputs.iter().take_while(|output| {
                    left -= math::exp(f64::from(**output) - largest);
                    left >= 0.0
                });
                action[0] = passed.count().min(outputs.len() - 1) as f32;
            }
            Self::Numbers { variance } => {
                let deviation = variance.sqrt();
                for (action, mean) in action.iter_mut().zip(outputs) {
                    *action = (f64::from(*mean) + deviation * chance.normal()) as f32;
                }
            }
        }
    }

    /// The logarithm of an action's probability (of its density, but for a constant), and in `slope` the gradient of that
    /// with respect to the outputs.
    pub fn log_probability(self, outputs: &[f32], action: &[f32], slope: &mut [f32]) -> f64 {
        match self {
            Self::Choices => {
                let (largest, total) = softmax(outputs);
                let chosen = action[0] as usize;
                for (i, (slope, output)) in slope.iter_mut().zip(outputs).enumerate() {
                    let share = math::exp(f64::from(*output) - largest) / total;
                    *slope = (f64::from(u8::from(i == chosen)) - share) as f32;
                }
                f64::from(outputs[chosen]) - largest - math::ln(total)
            }
            Self::Numbers { variance } => {
                let mut squares = 0.0;
                for ((slope, mean), action) in slope.iter_mut().zip(outputs).zip(action) {
                    let off = f64::from(*action) - f64::from(*mean);
                    squares += off * off;
                    *slope = (off / variance) as f32;
                }
                -0.5 * squares / variance
            }
        }
    }
}

/// The largest output, and the sum of exp(output - largest).
fn softmax(outputs: &[f32]) -> (f64, f64) {
    let largest = f64::from(outputs.iter().copied().fold(f32::NEG_INFINITY, f32::max));
    (largest, outputs.iter().map(|output| math::exp(f64::from(*output) - largest)).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Logits (0, ln 3): probabilities 1/4 and 3/4.
    #[test]
    fn choices_by_hand() {
        let (outputs, mut slope) = ([0.0, 1.098_612_3], [0.0; 2]);
        let log = Policy::Choices.log_probability(&outputs, &[1.0], &mut slope);
        assert!((log - math::ln(0.75)).abs() < 1e-7 && (slope[0] + 0.25).abs() < 1e-6, "{log} {slope:?}");
        let (mut chance, mut action) = (Stream::new(1, "test", 0, 0), [0.0]);
        let mut draw = || {
            Policy::Choices.act(&outputs, &mut chance, &mut action);
            action[0]
        };
        let share = (0..4000).map(|_| draw()).sum::<f32>() / 4000.0;
        assert!((share - 0.75).abs() < 0.03, "{share}");
    }

    /// Mean 1, variance 1/2, action 2: -(1)^2 / (2 x 1/2) = -1, slope 1 / (1/2) = 2.
    #[test]
    fn numbers_by_hand() {
        let (policy, mut slope) = (Policy::of(Actions::Numbers(1), 0.5), [0.0]);
        assert_eq!((policy.log_probability(&[1.0], &[2.0], &mut slope), slope), (-1.0, [2.0]));
        let (mut chance, mut action) = (Stream::new(1, "test", 0, 0), [0.0]);
        let mut square = || {
            policy.act(&[1.0], &mut chance, &mut action);
            (action[0] - 1.0) * (action[0] - 1.0)
        };
        let variance = (0..4000).map(|_| square()).sum::<f32>() / 4000.0;
        assert!((variance - 0.5).abs() < 0.03, "{variance}");
    }
}

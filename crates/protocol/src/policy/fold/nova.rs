//! Normalised averaging: tau sum_i p_i u_i / a_i with tau = sum_i p_i a_i, where a_i is how far K_i local steps reach (Wang
//! et al., arXiv 2007.07481, equations 3 and 4, and section 4 for momentum and the proximal term). With as many steps at
//! all children it is `weighted`.

use super::{Assumed, FoldRow, FoldRule};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, math, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "nova",
    summary: "weighted mean of updates normalised by their effective number of local steps (FedNova)",
    example: "{name: nova, momentum: 0.0, mu: 0.0, lr: 0.1}",
    positional: &["momentum"],
    options: options::<Nova>,
    build,
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Nova {
    /// Momentum of the clients' SGD. It should match `training.optimizer`.
    pub momentum: f64,
    /// Coefficient of the clients' proximal term.
    pub mu: f64,
    /// Learning rate of the clients' SGD; it matters only with a proximal term.
    pub lr: f64,
}

impl Default for Nova {
    fn default() -> Self {
        Self { momentum: 0.0, mu: 0.0, lr: 0.1 }
    }
}

/// The options, checked; `fednova` passes its own on.
pub(crate) fn parse(choice: &Choice) -> Result<Nova, OptionError> {
    let nova: Nova = choice.options()?;
    let Nova { momentum, mu, lr } = nova;
    OptionError::check((0.0..1.0).contains(&momentum), "momentum", momentum, "0 to below 1")?;
    OptionError::check(mu >= 0.0 && mu.is_finite(), "mu", mu, "0 or more")?;
    OptionError::check(lr > 0.0 && lr * mu < 1.0, "lr", lr, "above 0, and below 1 / mu")?;
    if momentum > 0.0 && mu > 0.0 {
        let message = "the paper has no rule for momentum with a proximal term";
        return Err(OptionError::new("mu", message, "one of momentum and mu"));
    }
    Ok(nova)
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    Ok(Arc::new(parse(choice)?))
}

impl Nova {
    /// a_i: how far so many steps reach, in steps of plain SGD.
    fn reach(&self, steps: u64) -> f64 {
        let (count, rho, shrink) = (steps as f64, self.momentum, self.lr * self.mu);
        if rho > 0.0 {
            (count - rho * (1.0 - math::pow(rho, count)) / (1.0 - rho)) / (1.0 - rho)
        } else if shrink > 0.0 {
            (1.0 - math::pow(1.0 - shrink, count)) / shrink
        } else {
            count
        }
    }
}

impl FoldRule for Nova {
    fn name(&self) -> &'static str {
        "nova"
    }

    fn counts_samples(&self) -> bool {
        true
    }

    fn assumes(&self) -> Option<Assumed> {
        let lr = Some(self.lr).filter(|_| self.mu > 0.0);
        Some(Assumed { lr, momentum: Some(self.momentum), counted: true })
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        let total = inputs.iter().map(|input| input.counts).sum::<u64>().max(1) as f64;
        let share = |input: &FoldInput| f64::from(input.weight) * input.counts as f64 / total;
        // A step sees a sample at least: who claims more steps could blow up the weights of all others.
        let reach = |input: &FoldInput| self.reach(input.steps.clamp(1, input.samples.max(1)));
        let tau: f64 = inputs.iter().map(|input| share(input) * reach(input)).sum();
        // Exactly 1 where all reach as far.
        let same = inputs.windows(2).all(|pair| pair[0].steps == pair[1].steps);
        let factor = |input| if same { 1.0 } else { tau / reach(input) };
        inputs.iter().map(|input| (share(input) * factor(input)) as f32).collect()
    }

    fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
        Vec::from_iter((self.mu == 0.0).then_some(("lr", "`mu` is 0")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Params;

    fn input(samples: u64, steps: u64) -> FoldInput {
        FoldInput { steps, ..FoldInput::new(Params::absent(1), 1.0, samples) }
    }

    /// 10 samples and 1 step, 30 samples and 3 steps: p = 1/4, 3/4; tau = 1/4 + 9/4 = 5/2; weights 1/4 x 5/2 = 5/8 and
    /// 3/4 x 5/6 = 5/8. FedAvg's would be 1/4 and 3/4.
    #[test]
    fn weights_by_hand() {
        assert_eq!(Nova::default().weights(&[input(10, 1), input(30, 3)]), [0.625, 0.625]);
    }

    /// Who has made ten times as many steps on as much data does not pull harder: p = 1/2 each, tau = 11/2, and the update of ten
    /// steps counts 1/2 x 11/2 / 10.
    #[test]
    fn more_steps_on_as_much_data_do_not_count_more() {
        let inputs =
            [(32, 1), (320, 10)].map(|(samples, steps)| FoldInput { counts: 100, ..input(samples, steps) });
        assert_eq!(Nova::default().weights(&inputs), [2.75, 0.275]);
    }

    /// With as many steps it is FedAvg, to the bit.
    #[test]
    fn with_equal_steps_it_is_weighted() {
        let weighted = (super::super::weighted::ROW.build)(&Choice::named("weighted"), &()).unwrap();
        for steps in [1, 7, 100] {
            let inputs = [input(10, steps), input(37, steps), input(3, steps)];
            for nova in [Nova::default(), Nova { momentum: 0.9, ..Nova::default() }] {
                assert_eq!(nova.weights(&inputs), weighted.weights(&inputs));
            }
        }
    }

    /// Two steps with momentum .5 move by g and then 1.5 g: 2.5 steps. With eta mu = .5 the first one is halved by the
    /// second: 1.5.
    #[test]
    fn momentum_and_the_proximal_term_change_how_far_steps_reach() {
        assert!((Nova { momentum: 0.5, ..Nova::default() }.reach(2) - 2.5).abs() < 1e-12);
        assert!((Nova { mu: 5.0, ..Nova::default() }.reach(2) - 1.5).abs() < 1e-12);
    }
}

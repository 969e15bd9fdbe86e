//! A server's optimiser whose steps follow a schedule.

use hcddl_learn::schedule::RateSchedule;
use hcddl_protocol::policy::optimizer::ServerOptimizer;
use std::sync::Arc;

/// Every optimiser moves the model by its learning rate times something that does not depend on it, so a factor on the
/// whole step is one on the rate.
#[derive(Debug)]
pub(crate) struct Scheduled {
    pub(crate) optimizer: Arc<dyn ServerOptimizer>,
    pub(crate) schedule: Arc<dyn RateSchedule>,
}

impl ServerOptimizer for Scheduled {
    fn name(&self) -> &'static str {
        self.optimizer.name()
    }

    fn slots(&self) -> usize {
        self.optimizer.slots()
    }

    fn step(&self, model: &mut [f32], gradient: &[f32], slots: &mut [Vec<f32>], step: u64) {
        self.step_in_commit(model, gradient, slots, step, step);
    }

    fn step_in_commit(
        &self,
        model: &mut [f32],
        gradient: &[f32],
        slots: &mut [Vec<f32>],
        step: u64,
        commit: u64,
    ) {
        let factor = self.schedule.factor(commit.saturating_sub(1), 1) as f32;
        let before = if factor == 1.0 { Vec::new() } else { model.to_vec() };
        self.optimizer.step(model, gradient, slots, step);
        for (x, before) in model.iter_mut().zip(before) {
            *x = before + factor * (*x - before);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::{Choice, OptionError};

    /// Gradients of 1 and a rate of .1 that falls to .05 and 0; the velocity of momentum is not scaled.
    #[test]
    fn steps_are_scaled_and_moments_are_not() -> Result<(), OptionError> {
        let mut straight = Choice::named("linear");
        straight.options.extend([("over".to_owned(), 3.into()), ("to".to_owned(), 0.0.into())]);
        let schedule = (hcddl_learn::schedule::table().get("linear")?.build)(&straight, &())?;
        let walk = |name: &str| {
            let mut choice = Choice::named(name);
            choice.options.insert("lr".to_owned(), 0.1.into());
            let optimizer = (hcddl_protocol::policy::optimizer::table().get(name)?.build)(&choice, &())?;
            let scheduled = Scheduled { optimizer, schedule: schedule.clone() };
            let (mut model, mut slots) = ([1.0], vec![vec![0.0]; scheduled.slots()]);
            Ok((1..=3)
                .map(|step| {
                    scheduled.step(&mut model, &[1.0], &mut slots, step);
                    (f64::from(model[0]) * 1e4).round() / 1e4
                })
                .collect::<Vec<f64>>())
        };
        assert_eq!(walk("sgd")?, [0.9, 0.85, 0.85]);
        // Velocities 1, 1.9, 2.71.
        assert_eq!(walk("momentum")?, [0.9, 0.805, 0.805]);
        Ok(())
    }
}

use hcddl::policy::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Damped {
    beta: f32,
    momentum: Weights,
}

impl Default for Damped {
    fn default() -> Self {
        Self { beta: 0.5, momentum: Weights::default() }
    }
}

impl Rule for Damped {
    const SIZE: Option<usize> = Some(2);

    fn next(&mut self, model: &Weights, updates: &[RuleUpdate], _: &Context) -> Result<Weights> {
        let step = average(updates.iter().map(|u| Ok(u.delta()? / (1.0 + u.staleness as f32).sqrt())))?;
        self.momentum = self.beta * &self.momentum + (1.0 - self.beta) * step;
        Ok(model + &self.momentum)
    }
}

fn main() -> std::process::ExitCode {
    let mut registry = hcddl::Registry::default();
    registry.policy::<Buffered<Damped>>("damped");
    hcddl::cli::main_with(&registry)
}

#[test]
fn keeps_the_invariants() {
    hcddl::test::Laws::of::<Buffered<Damped>>().schedules(10).check().unwrap();
}

//! A whole algorithm in one file: SCAFFOLD's control variates with a buffer, so that no client waits.
//!
//! It has a rule, a client side, and values that travel both ways. `python/examples/custom_algorithm.py` gives the same weights.
//!
//! ```sh
//! cargo run --example custom_algorithm -- sim scenarios/straggler.yml --set 'tiers.global={policy: buffered_scaffold}'
//! ```

use hcddl::policy::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct BufferedScaffold {
    /// The mean of the clients' control variates.
    control: Weights,
}

impl Rule for BufferedScaffold {
    const SIZE: Option<usize> = Some(2);

    fn job(&mut self, _: NodeId, _: &Context) -> Job {
        Job::default().with("c", self.control.clone())
    }

    fn client(&self) -> Local {
        Local::from_fn(|job| {
            let before = job.state.weights("c").unwrap_or_default();
            let shift = job.extra.weights("c")? - &before;
            let trained = job.train(&Training::default().with_shift(&shift))?;
            let control = (&job.model - &trained) / (job.steps as f32 * job.lr) - shift;
            job.report.set("dc", &control - before);
            job.state.set("c", control);
            Ok(trained)
        })
    }

    fn next(&mut self, model: &Weights, updates: &[RuleUpdate], server: &Context) -> Result<Weights> {
        let (mut next, clients) = (model.clone(), server.clients() as f32);
        for update in updates {
            next += update.delta()? / clients;
            self.control += update.extra().weights("dc")? / clients;
        }
        Ok(next)
    }
}

fn main() -> std::process::ExitCode {
    let mut registry = hcddl::Registry::default();
    registry.policy::<Buffered<BufferedScaffold>>("buffered_scaffold");
    hcddl::cli::main_with(&registry)
}

//! The memory that a plan will need, in words.

use super::terminal::bytes;
use hcddl_domain::OptionError;
use hcddl_learn::Learner;
use hcddl_plan::footprint::Footprint;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;

/// Estimates in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The largest deployed worker or peer.
    pub trainer: u64,
    /// The largest deployed server; 0 among peers.
    pub server: u64,
    /// A simulation by plain calls on one thread.
    pub simulation: u64,
    /// What each further thread adds to that.
    pub thread: u64,
    /// What actors add to that, where a run has them by default.
    pub actors: u64,
}

impl Memory {
    /// Of a plan.
    ///
    /// # Errors
    /// A policy of the plan is not in this registry.
    pub fn of(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Result<Self, OptionError> {
        let Footprint { trainer, server, process: simulation, thread, actors, .. } =
            Footprint::of(plan, learner, registry)?;
        Ok(Self { trainer, server, simulation, thread, actors })
    }

    /// A subject and a sentence each, as [`super::explain::plan`] has them.
    #[must_use]
    pub fn lines(&self) -> [(String, String); 2] {
        let Self { trainer, server, simulation, thread, actors } = *self;
        let deployed = match server {
            0 => format!("{} for a peer", bytes(trainer)),
            _ => format!("{} for a worker and {} for a server", bytes(trainer), bytes(server)),
        };
        let threads = if thread > 0 {
            format!(", {} more for each further thread", bytes(thread))
        } else {
            String::new()
        };
        let with = bytes(simulation.saturating_add(actors));
        let without = if actors > 0 {
            format!(" ({} with `--runner direct`)", bytes(simulation))
        } else {
            String::new()
        };
        [
            ("memory, deployed".to_owned(), format!("about {deployed}, with data and the optimised program")),
            ("memory, simulated".to_owned(), format!("about {with}{without}{threads}")),
        ]
    }
}

//! Worlds that a policy learns to act in, one file each. Pure: an episode is a function of its stream and of what the
//! agents do.

mod cart_pole;
mod simple_tag;

use hcddl_domain::{Build, Options, Pluggable, Stream, Table, options};
use serde::Deserialize;
use std::fmt::Debug;
use std::sync::Arc;

/// A world, the same for all nodes; each plays episodes of its own.
pub trait Environment: Send + Sync + Debug {
    /// Who acts in it, on what they see, and how.
    fn space(&self) -> Space;
    /// Begins an episode. All chance in it comes from this stream.
    fn begin(&self, chance: Stream) -> Box<dyn Episode>;
}

/// An episode under way.
pub trait Episode {
    /// What each learning agent sees now: `[agents, observation]`.
    fn observe(&self, to: &mut [f32]);
    /// All learning agents act at once, `[agents, values of an action]`, and each gets its reward. Returns whether the
    /// episode goes on; one that lasts for [`Space::steps`] ends in any case.
    fn step(&mut self, actions: &[f32], rewards: &mut [f32]) -> bool;
    /// What there is to see on a plane, always in the same order; nothing where there is no picture.
    fn bodies(&self) -> Vec<Body> {
        Vec::new()
    }
}

/// What policies meet in an environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// Agents that learn. All of a node act by its own policy.
    pub agents: usize,
    /// Values that an agent sees.
    pub observation: usize,
    /// What an agent can do.
    pub actions: Actions,
    /// Steps after which an episode ends.
    pub steps: usize,
}

/// What an agent can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actions {
    /// One of so many things: the action is its number.
    Choices(usize),
    /// So many numbers. The environment decides what becomes of those that are too large for it.
    Numbers(usize),
}

impl Actions {
    /// Outputs that a policy needs: a logit for each choice, a mean for each number.
    #[must_use]
    pub fn outputs(self) -> usize {
        match self {
            Self::Choices(count) | Self::Numbers(count) => count,
        }
    }

    /// Values of an action.
    #[must_use]
    pub fn width(self) -> usize {
        match self {
            Self::Choices(_) => 1,
            Self::Numbers(count) => count,
        }
    }
}

/// Something round in a picture of an episode.
#[derive(Clone, Debug, PartialEq)]
pub struct Body {
    /// What it is: bodies of one name look alike.
    pub name: &'static str,
    /// Its centre.
    pub at: [f64; 2],
    /// Its radius.
    pub radius: f64,
}

/// Makes an environment from its options.
pub type BuildEnvironment = Build<Arc<dyn Environment>>;

impl Pluggable for dyn Environment {
    type Build = BuildEnvironment;
    const KIND: &'static str = "environment";
    const LIST: &'static str = "environments";
    const COMMON: Option<Options> = Some(options::<EnvironmentOptions>);
}

/// Options of every environment besides its own, with their defaults.
pub const ENVIRONMENT_OPTIONS: &str =
    "{updates: 5, gamma: 0.99, lambda: 1.0, clip: 0.2, value_weight: 1.0, variance: 0.5, test_episodes: 50}";

/// Options of every environment besides its own: how policies learn in it, and how they are tested.
#[derive(Clone, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct EnvironmentOptions {
    /// Number of gradient steps on each batch of episodes, which counts as one epoch.
    pub updates: u64,
    /// Discount factor.
    pub gamma: f64,
    /// The lambda of generalised advantage estimation, from 0 (one-step estimates) to 1 (full returns).
    pub lambda: f64,
    /// PPO's clipping range for the probability ratio.
    pub clip: f64,
    /// Weight of the critic's loss relative to the actor's. Adam is insensitive to it; plain SGD needs a small value if rewards
    /// are large.
    pub value_weight: f64,
    /// Variance of continuous actions around the actor's output. It has no effect on discrete actions.
    pub variance: f64,
    /// Episodes that a policy is evaluated on, the same ones each time.
    pub test_episodes: usize,
}

impl Default for EnvironmentOptions {
    fn default() -> Self {
        Self {
            updates: 5,
            gamma: 0.99,
            lambda: 1.0,
            clip: 0.2,
            value_weight: 1.0,
            variance: 0.5,
            test_episodes: 50,
        }
    }
}

/// All environments.
#[must_use]
pub fn table() -> Table<BuildEnvironment> {
    Table::new::<dyn Environment>(vec![simple_tag::row(), cart_pole::row()])
}

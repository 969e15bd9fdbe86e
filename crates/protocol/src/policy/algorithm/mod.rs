//! What a [`Policy`](super::Policy) needs to be a whole algorithm: a rule, a client side, and values that travel beside the model.
//!
//! Start at [`Rule`]. `examples/custom_algorithm.rs` uses all three.

mod arithmetic;
mod client;
mod detect;
mod rule;
#[doc(hidden)]
pub mod schedule;
mod update;
mod values;
mod weights;

pub use arithmetic::{IntoWeights, average, weighted_average};
pub use client::{Client, ClientJob, Training};
#[doc(hidden)]
pub use client::{Site, run_client, work_share};
#[doc(hidden)]
pub use detect::has_rule;
pub use rule::{Buffered, Rounds, Rule};
pub(crate) use update::Report;
pub use update::{RuleUpdate, Update};
pub use values::{Value, Values, ValuesExt};
pub(crate) use values::{decode, encode};
pub use weights::{Layout, Tensor, Weights};

use super::{Assignment, PolicyEvent, ServerView, Verdict};
use hcddl_domain::{ByNode, NodeId, UpdateId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What a run prepares for its policy. Start from `default()`, and set the fields that apply.
///
/// A verdict that needs something that is not set here ends the run with an error that names the field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Abilities {
    /// [`Policy::rule`](super::Policy::rule) replaces the aggregator and the server's optimiser.
    pub rule: bool,
    /// The rule reads the models that updates started from, so the server keeps them.
    pub uses_start: bool,
    /// It gets [`Event::Parent`].
    pub hears_parent: bool,
    /// Its local server pushes only on [`Decision::push`].
    pub decides_pushes: bool,
    /// It uses [`Decision::collect`].
    pub collects: bool,
    /// It has [`Policy::further_models`](super::Policy::further_models).
    pub has_further_models: bool,
    /// The number of [`Context::initial_models`].
    pub initial_models: usize,
}

/// What [`Policy::decide`](super::Policy::decide) answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// An event that every policy gets.
    Server(PolicyEvent),
    /// A local server has adopted a model from its parent.
    Parent,
}

impl From<PolicyEvent> for Event {
    fn from(event: PolicyEvent) -> Self {
        Self::Server(event)
    }
}

/// A verdict and what goes with it. Make one with `verdict.into()`.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Decision {
    /// Which updates are aggregated, and which clients get the model.
    pub verdict: Verdict,
    /// The values beside the model, for clients that the verdict replies to.
    pub extra: BTreeMap<NodeId, Values>,
    /// Running clients that shall finish their current step and send what they have.
    pub collect: BTreeSet<NodeId>,
    /// Pushes to the parent with these values, after the verdict's aggregation if it has one.
    pub push: Option<Values>,
}

impl From<Verdict> for Decision {
    fn from(verdict: Verdict) -> Self {
        Self { verdict, ..Self::default() }
    }
}

impl Decision {
    /// Aggregates these pending updates, with these weights.
    #[must_use]
    pub fn aggregate(updates: impl IntoIterator<Item = (UpdateId, f32)>) -> Self {
        Verdict { fold: updates.into_iter().collect(), ..Verdict::nothing() }.into()
    }

    /// Also gives the model to these clients, each with its job.
    #[must_use]
    pub fn assign(mut self, jobs: impl IntoIterator<Item = (NodeId, Job)>) -> Self {
        for (child, Job { steps, extra }) in jobs {
            self.verdict.replies.insert(child, Assignment { steps, part: 0 });
            if !extra.is_empty() {
                self.extra.insert(child, extra);
            }
        }
        self
    }
}

/// What a client gets with the model. By default it trains as the scenario says, and gets no values.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Job {
    steps: u64,
    extra: Values,
}

impl Job {
    /// A job of so many gradient steps.
    ///
    /// # Panics
    /// If that is 0.
    #[must_use]
    pub fn steps(steps: u64) -> Self {
        assert!(steps > 0, "a job needs at least 1 step");
        Self { steps, ..Self::default() }
    }

    /// Adds a value, which the client finds in [`ClientJob::extra`], or a local server in [`Context::extra`].
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.extra.set(name, value);
        self
    }
}

/// What an algorithm may know of its server.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Context<'a> {
    /// What every policy may know.
    pub view: &'a ServerView<'a>,
    /// The model's tensors.
    pub layout: &'a Arc<Layout>,
    /// The training samples of each client, or of all workers below it.
    pub dataset_sizes: &'a ByNode<u64>,
    /// Whether the server has no parent.
    pub is_root: bool,
    /// Those of its clients that are local servers.
    pub servers: &'a BTreeSet<NodeId>,
    /// The values beside the parent's last model.
    pub extra: &'a Values,
    /// The run's initial model, and then independently initialised ones.
    pub initial_models: &'a [Weights],
    /// For a rule's draws; `None` where they must be secret, since they may be privacy noise.
    #[doc(hidden)]
    pub seed: Option<u64>,
    pub(crate) reports: &'a BTreeMap<UpdateId, Report>,
}

impl Context<'_> {
    /// The number of the server's clients, including those that are lost.
    #[must_use]
    pub fn clients(&self) -> usize {
        self.view.children.count()
    }

    /// The updates that are neither aggregated nor dropped, in order of arrival.
    pub fn pending(&self) -> impl Iterator<Item = Update> {
        self.view.pending.keys().filter_map(|id| self.update(*id))
    }

    /// A pending update.
    #[must_use]
    pub fn update(&self, id: UpdateId) -> Option<Update> {
        Some(Update::new(id, self.view.pending.get(&id)?, self.view.version, self.reports.get(&id)))
    }
}

/// Why a rule or a client cannot go on. It ends the run.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum AlgorithmError {
    /// See [`Abilities::uses_start`].
    #[error("the server has not kept the model that this update started from; set `uses_start`")]
    StartNotKept,
    /// Weights of another model.
    #[error("expected a model of {expected} values, found {found}")]
    Length {
        /// Those of the run's model.
        expected: usize,
        /// Those that were given.
        found: usize,
    },
    /// The learner has ended the job, for example because it was cancelled. Pass this error on.
    #[error("the job has ended")]
    JobEnded,
    /// The answer of a policy that does not implement [`Policy::rule`](super::Policy::rule).
    #[error("the policy declares a rule, but has none")]
    NoRule,
    /// See [`weighted_average`].
    #[error("cannot average {items} items whose weights add up to {total}")]
    Average {
        /// Their number.
        items: usize,
        /// The sum of their weights.
        total: f64,
    },
    /// See [`ValuesExt`].
    #[error("there is no value `{name}` of that type; the values are {present:?}")]
    MissingValue {
        /// The name that was asked for.
        name: String,
        /// The names of all values.
        present: Vec<String>,
    },
    /// The algorithm's own reason.
    #[error("{0}")]
    Other(String),
}

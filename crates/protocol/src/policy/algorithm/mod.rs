//! What a [`Policy`](super::Policy) needs to be a whole algorithm: a rule, a client side, and values that travel beside the model.
//!
//! A policy declares these in [`Policy::abilities`](super::Policy::abilities). `examples/custom_algorithm.rs` uses all three.

mod client;
mod detect;
mod update;
mod values;
mod weights;

pub use client::{Client, ClientJob, Training};
#[doc(hidden)]
pub use client::{Site, run_client, work_share};
#[doc(hidden)]
pub use detect::has_rule;
pub(crate) use update::Report;
pub use update::{RuleUpdate, Update};
pub use values::{Value, Values};
pub(crate) use values::{decode, encode};
pub use weights::{Layout, Tensor, Weights};

use super::{PolicyEvent, ServerView, Verdict};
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
    /// The algorithm's own reason.
    #[error("{0}")]
    Other(String),
}

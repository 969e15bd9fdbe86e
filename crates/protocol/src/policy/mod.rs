//! Server policies: when and how a server commits, and who gets which model.
//!
//! A server = admission (apply, weigh or drop a late update) x trigger (when to fold) x [`fold`] (how to
//! combine) x [`optimizer`] (how to apply) x reply (who gets the new model) x uplink. A [`Policy`] decides
//! admission, trigger and reply from ids, versions and weights; only the rule of an [`algorithm`] sees tensors. Known algorithms
//! are named compositions: one file and one row of [`table`] each.

mod afl;
pub mod algorithm;
mod async_diloco;
mod asynchronous;
mod basgd;
mod children;
mod dc_asgd;
mod dc_asgd_a;
mod deadline;
mod decoupled_diloco;
mod diloco;
mod ditto;
mod easgd;
mod esync;
mod fedasync;
mod fedavg;
mod fedbuff;
mod feddyn;
mod fednova;
mod fedopt;
mod fedper;
mod fedprox;
pub mod fold;
mod fsa;
mod hfa;
mod hierfavg;
mod invalid;
mod k_async;
mod k_batch_async;
mod k_batch_sync;
mod k_sync;
pub mod local;
mod local_sgd;
mod mime;
#[doc(hidden)]
pub mod observed;
pub mod optimizer;
mod q_fedavg;
mod ranking;
#[doc(hidden)]
pub mod register;
mod rennala;
mod ringmaster;
mod roll;
mod scaffold;
pub mod select;
mod ssp;
mod staleness_aware;
#[doc(hidden)]
pub mod state;
mod streaming_diloco;
mod synchronous;
mod verdict;
mod waves;

#[doc(inline)]
pub use crate::serde_state;
pub use children::{Child, Children};
#[doc(hidden)]
pub use invalid::InvalidDecision;
pub use local::{Local, LocalMethod};
#[doc(inline)]
pub use register::FromOptions;
pub(crate) use state::StoredState;
#[doc(inline)]
pub use state::UnreadableState;
pub use verdict::{Assignment, Order, TimerRequest, Verdict, Why};

/// All that a policy is usually written with: `use hcddl::policy::prelude::*`.
pub mod prelude {
    #[doc(no_inline)]
    pub use super::algorithm::{
        Abilities, AlgorithmError, Buffered, ClientJob, Context, Decision, Event, Job, Rounds, Rule,
        RuleUpdate, Training, Update, Values, ValuesExt, Weights, average, weighted_average,
    };
    #[doc(no_inline)]
    pub use super::{Composition, Local, Policy, PolicyEvent, TimerRequest, Verdict, Why, serde_state};
    #[doc(no_inline)]
    pub use hcddl_domain::{NodeId, OptionError, Span, work::UpdateKind};

    /// By default, the result of a rule or a client side.
    pub type Result<T, E = AlgorithmError> = std::result::Result<T, E>;
}

use algorithm::{Abilities, AlgorithmError, Context, Decision, Event, RuleUpdate, Weights};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{
    Build, ByNode, ByUpdate, Choice, NodeId, Pluggable, Row, Seeds, Stream, Table, Time, UpdateId, Version,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Decides when a server aggregates which updates, and which clients get a model.
///
/// Most algorithms need only a [`Rule`](algorithm::Rule). For a schedule of your own, implement [`Policy::decide`], and let
/// [`serde_state!`] store the state. The other methods are optional.
pub trait Policy: Send {
    /// The short form of [`Policy::decide`], for a policy that needs only the view and a verdict.
    ///
    /// # Panics
    /// By default, because a policy must implement one of the two.
    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let _ = (event, view);
        panic!("`{}` has no method `on`; implement or call `decide`", std::any::type_name::<Self>())
    }
    /// What the run prepares for. With `None` it prepares for all that it can, which takes more memory.
    fn abilities(&self) -> Option<Abilities> {
        None
    }
    /// Whether it reads nothing of a [`Context`] but the view, so that its server need not describe updates.
    #[doc(hidden)]
    fn reads_only_view(&self) -> bool {
        false
    }
    /// Answers one event. No event comes while an aggregation runs: the server queues them. By default it asks [`Policy::on`].
    fn decide(&mut self, event: Event, server: &Context<'_>) -> Decision {
        match event {
            Event::Server(event) => self.on(event, server.view).into(),
            Event::Parent => Decision::default(),
        }
    }
    /// Returns the server's next model, in the place of the aggregator and the optimiser. The updates are ordered by sender, and there
    /// is at least one. No event comes between the verdict that chose them and [`PolicyEvent::Folded`].
    ///
    /// Unless [`Abilities::rule`] is set, hcddl looks for this method by calling it on a spare instance with an empty model.
    ///
    /// # Errors
    /// Any error ends the run.
    fn rule(
        &mut self,
        model: &Weights,
        updates: &[RuleUpdate],
        server: &Context<'_>,
    ) -> Result<Weights, AlgorithmError> {
        let _ = (model, updates, server);
        Err(AlgorithmError::NoRule)
    }
    /// What it goes with when it is registered by its type. With a rule or a client side, deltas replace gradients.
    fn into_composition(self) -> Composition
    where
        Self: Sized + 'static,
    {
        Composition::of(self)
    }
    /// Whether it implements [`Policy::rule`], if that is known without calling it.
    #[doc(hidden)]
    fn has_rule(&self) -> Option<bool> {
        let is_declared = self.abilities().is_some_and(|abilities| abilities.rule);
        (is_declared || self.reads_only_view()).then_some(is_declared)
    }
    /// Named models besides the server's, which are scored and saved at the end if this is the root.
    fn further_models(&self) -> Vec<(String, Weights)> {
        Vec::new()
    }
    /// A child has done what it was told to, and asks whether to go on from there: children of policies with
    /// [`Local::asks`] do. By default it sends what it has.
    fn asked(&mut self, child: NodeId, view: &ServerView<'_>) -> Verdict {
        let _ = view;
        Verdict { orders: BTreeMap::from([(child, Order::Send)]), ..Verdict::nothing() }
    }
    /// Its options that speak of so many children: what is more than a server has is told to the user.
    fn counts(&self) -> Vec<(&'static str, usize)> {
        Vec::new()
    }
    /// The options that its other options leave without effect, each with the reason. Setting one draws a warning.
    fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }
    /// Whether its decisions depend on the losses that clients report, which are neither clipped nor noised.
    fn uses_losses(&self) -> bool {
        false
    }
    /// A text that two newly built policies share only if they make the same decisions, whatever their names. Studies use it to
    /// find identical levels. With `None`, they compare name and options.
    fn fingerprint(&self) -> Option<String> {
        None
    }
    /// How many updates a commit has, at least, of a server with so many children: all of them, unless the policy says less.
    fn updates(&self, children: usize) -> usize {
        children
    }
    /// The option that lets it commit without its slower clients, and the number of updates that then suffice.
    fn quorum(&self) -> Option<(&'static str, usize)> {
        None
    }
    /// Learns that its aggregator needs so many updates, so that a timeout can wait for them.
    fn require_updates(&mut self, least: usize) {
        let _ = least;
    }
    /// Whether it commits each update on arrival, although its clients work in rounds.
    fn commits_within_rounds(&self) -> bool {
        false
    }
    /// Whether its clients train locally and send deltas where the scenario describes local training, although they send gradients
    /// otherwise.
    #[doc(hidden)]
    fn follows_local_training(&self) -> bool {
        false
    }
    /// Lets a selector say who takes part in its rounds; false (the default) of a policy that does not choose.
    fn choose_by(&mut self, selector: Box<dyn select::Selector>) -> bool {
        let _ = selector;
        false
    }
    /// Learns how many training samples each child (or everybody below it) has, if that matters.
    fn meet(&mut self, samples: &dyn Fn() -> ByNode<u64>) {
        let _ = samples;
    }
    /// The most gradient steps of a job, where the policy says how many a child makes and not `training.local`.
    fn steps(&self) -> Option<u64> {
        None
    }
    /// Whether it tells children how much to train.
    fn assigns(&self) -> bool {
        self.steps().is_some()
    }
    /// Commits from one push of a local server to the next, where its rule says so; a tier's own `push` overrides it.
    fn pushes_every(&self) -> Option<u64> {
        None
    }
    /// Learns how many models its local server has adopted from the parent, at the start and whenever that changes.
    fn count_parent_models(&mut self, models: u64) {
        let _ = models;
    }
    /// Learns that the loss and the return of this child, which follow, stand for a job that has failed.
    #[doc(hidden)]
    fn note_failed_job(&mut self, _child: NodeId) {}
    /// Learns why its last decision ends the run, so that Python can raise an exception.
    #[doc(hidden)]
    fn note_refusal(&mut self, _problem: &InvalidDecision) {}
    /// The weight that a built-in policy gives an update, for `hcddl check`.
    #[doc(hidden)]
    fn weight_formula(&self) -> String {
        "1".to_owned()
    }
    /// Its state as text, such as JSON.
    fn save(&self) -> String;
    /// Continues from the state of [`Policy::save`].
    ///
    /// # Errors
    /// When the text is not a state of this policy.
    fn load(&mut self, state: &str) -> Result<(), serde_json::Error>;
    /// Takes from the state of a server that was lost what it had learned, and nothing that was under way: this one has
    /// started in its place. By default that is nothing.
    ///
    /// # Errors
    /// When the text is the state of another policy, of which it takes nothing.
    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let _ = state;
        Ok(())
    }
    /// Its state in a checkpoint. By default that is the text of [`Policy::save`].
    fn save_bytes(&self) -> Vec<u8> {
        self.save().into_bytes()
    }
    /// [`Policy::load`] for the state of [`Policy::save_bytes`].
    ///
    /// # Errors
    /// When it is not a state of this policy.
    fn load_bytes(&mut self, state: &[u8]) -> Result<(), UnreadableState> {
        self.load(&String::from_utf8_lossy(state)).map_err(UnreadableState::new)
    }
    /// [`Policy::recall`] for the state of [`Policy::save_bytes`].
    ///
    /// # Errors
    /// When it is not a state of this policy.
    fn recall_bytes(&mut self, state: &[u8]) -> Result<(), UnreadableState> {
        self.recall(&String::from_utf8_lossy(state)).map_err(UnreadableState::new)
    }
}

/// What a policy may react to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PolicyEvent {
    /// The server has a model and no child has work. A local server has one when its parent has sent the first.
    Start,
    /// An update arrived and is pending.
    Update(UpdateId),
    /// The fold that was asked for is committed: the view's version is the new one. At a local server whose clients wait
    /// between rounds, it comes with the parent's answer.
    Folded,
    /// A child is there (again), without work.
    Joined(NodeId),
    /// A child is lost; its pending updates stay valid, its running work is not coming.
    Lost(NodeId),
    /// The timer ran down.
    Timer,
}

/// What a policy may know.
#[derive(Clone, Copy, Debug)]
pub struct ServerView<'a> {
    /// The time of the run.
    pub now: Time,
    /// Version of its model: the number of its commits. A model from the parent is no new version.
    pub version: Version,
    /// Commits so far, over all its lives.
    pub commits: u64,
    /// Every child, ascending.
    pub children: &'a Children,
    /// Updates that are neither folded nor dropped, in order of arrival.
    pub pending: &'a ByUpdate<UpdateMeta>,
    /// Who contributed to the last fold: ascending, but the one whose update came last at the end.
    pub contributors: &'a [NodeId],
    /// The run's seeds and this server, for named streams.
    pub seeds: Seeds,
    /// This server.
    pub me: NodeId,
}

impl ServerView<'_> {
    /// This server's own random stream for a purpose.
    #[must_use]
    pub fn stream(&self, purpose: &str, counter: u64) -> Stream {
        Stream::new(self.seeds.interleaving, purpose, u64::from(self.me.0), counter)
    }

    /// The commits that this server has made since it sent the model on which an update is based.
    #[must_use]
    pub fn staleness(&self, update: &UpdateMeta) -> u64 {
        self.version.0 - update.base.0
    }

    /// Children that are alive and have no work, ascending.
    pub fn free(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.children.iter().filter(|(_, c)| c.alive && !c.busy).map(|(id, _)| *id)
    }

    /// Children that are alive, ascending.
    pub fn living(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.children.iter().filter(|(_, c)| c.alive).map(|(id, _)| *id)
    }
}

/// What a policy knows of an update.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UpdateMeta {
    /// Who sent it.
    pub from: NodeId,
    /// Version of this server's model that it was based on.
    pub base: Version,
    /// Whether it answers the model that the child was given last (not one from before).
    pub current: bool,
    /// Gradient steps behind it.
    pub steps: u64,
    /// Training samples behind it.
    pub samples: u64,
    /// Mean training loss; NaN when unknown.
    pub loss: f32,
    /// When it arrived.
    pub arrived: Time,
}

impl UpdateMeta {
    /// Whether there is nothing behind it: its worker skipped the job because the loss was not finite. The server
    /// folds such updates with weight 0, or not at all.
    #[must_use]
    pub fn is_void(&self) -> bool {
        self.steps == 0 && self.samples == 0
    }
}

/// A policy with what it usually goes with; a tier's own `fold`, `optimizer` and `update` override these.
pub struct Composition {
    /// Admission, trigger and reply.
    pub policy: Box<dyn Policy>,
    /// What children send.
    pub update: UpdateKind,
    /// How updates are combined.
    pub fold: Choice,
    /// How the aggregate is applied. `sgd` without a rate takes 0.1 of gradients, and deltas and models whole.
    pub optimizer: Choice,
    /// What children do around their training jobs.
    pub local: Local,
    /// Whether it commits in rounds with a barrier (decides how it behaves below a parent by default).
    pub rounds: bool,
    /// What else is true of it.
    pub claims: Claims,
}

impl Composition {
    /// Whether a commit usually has updates of several children: its folds and liars can compare them.
    #[must_use]
    pub fn commits_several(&self) -> bool {
        (self.rounds || self.claims.gathers) && !self.policy.commits_within_rounds()
    }
}

/// What is true of a policy with its options beyond what is true of all: tests, the search for broken orders and the
/// storm hold it to this, so that none of them knows a policy by name. By default it claims nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    /// With one child it is plain SGD: to the bit if children send gradients, else up to rounding.
    pub sequential: bool,
    /// A child may train more than once on the same version.
    pub repeats: bool,
    /// It commits several updates at a time, without rounds.
    pub gathers: bool,
    /// Each round waits for every child that is there.
    pub everybody: bool,
    /// No child gets more than so many clocks ahead of the slowest.
    pub slack: Option<u64>,
    /// Work that others have overtaken does not count, so a slow child may never contribute.
    pub impatient: bool,
    /// How fast a child is has no say in whether it has a part in a commit: all have, or some that are drawn.
    pub ignores_speed: bool,
    /// It gives the updates of a commit weights that differ.
    pub weighs: bool,
    /// These weights mean something to its own fold alone.
    pub own_fold: bool,
}

/// Makes a policy from its options.
pub type BuildPolicy = Build<Composition>;

impl Pluggable for dyn Policy {
    type Build = BuildPolicy;
    const KIND: &'static str = "policy";
    const LIST: &'static str = "policies";
}

/// All policies.
#[must_use]
pub fn table() -> Table<BuildPolicy> {
    Table::new::<dyn Policy>(ROWS.iter().map(|one| one.row).collect())
}

/// For each policy the settings that tests run, its usual one first: for a few children whose jobs take some 20 ms, and
/// together they reach every branch of it.
#[must_use]
pub fn trials() -> Vec<&'static [&'static str]> {
    ROWS.iter().map(|one| one.trials).collect()
}

const ROWS: &[PolicyRow] = &[
    synchronous::ROW,
    fedavg::ROW,
    asynchronous::ROW,
    staleness_aware::ROW,
    dc_asgd::ROW,
    dc_asgd_a::ROW,
    ringmaster::ROW,
    k_async::ROW,
    k_batch_async::ROW,
    k_sync::ROW,
    k_batch_sync::ROW,
    rennala::ROW,
    ssp::ROW,
    fedasync::ROW,
    fedbuff::ROW,
    basgd::ROW,
    deadline::ROW,
    fedprox::ROW,
    scaffold::ROW,
    ditto::ROW,
    fedper::ROW,
    q_fedavg::ROW,
    afl::ROW,
    waves::ROW,
    esync::ROW,
    hierfavg::ROW,
    hfa::ROW,
    fsa::ROW,
    feddyn::ROW,
    mime::MIME,
    mime::MIME_LITE,
    fednova::ROW,
    fedopt::FEDADAM,
    fedopt::FEDYOGI,
    fedopt::FEDADAGRAD,
    fedopt::FEDAVGM,
    local_sgd::LOCAL_SGD,
    local_sgd::POST_LOCAL,
    easgd::ROW,
    diloco::ROW,
    async_diloco::ROW,
    streaming_diloco::ROW,
    decoupled_diloco::ROW,
];

/// A choice with one numeric option.
fn choice(name: &str, option: Option<(&str, f64)>) -> Choice {
    let mut choice = Choice::named(name);
    if let Some((key, value)) = option {
        choice.options.insert(key.to_owned(), value.into());
    }
    choice
}

/// A policy of this folder.
struct PolicyRow {
    row: Row<BuildPolicy>,
    /// See [`trials`].
    trials: &'static [&'static str],
}

/// See [`Policy::reads_only_view`].
macro_rules! reads_only_view {
    () => {
        fn reads_only_view(&self) -> bool {
            true
        }
    };
}
use reads_only_view;

/// Saves and loads a policy whose whole state is serialisable.
macro_rules! state_is_self {
    () => {
        fn save(&self) -> String {
            serde_json::to_string(self).expect("a policy's state is plain data")
        }
        fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
            *self = serde_json::from_str(state)?;
            Ok(())
        }
    };
}
use state_is_self;

/// What a policy leaves to the rounds ([`synchronous::Sync`]) in one of its fields.
macro_rules! chooses_as {
    ($rounds:ident $(, $own_unused:ident)?) => {
        fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
            [self.$rounds.unused_options() $(, self.$own_unused())?].concat()
        }
        fn counts(&self) -> Vec<(&'static str, usize)> {
            self.$rounds.counts()
        }
        fn updates(&self, children: usize) -> usize {
            self.$rounds.updates(children)
        }
        fn require_updates(&mut self, least: usize) {
            self.$rounds.require_updates(least);
        }
        fn choose_by(&mut self, selector: Box<dyn crate::policy::select::Selector>) -> bool {
            self.$rounds.choose_by(selector)
        }
        fn meet(&mut self, samples: &dyn Fn() -> hcddl_domain::ByNode<u64>) {
            self.$rounds.meet(samples);
        }
    };
}
use chooses_as;

/// Saves and loads a policy whose whole state is that of its rounds.
macro_rules! state_is_that_of {
    ($rounds:ident) => {
        fn save(&self) -> String {
            self.$rounds.save()
        }
        fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
            self.$rounds.load(state)
        }
        fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
            self.$rounds.recall(state)
        }
    };
}
use state_is_that_of;

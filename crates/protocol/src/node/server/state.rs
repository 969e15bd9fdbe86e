//! Everything a server knows.

use super::ServerSettings;
use super::inbox::Inbox;
use super::time::PolicyTime;
use crate::node::uplink::UplinkState;
use crate::node::work::OptState;
use crate::node::{Contribution, Cx, Jobs};
use crate::policy::{Assignment, Child, Children, PolicyEvent, ServerView, StoredState, UpdateMeta};
use hcddl_domain::{ByNode, ByUpdate, Data, Era, Head, JobId, NodeId, Params, Time, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use thin_vec::ThinVec;

/// Everything a server knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerState {
    pub(super) model: Params,
    pub(super) version: Version,
    /// Differs from the version only under `Legacy::AdoptionsAreVersions`.
    pub(super) commits: u64,
    pub(super) opt: OptState,
    /// What the children's algorithm has it keep beside the model.
    pub(super) beside: Vec<Params>,
    pub(super) children: Children,
    /// A place for every child from the start: to make one in the middle would move all behind it.
    pub(super) grants: ByNode<Option<Grant>>,
    pub(super) pending: ByUpdate<UpdateMeta>,
    pub(super) held: ByUpdate<Held>,
    pub(super) inbox: Inbox,
    pub(super) folding: Option<Folding>,
    pub(super) decoding: BTreeMap<JobId, (NodeId, Head, ThinVec<Params>)>,
    pub(super) encoded: Option<(Version, Data)>,
    pub(super) encoding: Option<(JobId, Version)>,
    pub(super) asked: BTreeMap<NodeId, Assignment>,
    pub(super) contributors: Vec<NodeId>,
    pub(super) next_update: u64,
    pub(super) jobs: Jobs,
    pub(super) finished: bool,
    pub(super) time: PolicyTime,
    /// Filled in when it is saved: a running server has its uplink beside.
    pub(super) uplink: Option<UplinkState>,
    /// Filled in when it is saved, as the policy keeps its own.
    pub(super) policy: StoredState,
    #[serde(default)]
    pub(super) attendance: Option<Box<super::quorum::Attendance>>,
    /// Models that it has adopted.
    #[serde(default)]
    pub(super) parent_models: u64,
    /// The event that the policy hears when the parent's model is there. Nothing else reaches the policy before it.
    #[serde(default)]
    pub(super) postponed: Option<PolicyEvent>,
    /// The running encoding is of a model that the parent's has replaced.
    #[serde(default)]
    pub(super) is_encoding_outdated: bool,
    /// The child whose failed job has brought about the running aggregation.
    #[serde(default)]
    pub(super) returning: Option<NodeId>,
    /// The steps that the parent has assigned, for clients to which the policy assigns none.
    #[serde(default)]
    pub(super) parent_steps: u64,
    /// Likewise [`Assignment::part`].
    #[serde(default)]
    pub(super) parent_part: u64,
    /// Filled in when it is saved, as the uplink is.
    #[serde(default)]
    pub(super) algorithm: Option<Box<super::algorithm::AlgorithmState>>,
}

fn newcomer(config: &ServerSettings, child: NodeId) -> Child {
    let (alive, era) = (!config.absent.contains(&child), Era::new(config.life, 0));
    let said = (config.life == 0).then_some((era, 0));
    Child { alive, busy: false, clock: 0, said, holds: Version(0), era }
}

impl ServerState {
    pub(super) fn new(config: &ServerSettings, init: &Params) -> Self {
        Self {
            model: init.clone(),
            version: Version(0),
            commits: 0,
            opt: OptState::default(),
            beside: vec![init.zeros(); config.method.as_ref().map_or(0, |m| m.vectors().served)],
            children: config.children.iter().map(|id| (*id, newcomer(config, *id))).collect(),
            grants: config.children.iter().map(|id| (*id, None)).collect(),
            pending: ByUpdate::default(),
            held: ByUpdate::default(),
            inbox: Inbox::default(),
            folding: None,
            decoding: BTreeMap::new(),
            encoded: None,
            encoding: None,
            asked: BTreeMap::new(),
            contributors: Vec::new(),
            next_update: 0,
            jobs: Jobs::default(),
            finished: false,
            time: PolicyTime::default(),
            uplink: None,
            policy: StoredState::default(),
            attendance: None,
            parent_models: 0,
            postponed: None,
            is_encoding_outdated: false,
            returning: None,
            parent_steps: 0,
            parent_part: 0,
            algorithm: None,
        }
    }

    #[inline]
    pub(super) fn view(&self, cx: &Cx) -> ServerView<'_> {
        ServerView {
            now: self.time.at(cx.now),
            version: self.version,
            commits: self.commits,
            children: &self.children,
            pending: &self.pending,
            contributors: &self.contributors,
            seeds: cx.seeds,
            me: cx.me,
        }
    }

    /// See [`Policy::further_models`](crate::policy::Policy::further_models).
    #[doc(hidden)]
    #[must_use]
    pub fn further_models(&self) -> &[(String, Params)] {
        self.algorithm.as_ref().map_or(&[], |algorithm| &algorithm.models)
    }

    /// Updates that wait at this server: neither folded nor dropped.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        let queued = self.inbox.updates();
        let folding = self.folding.as_ref().map_or(0, |f| f.contributions.len());
        (self.pending.len() + queued + folding + self.decoding.len()) as u64
    }

    /// Its clients that are at work, or that wait for the parent's model to begin.
    #[doc(hidden)]
    pub fn busy_clients(&self) -> impl Iterator<Item = NodeId> {
        self.children.busy()
    }

    /// Whether it gives its clients no work until its parent answers.
    #[doc(hidden)]
    #[must_use]
    pub fn waits_for_parent(&self) -> bool {
        self.uplink.as_ref().is_some_and(UplinkState::holds_back)
    }

    pub(in crate::node) fn version(&self) -> Version {
        self.version
    }

    pub(in crate::node) fn model(&self) -> Params {
        self.model.clone()
    }

    /// The saved state of its policy, if that is text.
    pub fn policy_state(&self) -> &str {
        str::from_utf8(&self.policy.0).unwrap_or_default()
    }
}

/// What the server remembers of a model it handed out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Grant {
    /// Version of the parent's model (at the root: its own) that it descends from.
    pub(super) origin: Version,
    /// The parameters, if the fold needs them; boxed, since few do.
    pub(super) snapshot: Option<Box<Params>>,
    /// What a child that pulls shall do.
    pub(super) assignment: Assignment,
    /// Era and version of the last model that it was really sent.
    pub(super) sent: Option<(Era, Version)>,
    /// It was told that a model is ready, and has not pulled it yet.
    pub(super) offered: bool,
}

/// The tensor of a pending update and what only the server needs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Held {
    pub(super) tensor: Params,
    pub(super) beside: ThinVec<Params>,
    pub(super) snapshot: Option<Box<Params>>,
    pub(super) origin: Version,
    pub(super) loss: f32,
    /// What the servers of other parts of the model call it.
    pub(super) name: (u32, u64),
}

/// What waits for the policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Input {
    Update {
        from: NodeId,
        head: Head,
        tensor: Params,
        beside: ThinVec<Params>,
        /// `None` for the moment at which the policy hears of it.
        #[serde(default)]
        arrived: Option<Time>,
    },
    Event(PolicyEvent),
    /// A child asks what to do next on this version.
    Asked(NodeId, Version),
    /// The update of a child on this version is not coming.
    Failed(NodeId, Era, Version),
    /// The parent's model was adopted.
    Parent,
}

/// A running fold.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Folding {
    pub(super) job: JobId,
    pub(super) contributions: Vec<Contribution>,
    /// Gradient steps behind them.
    pub(super) steps: u64,
    /// The updates to which a rule has yet to be applied.
    #[serde(default)]
    pub(super) screened: Vec<super::rule::Screened>,
    pub(super) origin: Version,
}

//! The section `attacks`.

use hcddl_domain::Pick;
use hcddl_protocol::attack::Attack;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Byzantine clients that poison their updates or their training data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AttackFile {
    /// The attack (`hcddl list attacks`).
    pub attack: Pick<dyn Attack>,
    /// The attackers: a worker or peer, a list of them, or a fraction from 0 to 1. A fraction is sampled with the
    /// data seed from the nodes that no preceding attack uses.
    pub by: LiarsFile,
    /// The attackers' training data: their own shards (`dealt`), or random samples of the whole dataset (`drawn`).
    #[serde(default)]
    pub samples: SamplesFile,
    /// The server's model version, or the peer round, at which the attack starts.
    #[serde(default)]
    pub from: u64,
    /// The version or round at which the attack ends. Default: the end of the run.
    #[serde(default)]
    pub until: Option<u64>,
}

/// The attackers' training data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SamplesFile {
    /// Attackers hold ordinary shards, which honest nodes do not see.
    #[default]
    Dealt,
    /// The dataset is partitioned among honest nodes, and each attacker samples an equally large shard from all of it
    /// (Karimireddy et al. 2020).
    Drawn,
}

/// The attackers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a node, a list of nodes, or a part of all from 0 to 1")]
pub enum LiarsFile {
    /// A fraction of the training nodes.
    Share(f64),
    /// One node.
    One(String),
    /// A list of nodes.
    Some(Vec<String>),
}

//! What a host needs to run its nodes: the files of a run directory, before the run.

use super::Deployment;
use super::node::evaluates;
use crate::transport::identity::Authority;
use hcddl_domain::NodeId;
use hcddl_learn::portion::Portion;
use hcddl_learn::split::Holdings;
use hcddl_plan::plan::{NodePlan, Plan};
use hcddl_protocol::node::split::Split;

/// The name under which hosts find the file of `training.init_from`.
#[doc(hidden)]
pub const INITIAL_MODEL: &str = "initial.safetensors";

/// A file of a run directory, by its path in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleFile {
    /// `tls/worker0.key`
    pub path: String,
    /// What is in it.
    pub bytes: Vec<u8>,
    /// Whether only the user may read it, so that it must not pass through arguments, environment or logs.
    pub secret: bool,
}

impl BundleFile {
    fn open(path: impl Into<String>, bytes: impl Into<Vec<u8>>) -> Self {
        Self { path: path.into(), bytes: bytes.into(), secret: false }
    }

    fn secret(path: impl Into<String>, bytes: impl Into<Vec<u8>>) -> Self {
        Self { path: path.into(), bytes: bytes.into(), secret: true }
    }
}

/// What is made once for a run: its certificate authority, whose key never leaves this process, and its secret.
pub struct Keys {
    authority: Authority,
    secret: String,
}

impl Keys {
    /// Keys of a new run.
    ///
    /// # Errors
    /// When the system has no randomness to give.
    pub fn new(run: &str) -> anyhow::Result<Self> {
        Ok(Self { authority: Authority::new(run)?, secret: super::controller::random_hex(32)? })
    }

    /// What every host gets.
    #[must_use]
    pub fn common(&self) -> Vec<BundleFile> {
        vec![
            BundleFile::open("tls/ca.pem", self.authority.certificate_pem()),
            BundleFile::secret("tls/secret", self.secret.as_str()),
        ]
    }

    /// Certificate and key of a node.
    ///
    /// # Errors
    /// When a certificate cannot be made.
    pub fn of(&self, node: &str) -> anyhow::Result<Vec<BundleFile>> {
        let identity = self.authority.issue(node)?;
        Ok(vec![
            BundleFile::open(format!("tls/{node}.pem"), identity.certificate),
            BundleFile::secret(format!("tls/{node}.key"), identity.key),
        ])
    }
}

/// What every host gets: who is where, and the scenario (with every option of the command line in it).
#[must_use]
pub fn common(deployment: &Deployment, scenario: &str) -> Vec<BundleFile> {
    vec![BundleFile::open(Deployment::FILE, deployment.to_json()), BundleFile::open("scenario.yml", scenario)]
}

/// Whether a node runs the model, and so needs the weights of a pretrained one. Sites evaluate for their server.
#[doc(hidden)]
#[must_use]
pub fn runs_model(plan: &Plan, node: NodeId) -> bool {
    plan.nodes[node.index()].shard.is_some() || evaluates(plan, node) && plan.learning.sites.is_none()
}

/// The samples that a node needs, when they are pushed; `None` for one that only aggregates.
///
/// # Errors
/// Never in practice: it is plain data.
pub fn data(plan: &Plan, holdings: &Holdings, node: NodeId) -> anyhow::Result<BundleFile> {
    let placed = &plan.nodes[node.index()];
    let shards: Vec<u32> = placed.shard.into_iter().collect();
    let mut portion = Portion::of(holdings, &shards, evaluates(plan, node));
    if plan.learning.split == Some(Split::Columns) && placed.shard.is_some() {
        let knows = |nodes: &[NodePlan]| nodes.iter().filter(|node| node.shard.is_some()).count();
        portion = portion.known_to(knows(&plan.nodes[..node.index()]), knows(&plan.nodes));
    }
    Ok(BundleFile::open(format!("data/{}.bin", placed.name), portion.to_bytes()?))
}

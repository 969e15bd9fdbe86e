//! Runs whose hosts come and go: what the controller remembers of them, and which hosts a run can do without.

use super::HostRecord;
use crate::deploy::inventory::Host;
use crate::deploy::{ledger, node_file, versioned};
use hcddl_domain::NodeId;
use hcddl_files::atomic;
use hcddl_plan::plan::{Plan, Role};
use hcddl_runtime::record::order::{self, What};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

const FILE: &str = "roster.json";
const FORMAT: u64 = 1;

/// `roster.json` in the local run directory. Runs of 0.3.0 that needed none of this lack it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Roster {
    /// How the hosts got their Python environment.
    pub python: PythonOptions,
    /// Where devices register, and the path of the controller's token.
    pub endpoint: Option<(SocketAddr, PathBuf)>,
    /// Hosts of the pool that carry no node.
    pub spares: Vec<Host>,
    /// Hosts that were replaced by spares, and may still have files of the run.
    pub replaced: Vec<HostRecord>,
    /// Hosts that have not run since their files were fetched.
    pub fetched: BTreeSet<String>,
    /// Hosts that were away when the others got new keys.
    pub outdated: BTreeSet<String>,
    /// The token that each device had when it got the run's keys.
    tokens: BTreeMap<String, String>,
}

/// How hosts get the environment for Python components.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct PythonOptions {
    /// The interpreter on the hosts. Default: `python3`.
    pub interpreter: Option<String>,
    /// A pip requirements file, from which each host creates a virtual environment.
    pub requirements: Option<PathBuf>,
    /// Wheels or folders of wheels: hcddl for another architecture, and packages for `requirements`.
    pub wheels: Vec<PathBuf>,
    /// Further files and folders to put beside the modules.
    pub files: Vec<PathBuf>,
}

impl PythonOptions {
    /// Takes the options that are not set from `former`.
    #[doc(hidden)]
    #[must_use]
    pub fn or(self, former: Self) -> Self {
        Self {
            interpreter: self.interpreter.or(former.interpreter),
            requirements: self.requirements.or(former.requirements),
            wheels: if self.wheels.is_empty() { former.wheels } else { self.wheels },
            files: if self.files.is_empty() { former.files } else { self.files },
        }
    }
}

impl Roster {
    /// Notes that a host has the run's current files and keys.
    pub fn supplied(&mut self, host: &Host) {
        self.outdated.remove(&host.name);
        self.fetched.remove(&host.name);
        self.tokens.extend(self.valid_token(host).flatten().map(|token| (host.name.clone(), token)));
    }

    fn valid_token(&self, host: &Host) -> Option<Option<String>> {
        crate::deploy::join::valid_token(&self.endpoint.as_ref().filter(|_| !host.local)?.1, &host.name).ok()
    }

    /// Whether the token with which a device got the run's keys no longer holds.
    #[must_use]
    pub fn is_revoked(&self, host: &Host) -> bool {
        let has_changed = |valid| self.tokens.get(&host.name).is_some_and(|former| *former != valid);
        self.valid_token(host).is_some_and(|valid| valid.is_none_or(has_changed))
    }

    /// # Errors
    /// The file is damaged or from a newer release.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let path = dir.join(FILE);
        match fs::read(&path).and_then(|bytes| Ok(versioned::from_json(&path, &bytes, FORMAT)?)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            read => {
                read.map_err(|error| io::Error::other(format!("cannot read `{}`: {error}", path.display())))
            }
        }
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        if *self == Self::default() && !dir.join(FILE).exists() {
            return Ok(());
        }
        atomic::replace(&dir.join(FILE), versioned::to_json(FORMAT, self).as_bytes())
    }
}

/// Why a run cannot do without a host.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Shortage {
    #[error("the run cannot do without `{0}`")]
    Essential(String),
    #[error("{present} of {all} workers can take part, and `deploy.min_workers` is {needed}")]
    Workers { present: usize, all: usize, needed: usize },
    #[error("the privacy ledger of `{0}` was not fetched, so it could spend its budget twice")]
    Ledger(String),
    #[error("no checkpoint of `{0}` was fetched")]
    Checkpoint(String),
}

/// The number of workers or peers that can train without the `absent` nodes, and the number of all.
///
/// # Errors
/// They are too few, or a server of the global model is absent.
pub fn quorum(plan: &Plan, absent: &BTreeSet<NodeId>) -> Result<(usize, usize), Shortage> {
    let node = |id: NodeId| &plan.nodes[id.index()];
    if let Some(holder) = plan.holders().find(|holder| absent.contains(holder)) {
        return Err(Shortage::Essential(node(holder).name.to_string()));
    }
    let ids = (0..plan.nodes.len() as u32).map(NodeId);
    let workers = ids.filter(|id| matches!(node(*id).role, Role::Worker | Role::Peer));
    let is_connected =
        |id: &NodeId| std::iter::successors(Some(*id), |id| node(*id).parent).all(|id| !absent.contains(&id));
    let (present, all) = (workers.clone().filter(is_connected).count(), workers.count());
    let needed = plan.deploy.settings.min_workers.unwrap_or(1) as usize;
    if present < needed { Err(Shortage::Workers { present, all, needed }) } else { Ok((present, all)) }
}

/// Whether other nodes connect to this one, so that they must know its address when they start.
pub fn listens(plan: &Plan, id: NodeId) -> bool {
    let node = &plan.nodes[id.index()];
    !matches!(node.role, Role::Worker | Role::Peer)
        || node.neighbours.iter().any(|neighbour| neighbour.node > id)
}

/// Checks that a node can continue from the files in the local run directory, although its host had newer ones.
///
/// # Errors
/// It would lose the model or a privacy ledger.
pub fn check_replaceable(dir: &Path, plan: &Plan, id: NodeId) -> Result<(), Shortage> {
    let node = &plan.nodes[id.index()];
    if ledger::is_kept_by(plan, node) {
        return Err(Shortage::Ledger(node.name.to_string()));
    }
    if plan.is_durable(id) && !dir.join("nodes").join(&node.name).join(node_file::CHECKPOINT).is_file() {
        return Err(Shortage::Checkpoint(node.name.to_string()));
    }
    Ok(())
}

/// Makes such a node continue after the last incarnation that the others have heard from.
///
/// # Errors
/// The count cannot be written.
pub fn skip_lost_incarnations(dir: &Path, plan: &Plan, id: NodeId) -> io::Result<()> {
    let folder = |node: usize| dir.join("nodes").join(&plan.nodes[node].name);
    let logs =
        (0..plan.nodes.len()).filter_map(|node| order::read(&folder(node).join(node_file::ORDER)).ok());
    let heard = logs.flat_map(|(_, entries)| entries).filter_map(|entry| match entry.what {
        What::Received { from, life, .. } if from == id => Some(life.saturating_add(1)),
        _ => None,
    });
    let path = folder(id.index()).join(node_file::LIVES);
    let fetched = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse().ok());
    fs::create_dir_all(folder(id.index()))?;
    atomic::replace(&path, heard.chain(fetched).max().unwrap_or(0).to_string().as_bytes())
}

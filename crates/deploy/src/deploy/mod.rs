//! Deployment: the same nodes on real devices, one process each.
//!
//! A run on a host lives in one directory, `<base>/runs/<run id>/`:
//!
//! | file | what |
//! |---|---|
//! | `deployment.json` | [`Deployment`]: who is where, and how processes behave |
//! | `scenario.yml` | the scenario, complete: options applied, paths absolute |
//! | `provenance.json` | the release that began the run, and its defaults |
//! | `tls/ca.pem`, `tls/<node>.pem`, `tls/<node>.key`, `tls/secret` | identities, made for this run; keys and secret have mode 0600 |
//! | `data/<node>.bin` | the samples that a node needs, when they are pushed: a link into the cache |
//! | `sites.json` | with `deploy.data: local`: the agreed schema, and each site's size and folder |
//! | `agent.json`, `agent.log`, `agent.sock` | the supervisor of this host |
//! | `host.csv` | CPU, memory, temperature, throttling and power of the host over time |
//! | `nodes/<node>/` | what a node writes: [`node_file`] |
//!
//! `<base>` is `~/.hcddl`; beside `runs/` it holds `bin/<hash>/hcddl`, `data/<hash>` and `lock`.

pub mod agent;
pub mod block;
pub mod bundle;
pub mod controller;
pub mod deployment;
pub mod energy;
pub mod gather;
#[doc(hidden)]
pub mod interim;
pub mod inventory;
pub mod join;
mod ledger;
#[doc(hidden)]
pub mod live;
pub mod node;
pub mod placement;
pub mod remote;
pub mod result;
#[doc(hidden)]
pub mod site;
#[doc(hidden)]
pub mod survey;
pub mod trace;
mod undone;
mod versioned;

pub use deployment::{Deployment, NodeProgress, NodeState, Placed};

/// In a run's directory on a host: the nodes of revoked devices, one per line.
const EXCLUDED: &str = "excluded.txt";

/// File names in the directory of a node.
pub mod node_file {
    /// [`NodeProgress`](super::NodeProgress), replaced now and then, and at the end.
    pub const PROGRESS: &str = "progress.json";
    /// What the process says (standard error).
    pub const LOG: &str = "log.txt";
    /// The order of the node's inputs.
    pub const ORDER: &str = "order.log";
    /// How often the node has been started: a number.
    pub const LIVES: &str = "births";
    /// Steps on private samples that it has made or begun under 0.1.0: a number.
    pub const SPENT: &str = "spent";
    /// What it has spent of its privacy, in all incarnations.
    pub const LEDGER: &str = "ledger.json";
    /// The fingerprint of the samples that the node began with.
    pub(crate) const DATA: &str = "data.txt";
    /// The digest of the frozen weights that the node began with.
    pub(crate) const FROZEN: &str = "frozen.txt";
    /// What the node has measured of its machine, for profiles.
    pub(crate) const MACHINE: &str = "machine.json";
    /// Asks a running node to write its model.
    pub(crate) const SNAPSHOT_REQUEST: &str = "snapshot.request";
    /// In the directory of an incarnation: its progress when it last did so.
    pub(crate) const SNAPSHOT: &str = "snapshot.json";
    /// The latest checkpoint of a root server.
    pub const CHECKPOINT: &str = "checkpoint.bin";
}

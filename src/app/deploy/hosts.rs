//! The hosts of a deployment.

use crate::app::Usage;
use hcddl_deploy::deploy::inventory::{AnsibleConfig, Format, Host, Pool};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Where the nodes run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Hosts {
    /// Every node is a process on this machine.
    Local,
    /// Hosts that are reached over SSH.
    Inventory(InventoryOptions),
    /// Devices that register themselves with `hcddl node --join`.
    Join(JoinOptions),
}

impl Hosts {
    pub(in crate::app) fn is_local(&self) -> bool {
        matches!(self, Self::Local)
    }

    /// The name of the source, its hosts in order, and warnings about it.
    pub(in crate::app) fn pool(&self) -> anyhow::Result<Pool> {
        match self {
            Self::Local => Ok(Pool::new("--local".to_owned(), vec![Host::here()])),
            Self::Join(JoinOptions { address, joined, .. }) => {
                if joined.is_empty() {
                    let text = "--join works only with `hcddl deploy run` and `check`";
                    return Err(Usage(text.to_owned()).into());
                }
                Ok(Pool::new(format!("--join {address}"), joined.clone()))
            }
            Self::Inventory(options) => {
                let mut warnings = Vec::new();
                let config = AnsibleConfig::load(&mut warnings)?
                    .with_flags(options.user.as_deref(), options.private_key.as_deref());
                let selection = (options.group.as_deref(), options.limit.as_deref());
                let mut pool =
                    Pool::load(&options.path, options.is_json.then_some(Format::Json), selection, &config)?;
                pool.warnings.append(&mut warnings);
                Ok(pool)
            }
        }
    }
}

/// Selects hosts from an Ansible inventory.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct InventoryOptions {
    /// The inventory (INI or YAML), or a list of hosts such as `pi1,pi2,`.
    pub path: PathBuf,
    /// Whether the file is the output of `ansible-inventory --list`.
    pub is_json: bool,
    /// The group to use. Default: `pool` if there is one, else all hosts.
    pub group: Option<String>,
    /// Uses only these comma-separated hosts and groups; a leading `!` excludes one.
    pub limit: Option<String>,
    /// The SSH user for hosts without `ansible_user`.
    pub user: Option<String>,
    /// The SSH key for hosts without `ansible_ssh_private_key_file`.
    pub private_key: Option<PathBuf>,
}

impl InventoryOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), is_json: false, group: None, limit: None, user: None, private_key: None }
    }
}

/// The endpoint at which devices register.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct JoinOptions {
    /// The address to listen on.
    pub address: SocketAddr,
    /// The controller's token file, from `hcddl deploy token`.
    pub token: PathBuf,
    /// The number of devices to wait for. Default: one for each node.
    pub devices: Option<usize>,
    /// How long to wait for them. Default: 10 minutes.
    pub patience: Duration,
    pub(crate) joined: Vec<Host>,
    /// `deploy.placement`, and where the other servers go.
    pub(crate) placement: Vec<(hcddl_domain::NodeId, String)>,
}

impl JoinOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(address: SocketAddr, token: impl Into<PathBuf>) -> Self {
        Self {
            address,
            token: token.into(),
            devices: None,
            patience: Duration::from_secs(600),
            joined: Vec::new(),
            placement: Vec::new(),
        }
    }
}

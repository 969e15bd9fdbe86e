//! The hosts of a deployment.

use crate::app::{Context, Usage};
use hcddl_deploy::deploy::inventory::{AnsibleConfig, Format, Host, Pool};
use hcddl_deploy::deploy::join::{Desk, Joined, Token};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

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
    pub(super) fn is_local(&self) -> bool {
        matches!(self, Self::Local)
    }

    /// The name of the source, its hosts in order, and warnings about it.
    pub(super) fn pool(&self) -> anyhow::Result<Pool> {
        match self {
            Self::Local => Ok(Pool::new("--local".to_owned(), vec![Host::here()])),
            Self::Join(JoinOptions { address, joined, .. }) => {
                if joined.is_empty() {
                    let text = "--join works only with `hcddl deploy run`";
                    return Err(Usage(text.to_owned()).into());
                }
                let host = |device: &Joined| Host {
                    name: device.name.clone(),
                    reached_at: Some(device.address.to_string()),
                    ..Host::default()
                };
                Ok(Pool::new(format!("--join {address}"), joined.iter().map(host).collect()))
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
    pub(crate) joined: Vec<Joined>,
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
        }
    }

    /// Waits for the devices. They are reachable as long as the returned endpoint is open.
    pub(super) async fn wait_for_devices(&mut self, cx: &Context<'_>, nodes: usize) -> anyhow::Result<Desk> {
        let address = self.address;
        let identity = Token::read(&self.token, "controller")?.identity();
        let desk = Desk::open(address, &identity).await;
        let desk = desk.map_err(|error| Usage(format!("--join {address}: cannot listen: {error}")))?;
        let count = self.devices.unwrap_or(nodes);
        if count == 0 {
            return Err(Usage("devices: expected at least 1, found 0".to_owned()).into());
        }
        let reached = match address.ip().is_unspecified() {
            true => format!("ADDRESS_OF_THIS_MACHINE:{}", address.port()),
            false => address.to_string(),
        };
        cx.note("waiting", &format!("for {count} devices: hcddl node --join {reached} --token device.token"));
        let started = Instant::now();
        loop {
            cx.check_cancelled()?;
            let left = self.patience.saturating_sub(started.elapsed());
            self.joined = desk.wait(count, left.min(Duration::from_millis(100))).await;
            if self.joined.len() >= count || left.is_zero() {
                break;
            }
        }
        let names: Vec<&str> = self.joined.iter().map(|device| device.name.as_str()).collect();
        if names.len() < count {
            let there = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            anyhow::bail!(
                "{} of {count} devices registered in time: {there}; increase --patience to wait longer",
                names.len()
            );
        }
        cx.note("joined", &names.join(", "));
        Ok(desk)
    }
}

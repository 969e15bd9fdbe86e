//! Connections to the hosts of a run: over SSH, or through the endpoint at which devices register.

use super::Connection;
use crate::app::{Context, Usage};
use hcddl_deploy::deploy::controller::roster::Roster;
use hcddl_deploy::deploy::controller::{ControlDir, Fleet, Record};
use hcddl_deploy::deploy::inventory::Host;
use hcddl_deploy::deploy::join::{Desk, Joined, Relay, Token, valid_token};
use hcddl_deploy::deploy::remote::Remote;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// In the run directory: names the socket of the process that has the endpoint.
pub(super) const RELAY: &str = ".endpoint";
/// The endpoint of a detached run stays for so long after its last use.
const LINGER: Duration = Duration::from_secs(2);
/// Devices call at least every 10 s.
pub const RECONNECT: Duration = Duration::from_secs(15);

pub struct Reach {
    connection: Connection,
    way: Way,
    token: Option<PathBuf>,
    shared: Option<(ControlDir, PathBuf)>,
    /// The devices without a place that have been dealt with.
    pub outsiders: std::cell::RefCell<std::collections::BTreeSet<String>>,
}

enum Way {
    Ssh,
    Endpoint(Desk),
    Relayed(Relay),
}

impl Drop for Reach {
    fn drop(&mut self) {
        // Another process may have taken over.
        if let Some((folder, file)) = &self.shared
            && std::fs::read_to_string(file).is_ok_and(|socket| Path::new(&socket).starts_with(folder.path()))
        {
            let _ = std::fs::remove_file(file);
        }
    }
}

impl Reach {
    /// Opens the endpoint if the run has one.
    pub async fn open(
        connection: &Connection,
        endpoint: Option<&(SocketAddr, PathBuf)>,
    ) -> anyhow::Result<Self> {
        let way = match endpoint {
            None => Way::Ssh,
            Some((address, path)) => {
                let (token, begun) = (Token::read(path, "controller")?, Instant::now());
                let desk = loop {
                    match Desk::open_with_token(*address, &token, path).await {
                        Err(error)
                            if error.kind() == std::io::ErrorKind::AddrInUse
                                && begun.elapsed() < 3 * LINGER =>
                        {
                            tokio::time::sleep(Duration::from_millis(100)).await
                        }
                        desk => break desk,
                    }
                };
                Way::Endpoint(
                    desk.map_err(|error| Usage(format!("--join {address}: cannot listen: {error}")))?,
                )
            }
        };
        Ok(Self {
            connection: connection.clone(),
            way,
            token: endpoint.map(|(_, token)| token.clone()),
            shared: None,
            outsiders: Default::default(),
        })
    }

    /// For commands that work with and without a running controller.
    pub async fn of_run(
        cx: &Context<'_>,
        connection: &Connection,
        dir: &Path,
        record: &Record,
    ) -> anyhow::Result<Self> {
        let endpoint = Roster::read(dir)?.endpoint;
        if let Ok(socket) = std::fs::read_to_string(dir.join(RELAY))
            && let relay = Relay(socket.into())
            && relay.devices().await.is_ok()
        {
            let reach = Self {
                connection: connection.clone(),
                way: Way::Relayed(relay),
                token: endpoint.map(|(_, token)| token),
                shared: None,
                outsiders: Default::default(),
            };
            let age = dir.join(RELAY).metadata()?.modified()?.elapsed().unwrap_or_default();
            reach
                .wait_for_devices(cx, record, RECONNECT.saturating_sub(age).min(connection.timeout()))
                .await?;
            return Ok(reach);
        }
        let mut reach = Self::open(connection, endpoint.as_ref()).await?;
        reach.share(dir)?;
        reach.wait_for_devices(cx, record, connection.timeout()).await?;
        Ok(reach)
    }

    /// Lets other commands on this run use the endpoint.
    pub fn share(&mut self, dir: &Path) -> std::io::Result<()> {
        let Way::Endpoint(desk) = &mut self.way else { return Ok(()) };
        let (folder, file) = self.shared.insert((ControlDir::create()?, dir.join(RELAY)));
        let socket = folder.path().join("devices.sock");
        desk.share(&socket)?;
        std::fs::write(file, socket.as_os_str().as_encoded_bytes())
    }

    pub fn owns_endpoint(&self) -> bool {
        matches!(self.way, Way::Endpoint(_))
    }

    pub async fn until_unused(&self) {
        if let Way::Endpoint(desk) = &self.way {
            desk.until_unused(LINGER).await;
        }
    }

    pub fn is_joined(&self) -> bool {
        !matches!(self.way, Way::Ssh)
    }

    pub async fn joined(&self) -> Vec<Joined> {
        match &self.way {
            Way::Ssh => Vec::new(),
            Way::Endpoint(desk) => desk.wait(0, Duration::ZERO).await,
            Way::Relayed(relay) => relay.devices().await.unwrap_or_default(),
        }
    }

    /// The registered devices, in order of name.
    pub async fn devices(&self) -> Vec<Host> {
        let host = |device: Joined| Host {
            // Nothing is pushed to a host that has a program. The device itself chooses which.
            program: device.is_restricted().then(|| "hcddl".to_owned()),
            reached_at: Some(device.address.to_string()),
            name: device.name,
            ..Host::default()
        };
        self.joined().await.into_iter().map(host).collect()
    }

    /// Gives the devices of a run time to reconnect.
    pub async fn wait_for_devices(
        &self,
        cx: &Context<'_>,
        record: &Record,
        patience: Duration,
    ) -> anyhow::Result<()> {
        let Some(token) = &self.token else { return Ok(()) };
        let hosts = record
            .hosts
            .iter()
            .filter(|host| !host.is_vacant() && !host.host.local)
            .map(|host| &host.host.name);
        let awaited: Vec<&String> =
            hosts.filter(|name| !matches!(valid_token(token, name), Ok(None))).collect();
        if self.owns_endpoint() {
            cx.step("waiting", &format!("up to {} s for the devices to reconnect", patience.as_secs()));
        }
        let begun = Instant::now();
        while begun.elapsed() < patience {
            cx.check_cancelled()?;
            let there = self.joined().await;
            if awaited.iter().all(|name| there.iter().any(|device| device.name == **name)) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }

    pub async fn connect(&self, hosts: Vec<Host>) -> anyhow::Result<Fleet> {
        match self.way {
            Way::Ssh => self.connection.connect(hosts).await,
            _ => Ok(Fleet::joined(
                hosts,
                &self.joined().await,
                self.connection.timeout(),
                self.connection.forks,
            )?),
        }
    }

    /// Connects to one more host for a fleet, if it answers.
    pub async fn dial(&self, fleet: &Fleet, host: &Host) -> Option<Remote> {
        if !self.is_joined() || host.local {
            return Remote::connect(host, fleet.timeout, fleet.control.path()).await.ok();
        }
        let device = self.joined().await.into_iter().find(|device| device.name == host.name)?;
        Some(Remote::joined(host, device))
    }

    /// The connection on which to follow a host. A device that is away may still register.
    pub fn link(&self, fleet: &Fleet, index: usize) -> Option<Remote> {
        let host = &fleet.hosts[index];
        match &self.way {
            Way::Endpoint(desk) if !host.local => Some(Remote::joined(host, desk.expect(&host.name))),
            _ => fleet.remotes[index].as_ref().ok().cloned(),
        }
    }
}

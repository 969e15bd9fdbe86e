//! The controller's end: devices come, and scripts go to them.

use super::access::{self, Refusal};
use super::frame::{Frame, hear, say};
use super::relay;
use super::token::Token;
use super::tunnel::{self, CONTROLLER, Destination};
use super::twins::{Claim, Claims};
use crate::transport::Identity;
use crate::transport::door::{Connection, Credential, Door};
use hcddl_domain::name::is_name;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

/// Between two looks for revoked tokens.
const REVIEW: Duration = Duration::from_millis(500);
/// How long a device may take to come back for its next script.
const RETURN: Duration = Duration::from_secs(30);
/// Devices that are remembered. With the shared token, one may give any number of names.
const DEVICES_MAX: usize = 4096;
/// Between two signs of life to a device that waits.
const ALIVE: Duration = Duration::from_secs(5);

/// Listens for devices until it is dropped.
pub struct Desk {
    devices: Arc<Devices>,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Default)]
pub(super) struct Devices {
    /// The controller's token, which lists the devices to admit.
    token: Option<PathBuf>,
    known: Mutex<BTreeMap<String, Device>>,
    changed: Notify,
    /// How many requests of other commands have begun and ended.
    pub relayed: [AtomicU64; 2],
}

struct Device {
    address: IpAddr,
    credential: Credential,
    is_restricted: bool,
    claims: Claims,
    /// The connection that waits for a script.
    standby: Option<Box<dyn Connection>>,
}

impl std::fmt::Debug for Devices {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Devices").finish_non_exhaustive()
    }
}

impl Drop for Desk {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

/// A device that has joined.
#[derive(Clone, Debug)]
pub struct Joined {
    /// The name that it gave.
    pub name: String,
    /// Where it came from.
    pub address: IpAddr,
    pub(super) route: Route,
}

/// How a device is reached.
#[derive(Clone, Debug)]
pub(super) enum Route {
    Direct(Arc<Devices>),
    /// Through the process that has the registration endpoint.
    Relayed {
        socket: PathBuf,
        is_restricted: bool,
    },
}

impl Desk {
    /// Opens the desk.
    ///
    /// # Errors
    /// When the address is taken or the identity unusable.
    pub async fn open(address: SocketAddr, identity: &Identity) -> io::Result<Self> {
        Self::listen(address, identity, None).await
    }

    /// As [`Desk::open`], with the per-device tokens and revocations of the controller's token, read from `path`.
    #[doc(hidden)]
    pub async fn open_with_token(address: SocketAddr, token: &Token, path: &Path) -> io::Result<Self> {
        let mut identity = token.identity();
        identity.authority.extend(token.access.iter().map(|list| list.authority.as_str()));
        Self::listen(address, &identity, Some(path.to_owned())).await
    }

    /// Lets this user's other commands reach the devices through a Unix socket.
    #[doc(hidden)]
    pub fn share(&mut self, socket: &Path) -> io::Result<()> {
        let listener = tokio::net::UnixListener::bind(socket)?;
        self.tasks.push(tokio::spawn(relay::serve(listener, Arc::clone(&self.devices))));
        Ok(())
    }

    /// Waits until no other command has used the endpoint for a while.
    #[doc(hidden)]
    pub async fn until_unused(&self, quiet: Duration) {
        loop {
            let ended = self.devices.relayed[1].load(Ordering::SeqCst);
            tokio::time::sleep(quiet).await;
            if self.devices.relayed[0].load(Ordering::SeqCst) == ended {
                return;
            }
        }
    }

    /// The device of this name, which need not have registered yet.
    #[doc(hidden)]
    pub fn expect(&self, name: &str) -> Joined {
        Joined {
            name: name.to_owned(),
            address: [0; 4].into(),
            route: Route::Direct(Arc::clone(&self.devices)),
        }
    }

    async fn listen(address: SocketAddr, identity: &Identity, token: Option<PathBuf>) -> io::Result<Self> {
        let door = Arc::new(Door::open(address, identity).await?);
        let devices = Arc::new(Devices { token, ..Devices::default() });
        let welcoming = {
            let devices = Arc::clone(&devices);
            tokio::spawn(async move {
                // Streams end with the desk, and free its port.
                let mut callers = JoinSet::new();
                loop {
                    let caller = door.accept().await;
                    while callers.try_join_next().is_some() {}
                    let (door, devices) = (Arc::clone(&door), Arc::clone(&devices));
                    callers.spawn(async move {
                        let address = caller.address;
                        if let Some((connection, credential)) = door.authenticate(caller).await
                            && let Err((kind, why)) = welcome(&devices, connection, credential, address).await
                            && let Some(more) = door.line(address, kind)
                        {
                            tracing::warn!("the device at {address} was rejected: {why}{more}");
                        }
                    });
                }
            })
        };
        let reviewing = tokio::spawn(review(Arc::clone(&devices)));
        let breathing = tokio::spawn(breathe(Arc::clone(&devices)));
        Ok(Self { devices, tasks: vec![welcoming, breathing, reviewing] })
    }

    /// Waits until `count` devices are there, or `patience` is over; those that are, by name.
    pub async fn wait(&self, count: usize, patience: Duration) -> Vec<Joined> {
        let deadline = Instant::now() + patience;
        loop {
            let changed = self.devices.changed.notified();
            let there = self.devices.there();
            if there.len() >= count {
                return there;
            }
            if tokio::time::timeout_at(deadline, changed).await.is_err() {
                return self.devices.there();
            }
        }
    }
}

impl Devices {
    fn known(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, Device>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn there(self: &Arc<Self>) -> Vec<Joined> {
        let joined = |(name, device): (&String, &Device)| Joined {
            name: name.clone(),
            address: device.address,
            route: Route::Direct(Arc::clone(self)),
        };
        self.known().iter().map(joined).collect()
    }

    fn admit(&self, name: &str, credential: &Credential) -> Result<(), Refusal> {
        self.token.as_ref().map_or(Ok(()), |token| access::admit(token, name, credential))
    }

    /// The waiting connection of a device. A device whose token has been revoked is forgotten instead.
    fn take(&self, name: &str) -> Option<Box<dyn Connection>> {
        let mut known = self.known();
        let device = known.get_mut(name)?;
        let connection = device.standby.take()?;
        if self.admit(name, &device.credential).is_err() {
            known.remove(name);
            self.changed.notify_waiters();
            return None;
        }
        Some(connection)
    }

    pub(super) fn is_restricted(&self, name: &str) -> bool {
        self.known().get(name).is_some_and(|device| device.is_restricted)
    }

    pub(super) fn sends_heartbeats(&self, name: &str) -> bool {
        self.known().get(name).is_some_and(|device| device.claims.sends_heartbeats())
    }

    /// Passes a node's stream on, until it ends or a token at either end is revoked.
    async fn pass_on(
        &self,
        caller: Box<dyn Connection>,
        credential: &Credential,
        to: &Destination,
    ) -> io::Result<()> {
        let passing = async {
            if to.host == CONTROLLER && !self.known().contains_key(CONTROLLER) {
                return tunnel::deliver(caller, to.port).await;
            }
            let device = self.send(&to.host, &Frame::Connect(to.clone())).await.map_err(io::Error::other)?;
            tokio::select! {
                ended = tunnel::splice(caller, device) => ended,
                () = self.until_forgotten(&to.host) => Ok(()),
            }
        };
        // A node may call before its device has registered again.
        let revoked = async {
            let mut checked = None;
            while !self.has_new_tokens(&mut checked) || self.admit(&to.from, credential).is_ok() {
                tokio::time::sleep(REVIEW).await;
            }
        };
        tokio::select! {
            biased;
            () = revoked => Err(io::ErrorKind::PermissionDenied.into()),
            ended = passing => ended,
        }
    }

    fn has_new_tokens(&self, checked: &mut Option<SystemTime>) -> bool {
        let modified = self.token.as_ref().and_then(|path| path.metadata().ok()?.modified().ok());
        std::mem::replace(checked, modified) != modified || modified.is_none()
    }

    pub(super) async fn until_forgotten(&self, name: &str) {
        loop {
            let changed = self.changed.notified();
            if !self.known().contains_key(name) {
                return;
            }
            changed.await;
        }
    }

    /// Sends a script to a device; returns the connection on which it runs.
    pub(super) async fn send(&self, name: &str, request: &Frame) -> Result<Box<dyn Connection>, String> {
        let deadline = Instant::now() + RETURN;
        loop {
            let changed = self.changed.notified();
            if let Some(mut connection) = self.take(name) {
                // A connection that broke while it waited shows it now.
                if say(&mut connection, request).await.is_ok() {
                    return Ok(connection);
                }
            } else if !self.known().contains_key(name) {
                return Err("the device is not registered".to_owned());
            } else if tokio::time::timeout_at(deadline, changed).await.is_err() {
                return Err(format!("the device has not reconnected for {RETURN:?}"));
            }
        }
    }

    fn register(&self, name: &str, process: &str, mut device: Device) -> Result<(), (&'static str, String)> {
        self.admit(name, &device.credential).map_err(|refusal| ("token", refusal.to_string()))?;
        let mut known = self.known();
        let claim = known.get(name).map(|first| first.claims.judge(process));
        let is_full = known.len() >= DEVICES_MAX;
        match known.get_mut(name) {
            Some(first) if claim == Some(Claim::Refused) => Err((
                "twin",
                format!(
                    "the token of `{name}` is in use on two machines, and the one at {} was first; stop one, or revoke the token",
                    first.address
                ),
            )),
            None if is_full => Err(("too many", format!("{DEVICES_MAX} devices have joined already"))),
            // Only its own token proves that it is the same device at a new address.
            Some(first)
                if first.address != device.address
                    && device.credential == Credential::Shared
                    && claim != Some(Claim::Same) =>
            {
                Err(("second", format!("a second device calls itself `{name}`; give it another --name")))
            }
            first => {
                device.claims = first.map(|first| std::mem::take(&mut first.claims)).unwrap_or_default();
                device.claims.accept(process);
                // A device calls anew only when its last connection was used or broke.
                known.insert(name.to_owned(), device);
                Ok(())
            }
        }
    }

    fn put(&self, name: &str, connection: Box<dyn Connection>) {
        if let Some(device) = self.known().get_mut(name) {
            device.standby.get_or_insert(connection);
            device.claims.seen = Some(std::time::Instant::now());
        }
        self.changed.notify_waiters();
    }
}

/// A device says its name and waits; or why it is sent away: a kind of reason, and the words.
async fn welcome(
    devices: &Devices,
    mut connection: Box<dyn Connection>,
    credential: Credential,
    address: SocketAddr,
) -> Result<(), (&'static str, String)> {
    let (greeting, is_restricted) = match tokio::time::timeout(RETURN, hear(&mut connection)).await {
        Ok(Ok(Frame::Hello(greeting))) => (greeting, false),
        Ok(Ok(Frame::Restricted(greeting))) => (greeting, true),
        Ok(Ok(Frame::Connect(to))) => {
            // The nodes report a stream that breaks.
            let _ = devices.pass_on(connection, &credential, &to).await;
            return Ok(());
        }
        // A node has found a direct way first.
        Ok(Err(error)) if error.kind() != io::ErrorKind::InvalidData => return Ok(()),
        _ => Default::default(),
    };
    let (name, process) = greeting.split_once(' ').unwrap_or((&greeting, ""));
    if !is_name(name) || process.len() > 64 || !process.chars().all(|c| c.is_ascii_hexdigit()) {
        return Err(("no name", "its name must consist of letters, digits, dots and dashes".to_owned()));
    }
    let device =
        Device { address: address.ip(), credential, is_restricted, claims: Claims::default(), standby: None };
    let registered = devices.register(name, process, device);
    match &registered {
        Ok(()) => devices.put(name, connection),
        Err((_, why)) => _ = say(&mut connection, &Frame::Failed(why.clone())).await,
    }
    registered
}

/// Tells devices that wait that somebody is there, and drops those that are gone.
async fn breathe(devices: Arc<Devices>) {
    loop {
        tokio::time::sleep(ALIVE).await;
        let names: Vec<String> = devices.known().keys().cloned().collect();
        for name in names {
            if let Some(mut connection) = devices.take(&name)
                && say(&mut connection, &Frame::Alive).await.is_ok()
            {
                devices.put(&name, connection);
            }
        }
    }
}

/// Forgets the devices whose tokens are revoked.
async fn review(devices: Arc<Devices>) {
    let mut checked = None;
    loop {
        tokio::time::sleep(REVIEW).await;
        if devices.has_new_tokens(&mut checked) {
            devices.known().retain(|name, device| devices.admit(name, &device.credential).is_ok());
            devices.changed.notify_waiters();
        }
    }
}

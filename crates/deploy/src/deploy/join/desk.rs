//! The controller's end: devices come, and scripts go to them.

use super::access::{self, Refusal};
use super::frame::{Frame, hear, say};
use super::relay;
use super::token::Token;
use crate::transport::Identity;
use crate::transport::door::{Connection, Credential, Door};
use hcddl_domain::name::is_name;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// Bytes of a stream in one frame, and in each pipe.
const CHUNK: usize = 64 << 10;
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
}

struct Device {
    address: IpAddr,
    credential: Credential,
    is_restricted: bool,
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

/// A script that runs on a device.
pub struct Script {
    /// Its standard input.
    pub stdin: DuplexStream,
    /// Its standard output.
    pub stdout: DuplexStream,
    /// Its standard error.
    pub stderr: DuplexStream,
    /// Its exit code, in the end.
    pub exit: oneshot::Receiver<Result<Option<i32>, String>>,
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
                loop {
                    let caller = door.accept().await;
                    let (door, devices) = (Arc::clone(&door), Arc::clone(&devices));
                    tokio::spawn(async move {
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
        let breathing = tokio::spawn(breathe(Arc::clone(&devices)));
        Ok(Self { devices, tasks: vec![welcoming, breathing] })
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

    async fn until_forgotten(&self, name: &str) {
        loop {
            let changed = self.changed.notified();
            if !self.known().contains_key(name) {
                return;
            }
            changed.await;
        }
    }

    /// Sends a script to a device; returns the connection on which it runs.
    pub(super) async fn send(&self, name: &str, script: &str) -> Result<Box<dyn Connection>, String> {
        let deadline = Instant::now() + RETURN;
        loop {
            let changed = self.changed.notified();
            if let Some(mut connection) = self.take(name) {
                // A connection that broke while it waited shows it now.
                if say(&mut connection, &Frame::Run(script.to_owned())).await.is_ok() {
                    return Ok(connection);
                }
            } else if !self.known().contains_key(name) {
                return Err("the device is not registered".to_owned());
            } else if tokio::time::timeout_at(deadline, changed).await.is_err() {
                return Err(format!("the device has not reconnected for {RETURN:?}"));
            }
        }
    }

    fn register(&self, name: &str, device: Device) -> Result<(), (&'static str, String)> {
        self.admit(name, &device.credential).map_err(|refusal| ("token", refusal.to_string()))?;
        let mut known = self.known();
        match known.get(name) {
            None if known.len() >= DEVICES_MAX => {
                Err(("too many", format!("{DEVICES_MAX} devices have joined already")))
            }
            // Only its own token proves that it is the same device at a new address.
            Some(first) if first.address != device.address && device.credential == Credential::Shared => {
                Err(("second", format!("a second device calls itself `{name}`; give it another --name")))
            }
            _ => {
                // A device calls anew only when its last connection was used or broke.
                known.insert(name.to_owned(), device);
                Ok(())
            }
        }
    }

    fn put(&self, name: &str, connection: Box<dyn Connection>) {
        if let Some(device) = self.known().get_mut(name) {
            device.standby.get_or_insert(connection);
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
    let (name, is_restricted) = match tokio::time::timeout(RETURN, hear(&mut connection)).await {
        Ok(Ok(Frame::Hello(name))) if is_name(&name) => (name, false),
        Ok(Ok(Frame::Restricted(name))) if is_name(&name) => (name, true),
        _ => return Err(("no name", "its name must consist of letters, digits, dots and dashes".to_owned())),
    };
    let registered =
        devices.register(&name, Device { address: address.ip(), credential, is_restricted, standby: None });
    match &registered {
        Ok(()) => devices.put(&name, connection),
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

impl Joined {
    /// Whether the device runs only its own program, and no scripts.
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        match &self.route {
            Route::Direct(devices) => {
                devices.known().get(&self.name).is_some_and(|device| device.is_restricted)
            }
            Route::Relayed { is_restricted, .. } => *is_restricted,
        }
    }

    async fn until_revoked(self) {
        match &self.route {
            Route::Direct(devices) => devices.until_forgotten(&self.name).await,
            Route::Relayed { .. } => std::future::pending().await,
        }
    }

    /// Starts a script of the POSIX shell on the device.
    ///
    /// # Errors
    /// When the device does not come for it in time.
    pub async fn start(&self, script: &str) -> Result<Script, String> {
        let mut connection = match &self.route {
            Route::Direct(devices) => devices.send(&self.name, script).await?,
            Route::Relayed { socket, .. } => relay::send(socket, &self.name, script)
                .await
                .map_err(|error| format!("the controller has ended: {error}"))?,
        };
        let revoked = self.clone().until_revoked();
        let (stdin, input) = duplex(CHUNK);
        let (stdout, output) = duplex(CHUNK);
        let (stderr, error) = duplex(CHUNK);
        let (ended, exit) = oneshot::channel();
        connection.flush().await.map_err(|error| error.to_string())?;
        tokio::spawn(async move {
            let exit = tokio::select! {
                exit = bridge(connection, input, output, error) => exit,
                () = revoked => Err("its token was revoked".to_owned()),
            };
            // Nobody may be waiting for the end any more.
            let _ = ended.send(exit);
        });
        Ok(Script { stdin, stdout, stderr, exit })
    }
}

async fn bridge(
    connection: Box<dyn Connection>,
    mut input: impl AsyncRead + Unpin,
    output: impl AsyncWrite + Unpin,
    error: impl AsyncWrite + Unpin,
) -> Result<Option<i32>, String> {
    let (mut reader, mut writer) = split(connection);
    let feed = async {
        let mut buffer = vec![0; CHUNK];
        loop {
            let bytes = input.read(&mut buffer).await.unwrap_or(0);
            if say(&mut writer, &Frame::Input(buffer[..bytes].to_vec())).await.is_err() || bytes == 0 {
                // From here on only the answer matters.
                return std::future::pending::<()>().await;
            }
        }
    };
    let listen = async {
        let (mut output, mut error) = (Some(output), Some(error));
        loop {
            match hear(&mut reader).await {
                Ok(Frame::Output(bytes)) => pass(&mut output, &bytes).await,
                Ok(Frame::Error(bytes)) => pass(&mut error, &bytes).await,
                Ok(Frame::Exit(code)) => return Ok(code),
                Ok(Frame::Failed(why)) => return Err(why),
                Ok(_) => {}
                Err(_) => return Err("the connection broke".to_owned()),
            }
        }
    };
    tokio::select! {
        ended = listen => ended,
        () = feed => unreachable!("feeding never ends"),
    }
}

/// Passes bytes on; nothing, or nobody who listens, ends the stream.
async fn pass(to: &mut Option<impl AsyncWrite + Unpin>, bytes: &[u8]) {
    if let Some(open) = to
        && (bytes.is_empty() || open.write_all(bytes).await.is_err())
    {
        *to = None;
    }
}

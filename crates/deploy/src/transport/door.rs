//! A door: connections between a controller and devices that come to it by themselves, both ends authenticated by
//! certificates of one authority.

use super::gate::{Gate, Pass};
use super::identity::{Authority, Identity, IdentityError, Tls};
use super::stream::{Stream, Totals};
use rustls::pki_types::{DnsName, ServerName};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

/// A connection with both ends proved.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// Time for a handshake.
const HANDSHAKE: Duration = Duration::from_secs(10);
/// Callers that may be proving themselves at a time, and how many of them from one address.
const CALLERS: (usize, usize) = (256, 64);
pub(crate) const SUBJECT: &str = "hcddl door";
const CONTROLLER: &str = "controller";
const DEVICE: &str = "device";
/// The name in the certificate of a device's own token. The certificate itself identifies the device.
pub(crate) const OWN_DEVICE: &str = "own device";

/// What a device has authenticated with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Credential {
    Shared,
    /// Its own certificate, in DER.
    Own(Vec<u8>),
}

/// Identities for a controller and for its devices, of a new authority that is forgotten.
///
/// # Errors
/// [`IdentityError`] when the system gives no random numbers.
pub fn identities() -> Result<(Identity, Identity), IdentityError> {
    let authority = Authority::new(SUBJECT)?;
    Ok((authority.issue(CONTROLLER)?, authority.issue(DEVICE)?))
}

/// The controller's end.
pub struct Door {
    listener: TcpListener,
    tls: Tls,
    gate: Arc<Gate>,
}

/// Somebody at the door.
pub struct Caller {
    tcp: TcpStream,
    /// Where it calls from.
    pub address: SocketAddr,
    pass: Pass,
}

impl Door {
    /// Listens.
    ///
    /// # Errors
    /// When the address is taken or the identity unusable.
    pub async fn open(address: SocketAddr, identity: &Identity) -> io::Result<Self> {
        let tls = Tls::new(SUBJECT, identity).map_err(io::Error::other)?;
        let gate = Gate::new(CALLERS.0, CALLERS.1);
        Ok(Self { listener: TcpListener::bind(address).await?, tls, gate })
    }

    /// The next caller, whoever it is.
    pub async fn accept(&self) -> Caller {
        loop {
            match self.listener.accept().await {
                Ok((tcp, address)) => {
                    if let Some(pass) = self.gate.enter(address.ip()) {
                        return Caller { tcp, address, pass };
                    }
                }
                Err(error) => {
                    self.gate.cannot_accept(&error);
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }

    /// Whether a caller is a device; strangers are logged and sent away.
    pub async fn prove(&self, caller: Caller) -> Option<Box<dyn Connection>> {
        self.authenticate(caller).await.map(|(connection, _)| connection)
    }

    pub(crate) async fn authenticate(&self, caller: Caller) -> Option<(Box<dyn Connection>, Credential)> {
        let Caller { tcp, pass, .. } = caller;
        let totals = Arc::new(Totals::default());
        let accepted = tokio::time::timeout(HANDSHAKE, Stream::accept(tcp, Some(&self.tls), &totals)).await;
        let (kind, why) = match accepted {
            Ok(Ok((stream, shown))) if self.tls.is(shown.as_deref(), DEVICE) => {
                return Some((Box::new(stream.io), Credential::Shared));
            }
            Ok(Ok((stream, shown))) if self.tls.is(shown.as_deref(), OWN_DEVICE) => {
                return Some((Box::new(stream.io), Credential::Own(shown?.first()?.to_vec())));
            }
            Ok(Ok(_)) => ("device", "its certificate is not that of a device".to_owned()),
            Ok(Err(error)) => ("tls", format!("no TLS connection: {error}")),
            Err(_) => ("silent", format!("it did not authenticate within {HANDSHAKE:?}")),
        };
        pass.refuse(kind, &why).await;
        None
    }

    /// Whether a line about somebody at this address is to be written now, and what to put behind it.
    pub(crate) fn line(&self, address: SocketAddr, kind: &'static str) -> Option<String> {
        self.gate.line(address.ip(), kind)
    }
}

/// The device's end: calls the controller at `host:port`.
///
/// # Errors
/// When nobody answers, or not the controller that the identity belongs to.
pub async fn call(address: &str, identity: &Identity) -> io::Result<Box<dyn Connection>> {
    Ok(Box::new(connect(address, identity, &Arc::default()).await?.io))
}

pub(super) async fn connect(address: &str, identity: &Identity, totals: &Arc<Totals>) -> io::Result<Stream> {
    let tls = Tls::new(SUBJECT, identity).map_err(io::Error::other)?;
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let asked =
        DnsName::try_from(host.to_owned()).map_or_else(|_| tls.name_of(CONTROLLER), ServerName::DnsName);
    let calling = async {
        let Stream { io, meter } = Stream::plain(super::proxy::connect(address).await?, totals)?;
        let secured = TlsConnector::from(tls.client_of(CONTROLLER)).connect(asked, io).await?;
        Ok(Stream { io: Box::new(secured), meter })
    };
    tokio::time::timeout(HANDSHAKE, calling).await?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_device_asks_for_its_host_and_accepts_only_its_controller() {
        let (controller, device) = identities().unwrap();
        let stranger = identities().unwrap().0;
        for (server, is_accepted) in [(&controller, true), (&device, false), (&stranger, false)] {
            let door = Door::open(([127, 0, 0, 1], 0).into(), server).await.unwrap();
            let address = format!("localhost:{}", door.listener.local_addr().unwrap().port());
            let answer = async {
                let caller = door.accept().await;
                let mut hello = [0; 4096];
                caller.tcp.peek(&mut hello).await.unwrap();
                assert!(String::from_utf8_lossy(&hello).contains("localhost"));
                door.prove(caller).await
            };
            assert_eq!(tokio::join!(call(&address, &device), answer).0.is_ok(), is_accepted);
        }
    }
}

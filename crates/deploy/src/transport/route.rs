//! The ways to a node: directly, or through the controller. The nodes' own TLS runs end to end over either.

use super::identity::{Identity, Tls};
use super::stream::{Stream, Totals};
use super::{dial, door};
use hcddl_domain::NodeId;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

/// A direct connection that takes longer is probably dropped by a firewall.
pub(crate) const HEAD_START: Duration = Duration::from_millis(750);

/// Asked before each attempt, because a host's address may have changed.
pub(crate) type Router = Arc<dyn Fn(NodeId) -> Route + Send + Sync>;

#[derive(Clone)]
pub(crate) enum Route {
    Direct(String),
    Tunnel(Tunnel),
    Either(String, Tunnel),
}

#[derive(Clone)]
pub(crate) struct Tunnel {
    pub controller: String,
    pub identity: Identity,
    /// Names the other end to the controller.
    pub request: Vec<u8>,
}

impl Tunnel {
    async fn connect(&self, tls: Option<&Tls>, node: &str, totals: &Arc<Totals>) -> io::Result<Stream> {
        let connected = async {
            let mut stream = door::connect(&self.controller, &self.identity, totals).await?;
            stream.io.write_all(&self.request).await?;
            stream.io.flush().await?;
            stream.secured(tls, node).await
        };
        connected
            .await
            .map_err(|error| io::Error::new(error.kind(), format!("through the controller: {error}")))
    }

    /// The bare stream.
    pub async fn open(&self) -> io::Result<Box<dyn door::Connection>> {
        Ok(Box::new(self.connect(None, "", &Arc::default()).await?.io))
    }
}

impl Route {
    pub(super) async fn connect(
        &self,
        tls: Option<&Tls>,
        node: &str,
        totals: &Arc<Totals>,
    ) -> io::Result<Stream> {
        match self {
            Self::Direct(address) => Stream::connect(address, tls, node, totals).await,
            Self::Tunnel(tunnel) => tunnel.connect(tls, node, totals).await,
            Self::Either(address, tunnel) => {
                // A node that only just begins to listen should not be reached by the detour.
                let direct = async {
                    for _ in 0..10 {
                        match Stream::connect(address, tls, node, totals).await {
                            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                                tokio::time::sleep(HEAD_START / 8).await
                            }
                            connected => return connected,
                        }
                    }
                    Err(io::ErrorKind::ConnectionRefused.into())
                };
                dial::prefer(direct, HEAD_START, tunnel.connect(tls, node, totals)).await
            }
        }
    }
}

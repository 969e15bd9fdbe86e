//! Streams between nodes that the controller passes on. They end only at a port on which a node listens.

use super::frame::Frame;
use crate::deploy::site::home;
use crate::transport::door::Connection;
use hcddl_files::lock::{self, Lock};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The name of the controller's own host in a run of registered devices.
pub const CONTROLLER: &str = "controller";
const BUFFER_BYTES: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::deploy) struct Destination {
    /// The device that calls.
    pub from: String,
    pub host: String,
    pub port: u16,
}

impl Destination {
    pub fn request(self) -> Vec<u8> {
        Frame::Connect(self).to_bytes()
    }
}

fn port_file(port: u16) -> PathBuf {
    home().join("ports").join(port.to_string())
}

/// Opens an address that this process listens on to the controller, for as long as the file is held.
pub(in crate::deploy) fn announce(address: SocketAddr) -> io::Result<Lock> {
    fs::create_dir_all(home().join("ports"))?;
    let mut file = File::create(port_file(address.port()))?;
    write!(
        file,
        "{}",
        if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() }
    )?;
    Lock::take(&port_file(address.port()))
}

/// Connects a stream to a node on this machine. The caller chooses the port, and must reach no other service by it.
pub(super) async fn deliver(stream: impl Connection, port: u16) -> io::Result<()> {
    if !lock::is_held(&port_file(port)) {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    let ip: IpAddr = fs::read_to_string(port_file(port))?.parse().map_err(io::Error::other)?;
    let node = TcpStream::connect((ip, port)).await?;
    node.set_nodelay(true)?;
    splice(stream, node).await
}

/// Ends with either direction: nodes do not half-close, and the other end may have vanished.
pub(super) async fn splice(a: impl Connection, b: impl Connection) -> io::Result<()> {
    let ((from_a, mut to_a), (from_b, mut to_b)) = (tokio::io::split(a), tokio::io::split(b));
    let mut there = std::pin::pin!(pass_on(from_a, &mut to_b));
    let mut back = std::pin::pin!(pass_on(from_b, &mut to_a));
    // What the other direction has received by now still gets through.
    let linger = std::time::Duration::from_secs(2);
    tokio::select! {
        _ = &mut there => tokio::time::timeout(linger, back).await?,
        _ = &mut back => tokio::time::timeout(linger, there).await?,
    }
}

async fn pass_on(
    mut from: impl AsyncReadExt + Unpin,
    to: &mut (impl AsyncWriteExt + Unpin),
) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Ok(bytes @ 1..) = from.read(&mut buffer).await {
        to.write_all(&buffer[..bytes]).await?;
        to.flush().await?;
    }
    to.shutdown().await
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn no_stream_reaches_another_service() {
        let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        service.set_nonblocking(true).unwrap();
        assert!(super::deliver(tokio::io::duplex(1).0, service.local_addr().unwrap().port()).await.is_err());
        assert!(service.accept().is_err());
    }
}

//! Devices are connected to one process only. Commands such as `hcddl deploy status` reach them through its Unix socket.

use super::desk::{Devices, Joined, Route};
use super::frame::{Frame, hear, say};
use crate::transport::door::Connection;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::net::{UnixListener, UnixStream};

/// A device's name, its address and whether it is restricted.
type Listed = (String, IpAddr, bool);

/// The socket of another process's registration endpoint.
#[derive(Debug)]
pub struct Relay(pub PathBuf);

impl Relay {
    /// The devices that have registered there.
    ///
    /// # Errors
    /// That process has ended.
    pub async fn devices(&self) -> io::Result<Vec<Joined>> {
        let mut stream = UnixStream::connect(&self.0).await?;
        say(&mut stream, &Frame::Alive).await?;
        let Frame::Output(json) = hear(&mut stream).await? else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        let joined = |(name, address, is_restricted)| Joined {
            name,
            address,
            route: Route::Relayed { socket: self.0.clone(), is_restricted },
        };
        Ok(serde_json::from_slice::<Vec<Listed>>(&json)?.into_iter().map(joined).collect())
    }
}

pub(super) async fn send(socket: &Path, name: &str, script: &str) -> io::Result<Box<dyn Connection>> {
    let mut stream = UnixStream::connect(socket).await?;
    say(&mut stream, &Frame::Hello(name.to_owned())).await?;
    say(&mut stream, &Frame::Run(script.to_owned())).await?;
    Ok(Box::new(stream))
}

pub(super) async fn serve(listener: UnixListener, devices: Arc<Devices>) {
    while let Ok((stream, _)) = listener.accept().await {
        let devices = Arc::clone(&devices);
        devices.relayed[0].fetch_add(1, Ordering::SeqCst);
        tokio::spawn(async move {
            let _ = answer(stream, Arc::clone(&devices)).await;
            devices.relayed[1].fetch_add(1, Ordering::SeqCst);
        });
    }
}

async fn answer(mut stream: UnixStream, devices: Arc<Devices>) -> io::Result<()> {
    let Frame::Hello(name) = hear(&mut stream).await? else {
        let listed: Vec<Listed> = devices
            .there()
            .iter()
            .map(|device| (device.name.clone(), device.address, device.is_restricted()))
            .collect();
        return say(&mut stream, &Frame::Output(serde_json::to_vec(&listed)?)).await;
    };
    let Frame::Run(script) = hear(&mut stream).await? else { return Ok(()) };
    let (mut from_device, mut to_device) = match devices.send(&name, &Frame::Run(script)).await {
        Ok(device) => tokio::io::split(device),
        Err(why) => return say(&mut stream, &Frame::Failed(why)).await,
    };
    if devices.sends_heartbeats(&name) {
        say(&mut stream, &Frame::Alive).await?;
    }
    let (mut from_client, mut to_client) = stream.split();
    // A script may end without reading its input; its output must still arrive.
    tokio::select! {
        Ok(_) = tokio::io::copy(&mut from_client, &mut to_device) => Ok(()),
        copied = tokio::io::copy(&mut from_device, &mut to_client) => copied.map(drop),
    }
}

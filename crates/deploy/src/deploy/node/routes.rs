//! Where a node listens, and how it reaches its neighbours.

use super::Place;
use crate::deploy::deployment::{Deployment, Placed, socket};
use crate::deploy::join::Token;
use crate::deploy::join::tunnel::{self, CONTROLLER, Destination};
use crate::deploy::site::Device;
use crate::transport::dial::unspecified;
use crate::transport::route::{Route, Router, Tunnel};
use anyhow::Context as _;
use hcddl_files::lock::Lock;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

const HERE: &str = "127.0.0.1";

fn is_on_controller(node: &Placed) -> bool {
    node.host == CONTROLLER && node.address == HERE
}

pub(super) fn bind_address(node: &Placed) -> anyhow::Result<IpAddr> {
    let ip: IpAddr =
        node.bind.parse().with_context(|| format!("expected an IP address, found `{}`", node.bind))?;
    if Device::of_process().is_some_and(|device| !device.connects_directly()) {
        return Ok(Ipv4Addr::LOCALHOST.into());
    }
    if UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == std::io::ErrorKind::AddrNotAvailable) {
        tracing::warn!("this host no longer has the address {ip}; listening on all its interfaces");
        return Ok(unspecified(ip));
    }
    Ok(ip)
}

/// Lets the controller pass streams on to an address that is bound.
pub(super) fn announce(node: &Placed, address: Option<SocketAddr>) -> anyhow::Result<Option<Lock>> {
    let address = address.filter(|_| Device::of_process().is_some() || is_on_controller(node));
    address.map(tunnel::announce).transpose().context("cannot write into `~/.hcddl/ports`")
}

/// Datagrams do not pass through the controller.
pub(super) fn router(place: &Place, deployment: &Deployment, uses_udp: bool) -> anyhow::Result<Router> {
    let device = Device::of_process();
    anyhow::ensure!(
        !uses_udp
            || device.is_none_or(Device::connects_directly) && !deployment.nodes.iter().any(is_on_controller),
        "`dgt` needs direct connections, which the controller's host and sites without `direct_connections` do not have"
    );
    let identity =
        device.map(|device| Token::read(&device.token, "device")).transpose()?.map(|token| token.identity());
    let (run, me, first) = (place.run.clone(), place.me, deployment.nodes.clone());
    Ok(Arc::new(move |node| {
        // The controller rewrites the file when a host has moved.
        let current =
            Deployment::read(&run).ok().and_then(|deployment| deployment.nodes.into_iter().nth(node.index()));
        let to = current.as_ref().unwrap_or(&first[node.index()]);
        let direct = socket(&to.address, to.port);
        let (Some(device), Some(identity), false) = (device, identity.clone(), uses_udp) else {
            return Route::Direct(direct);
        };
        let request =
            Destination { from: device.name.clone(), host: to.host.clone(), port: to.port }.request();
        let tunnel = Tunnel { controller: device.controller.clone(), identity, request };
        if to.host == first[me.index()].host {
            Route::Direct(socket(
                if to.bind == "::1" && device.connects_directly() { &to.bind } else { HERE },
                to.port,
            ))
        } else if device.connects_directly() && !is_on_controller(to) {
            Route::Either(direct, tunnel)
        } else {
            Route::Tunnel(tunnel)
        }
    }))
}

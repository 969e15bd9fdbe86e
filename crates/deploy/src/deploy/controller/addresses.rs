//! Chooses the addresses at which a host's nodes listen and are dialled.

use super::Probe;
use crate::deploy::inventory::Host;
use crate::deploy::placement::Address;
use crate::transport::dial::{self, is_link_local, literal, unspecified};
use std::net::{IpAddr, Ipv4Addr};

/// An address of a network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Interface {
    name: String,
    ip: IpAddr,
    prefix: u32,
}

impl Interface {
    /// Reads `eth0 10.0.0.7/24`. The prefix length is optional.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, network) = text.split_once(' ')?;
        let (ip, prefix) = network.split_once('/').unwrap_or((network, "128"));
        let ip = literal(ip).filter(|ip| !ip.is_loopback())?;
        Some(Self { name: name.to_owned(), ip, prefix: prefix.parse().ok()? })
    }

    fn has_neighbour(&self, other: IpAddr) -> bool {
        let common_bits = match (self.ip, other) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            _ => return false,
        };
        self.ip != other && common_bits >= self.prefix
    }
}

/// What is known about a host's network.
#[derive(Clone, Debug)]
pub(super) struct Network {
    /// The name or address to begin with.
    written: String,
    /// Whether the user chose it for training.
    is_chosen: bool,
    ip: Option<IpAddr>,
    /// The host's end of the SSH connection, which differs from `ip` behind NAT.
    ssh: Option<IpAddr>,
    interfaces: Vec<Interface>,
}

impl Network {
    pub fn new(host: &Host, probe: &Probe, interfaces: Vec<Interface>) -> Self {
        let ssh = probe.own_address.as_deref().and_then(literal).filter(|_| !host.local);
        let default = if host.local { "127.0.0.1" } else { host.destination() };
        let written = host.reached_at.as_deref().unwrap_or(default).to_owned();
        let is_chosen = host.reached_at.is_some() || host.local;
        let ip = match literal(&written) {
            ip if is_chosen => ip,
            // A loopback address is the near end of a tunnel.
            ip => ip.filter(|ip| !ip.is_loopback()).or(ssh).or(ip),
        };
        Self { written, is_chosen, ip, ssh, interfaces }
    }

    /// Resolves a name on the controller, because devices may be unable to. A name that is unknown here is left to them.
    pub async fn resolved(mut self) -> Self {
        if self.ip.is_none() {
            let found = dial::resolve(&self.written).await.unwrap_or_default();
            let rank = |ip: &IpAddr| (ip.is_loopback(), is_link_local(*ip), !self.owns(*ip), ip.is_ipv6());
            self.ip = found.into_iter().min_by_key(rank);
            // Debian maps a machine's own name to 127.0.1.1.
            self.is_chosen &= !self.ip.is_some_and(|ip| ip.is_loopback());
        }
        self
    }

    /// The address that a registered device came from is nobody's choice.
    pub fn observed(self) -> Self {
        Self { is_chosen: false, ..self }
    }

    fn owns(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || self.ssh == Some(ip) || self.interfaces.iter().any(|own| own.ip == ip)
    }

    /// `all` are the hosts of the run.
    pub fn address(&self, all: &[Self]) -> Address {
        let Some(ip) = self.ip else {
            return Address { reached_at: self.written.clone(), bind: Ipv4Addr::UNSPECIFIED.to_string() };
        };
        let ips = if self.is_chosen { vec![ip] } else { self.candidates(ip, all) };
        let bind = match ips[..] {
            [only] if self.owns(only) && !is_link_local(only) => only,
            // `::` accepts IPv4 too.
            _ => unspecified(ips.iter().copied().max().unwrap_or(ip)),
        };
        Address {
            reached_at: ips.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(","),
            bind: bind.to_string(),
        }
    }

    /// The main address, and one for each further subnet that holds another host.
    fn candidates(&self, ip: IpAddr, all: &[Self]) -> Vec<IpAddr> {
        let others = all.iter().flat_map(|other| [other.ip, other.ssh]).flatten();
        let others: Vec<IpAddr> = others.filter(|other| !self.owns(*other)).collect();
        let mut routable: Vec<&Interface> =
            self.interfaces.iter().filter(|own| !is_link_local(own.ip)).collect();
        routable.sort_by_key(|own| (own.ip != ip, own.ip.is_ipv6()));
        let mut ips = Vec::new();
        if let Some(link) = self.interfaces.iter().find(|own| own.ip == ip && is_link_local(ip)) {
            ips.extend(routable.iter().find(|own| own.name == link.name).map(|own| own.ip));
        }
        ips.extend(Some(ip).filter(|ip| !ip.is_loopback()));
        for other in &others {
            let facing = routable.iter().find(|own| own.has_neighbour(*other)).map(|own| own.ip);
            ips.extend(facing.filter(|facing| !ips.contains(facing)));
        }
        let is_one_machine = others.is_empty() && all.iter().all(|other| other.interfaces == self.interfaces);
        if ips.is_empty() && !is_one_machine {
            ips.extend(routable.iter().map(|own| own.ip));
        }
        if ips.is_empty() {
            // Known only by loopback, it is the controller's machine.
            ips.push(others.iter().find_map(|other| source_towards(*other)).unwrap_or(ip));
        }
        ips
    }
}

/// This machine's address on the route to `other`. Connecting a UDP socket sends nothing.
fn source_towards(other: IpAddr) -> Option<IpAddr> {
    let socket = std::net::UdpSocket::bind((unspecified(other), 0)).ok()?;
    socket.connect((other, 9)).ok()?;
    socket.local_addr().ok().map(|own| own.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From `ansible_host`, the host's end of SSH, and its interfaces.
    fn network(destination: &str, ssh: &str, interfaces: &[&str]) -> Network {
        let host = Host { name: destination.to_owned(), ..Host::default() };
        let probe = Probe { own_address: Some(ssh.to_owned()), ..Probe::default() };
        Network::new(&host, &probe, interfaces.iter().filter_map(|text| Interface::parse(text)).collect())
    }

    #[test]
    fn a_host_is_dialled_where_the_others_can_reach_it() {
        let other = network("b", "10.0.0.2", &["eth0 10.0.0.2/24", "docker0 172.17.0.1/16"]);
        let usual = [
            "lo 127.0.0.1/8",
            "docker0 172.17.0.1/16",
            "eth0 10.0.0.1/24",
            "eth0 fe80::1/64",
            "wlan0 10.1.0.1/24",
        ];
        for (destination, ssh, reached_at, bind) in [
            ("a", "10.0.0.1", "10.0.0.1", "10.0.0.1"),
            ("a", "127.0.1.1", "10.0.0.1", "10.0.0.1"),
            ("127.0.0.1", "10.0.0.1", "10.0.0.1", "10.0.0.1"),
            ("a", "10.1.0.1", "10.1.0.1,10.0.0.1", "0.0.0.0"),
            ("203.0.113.1", "10.0.0.1", "203.0.113.1,10.0.0.1", "0.0.0.0"),
            ("a.local", "fe80::1%eth0", "10.0.0.1,fe80::1", "::"),
        ] {
            let all = [network(destination, ssh, &usual), other.clone()];
            let expected = Address { reached_at: reached_at.to_owned(), bind: bind.to_owned() };
            assert_eq!(all[0].address(&all), expected, "{destination} {ssh}");
        }
        let alone = [network("a", "127.0.0.1", &usual), network("b", "127.0.0.1", &usual)];
        assert_eq!(alone[0].address(&alone).bind, "127.0.0.1");
    }
}

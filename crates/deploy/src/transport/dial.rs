//! From a written address to a connection: names, mDNS, link-local IPv6 and hosts with several addresses.

use mdns_sd::{HostnameResolutionEvent, ServiceDaemon};
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;
use tokio::task::JoinSet;

/// The head start of an attempt over the next one, as in RFC 8305.
const HEAD_START: Duration = Duration::from_millis(250);
const MDNS_TIMEOUT_MS: u64 = 3000;

/// Connects to `HOST:PORT`, where `HOST` may list alternatives with commas. The first attempt that succeeds wins.
pub(crate) async fn connect<T, F>(address: &str, attempt: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    T: Send + 'static,
    F: Future<Output = io::Result<T>> + Send + 'static,
{
    let parts = address.rsplit_once(':').and_then(|(hosts, port)| Some((hosts, port.parse::<u16>().ok()?)));
    let (hosts, port) =
        parts.ok_or_else(|| io::Error::other(format!("expected HOST:PORT, found `{address}`")))?;
    let mut sockets = Vec::new();
    for host in hosts.trim_matches(['[', ']']).split(',') {
        sockets.extend(resolve(host).await?.into_iter().flat_map(|ip| scoped(ip, port)));
    }
    let mut attempts = JoinSet::new();
    for (turn, socket) in (0_u32..).zip(sockets) {
        let attempt = attempt(socket);
        attempts.spawn(async move {
            if turn > 0 {
                tokio::time::sleep(HEAD_START * turn.min(4)).await;
            }
            attempt.await
        });
    }
    first_success(attempts).await
}

/// The first success of two attempts. The second begins when the first has failed, or after its head start.
pub(crate) async fn prefer<T>(
    first: impl Future<Output = io::Result<T>>,
    head_start: Duration,
    second: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let (mut first, mut second) = (Box::pin(first), Box::pin(second));
    let both = |a: io::Error, b: io::Error| io::Error::new(a.kind(), format!("{a}; {b}"));
    let ended = match tokio::time::timeout(head_start, &mut first).await {
        Ok(ended) => ended,
        Err(_) => tokio::select! {
            ended = &mut first => ended,
            ended = &mut second => return match ended {
                Err(b) => first.await.map_err(|a| both(a, b)),
                success => success,
            },
        },
    };
    match ended {
        Err(a) => second.await.map_err(|b| both(a, b)),
        success => success,
    }
}

async fn first_success<T: 'static>(mut attempts: JoinSet<io::Result<T>>) -> io::Result<T> {
    let mut first_error = None;
    while let Some(ended) = attempts.join_next().await {
        match ended? {
            Ok(value) => return Ok(value),
            Err(error) => _ = first_error.get_or_insert(error),
        }
    }
    Err(first_error.unwrap_or_else(|| io::ErrorKind::NetworkUnreachable.into()))
}

/// The addresses of a name. A static musl program has no NSS, so `.local` is also asked for by mDNS.
pub(crate) async fn resolve(host: &str) -> io::Result<Vec<IpAddr>> {
    if let Some(ip) = literal(host) {
        return Ok(vec![ip]);
    }
    let mut lookups = JoinSet::new();
    let name = host.to_owned();
    lookups.spawn(async move {
        Ok(tokio::net::lookup_host((name, 0)).await?.map(|socket| socket.ip()).collect())
    });
    let name = format!("{}.", host.trim_end_matches('.').to_lowercase());
    if name.ends_with(".local.") {
        lookups.spawn(async move {
            tokio::time::sleep(HEAD_START).await;
            tokio::task::spawn_blocking(move || ask_by_mdns(&name)).await?
        });
    }
    let found = first_success(lookups).await;
    found
        .map_err(|error| io::Error::new(io::ErrorKind::NotFound, format!("cannot resolve `{host}`: {error}")))
}

fn ask_by_mdns(name: &str) -> io::Result<Vec<IpAddr>> {
    let daemon = ServiceDaemon::new().map_err(io::Error::other)?;
    let mut found = BTreeSet::new();
    if let Ok(events) = daemon.resolve_hostname(name, Some(MDNS_TIMEOUT_MS)) {
        let mut patience = Duration::from_millis(MDNS_TIMEOUT_MS);
        while let Ok(event) = events.recv_timeout(patience) {
            match event {
                HostnameResolutionEvent::AddressesFound(_, addresses) => {
                    found.extend(addresses.into_iter().map(|address| address.to_ip_addr()));
                    // The other IP version answers separately.
                    patience = HEAD_START;
                }
                HostnameResolutionEvent::SearchTimeout(_) => break,
                _ => {}
            }
        }
    }
    let _ = daemon.shutdown();
    if found.is_empty() {
        Err(io::Error::other("no answer by mDNS"))
    } else {
        Ok(found.into_iter().collect())
    }
}

/// An IP address without its zone, which means something only on the machine that wrote it.
pub(crate) fn literal(text: &str) -> Option<IpAddr> {
    text.split('%').next()?.parse::<IpAddr>().ok().map(|ip| ip.to_canonical())
}

pub(crate) fn is_link_local(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
}

/// The wildcard address of the same IP version.
pub(crate) fn unspecified(like: IpAddr) -> IpAddr {
    if like.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() }
}

/// A link-local address may be behind any interface.
fn scoped(ip: IpAddr, port: u16) -> Vec<SocketAddr> {
    match ip {
        IpAddr::V6(ip) if ip.is_unicast_link_local() => {
            let table = std::fs::read_to_string("/proc/net/if_inet6").unwrap_or_default();
            let index = |line: &str| u32::from_str_radix(line.split_whitespace().nth(1)?, 16).ok();
            let interfaces: BTreeSet<u32> =
                table.lines().filter(|line| line.starts_with("fe80")).filter_map(index).collect();
            interfaces.into_iter().map(|index| SocketAddrV6::new(ip, port, 0, index).into()).collect()
        }
        _ => vec![SocketAddr::new(ip, port)],
    }
}

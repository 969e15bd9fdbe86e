//! Reaches the controller through the HTTP proxy that the environment names.

use super::dial;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hcddl_download::TunnelProxy;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const ANSWER_BYTES_MAX: usize = 16 << 10;
/// A proxy for the web may be unable to reach a controller on the LAN, so a direct attempt follows.
const HEAD_START: Duration = Duration::from_secs(2);
/// Below the limit of a whole call, whose expiry would hide the proxy's answer.
const DIRECT_LIMIT: Duration = Duration::from_secs(5);
/// Repeating a wrong password can lock its account.
const LOGIN_PAUSE: Duration = Duration::from_secs(600);

/// When the proxy last refused the password, and its answer.
static REFUSAL: Mutex<Option<(Instant, String)>> = Mutex::new(None);

pub(super) async fn connect(address: &str) -> io::Result<TcpStream> {
    let direct = dial::connect(address, TcpStream::connect);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let is_here = host == "localhost" || dial::literal(host).is_some_and(|ip| ip.is_loopback());
    match TunnelProxy::from_env(address).transpose().filter(|_| !is_here) {
        None => direct.await,
        Some(proxy) => {
            let proxied = async {
                let proxy = proxy.map_err(io::Error::other)?;
                ask(&proxy, address)
                    .await
                    .map_err(|error| io::Error::other(format!("the proxy {}: {error}", proxy.address)))
            };
            let direct = async { tokio::time::timeout(DIRECT_LIMIT, direct).await? };
            dial::prefer(proxied, HEAD_START, direct).await
        }
    }
}

/// The method `CONNECT` of RFC 9110.
async fn ask(proxy: &TunnelProxy, address: &str) -> io::Result<TcpStream> {
    let refusal = REFUSAL.lock().unwrap_or_else(PoisonError::into_inner).clone();
    if let Some((_, answer)) = refusal.filter(|(at, _)| at.elapsed() < LOGIN_PAUSE) {
        return Err(io::Error::other(answer));
    }
    let mut tcp = dial::connect(&proxy.address, TcpStream::connect).await?;
    let login = proxy
        .credentials
        .as_ref()
        .map(|both| format!("Proxy-Authorization: Basic {}\r\n", BASE64_STANDARD.encode(both)));
    let request =
        format!("CONNECT {address} HTTP/1.1\r\nHost: {address}\r\n{}\r\n", login.unwrap_or_default());
    tcp.write_all(request.as_bytes()).await?;
    // Byte by byte: what follows the answer belongs to the stream.
    let mut answer = Vec::new();
    while !answer.ends_with(b"\n\r\n") && !answer.ends_with(b"\n\n") && answer.len() < ANSWER_BYTES_MAX {
        answer.push(tcp.read_u8().await?);
    }
    let answer = String::from_utf8_lossy(&answer);
    let status = answer.lines().next().and_then(|line| line.split_once(' ')).unwrap_or_default().1;
    let challenges = answer
        .lines()
        .filter_map(|line| line.split_once(':'))
        .filter(|(name, _)| name.eq_ignore_ascii_case("proxy-authenticate"));
    let hint = match status.get(..3) {
        Some(code) if code.starts_with('2') => return Ok(tcp),
        Some("407") => {
            &format!("; {}", TunnelProxy::advice("HTTPS_PROXY", challenges.map(|(_, value)| value)))
        }
        Some("403") => "; many proxies allow only port 443",
        _ => "",
    };
    let answer = format!("it answers `{}`{hint}", hcddl_domain::text::in_cell(status, 80));
    if status.starts_with("407") {
        *REFUSAL.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), answer.clone()));
    }
    Err(io::Error::other(answer))
}

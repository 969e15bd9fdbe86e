//! Chooses a proxy as curl and pip do. ureq's own choice takes one variable for every scheme, silently bypasses a SOCKS proxy,
//! and does not extend an entry of `NO_PROXY` to subdomains.

use crate::{DownloadError, Variables, first_set};
use std::net::IpAddr;
use ureq::http::Uri;
use ureq::{Proxy, ProxyProtocol};

#[derive(Clone)]
pub(crate) struct Proxies {
    http: Option<String>,
    https: Option<String>,
    exceptions: String,
}

/// The proxy for a TLS connection that is not HTTP. It has no `Debug`, because of its password.
pub struct TunnelProxy {
    pub address: String,
    /// `USER:PASSWORD`
    pub credentials: Option<Vec<u8>>,
}

impl TunnelProxy {
    /// The one that this process has for `HOST:PORT`.
    ///
    /// # Errors
    /// It is not a plain HTTP proxy.
    pub fn from_env(address: &str) -> Result<Option<Self>, DownloadError> {
        let Ok(uri) = format!("https://{address}").parse() else { return Ok(None) };
        let Some(proxy) = Proxies::new(&crate::environment).choose(&uri)? else { return Ok(None) };
        if proxy.protocol() != ProxyProtocol::Http {
            return Err(DownloadError::Settings("HTTPS_PROXY must begin with http://".to_owned()));
        }
        Ok(Some(Self {
            address: format!("{}:{}", proxy.host(), proxy.port()),
            credentials: credentials(&proxy),
        }))
    }

    /// What to do about a proxy that answers 407 with these values of `Proxy-Authenticate`.
    pub fn advice<'a>(variable: &str, challenges: impl Iterator<Item = &'a str>) -> String {
        let words = Vec::from_iter(
            challenges.flat_map(|own| own.split(',')).filter_map(|own| own.split_whitespace().next()),
        );
        let offers = |scheme: &&str| words.iter().any(|word| word.eq_ignore_ascii_case(scheme));
        match ["Basic", "NTLM", "Negotiate", "Digest"].into_iter().find(offers) {
            None | Some("Basic") => {
                format!("the password is wrong or missing; write {variable}=http://USER:PASSWORD@HOST:PORT")
            }
            Some(scheme) => format!(
                "it wants a login by {scheme}, and hcddl knows only Basic; run a relay such as Px or Cntlm, and name that in {variable}"
            ),
        }
    }
}

/// `USER:PASSWORD`. ureq has decoded both.
pub(crate) fn credentials(proxy: &Proxy) -> Option<Vec<u8>> {
    proxy.username().map(|user| format!("{user}:{}", proxy.password().unwrap_or_default()).into_bytes())
}

impl Proxies {
    pub fn new(variables: Variables<'_>) -> Self {
        let proxy = |lower, upper| first_set(variables, &[lower, upper, "all_proxy", "ALL_PROXY"]);
        Self {
            http: proxy("http_proxy", "HTTP_PROXY"),
            // Unlike curl: setups for hcddl 0.1 may name only the HTTP proxy.
            https: proxy("https_proxy", "HTTPS_PROXY").or_else(|| proxy("http_proxy", "HTTP_PROXY")),
            exceptions: first_set(variables, &["no_proxy", "NO_PROXY"]).unwrap_or_default().to_lowercase(),
        }
    }

    pub fn choose(&self, uri: &Uri) -> Result<Option<Proxy>, DownloadError> {
        let (variable, address, port) = match uri.scheme_str() {
            Some("https") => ("HTTPS_PROXY", &self.https, 443),
            _ => ("HTTP_PROXY", &self.http, 80),
        };
        let (host, port) = (uri.host().unwrap_or_default().to_lowercase(), uri.port_u16().unwrap_or(port));
        let exempt = self.exceptions.split([',', ' ']).any(|entry| exempts(entry, &host, port));
        let Some(address) = address.as_ref().filter(|_| !exempt) else { return Ok(None) };
        match Proxy::new(address) {
            Ok(proxy) if matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https) => {
                Ok(Some(proxy))
            }
            // What precedes an `@` is a password, however malformed the rest is.
            _ => Err(DownloadError::Settings(format!(
                "the proxy `{}` is not an HTTP proxy; set {variable} to http://HOST:PORT, or add {host} to NO_PROXY",
                address.rsplit('@').next().unwrap_or_default()
            ))),
        }
    }
}

/// Whether an entry of `NO_PROXY` covers a host.
fn exempts(entry: &str, host: &str, port: u16) -> bool {
    let entry = entry.strip_suffix(&format!(":{port}")).unwrap_or(entry).trim_matches(['[', ']']);
    let host = host.trim_matches(['[', ']']);
    let domain = entry.trim_start_matches(['*', '.']);
    let is_prefix = entry.ends_with(['*', '.']) && host.starts_with(entry.trim_end_matches('*'));
    let is_parent = !domain.is_empty() && host.ends_with(&format!(".{domain}"));
    host == domain || is_prefix || is_parent || in_subnet(entry, host) == Some(true)
}

fn in_subnet(subnet: &str, host: &str) -> Option<bool> {
    let (network, bits) = subnet.split_once('/')?;
    let shared = match (network.parse().ok()?, host.parse().ok()?) {
        (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        _ => return None,
    };
    Some(shared >= bits.parse::<u32>().ok()?)
}

//! HTTP requests: certificate authorities, redirects, the access token and retries.

use crate::forward::Forward;
use crate::proxy::Proxies;
use crate::{DownloadError, Variables};
use base64::prelude::*;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use ureq::http::{Method, Uri};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{Connector, DefaultConnector};
use ureq::{Agent, Proxy};

/// Consecutive attempts that may bring no further byte.
const ATTEMPTS: u32 = 4;
/// The Hub's rate limits have windows of five minutes.
const WAIT_MAX: Duration = Duration::from_secs(600);
const REDIRECTS_MAX: usize = 10;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) type Response = ureq::http::Response<ureq::Body>;

/// An HTTP client. It has no `Debug`, because it may hold a token or a proxy's password.
#[derive(Clone)]
pub struct Client {
    proxies: Proxies,
    /// Loaded by the first HTTPS request.
    tls: OnceLock<Result<TlsConfig, String>>,
    backoff: Duration,
    /// How long a connection may be silent.
    pub(crate) timeout: Duration,
    /// Sent to the origin of the requested address, and to no other.
    pub(crate) token: Option<String>,
}

impl Client {
    /// A client with the proxy settings of this process.
    #[must_use]
    pub fn from_env() -> Self {
        Self::from_variables(&crate::environment)
    }

    /// A client with the proxy settings in `variables`.
    #[must_use]
    pub fn from_variables(variables: Variables<'_>) -> Self {
        Self {
            proxies: Proxies::new(variables),
            tls: OnceLock::new(),
            backoff: Duration::from_millis(250),
            timeout: Duration::from_secs(30),
            token: None,
        }
    }

    /// Sets the wait before the first retry. The second waits twice as long, and so on.
    #[must_use]
    pub fn with_backoff(self, backoff: Duration) -> Self {
        Self { backoff, ..self }
    }

    /// Repeats `attempt` after network errors. The count starts again whenever `received` reaches a new high.
    pub(crate) fn retry<T>(
        &self,
        received: &dyn Fn() -> u64,
        attempt: &mut dyn FnMut() -> Result<T, DownloadError>,
    ) -> Result<T, DownloadError> {
        let (mut attempts, mut most) = (0, received());
        loop {
            let (problem, wait) = match attempt() {
                Err(DownloadError::Network { problem, .. }) => (problem, None),
                Err(error @ DownloadError::Busy { wait, .. }) if wait <= WAIT_MAX => {
                    (error.to_string(), Some(wait))
                }
                result => return result,
            };
            attempts = if received() > most { 1 } else { attempts + 1 };
            most = most.max(received());
            tracing::info!("download attempt {attempts}: {problem}");
            if attempts >= ATTEMPTS {
                return Err(DownloadError::Network { problem, attempts });
            }
            if wait.is_some() {
                tracing::warn!("{problem}; waiting");
            }
            std::thread::sleep(wait.unwrap_or_default() + self.backoff * attempts);
        }
    }

    /// Requests `url` from byte `offset` on. Redirects are followed here, as each hop has its own proxy and right to the token.
    pub(crate) fn request(&self, method: &Method, url: &str, offset: u64) -> Result<Response, DownloadError> {
        let first = parse(url)?;
        let mut uri = first.clone();
        for _ in 0..=REDIRECTS_MAX {
            let same_origin = uri.scheme() == first.scheme() && uri.authority() == first.authority();
            let response = self.send(method, &uri, offset, self.token.as_deref().filter(|_| same_origin))?;
            // The Hub describes a large file in its redirect; the storage behind it has other ETags.
            let described = method == Method::HEAD && header(&response, "x-linked-size").is_some();
            let next = match (response.status().as_u16(), header(&response, "location")) {
                (200..300, _) => return Ok(response),
                (300..400, _) if described => return Ok(response),
                (300..400, Some(location)) => parse(&resolve(&uri, location))?,
                (407, _) => {
                    let challenges = response
                        .headers()
                        .get_all("proxy-authenticate")
                        .iter()
                        .filter_map(|own| own.to_str().ok());
                    let advice = crate::TunnelProxy::advice("HTTP_PROXY", challenges);
                    return Err(DownloadError::Settings(format!("the proxy answers 407; {advice}")));
                }
                (status @ (408 | 429 | 500..), _) => {
                    let reason = message(&response).map(|text| format!(": {text}")).unwrap_or_default();
                    let failed = DownloadError::network(format!("the server answers {status}{reason}"));
                    return Err(
                        requested_wait(&response).map_or(failed, |wait| DownloadError::Busy { status, wait })
                    );
                }
                (status, _) => {
                    let code = header(&response, "x-error-code").map(str::to_owned);
                    let is_known = status == 416
                        || matches!(code.as_deref(), Some("GatedRepo" | "RevisionNotFound" | "RepoNotFound"));
                    return Err(match message(&response).filter(|_| !is_known) {
                        Some(message) => DownloadError::Explained { status, message },
                        None => DownloadError::Refused { status, code },
                    });
                }
            };
            uri = next;
        }
        Err(DownloadError::Settings(format!("more than {REDIRECTS_MAX} redirects; check the address")))
    }

    fn send(
        &self,
        method: &Method,
        uri: &Uri,
        offset: u64,
        token: Option<&str>,
    ) -> Result<Response, DownloadError> {
        let proxy = self.proxies.choose(uri)?;
        let agent = self.agent(uri, proxy.clone())?;
        let forwarder = proxy.as_ref().filter(|_| uri.scheme_str() == Some("http"));
        let target = forwarder.map_or_else(|| uri.to_string(), |proxy| at_proxy(uri, proxy));
        let mut request = if method == Method::HEAD { agent.head(target) } else { agent.get(target) };
        if let Some(proxy) = forwarder {
            request = request.header("Host", server_of(uri));
            if let Some(login) = crate::proxy::credentials(proxy) {
                request =
                    request.header("Proxy-Authorization", format!("Basic {}", BASE64_STANDARD.encode(login)));
            }
        }
        if offset > 0 {
            request = request.header("Range", format!("bytes={offset}-"));
        }
        if let Some(token) = token {
            request = request.header("Authorization", format!("Bearer {token}"));
        }
        request.header("Accept-Encoding", "identity").call().map_err(|error| explain(&error, proxy.as_ref()))
    }

    fn agent(&self, uri: &Uri, proxy: Option<Proxy>) -> Result<Agent, DownloadError> {
        let mut config = Agent::config_builder();
        if proxy.iter().map(Proxy::uri).chain([uri]).any(|uri| uri.scheme_str() == Some("https")) {
            config = config.tls_config(self.tls.get_or_init(tls).clone().map_err(DownloadError::Settings)?);
        }
        let is_forwarded = proxy.is_some() && uri.scheme_str() == Some("http");
        let config = config
            .proxy(proxy.filter(|_| !is_forwarded))
            .user_agent(concat!("hcddl/", env!("CARGO_PKG_VERSION")))
            .http_status_as_error(false)
            .max_redirects(0)
            .timeout_connect(Some(CONNECT_TIMEOUT.min(self.timeout)))
            .timeout_recv_response(Some(self.timeout))
            .timeout_per_read(Some(self.timeout));
        if is_forwarded {
            let connector = DefaultConnector::new().chain(Forward(format!("http://{}", server_of(uri))));
            return Ok(Agent::with_parts(config.build(), connector, DefaultResolver::default()));
        }
        Ok(config.build().new_agent())
    }
}

/// The host and the port.
fn server_of(uri: &Uri) -> &str {
    uri.authority().and_then(|authority| authority.as_str().rsplit('@').next()).unwrap_or_default()
}

/// The same address with the proxy in the place of its server.
fn at_proxy(uri: &Uri, proxy: &Proxy) -> String {
    let login = uri
        .authority()
        .and_then(|authority| authority.as_str().strip_suffix(server_of(uri)))
        .unwrap_or_default();
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    format!("{}://{login}{}:{}{path}", proxy.uri().scheme_str().unwrap_or("http"), proxy.host(), proxy.port())
}

fn tls() -> Result<TlsConfig, String> {
    let found = rustls_native_certs::load_native_certs();
    let roots = if !found.certs.is_empty() {
        found.certs.iter().map(|certificate| Certificate::from_der(certificate).to_owned()).into()
    } else if let Some(path) = crate::first_set(&crate::environment, &["SSL_CERT_FILE", "SSL_CERT_DIR"]) {
        return Err(format!(
            "no PEM certificate in `{path}`; correct or unset SSL_CERT_FILE and SSL_CERT_DIR"
        ));
    } else {
        // A minimal container has no certificate store.
        RootCerts::WebPki
    };
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    Ok(TlsConfig::builder().root_certs(roots).unversioned_rustls_crypto_provider(provider).build())
}

fn explain(error: &ureq::Error, proxy: Option<&Proxy>) -> DownloadError {
    let (tls, text) = match error {
        ureq::Error::Rustls(error) => (Some(error), error.to_string()),
        ureq::Error::Io(error) => (error.get_ref().and_then(|inner| inner.downcast_ref()), error.to_string()),
        other => (None, other.to_string()),
    };
    match (tls, proxy) {
        (Some(rustls::Error::InvalidCertificate(_)), _) => DownloadError::Settings(format!(
            "{text}; check this machine's date, and if your network has its own certificate authority, name its PEM file in SSL_CERT_FILE"
        )),
        (_, Some(proxy)) => {
            DownloadError::network(format!("{text} (through the proxy {}:{})", proxy.host(), proxy.port()))
        }
        _ => DownloadError::network(text),
    }
}

fn parse(url: &str) -> Result<Uri, DownloadError> {
    let uri = url.parse::<Uri>().ok().filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    uri.ok_or_else(|| {
        DownloadError::Settings(format!(
            "`{}` is not a valid http:// or https:// address",
            without_credentials(url)
        ))
    })
}

/// The absolute form of a `Location` header.
fn resolve(base: &Uri, location: &str) -> String {
    let scheme = base.scheme_str().unwrap_or_default();
    let authority = base.authority().map_or("", |authority| authority.as_str());
    let folder = base.path().rsplit_once('/').map_or("", |(folder, _)| folder);
    match location.split_once('/') {
        Some((start, _)) if start.ends_with(':') && !start.contains('?') => location.to_owned(),
        Some(("", rest)) if rest.starts_with('/') => format!("{scheme}:{location}"),
        Some(("", _)) => format!("{scheme}://{authority}{location}"),
        _ if location.starts_with('?') => format!("{scheme}://{authority}{}{location}", base.path()),
        _ => format!("{scheme}://{authority}{folder}/{location}"),
    }
}

pub(crate) fn header<'a>(response: &'a Response, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// The Hub's own explanation. It blames the credentials for every model that an anonymous user cannot see.
fn message(response: &Response) -> Option<String> {
    let text = header(response, "x-error-message").filter(|text| *text != "Invalid username or password.")?;
    Some(text.trim_end_matches('.').chars().take(500).collect())
}

/// From `RateLimit: "api";r=0;t=55` or `Retry-After: 55`.
fn requested_wait(response: &Response) -> Option<Duration> {
    let field = |name: &str| {
        header(response, "ratelimit")?.split([';', ',']).find_map(|field| field.trim().strip_prefix(name))
    };
    let reset = field("t=").filter(|_| field("r=") == Some("0"));
    // Servers round down.
    reset
        .or_else(|| header(response, "retry-after"))?
        .parse()
        .ok()
        .map(|seconds: u64| Duration::from_secs(seconds.saturating_add(1)))
}

/// An address without its user name and password, for messages.
#[must_use]
pub fn without_credentials(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + 3));
    let authority = rest.split('/').next().unwrap_or_default();
    format!("{scheme}{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}

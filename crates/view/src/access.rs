//! Decides which requests are answered.

use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use sha2::{Digest, Sha256};
use std::io::{self, Read};
use std::net::IpAddr;

pub struct Access {
    token: Option<String>,
    /// Browsers share cookies between ports, so each viewer names its own.
    cookie_prefix: String,
}

impl Access {
    pub fn new(token: Option<String>, port: u16) -> Self {
        Self { token, cookie_prefix: format!("hcddl-view-{port}=") }
    }

    /// Admits a request, with the cookie to set if the token came in the URL.
    pub fn check(
        &self,
        uri: &Uri,
        headers: &HeaderMap,
    ) -> Result<Option<HeaderValue>, (StatusCode, &'static str)> {
        let text =
            |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok()).unwrap_or_default();
        let Some(token) = &self.token else {
            // A website can point its own name at 127.0.0.1 (DNS rebinding), but cannot forge this header.
            let refusal =
                "this viewer answers only as localhost; set HCDDL_VIEW_TOKEN to use another host name\n";
            return is_loopback(text(header::HOST)).then_some(None).ok_or((StatusCode::FORBIDDEN, refusal));
        };
        // Comparing digests keeps the time taken from revealing a matching prefix.
        let has_token = |field: &str, prefix: &str| {
            field
                .trim()
                .strip_prefix(prefix)
                .is_some_and(|given| Sha256::digest(given) == Sha256::digest(token))
        };
        if uri.query().unwrap_or_default().split('&').any(|field| has_token(field, "token=")) {
            return Ok(format!("{}{token}; HttpOnly; SameSite=Lax", self.cookie_prefix).parse().ok());
        }
        // Another site's cookie on this host may hold bytes that are not ASCII.
        let cookies = headers.get(header::COOKIE).map_or(&[][..], HeaderValue::as_bytes);
        let is_known =
            String::from_utf8_lossy(cookies).split(';').any(|field| has_token(field, &self.cookie_prefix))
                || has_token(text(header::AUTHORIZATION), "Bearer ");
        let refusal = "this viewer needs its token; open the whole address that hcddl printed\n";
        is_known.then_some(None).ok_or((StatusCode::UNAUTHORIZED, refusal))
    }
}

/// The port is not checked, because an SSH tunnel may use another one.
fn is_loopback(host: &str) -> bool {
    !host.contains('@')
        && host.parse::<Authority>().is_ok_and(|authority| {
            let name = authority.host().trim_matches(['[', ']']);
            name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
        })
}

pub fn is_valid_token(token: &str) -> bool {
    token.len() >= 16 && token.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
}

pub fn random_token() -> io::Result<String> {
    let mut bytes = [0; 16];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(hcddl_domain::text::hex(&bytes))
}

//! Per-device tokens: issuing, revoking and checking them.

use super::token::{Token, write_tokens};
use crate::deploy::remote::sha256;
use crate::transport::Identity;
use crate::transport::door::{Credential, OWN_DEVICE, SUBJECT};
use crate::transport::identity::{Authority, IdentityError};
use anyhow::Context;
use hcddl_domain::error::UserError;
use hcddl_domain::name::is_name;
use hcddl_files::lock::Lock;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const CONTROLLER: &str = "controller";
/// The name of the shared token.
const SHARED: &str = "device";

/// Per-device tokens have an authority of their own: the key of the first one is not kept.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct AccessList {
    pub authority: String,
    key: String,
    /// The SHA-256 of each device's certificate; `None` once it is revoked.
    devices: BTreeMap<String, Option<String>>,
    is_shared_revoked: bool,
}

/// Why a device is not admitted.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "the token of `{0}` was revoked, or is another device's; `hcddl deploy token DIR --device {0}` issues one"
    )]
    Revoked(String),
    #[error("the name `{0}` needs its own token, not the shared one")]
    Reserved(String),
    #[error("the controller cannot read its own token")]
    Unreadable,
}

impl AccessList {
    pub fn new() -> Result<Self, IdentityError> {
        let authority = Authority::new(SUBJECT)?;
        let (key, authority) = (authority.key_pem(), authority.certificate_pem().to_owned());
        Ok(Self { authority, key, devices: BTreeMap::new(), is_shared_revoked: false })
    }
}

/// Checks a device against the controller's token file. It is read each time, so that a revocation applies at once.
pub(super) fn admit(token: &Path, name: &str, credential: &Credential) -> Result<(), Refusal> {
    let list = Token::read(token, CONTROLLER).map_err(|_| Refusal::Unreadable)?.access;
    match (credential, list.as_ref().and_then(|list| list.devices.get(name))) {
        (Credential::Own(certificate), Some(Some(valid))) if sha256(certificate) == *valid => Ok(()),
        (Credential::Shared, Some(_)) => Err(Refusal::Reserved(name.to_owned())),
        (Credential::Shared, None) if list.as_ref().is_none_or(|list| !list.is_shared_revoked) => Ok(()),
        _ => Err(Refusal::Revoked(name.to_owned())),
    }
}

/// What identifies the token with which a device can register now; `None` if it has none.
///
/// # Errors
/// The controller's token cannot be read.
pub fn valid_token(token: &Path, name: &str) -> anyhow::Result<Option<String>> {
    let Some(list) = Token::read(token, CONTROLLER)?.access else { return Ok(Some(SHARED.to_owned())) };
    Ok(list.devices.get(name).cloned().unwrap_or((!list.is_shared_revoked).then(|| SHARED.to_owned())))
}

/// Writes `NAME.token` into a directory of tokens, which is created if need be. Returns its path.
///
/// # Errors
/// The name is invalid or has a valid token, or a file cannot be written.
pub fn issue_token(dir: &Path, name: &str) -> anyhow::Result<PathBuf> {
    if !is_name(name) || [CONTROLLER, SHARED].iter().any(|taken| name.eq_ignore_ascii_case(taken)) {
        let next = "use letters, digits, `.`, `_` and `-`, but not `device` or `controller`";
        return Err(mistake(dir, format!("{name:?} cannot name a device"), next));
    }
    if !token_path(dir, CONTROLLER).exists() {
        write_tokens(dir)?;
    }
    let path = token_path(dir, name);
    edit(dir, |controller, list| {
        if let Some(Some(_)) = list.devices.get(name) {
            return Err(mistake(
                dir,
                format!("`{name}` has a token already"),
                "to replace it, --revoke it first",
            ));
        }
        let own = Authority::from_pem(SUBJECT, &list.authority, &list.key)?.issue(OWN_DEVICE)?;
        let certificate = CertificateDer::from_pem_slice(own.certificate.as_bytes())?;
        list.devices.insert(name.to_owned(), Some(sha256(&certificate)));
        let mut token = Token::new(SHARED, Identity { authority: controller.authority, ..own });
        token.name = Some(name.to_owned());
        token.write(&path)
    })?;
    Ok(path)
}

/// Revokes a device's token, or the shared one if the name is `device`.
///
/// # Errors
/// No such token was issued, or the controller's token cannot be rewritten.
pub fn revoke_token(dir: &Path, name: &str) -> anyhow::Result<()> {
    edit(dir, |_, list| {
        match list.devices.get_mut(name) {
            Some(certificate) => *certificate = None,
            None if name == SHARED => list.is_shared_revoked = true,
            None => {
                let names: Vec<&str> = list.devices.keys().map(String::as_str).chain([SHARED]).collect();
                let next = format!("name one of: {} (the shared token)", names.join(", "));
                return Err(mistake(dir, format!("no token was issued for {name:?}"), &next));
            }
        }
        Ok(())
    })
}

fn edit(
    dir: &Path,
    change: impl FnOnce(Identity, &mut AccessList) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    // Two commands at once must not lose a revocation.
    let _lock = Lock::take(&dir.join(".")).with_context(|| format!("cannot open `{}`", dir.display()))?;
    let path = token_path(dir, CONTROLLER);
    let mut token = Token::read(&path, CONTROLLER)?;
    let mut list = token.access.take().map_or_else(AccessList::new, Ok)?;
    change(token.identity(), &mut list)?;
    token.access = Some(list);
    token.write(&path)
}

fn token_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}.token"))
}

fn mistake(dir: &Path, message: String, next: &str) -> anyhow::Error {
    UserError::in_file(&dir.display().to_string(), message, next).into()
}

//! Tokens: what a device or a controller shows, as one file each.

use super::access::AccessList;
use crate::deploy::versioned::{self, VersionedError};
use crate::transport::Identity;
use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::path::Path;

const FORMAT: u64 = 1;

/// Certificate of the authority, own certificate and key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Token {
    /// Whose it is: `controller` or `device`.
    pub of: String,
    authority: String,
    certificate: String,
    key: String,
    /// The only name under which a device's own token registers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) name: Option<String>,
    /// The devices that a controller admits. It is part of the token, so that no copy of the token lacks the revocations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) access: Option<AccessList>,
}

impl Token {
    pub(super) fn new(of: &str, identity: Identity) -> Self {
        let Identity { authority, certificate, key } = identity;
        Self { of: of.to_owned(), authority, certificate, key, name: None, access: None }
    }

    /// The device that it was issued for; `None` for a shared token.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Replaces the file atomically. It is never readable by others, not even while it is written.
    pub(super) fn write(&self, path: &Path) -> anyhow::Result<()> {
        hcddl_files::atomic::replace_private(path, versioned::to_json(FORMAT, self).as_bytes())
            .with_context(|| format!("cannot write `{}`", path.display()))
    }

    /// Reads a token of the controller or of devices.
    ///
    /// # Errors
    /// When the file is missing, is not a token, is from a newer release, or is that of the other end.
    pub fn read(path: &Path, of: &str) -> anyhow::Result<Self> {
        let next = "`hcddl deploy token DIR` makes a pair";
        let text = std::fs::read_to_string(path)
            .with_context(|| format!("cannot read the token `{}`; {next}", path.display()))?;
        let token: Self = match versioned::from_json(path, text.as_bytes(), FORMAT) {
            Err(VersionedError::Newer(error)) => return Err(error.into()),
            read => read.with_context(|| format!("`{}` is not a token; {next}", path.display()))?,
        };
        anyhow::ensure!(
            token.of == of,
            "`{}` is the token of a {}, not of a {of}; take the other file of the pair",
            path.display(),
            token.of
        );
        Ok(token)
    }

    /// What it proves.
    #[must_use]
    pub fn identity(&self) -> Identity {
        let Self { authority, certificate, key, .. } = self.clone();
        Identity { authority, certificate, key }
    }
}

/// Writes a new pair into a directory: `controller.token` and `device.token`, readable by their owner alone.
///
/// # Errors
/// When files cannot be written, or are there already.
pub fn write_tokens(dir: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create `{}`", dir.display()))?;
    let (controller, device) = crate::transport::door::identities()?;
    for (of, identity) in [("controller", controller), ("device", device)] {
        let path = dir.join(format!("{of}.token"));
        anyhow::ensure!(!path.exists(), "`{}` is there already; devices may be using it", path.display());
        let access = (of == "controller").then(AccessList::new).transpose()?;
        Token { access, ..Token::new(of, identity) }.write(&path)?;
    }
    Ok(())
}

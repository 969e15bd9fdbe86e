//! JSON files that name their format and the release that wrote them.

use hcddl_domain::error::UserError;
use hcddl_plan::release;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// Files of 0.1.0 have none of these keys and the layout of format 1.
#[derive(Serialize, Deserialize)]
struct Header {
    format: Option<u64>,
    hcddl_version: Option<String>,
    hcddl_commit: Option<String>,
}

#[derive(Serialize)]
struct File<'a, T> {
    #[serde(flatten)]
    header: Header,
    #[serde(flatten)]
    content: &'a T,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum VersionedError {
    #[error(transparent)]
    Newer(#[from] UserError),
    #[error(transparent)]
    Damaged(#[from] serde_json::Error),
}

/// A newer format has the kind `Unsupported`, and its message names the file.
impl From<VersionedError> for io::Error {
    fn from(error: VersionedError) -> Self {
        match error {
            VersionedError::Newer(error) => Self::new(io::ErrorKind::Unsupported, error),
            VersionedError::Damaged(error) => error.into(),
        }
    }
}

pub(crate) fn to_json(format: u64, content: &impl Serialize) -> String {
    let header = Header {
        format: Some(format),
        hcddl_version: Some(release::VERSION.to_owned()),
        hcddl_commit: release::commit().map(str::to_owned),
    };
    hcddl_files::json(&File { header, content })
}

/// Checks the format first, since the content of a newer one would look damaged.
pub(crate) fn from_json<T: DeserializeOwned>(
    path: &Path,
    bytes: &[u8],
    supported: u64,
) -> Result<T, VersionedError> {
    let Header { format, hcddl_version, hcddl_commit } = serde_json::from_slice(bytes)?;
    let writer = hcddl_version.map(|version| release::label(&version, hcddl_commit.as_deref()));
    release::check_format(path, format.unwrap_or(1), supported, writer.as_deref())?;
    Ok(serde_json::from_slice(bytes)?)
}

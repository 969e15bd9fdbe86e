//! Why a model is not available.

use std::path::{Path, PathBuf};

/// Why a model is not available. Each message ends with the next step.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HubError {
    /// The text names no folder and cannot name a repository.
    #[error(
        "`{0}` is neither a folder nor a Hugging Face model name; write a path, or a name such as distilbert/distilgpt2"
    )]
    Name(String),
    /// The Hub does not know the model, or does not admit to it.
    #[error(
        "`{name}` is neither a folder nor a model at {endpoint} (HTTP {status}); check the name, and for a private model HF_TOKEN"
    )]
    Missing { name: String, endpoint: String, status: u16 },
    /// The model's owner restricts access.
    #[error(
        "the model `{name}` is gated; request access at {endpoint}/{name}, then set HF_TOKEN or run `hf auth login`"
    )]
    Gated { name: String, endpoint: String },
    /// The Hub denies access, and says why.
    #[error(
        "{endpoint} refuses `{name}` (HTTP {status}): {message}; check the name and HF_TOKEN, or run `hf auth login`"
    )]
    #[non_exhaustive]
    Denied { name: String, endpoint: String, status: u16, message: String },
    /// The repository has no such revision.
    #[error("the model `{name}` has no revision `{revision}`; name a branch, tag or commit")]
    Revision { name: String, revision: String },
    /// A revision was asked of a folder.
    #[error("`{0}` is a folder, which has no revisions; remove the revision, or name a model on the Hub")]
    FolderRevision(String),
    /// The weights exist only as a pickle.
    #[error(
        "`{name}` has its weights only as a pickle ({file}), which hcddl does not load; convert them to safetensors with `save_pretrained(FOLDER)` of transformers, and name that folder"
    )]
    Pickle { name: String, file: String },
    /// A necessary file is absent.
    #[error("`{name}` has no {file}; name a complete model, as `save_pretrained` of transformers writes it")]
    Incomplete { name: String, file: String },
    /// The cache lacks the model, and downloads are turned off.
    #[error("the model `{name}` at revision `{revision}` is not complete in the cache `{}`, and downloads are off; download it once without HF_HUB_OFFLINE, or name a folder", cache.display())]
    Offline { name: String, revision: String, cache: PathBuf },
    /// A download failed.
    #[error(
        "cannot download {url}: {problem}; check the network and try again, or name a folder with the model"
    )]
    Download { url: String, problem: String },
    /// A file is truncated or is not what its name says.
    #[error("`{}` {problem}; download or copy it again", path.display())]
    Damaged { path: PathBuf, problem: String },
    /// The cache cannot be written.
    #[error("cannot write `{}`: {error}; free some space, or move the cache with HF_HUB_CACHE", path.display())]
    Cache { path: PathBuf, error: std::io::Error },
}

impl HubError {
    pub(super) fn cache(path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        move |error| Self::Cache { path: path.to_owned(), error }
    }

    pub(super) fn damaged(path: &Path, problem: impl Into<String>) -> Self {
        Self::Damaged { path: path.to_owned(), problem: problem.into() }
    }

    pub(super) fn unreadable(path: &Path) -> impl Fn(std::io::Error) -> Self {
        move |error| Self::damaged(path, format!("cannot be read: {error}"))
    }
}

//! The errors of a download.

use std::path::{Path, PathBuf};

/// Why a download failed. The caller names the address.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DownloadError {
    /// The server does not have the file, or denies access.
    #[error("the server answers {status}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// The header `X-Error-Code`, in which the Hugging Face Hub gives its reason.
        code: Option<String>,
    },
    /// As [`DownloadError::Refused`], with the server's reason.
    #[error("the server answers {status}: {message}")]
    #[non_exhaustive]
    Explained {
        /// The HTTP status.
        status: u16,
        /// The header `X-Error-Message`.
        message: String,
    },
    /// The server limits the rate of requests.
    #[error("the server answers {status}, and asks for a pause of {} s", wait.as_secs())]
    #[non_exhaustive]
    Busy {
        /// The HTTP status.
        status: u16,
        /// The time until it accepts requests again.
        wait: std::time::Duration,
    },
    /// The network or the server failed; a later attempt may succeed.
    #[error("{problem}")]
    Network {
        /// What happened last.
        problem: String,
        /// Consecutive attempts without progress.
        attempts: u32,
    },
    /// An address, proxy or certificate cannot be used.
    #[error("{0}")]
    Settings(String),
    /// The answer is a web page.
    #[error(
        "the server sent a web page instead of the file; the file may have moved, or this network may require a login"
    )]
    WebPage,
    /// The answer is longer than the file can be.
    #[error("the answer goes on after the {0} bytes that it should have")]
    TooLong(u64),
    /// A local file cannot be written.
    #[error("cannot write `{}`: {error}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: std::io::Error,
    },
}

impl DownloadError {
    pub(crate) fn network(problem: impl ToString) -> Self {
        Self::Network { problem: problem.to_string(), attempts: 1 }
    }

    pub(crate) fn io(path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        move |error| Self::Io { path: path.to_owned(), error }
    }
}

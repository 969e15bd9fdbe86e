//! Why a model cannot be opened or run.

use std::path::{Path, PathBuf};

/// A problem with a model's files, options or input. The message includes the next step.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file is missing or damaged, or describes an unsupported model.
    #[error("{}: {problem}", path.display())]
    File {
        /// The file or folder.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// The options do not fit the model.
    #[error("{0}")]
    Options(String),
    /// A batch, prompt or weight vector does not fit the model.
    #[error("{0}")]
    Input(String),
    /// The base came from [`crate::Base::without_weights`].
    #[error("this host has only the model's config.json; computing needs its weights too")]
    NoWeights,
    /// A bug in this crate.
    #[error("internal error in a pretrained model: {0}")]
    Internal(String),
}

impl Error {
    pub(crate) fn file(path: &Path, problem: impl Into<String>) -> Self {
        Self::File { path: path.to_owned(), problem: problem.into() }
    }

    pub(crate) fn unwritable(path: &Path, error: &std::io::Error) -> Self {
        Self::file(path, format!("cannot be written ({error}); check the free space and the permissions"))
    }

    pub(crate) fn unreadable(path: &Path, error: &std::io::Error) -> Self {
        Self::file(path, format!("cannot be read ({error}); check the model's folder, or download it again"))
    }
}

impl From<candle_core::Error> for Error {
    fn from(error: candle_core::Error) -> Self {
        Self::Internal(error.to_string())
    }
}

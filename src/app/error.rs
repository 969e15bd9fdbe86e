//! The errors of calls.

use hcddl_domain::error::UserError;
use hcddl_runtime::record::RecordError;
use hcddl_runtime::record::checkpoint::CheckpointError;
use hcddl_sim::study::StudyError;

/// Why a call could not do its work. Its message includes the causes.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub struct Error(pub(crate) anyhow::Error);

/// The category of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// A scenario, an override or another input file is invalid. [`Error::location`] says where.
    InvalidFile,
    /// An option is invalid, or a directory or checkpoint cannot be used as requested.
    InvalidRequest,
    /// The call was cancelled before it had a result.
    Cancelled,
    /// The work failed, for example on a full disk or an unreachable host.
    Failed,
}

impl Error {
    /// The category of this error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        if self.location().is_some() {
            ErrorKind::InvalidFile
        } else if is_invalid_request(&self.0) {
            ErrorKind::InvalidRequest
        } else if self.0.is::<Cancellation>() {
            ErrorKind::Cancelled
        } else {
            ErrorKind::Failed
        }
    }

    /// The file, line and key of invalid input, with a suggested fix.
    #[must_use]
    pub fn location(&self) -> Option<&UserError> {
        match self.0.downcast_ref() {
            Some(StudyError::User(error)) => Some(error),
            _ => self.0.downcast_ref::<UserError>(),
        }
    }

    /// The underlying error, if it has the type `E`, such as [`std::io::Error`].
    #[must_use]
    pub fn downcast_ref<E: std::error::Error + Send + Sync + 'static>(&self) -> Option<&E> {
        self.0.downcast_ref()
    }
}

#[doc(hidden)]
impl From<anyhow::Error> for Error {
    fn from(error: anyhow::Error) -> Self {
        error.downcast::<Self>().unwrap_or_else(Self)
    }
}

/// An invalid option.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Usage(pub String);

#[derive(Debug, thiserror::Error)]
#[error("the call was cancelled")]
pub(super) struct Cancellation;

pub(super) fn check_threads(threads: usize) -> Result<(), Usage> {
    if threads > 1024 {
        return Err(Usage(format!("threads: expected 0 to 1024, found {threads}")));
    }
    Ok(())
}

/// Whether the user can correct it before anything has run.
fn is_invalid_request(error: &anyhow::Error) -> bool {
    error.is::<Usage>()
        || error.is::<CheckpointError>()
        || matches!(
            error.downcast_ref(),
            Some(StudyError::Dir { .. } | StudyError::TooMany(_) | StudyError::Io { doing: "create", .. })
        )
        || matches!(
            error.downcast_ref(),
            Some(
                RecordError::NotEmpty(_)
                    | RecordError::Resume { .. }
                    | RecordError::Io { doing: "create", .. }
            )
        )
}

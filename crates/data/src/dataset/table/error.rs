//! Errors that keep a file's content apart from its place, so that a site can report them.

use hcddl_domain::{OptionError, text};
use std::fmt;
use std::path::Path;

/// Why a table cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableError {
    error: OptionError,
    /// The only part that may quote the file.
    content: Option<String>,
}

pub type Result<T, E = TableError> = std::result::Result<T, E>;

impl TableError {
    #[doc(hidden)]
    pub fn new(key: &str, message: impl Into<String>, hint: impl Into<String>) -> Self {
        OptionError { hint: hint.into(), ..OptionError::new(key, message, "") }.into()
    }

    #[doc(hidden)]
    pub fn file(path: &Path, message: impl fmt::Display, hint: impl Into<String>) -> Self {
        Self::new("", format!("`{}` {message}", path.display()), hint)
    }

    /// A library's message may quote the file.
    #[doc(hidden)]
    pub fn damaged(path: &Path, format: &str, cause: impl fmt::Display) -> Self {
        Self::file(path, format!("cannot be read as {format}"), "export or copy the file again")
            .quoting(cause)
    }

    #[doc(hidden)]
    pub fn io(path: &Path, cause: &std::io::Error) -> Self {
        Self::file(path, format!("cannot be read: {cause}"), "correct the file, or name another one")
    }

    #[doc(hidden)]
    pub fn quoting(self, content: impl fmt::Display) -> Self {
        Self { content: Some(text::in_line(&content.to_string())), ..self }
    }

    #[doc(hidden)]
    pub fn reworded(mut self, change: impl FnOnce(&str) -> String) -> Self {
        self.error.message = change(&self.error.message);
        self
    }

    #[doc(hidden)]
    pub fn at(mut self, key: &str) -> Self {
        key.clone_into(&mut self.error.key);
        self
    }

    /// The error for a scenario, with any cell value.
    // A second `From` of `OptionError` would break type inference in users' closures.
    #[must_use]
    pub fn into_option_error(self) -> OptionError {
        match self.content {
            Some(content) => {
                OptionError { message: format!("{}: {content}", self.error.message), ..self.error }
            }
            None => self.error,
        }
    }

    /// The same error with its file, row and column, but without any cell value.
    #[must_use]
    pub fn redacted(&self) -> Self {
        self.error.clone().into()
    }
}

impl From<OptionError> for TableError {
    fn from(error: OptionError) -> Self {
        Self { error, content: None }
    }
}

impl fmt::Display for TableError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.clone().into_option_error().fmt(f)
    }
}

impl std::error::Error for TableError {}

/// A user's text in a message.
pub fn quoted(value: &str) -> String {
    format!("`{}`", text::in_cell(value, 60))
}

/// The first few of a user's texts.
pub fn listed<T: AsRef<str>>(values: &[T], shown: usize) -> String {
    let first: Vec<String> = values.iter().take(shown).map(|value| quoted(value.as_ref())).collect();
    match values.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

//! The version and commit of this program, and the refusal of files from a newer release.

use hcddl_domain::error::UserError;
use std::path::Path;
use std::sync::OnceLock;

/// The semantic version of this release.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Hands down the commit that the top package was built from; empty if it is unknown. Compiled in here, it would rebuild most
/// crates after every commit.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// The abbreviated commit; `None` for a build without git, and outside the command line.
#[must_use]
pub fn commit() -> Option<&'static str> {
    COMMIT.get().copied().filter(|commit| !commit.is_empty())
}

/// Version and commit of this program, as in `0.2.0 (1a2b3c4)`.
#[must_use]
pub fn describe() -> String {
    label(VERSION, commit())
}

/// A version and a commit in the form of [`describe`].
#[must_use]
pub fn label(version: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| version.to_owned(), |commit| format!("{version} ({commit})"))
}

/// Refuses a file whose format is newer than `supported`. `written_by` is the version that the file names, if any.
///
/// # Errors
/// [`UserError`] with the file, both formats and both versions.
pub fn check_format(
    path: &Path,
    found: u64,
    supported: u64,
    written_by: Option<&str>,
) -> Result<(), UserError> {
    if found <= supported {
        return Ok(());
    }
    let writer = written_by.map_or(String::new(), |version| format!(", hcddl {},", version.escape_debug()));
    let message = format!(
        "was written by a newer release{writer} in format {found}; hcddl {} reads formats up to {supported}",
        describe()
    );
    Err(UserError::in_file(&path.display().to_string(), message, "upgrade hcddl to open it"))
}

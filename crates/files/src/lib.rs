//! What lies in files: plain data as bytes or JSON, and files that are there as a whole or not at all.

pub mod atomic;
pub mod bytes;
pub mod columns;
#[doc(hidden)]
pub mod lock;
#[doc(hidden)]
pub mod volatile;

/// What other processes of a run are started as: the program that the variable `HCDDL_PROGRAM` names, else this one. The module
/// of Python sets it, since there this program is the interpreter.
///
/// # Errors
/// When the operating system does not tell.
pub fn program() -> std::io::Result<std::path::PathBuf> {
    let named = std::env::var_os("HCDDL_PROGRAM").filter(|name| !name.is_empty());
    named.map_or_else(std::env::current_exe, |name| Ok(name.into()))
}

/// The text of summary.json (and of `hcddl sim --json`) and of other results.
#[must_use]
pub fn json(result: &impl serde::Serialize) -> String {
    serde_json::to_string_pretty(result).expect("plain data") + "\n"
}

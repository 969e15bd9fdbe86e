//! Heavy parts that crates above the simulator add to the registry: file formats and pretrained models.
//!
//! An addition takes effect by being linked into the program. It cannot be passed down instead: `Registry::default()` and
//! readers such as `TableSchema::encode` take no argument for it, and must have it wherever `hcddl` is used.

use crate::OptionError;

/// The functions that one crate above supplies with `inventory::submit!`.
pub trait Addition: inventory::Collect {
    /// The feature of `hcddl-test` that links that crate.
    const FEATURE: &'static str;

    /// The addition, for `what` needs it.
    ///
    /// # Errors
    /// The program does not link it. The hint says how to add it.
    fn linked(what: &str) -> Result<&'static Self, OptionError> {
        inventory::iter::<Self>.into_iter().next().ok_or_else(|| OptionError {
            hint: format!("add `features = [\"{}\"]` to hcddl-test in Cargo.toml", Self::FEATURE),
            ..OptionError::new("", format!("this build leaves out support for {what}"), "")
        })
    }
}

//! Heavy parts that crates above the simulator add to the registry: tables, documents, file formats, importers and
//! pretrained models.
//!
//! An addition takes effect by being linked into the program. It cannot be passed down instead: `Registry::default()` and
//! readers such as `TableSchema::encode` take no argument for it, and must have it wherever `hcddl` is used.

use crate::OptionError;

/// How a program gets an addition.
pub enum Source {
    /// By this feature of `hcddl-test`.
    Feature(&'static str),
    /// By depending on this crate, as `hcddl-test` always does.
    Crate(&'static str),
}

impl Source {
    fn hint(&self) -> String {
        match self {
            Self::Feature(name) => format!("add `features = [\"{name}\"]` to hcddl-test in Cargo.toml"),
            Self::Crate(name) => {
                format!("add {name} to Cargo.toml, and link it with `use {} as _`", name.replace('-', "_"))
            }
        }
    }
}

/// The functions that one crate above supplies with `inventory::submit!`.
pub trait Addition: inventory::Collect {
    const SOURCE: Source;

    /// The addition, for `what` needs it.
    ///
    /// # Errors
    /// The program does not link it. The hint says how to add it.
    fn linked(what: &str) -> Result<&'static Self, OptionError> {
        inventory::iter::<Self>.into_iter().next().ok_or_else(|| Self::missing(what))
    }

    /// The error for something that needs it, in a program without it.
    #[must_use]
    fn missing(what: &str) -> OptionError {
        OptionError {
            hint: Self::SOURCE.hint(),
            ..OptionError::new("", format!("this build leaves out support for {what}"), "")
        }
    }
}

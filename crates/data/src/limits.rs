//! What the owner of a site allows a scenario to read and reveal.

use crate::disclosure::Gate;
use hcddl_domain::OptionError;

#[derive(Clone, Debug)]
pub struct Limits {
    /// `None` allows all.
    pub columns: Option<Vec<String>>,
    pub gate: Gate,
    /// The column or field that names each record's person.
    pub group: Option<String>,
    /// Whether a scenario may say where the header is.
    pub allows_layout: bool,
}

/// A rule of a site that a run breaks.
#[derive(Debug, thiserror::Error)]
#[error("refused by the site's rule `{rule}`: {why}")]
pub struct Refusal {
    rule: &'static str,
    why: String,
}

impl Refusal {
    /// # Errors
    /// The rule is not kept.
    pub fn unless(is_kept: bool, rule: &'static str, why: &str) -> Result<(), Self> {
        if is_kept { Ok(()) } else { Err(Self { rule, why: why.to_owned() }) }
    }

    #[must_use]
    pub fn into_option_error(self) -> OptionError {
        OptionError::new("", self.to_string(), "")
    }
}

impl Limits {
    /// The site's own group replaces the scenario's.
    pub fn group_for(&self, asked: Option<String>, is_private: bool) -> Result<Option<String>, Refusal> {
        let why = "the epsilon would be stated for single records; the run needs `dataset.group`";
        Refusal::unless(self.group.is_none() || asked.is_some() || !is_private, "group", why)?;
        Ok(self.group.clone().or(asked))
    }
}

//! Why a test does not pass.

use hcddl_domain::error::UserError;
use hcddl_sim::run::RunError;
use std::fmt;

/// Why a test does not pass.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The scenario or the test's own settings are invalid, so nothing was tested.
    #[error(transparent)]
    Invalid(#[from] UserError),
    /// A run missed an expectation, violated an invariant, stalled or panicked.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// The simulator could not run.
    #[error(transparent)]
    Simulator(Box<dyn std::error::Error + Send + Sync>),
}

impl Error {
    pub(crate) fn of_simulator(error: RunError) -> Self {
        Self::Simulator(Box::new(error))
    }
}

/// The message, because `unwrap` and a test that returns an error print this form.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A run that failed, and how to repeat it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// The scenario's name.
    pub scenario: String,
    /// What went wrong, a sentence each.
    pub reasons: Vec<String>,
    /// The argument of [`Sim::seed`](crate::Sim::seed); `None` if the scenario's own three seeds were used and differ.
    pub seed: Option<u64>,
    /// The argument of [`Sim::replay`](crate::Sim::replay): the delays that the failure needs.
    pub schedule: Option<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "`{}` failed:", self.scenario)?;
        self.reasons.iter().try_for_each(|reason| writeln!(f, "  {reason}"))?;
        // The line is valid in Rust and in Python.
        let seed = self.seed.map(|seed| format!(".seed({seed})")).unwrap_or_default();
        match &self.schedule {
            Some(schedule) => write!(f, "repeat: sim{seed}.replay({schedule:?})"),
            None => write!(f, "repeat: sim{seed}.run()"),
        }
    }
}

impl std::error::Error for Failure {}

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
    /// The last events of the server concerned, each with its policy's decision.
    pub events: Vec<String>,
    /// The scenario, if [`Laws`](crate::Laws) wrote it.
    pub setup: Option<String>,
    #[doc(hidden)]
    pub finding: SearchDetails,
}

/// The finding as explore.json has it. A replay is the same failure without these.
#[doc(hidden)]
#[derive(Clone, Debug, Default, Eq)]
pub struct SearchDetails(pub serde_json::Value);

impl PartialEq for SearchDetails {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "`{}` failed:", self.scenario)?;
        self.reasons.iter().try_for_each(|reason| writeln!(f, "  {reason}"))?;
        self.events.iter().try_for_each(|event| writeln!(f, "    {event}"))?;
        self.setup.iter().try_for_each(|scenario| writeln!(f, "scenario of sim: {scenario:?}"))?;
        // The line is valid in Rust and in Python.
        let seed = self.seed.map(|seed| format!(".seed({seed})")).unwrap_or_default();
        match &self.schedule {
            Some(schedule) => write!(f, "repeat: sim{seed}.replay({schedule:?})"),
            None => write!(f, "repeat: sim{seed}.run()"),
        }
    }
}

impl std::error::Error for Failure {}

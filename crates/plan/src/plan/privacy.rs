//! The parts of a plan that keep its epsilon true.

use super::Plan;

/// The extension of [`Plan`] for differential privacy.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct PrivacyPlan {
    pub site_scores: SiteScores,
    /// Whether the scenario writes `deploy.noise: secret` for a learner of the user's.
    pub has_secret_generators: bool,
    /// The rounds for which each node's noise is calibrated to the budget, unless the scenario writes the noise.
    pub calibrated_rounds: Option<u64>,
}

/// How the data of an initial model relates to that of a private run.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum InitialData {
    /// It may be about the same people, so the epsilons compose.
    #[default]
    Private,
    /// It needs no protection.
    Public,
    /// It is about other people.
    Disjoint,
}

/// What a private run knows of the model that it starts from.
#[derive(Clone, Debug, PartialEq)]
pub struct InitialModel {
    pub data: InitialData,
    /// That entry of its metadata, or null.
    pub privacy: serde_json::Value,
}

/// How the sites report their evaluations.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum SiteScores {
    #[default]
    Exact,
    /// The run is private, but its epsilon cannot cover them, and the scenario does not declare them public.
    Undeclared,
    /// `evaluations` is the most that a site answers under a privacy budget.
    Noisy { multiplier: f64, evaluations: u64 },
}

impl SiteScores {
    #[must_use]
    pub fn multiplier(self) -> Option<f64> {
        if let Self::Noisy { multiplier, .. } = self { Some(multiplier) } else { None }
    }

    /// The sum of 1 / multiplier² over so many evaluations.
    #[must_use]
    pub fn precision(self, evaluations: u64) -> f64 {
        self.multiplier().map_or(0.0, |multiplier| evaluations as f64 / (multiplier * multiplier))
    }
}

impl Plan {
    #[doc(hidden)]
    #[must_use]
    pub fn privacy(&self) -> PrivacyPlan {
        self.evaluation.privacy
    }

    /// The evaluations that a privacy budget sets aside for each site; `None` if they are not limited.
    #[doc(hidden)]
    #[must_use]
    pub fn reserved_evaluations(&self) -> Option<u64> {
        let SiteScores::Noisy { evaluations, .. } = self.privacy().site_scores else { return None };
        self.learning.rule.privacy?.epsilon.map(|_| evaluations)
    }

    /// The runs with DP-SGD that the initial model records. With the same seeds, this one would repeat their noise.
    #[doc(hidden)]
    #[must_use]
    pub fn private_ancestors(&self) -> u64 {
        let history = self
            .extension()
            .initial_model
            .as_ref()
            .and_then(|model| model.privacy["epsilon"]["history"].as_array());
        history.map_or(0, |runs| runs.len() as u64)
    }

    /// Whether a deployed node that trains uses secret randomness whatever its learner says.
    #[doc(hidden)]
    #[must_use]
    pub fn trains_secretly(&self) -> bool {
        self.learning.rule.privacy.is_some() || self.privacy().has_secret_generators
    }
}

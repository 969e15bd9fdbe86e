//! A run's result in words.

use super::{RunRecord, TARGET_MISSED_S};
use crate::measure::review::MISSING_SITES;
use crate::measure::score::text;
use crate::plan::Target;
use hcddl_domain::Span;
use hcddl_domain::text::in_line;
use hcddl_protocol::node::end::End;
use std::fmt;

impl RunRecord {
    /// The end of a sentence that starts with "ended".
    #[must_use]
    pub fn ended(&self) -> String {
        match &self.target {
            Some(target) if self.end == End::Target && *target != Target::accuracy(target.bound()) => {
                format!("at the target, {target}")
            }
            _ if self.end == End::TimeLimit && self.is_deployed => "at the limit of time".to_owned(),
            _ => self.end.to_string(),
        }
    }

    fn headline(&self) -> String {
        let scores = self.scores();
        let Some(name) = self.objective.as_ref().map(|objective| &objective.metric) else {
            return "no score".to_owned();
        };
        let Some(value) = self.score() else { return "no score".to_owned() };
        if let Some(trial) = self.trial.as_ref().filter(|_| name == "loss") {
            return trial.to_string();
        }
        // JSON stores infinity and NaN alike, so a reader of the summary could not repeat either.
        if !value.is_finite() {
            return format!("no finite {}", in_line(name));
        }
        let noise = scores.get(&format!("{name}_noise_std")).map(|deviation| format!(" ± {deviation:.4}"));
        let initial = self.initial_score.map(|initial| format!(" ({} before training)", text(initial)));
        let naive = scores
            .get("mae_no_change")
            .filter(|_| name == "mae")
            .map(|naive| format!(" against {} for no change", text(*naive)));
        let score = format!("{}{}", text(value), noise.or(naive).or(initial).unwrap_or_default());
        match self.value(MISSING_SITES) {
            Some(count) => format!("a partial {} of {score} (without {count} of the sites)", in_line(name)),
            None => format!("{} {score}", in_line(name)),
        }
    }
}

impl fmt::Display for RunRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.model.is_best {
            true => write!(f, "The best model, version {}, has {}", self.model.version.0, self.headline())?,
            false if self.model.scores.is_empty() && self.score().is_some() => match &self.evaluation {
                Some(last) => write!(
                    f,
                    "The model had {} at version {}, its last evaluation",
                    self.headline(),
                    last.version.0
                )?,
                None => write!(f, "The model had {} at its last evaluation", self.headline())?,
            },
            false if self.model.version.0 == 0 && self.time_s.is_some() => {
                write!(f, "Nothing was committed: the initial model has {}", self.headline())?
            }
            false => write!(f, "The model has {}", self.headline())?,
        }
        let link = match self.end {
            End::Rounds | End::Target | End::EarlyStopping | End::TimeLimit | End::PrivacyBudget => {
                if self.model.is_best { "; the run took" } else { " after" }
            }
            End::Interrupted => "; the run was interrupted after",
            End::PauseExpired { .. } | End::Stalled { .. } => "; the run stalled after",
            End::ParentLost { .. } | End::ResultsUnwritten { .. } | End::Failed { .. } => {
                "; the run failed after"
            }
        };
        match self.time_s.map(Span::from_seconds) {
            Some(time) => {
                write!(f, "{link} {time}{}.", if self.is_deployed { "" } else { " of virtual time" })?
            }
            None => write!(f, "{link} an unknown time.")?,
        }
        let target = self.target.as_ref().map(|target| format!(", {target},")).unwrap_or_default();
        match self.time_to_target_s.map(Span::from_seconds) {
            Some(time) => {
                write!(f, " The target{target} was reached after {}{time}.", self.bound_of_target())?;
                match self.counters.get(TARGET_MISSED_S).copied().map(Span::from_seconds) {
                    Some(before) => write!(
                        f,
                        " That is an upper bound, because no version since {before} was evaluated before it."
                    ),
                    None => Ok(()),
                }
            }
            None if self.target.is_some() && self.time_s.is_some() => {
                write!(f, " The target{target} was not reached.")
            }
            None => Ok(()),
        }
    }
}

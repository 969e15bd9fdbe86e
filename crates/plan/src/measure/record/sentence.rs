//! A run's result in words.

use super::{RunRecord, TARGET_MISSED_S};
use crate::plan::Target;
use hcddl_domain::Span;
use hcddl_domain::text::in_line;
use hcddl_protocol::node::end::End;
use std::fmt;

/// Without a target, the first of these that a run has is its headline.
const HEADLINES: [&str; 5] = ["accuracy", "reward", "mae", "auroc", "loss"];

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

    fn score(&self) -> String {
        let scores = &self.model.scores;
        let mut names = self.target.iter().map(|target| target.metric.as_str()).chain(HEADLINES);
        let Some((name, value)) = names.find_map(|name| scores.get_key_value(name)) else {
            return "no score".to_owned();
        };
        let noise = scores.get(&format!("{name}_noise_std")).map(|deviation| format!(" ± {deviation:.4}"));
        let text = |value: &f64| {
            let is_plain = *value == 0.0 || (1e-3..1e9).contains(&value.abs());
            if is_plain { format!("{value:.4}") } else { format!("{value:.3e}") }
        };
        let naive = scores
            .get("mae_no_change")
            .filter(|_| name == "mae")
            .map(|naive| format!(" against {} for no change", text(naive)));
        format!("{} {}{}", in_line(name), text(value), noise.or(naive).unwrap_or_default())
    }
}

impl fmt::Display for RunRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.model.is_best {
            true => write!(f, "The best model, version {}, has {}", self.model.version.0, self.score())?,
            false if self.model.version.0 == 0 && self.time_s.is_some() => {
                write!(f, "Nothing was committed: the initial model has {}", self.score())?
            }
            false => write!(f, "The model has {}", self.score())?,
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

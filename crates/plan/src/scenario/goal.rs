//! A metric with its direction, as `evaluation.objective` and `evaluation.best` name it.

use super::Source;
use crate::measure::objective::Objective;
use crate::measure::score::Better;
use hcddl_domain::error::UserError;
use hcddl_domain::text::in_line;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a metric such as `auroc`, `{minimize: NAME}` or `{maximize: NAME}`"
)]
pub(super) enum Goal {
    Metric(String),
    Least {
        /// A metric of which less is better.
        minimize: String,
    },
    Most {
        /// A metric of which more is better.
        maximize: String,
    },
}

impl Goal {
    pub fn metric(&self) -> &str {
        let (Self::Metric(metric) | Self::Least { minimize: metric } | Self::Most { maximize: metric }) =
            self;
        metric
    }

    /// `known` is the direction that another key has stated for the same metric.
    pub fn resolve(
        self,
        source: &Source,
        key: &str,
        known: impl Fn(&str) -> Option<Better>,
    ) -> Result<Objective, UserError> {
        let (metric, written) = match self {
            Self::Metric(metric) => (metric, None),
            Self::Least { minimize } => (minimize, Some(Better::Lower)),
            Self::Most { maximize } => (maximize, Some(Better::Higher)),
        };
        let name = in_line(&metric).to_string();
        match (written, known(&metric)) {
            (Some(written), Some(known)) if written != known => {
                let message = format!("a {} `{name}` is better, not a {} one", known.word(), written.word());
                Err(source.error(key, message, "", format!("write just `{name}`")))
            }
            (Some(better), _) | (_, Some(better)) => Ok(Objective { metric, better }),
            (None, None) => {
                let next = format!(
                    "write `{{maximize: {name}}}` or `{{minimize: {name}}}`; `hcddl list metrics` has the built-in names"
                );
                Err(source.error(
                    key,
                    format!("hcddl does not know whether a higher `{name}` is better"),
                    "",
                    next,
                ))
            }
        }
    }
}

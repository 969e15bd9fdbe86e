//! The record of a run: `result` in summary.json. The terminal, the report, the viewer and Python all read it.
//!
//! [`Summary`] is closed, and its encoding spreads these facts over several fields. Only this file knows where.

mod sentence;

use super::evaluation::EvaluationSummary;
use super::metrics::{Values, is_counter};
use super::outcome::{Summary, numbers};
use crate::plan::{Plan, Target};
use hcddl_domain::Version;
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::end::End;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const KEY: &str = "result";
/// A time to target that may be too long by more than this share is only an upper bound.
pub const COARSE: f64 = 0.1;
/// The counter of such a run: when it last missed the target.
pub const TARGET_MISSED_S: &str = "target_missed_s";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    pub end: End,
    pub is_deployed: bool,
    /// `None` if the root of a deployment left no result.
    pub time_s: Option<f64>,
    pub target: Option<Target>,
    pub time_to_target_s: Option<f64>,
    pub model: SavedModel,
    #[serde(deserialize_with = "numbers")]
    pub counters: Values,
    pub warnings: Vec<String>,
    pub unmeasured: Vec<Figure>,
}

/// The model in `model.safetensors`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedModel {
    pub version: Version,
    /// Whether the validation set chose it.
    pub is_best: bool,
    /// Empty if only other versions were evaluated.
    #[serde(deserialize_with = "numbers")]
    pub scores: Values,
}

/// A figure for which a summary has 0 where it was not measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Figure {
    Staleness,
    LostUpdates,
    IdleTime,
    EnergyAboveIdle,
}

impl RunRecord {
    /// What a summary alone says, which lacks a `target_accuracy` and most warnings.
    #[must_use]
    pub fn of(summary: &Summary, is_deployed: bool) -> Self {
        let details = summary.evaluation.as_ref();
        let best = details.filter(|details| details.is_best).map(|details| details.version);
        let version = best.unwrap_or(Version(summary.commits));
        let (counters, mut scores): (Values, Values) =
            summary.metrics.clone().into_iter().partition(|(name, _)| is_counter(name));
        // The summaries of a study keep only these two.
        scores.extend(summary.accuracy.map(|value| ("accuracy".to_owned(), value)));
        scores.extend(summary.loss.map(|value| ("loss".to_owned(), value)));
        let time_s = Some(summary.virtual_time_s).filter(|time| *time > 0.0 || !is_deployed);
        // A deployment that was cut short has not evaluated its last version.
        let is_cut_short = is_deployed && !summary.reason.is_complete();
        if is_cut_short
            && details
                .map_or(summary.end() != End::Interrupted || time_s.is_none(), |it| it.version != version)
        {
            scores.clear();
        }
        let mut unmeasured = Vec::new();
        if is_deployed {
            unmeasured.extend([Figure::LostUpdates, Figure::IdleTime, Figure::EnergyAboveIdle]);
        }
        if summary.commits == 0 || time_s.is_none() {
            unmeasured.push(Figure::Staleness);
        }
        Self {
            end: summary.end(),
            is_deployed,
            time_s,
            target: details.and_then(|details| details.target.clone()),
            time_to_target_s: summary.time_to_target_s,
            model: SavedModel { version, is_best: best.is_some(), scores },
            counters,
            warnings: summary.warnings().to_vec(),
            unmeasured,
        }
    }

    /// The record of a run that has just ended.
    #[must_use]
    pub fn new(plan: &Plan, summary: &Summary, is_deployed: bool, warnings: Vec<String>) -> Self {
        Self { target: plan.target(), warnings, ..Self::of(summary, is_deployed) }
    }

    /// From the summary.json of any release.
    pub fn read(stored: &Value, is_deployed: bool) -> serde_json::Result<Self> {
        // A later release may have an end that this one knows only by its `reason`.
        Self::deserialize(&stored[KEY]).or_else(|_| Ok(Self::of(&Summary::deserialize(stored)?, is_deployed)))
    }

    /// With its sentence, for readers in other languages.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let mut record = json!(self);
        record["text"] = self.to_string().into();
        record
    }

    /// The contents of summary.json.
    #[must_use]
    pub fn beside(&self, summary: &Summary) -> Value {
        let mut stored = json!(summary);
        stored[KEY] = self.to_json();
        stored
    }

    /// What stands before the time to target.
    #[must_use]
    pub fn bound_of_target(&self) -> &'static str {
        if self.counters.contains_key(TARGET_MISSED_S) { "at most " } else { "" }
    }

    #[must_use]
    pub fn measured<T>(&self, figure: Figure, value: T) -> Option<T> {
        (!self.unmeasured.contains(&figure)).then_some(value)
    }
}

/// Encodes an end as the `reason` and the `evaluation` of a summary or of a node's result.
pub fn encode_end(end: End, details: &mut Option<EvaluationSummary>) -> Reason {
    if end == End::EarlyStopping {
        details.get_or_insert_default().stopped_early = true;
    }
    end.into()
}

#[must_use]
pub fn decode_end(reason: &Reason, details: Option<&EvaluationSummary>) -> End {
    match reason {
        Reason::Rounds if details.is_some_and(|details| details.stopped_early) => End::EarlyStopping,
        reason => reason.into(),
    }
}

impl Summary {
    #[doc(hidden)]
    #[must_use]
    pub fn end(&self) -> End {
        decode_end(&self.reason, self.evaluation.as_ref())
    }
}

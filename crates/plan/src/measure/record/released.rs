//! The released [`Summary`] as an encoding of the record. Only this file knows where it keeps scores, times and ends.

use super::{RunRecord, Totals};
use crate::measure::evaluation::EvaluationSummary;
use crate::measure::objective::Task;
use crate::measure::outcome::Summary;
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::end::End;
use serde::Deserialize;
use serde_json::{Value, json};

const KEY: &str = "result";

/// A struct with these fields, and with those that [`Totals`] and [`Summary`] share.
macro_rules! with_totals {
    ($to:ident from $from:ident { $($own:tt)* }) => {
        with_totals!($to $from { $($own)* } name seeds trace_digest weight_digest kernels wall_time_s commits client_fits
            gradient_steps events staleness bytes_up bytes_down bytes_by_tier messages dropped_updates lost_updates time_split
            energy_j energy_marginal_j energy_by_host_j)
    };
    ($to:ident $from:ident { $($own:tt)* } $($field:ident)+) => {
        $to { $($field: $from.$field,)+ $($own)* }
    };
}

impl RunRecord {
    #[must_use]
    pub fn summary(&self) -> Summary {
        let Self { end, totals, mut evaluation, mut counters, best, privacy, .. } = self.clone();
        counters.extend(self.scores().clone());
        let reason = encode_end(end, &mut evaluation);
        with_totals!(Summary from totals {
            reason, evaluation, best, privacy,
            accuracy: self.value("accuracy"),
            loss: self.value("loss"),
            metrics: counters,
            time_to_target_s: self.time_to_target_s,
            virtual_time_s: self.time_s.unwrap_or(0.0),
        })
    }

    /// What a summary alone says, which lacks a `target_accuracy`, a written objective and most warnings.
    #[must_use]
    pub fn of(summary: &Summary, is_deployed: bool) -> Self {
        let summary = summary.clone();
        let (details, mut metrics) = (summary.evaluation, summary.metrics);
        // The summaries of a study keep only these two.
        metrics.extend(summary.accuracy.map(|value| ("accuracy".to_owned(), value)));
        metrics.extend(summary.loss.map(|value| ("loss".to_owned(), value)));
        let end = decode_end(&summary.reason, details.as_ref());
        let mut record = Self {
            is_deployed,
            time_s: Some(summary.virtual_time_s).filter(|time| *time > 0.0 || !is_deployed),
            target: details.as_ref().and_then(|details| details.target.clone()),
            time_to_target_s: summary.time_to_target_s,
            warnings: details.as_ref().map(|details| details.warnings.clone()).unwrap_or_default(),
            evaluation: details,
            best: summary.best,
            privacy: summary.privacy,
            ..Self::new(end, metrics, with_totals!(Totals from summary {}))
        };
        record.settle(Task::default());
        let of_target = record.target.as_ref().filter(|target| record.scores().contains_key(&target.metric));
        record.objective = of_target.map(|target| target.objective()).or(record.objective);
        record
    }

    /// From a summary and the `result` that any release stored with it.
    #[must_use]
    pub fn restore(summary: &Summary, result: &Value, is_deployed: bool) -> Self {
        // A later release may have an end that this one knows only by its `reason`.
        let Ok(stored) = Self::deserialize(result) else { return Self::of(summary, is_deployed) };
        let Self { older_scores, evaluation, best, privacy, totals, objective, end, .. } =
            Self::of(summary, stored.is_deployed);
        Self {
            older_scores,
            evaluation,
            best,
            privacy,
            totals,
            end,
            objective: stored.objective.or(objective),
            ..stored
        }
    }

    /// From the summary.json of any release.
    pub fn read(stored: &Value, is_deployed: bool) -> serde_json::Result<Self> {
        Ok(Self::restore(&Summary::deserialize(stored)?, &stored[KEY], is_deployed))
    }

    /// With its score and its sentence, for readers in other languages.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let mut record = json!(self);
        record["score"] = json!(self.score());
        record["text"] = self.to_string().into();
        record
    }

    /// The contents of summary.json.
    #[must_use]
    pub fn stored(&self) -> Value {
        let mut stored = json!(self.summary());
        stored[KEY] = self.to_json();
        stored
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

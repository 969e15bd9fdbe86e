//! The best version by the validation set: early stopping, and keeping that version as the run's result.

use super::{Kept, Probe, Reached};
use hcddl_domain::Params;
use hcddl_plan::measure::evaluation::{EvaluationSummary, threshold_in};
use hcddl_plan::measure::metrics::{Values, is_counter};
use hcddl_plan::measure::outcome::Best;
use hcddl_plan::measure::record::encode_end;
use hcddl_plan::measure::review::MISSING_SITES;
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::end::End;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct BestState {
    scores: Values,
    summary: Option<EvaluationSummary>,
    #[serde(default, skip_serializing_if = "Kept::is_empty")]
    kept: Kept,
    /// Evaluations since the best.
    waited: u32,
    /// A resumed node evaluates the version of its checkpoint again.
    judged: u64,
}

impl Probe<'_> {
    /// Keeps a model if it is the best so far; the first one of equals.
    pub(super) fn judge(&mut self, Reached { version, at, model }: Reached, values: &Values, kept: Kept) {
        let value = |name: &str| values.get(name).copied().unwrap_or(f64::NAN);
        let best = Best {
            version,
            virtual_time_s: at.seconds(),
            val_accuracy: value("val_accuracy"),
            val_loss: value("val_loss"),
            accuracy: value("accuracy"),
            loss: value("loss"),
        };
        let by = self.plan.selection_objective();
        // A checkpoint of 0.2.0 has only the two scores of `Best`.
        let score = |best: &Best, values: &Values| match by.metric.as_str() {
            "val_accuracy" if !best.val_accuracy.is_nan() => Some(best.val_accuracy),
            "val_accuracy" | "val_loss" => Some(-best.val_loss),
            metric => values.get(metric).map(|value| -by.better.cost(*value)),
        };
        let Some(own) = score(&best, values) else { return };
        let (state, selection) = (&mut self.state, self.plan.extension().selection);
        // Random weights are no result, even where training does not beat their loss. An untrained forecaster is "no change",
        // which one that adapts has among its candidates anyway.
        let learning = &self.plan.learning;
        let has_start = learning.init_from.is_some()
            || learning.model.name == "forecaster"
                && learning.data.options.get("adapt").is_some_and(|adapts| adapts == false);
        let is_result = |version: u64| version > 0 || !selection.keeps_best || has_start;
        // Under `min_site_share`, two scores may cover different sites.
        let [now, then] = [&state.summary, &state.of_best.summary]
            .map(|summary| summary.as_ref().map_or(&[][..], |summary| &summary.missing));
        let before = state.best.as_ref().filter(|(before, _)| is_result(before.version.0) && now == then);
        if own
            > before.and_then(|(before, _)| score(before, &state.of_best.scores)).unwrap_or(f64::NEG_INFINITY)
        {
            state.best = Some((best, model));
            state.of_best = BestState {
                scores: values.clone(),
                summary: state.summary.clone(),
                kept,
                waited: 0,
                judged: version.0,
            };
        } else if version.0 > state.of_best.judged {
            (state.of_best.waited, state.of_best.judged) = (state.of_best.waited + 1, version.0);
        }
    }

    fn has_met_target(&self) -> bool {
        self.target.as_ref().is_some_and(|target| target.stop) && self.state.target_reached.is_some()
    }

    fn keeps_best(&self) -> bool {
        // Where a site was lost early, the best of the few whole scores would throw most of the training away.
        let is_outdated = self.state.last.contains_key(MISSING_SITES)
            && 2 * self.state.of_best.judged < self.state.evaluated.unwrap_or_default().0;
        self.plan.extension().selection.keeps_best && !self.has_met_target() && !is_outdated
    }

    /// The best model, if the run would save that instead of the last.
    pub fn kept_model(&self) -> Option<Params> {
        let best = self.state.best.as_ref().filter(|_| self.keeps_best());
        best.map(|(_, model)| model.clone())
    }

    /// Whether the evaluations so far end the run.
    pub fn should_stop(&self) -> bool {
        self.has_met_target()
            || self
                .plan
                .extension()
                .selection
                .patience
                .is_some_and(|patience| self.state.of_best.waited >= patience)
    }

    /// Settles the scores of a run that has ended. Returns the best model if that is the run's result, and its scores the last.
    pub fn settle(&mut self, reason: &mut Reason) -> Option<Params> {
        let is_kept = self.keeps_best() && reason.is_complete();
        let (has_met_target, should_stop, state) =
            (self.has_met_target(), self.should_stop(), &mut self.state);
        let (best, model) = state.best.as_ref()?;
        let BestState { scores, summary, kept, .. } = state.of_best.clone();
        if is_kept {
            // A checkpoint of 0.3.0 has none.
            if !kept.is_empty() {
                state.kept = kept;
            }
            state.last.retain(|name, _| is_counter(name));
            state.last.extend(scores.clone().into_iter().filter(|(name, _)| !is_counter(name)));
            let mut summary = summary.unwrap_or_default();
            summary.keep_from(state.summary.take().unwrap_or_default());
            (summary.version, summary.is_best) = (best.version, true);
            state.summary = Some(summary);
        }
        state.summary.iter_mut().for_each(|summary| summary.best_threshold = threshold_in(&scores));
        // The closed `Reason` has no variant for early stopping, so the nodes were told of a target.
        if *reason == Reason::Target && should_stop && !has_met_target {
            *reason = encode_end(End::EarlyStopping, &mut state.summary);
        }
        is_kept.then(|| model.clone())
    }
}

//! One description of an update, for a policy's decisions and for its rule.

use super::{AlgorithmError, Layout, Values, Weights, decode};
use crate::policy::UpdateMeta;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{NodeId, Params, Span, Time, UpdateId, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use thin_vec::ThinVec;

/// What a server keeps of a pending update beyond the closed [`UpdateMeta`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Report {
    pub dataset_size: u64,
    pub duration: Span,
    pub metrics: BTreeMap<String, f64>,
    pub start: Option<Params>,
    pub extra: ThinVec<Params>,
}

/// An update without its tensors.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Update {
    /// Its name in a verdict.
    pub id: UpdateId,
    /// Its sender.
    pub child: NodeId,
    /// The version that it started from.
    pub base: Version,
    /// The commits since then.
    pub staleness: u64,
    /// Its gradient steps.
    pub steps: u64,
    /// The samples in their batches, with repeats.
    pub samples: u64,
    /// The training samples of its sender, or of all workers below it.
    pub dataset_size: u64,
    /// The mean training loss; NaN if it is unknown.
    pub loss: f32,
    /// When it arrived.
    pub arrived: Time,
    /// From the moment that the server sent its model until then.
    pub duration: Span,
    /// False if its job was cancelled, or its sender has been given a newer model.
    pub current: bool,
    /// `steps`, `loss` unless the run is private, and the numbers that its sender reported.
    pub metrics: BTreeMap<String, f64>,
}

impl Update {
    pub(crate) fn new(id: UpdateId, meta: &UpdateMeta, version: Version, report: Option<&Report>) -> Self {
        let UpdateMeta { from: child, base, current, steps, samples, loss, arrived } = *meta;
        let (dataset_size, duration, metrics) = report
            .map(|report| (report.dataset_size, report.duration, report.metrics.clone()))
            .unwrap_or_default();
        let staleness = version.0 - base.0;
        Self {
            id,
            child,
            base,
            staleness,
            steps,
            samples,
            dataset_size,
            loss,
            arrived,
            duration,
            current,
            metrics,
        }
    }

    /// For a selector, which sees no reports.
    #[doc(hidden)]
    #[must_use]
    pub fn without_report(id: UpdateId, meta: &UpdateMeta, version: Version) -> Self {
        Self::new(id, meta, version, None)
    }
}

/// An update in a rule. Its weights mean the same whether clients send deltas or models.
#[derive(Clone, Debug)]
pub struct RuleUpdate {
    /// What the policy knew of it.
    pub update: Update,
    /// The weight in the policy's verdict.
    pub weight: f32,
    pub(crate) tensor: Params,
    pub(crate) kind: UpdateKind,
    pub(crate) report: Report,
    pub(crate) layout: Arc<Layout>,
}

impl std::ops::Deref for RuleUpdate {
    type Target = Update;

    fn deref(&self) -> &Update {
        &self.update
    }
}

impl RuleUpdate {
    /// The model that the server sent for it.
    ///
    /// # Errors
    /// Without [`Abilities::uses_start`](super::Abilities::uses_start).
    pub fn start(&self) -> Result<Weights, AlgorithmError> {
        Ok(self.layout.split(self.report.start.as_ref().ok_or(AlgorithmError::StartNotKept)?))
    }

    /// The client's change: `model - start`.
    ///
    /// # Errors
    /// As [`RuleUpdate::start`], if clients send models.
    pub fn delta(&self) -> Result<Weights, AlgorithmError> {
        let sent = Weights { statistics: None, ..self.layout.split(&self.tensor) };
        Ok(if self.kind == UpdateKind::Model { &sent - &self.start()? } else { sent })
    }

    /// The client's model after its job.
    ///
    /// # Errors
    /// As [`RuleUpdate::start`], if clients send deltas.
    pub fn model(&self) -> Result<Weights, AlgorithmError> {
        let sent = self.layout.split(&self.tensor);
        Ok(if self.kind == UpdateKind::Model {
            sent
        } else {
            Weights { values: (&self.start()? + &sent).values, ..sent }
        })
    }

    /// The values that came beside it.
    #[must_use]
    pub fn extra(&self) -> Values {
        // The server has checked them on arrival.
        decode(&self.report.extra).unwrap_or_default()
    }
}

//! The end of an aggregation by a rule; `policy/fold/screen.rs` has its beginning.

use super::Server;
use crate::node::Cx;
use crate::node::work::{Fold, FoldInput, Folded};
use crate::policy::UpdateMeta;
use crate::policy::algorithm::{AlgorithmError, RuleUpdate, Update};
use hcddl_domain::{Params, Strange, UpdateId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An update while its tensors are in the job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Screened {
    pub id: UpdateId,
    pub meta: UpdateMeta,
    pub weight: f32,
    pub counts: u64,
}

impl Server {
    pub(super) fn has_rule(&self) -> bool {
        self.algorithm.config.keeps_reports
            && (self.algorithm.config.abilities.rule || self.config.rule.as_server_rule().is_some())
    }

    pub(super) fn apply_rule(
        &mut self,
        cx: &Cx,
        screened: Vec<Screened>,
        mut folded: Folded,
    ) -> Result<Folded, AlgorithmError> {
        let served = std::mem::replace(&mut folded.served, self.state.beside.clone());
        let (mut updates, inputs) = self.admitted(screened, served, &folded.strange);
        folded.opt = std::mem::take(&mut self.state.opt);
        let config = &self.algorithm.config;
        if let Some(rule) = self.config.rule.as_server_rule().filter(|_| !inputs.is_empty()) {
            let places =
                updates.iter().filter_map(|one| self.state.children.place(one.update.child)).collect();
            let job = Fold { opt: folded.opt, by: cx.me, places, ..self.fold_of(inputs) };
            let finished =
                rule.finish(job, updates, &config.layout, &config.layout.statistics, &config.names);
            return Ok(Folded { strange: folded.strange, ..finished });
        }
        folded.opt.step += 1;
        updates.retain(|one| one.update.steps > 0 || one.update.samples > 0);
        if updates.is_empty() || folded.model.values().is_none() {
            return Ok(folded);
        }
        let model = config.layout.split(&self.state.model);
        let next = self.policy.rule(&model, &updates, &self.algorithm.context(&self.state.view(cx)))?;
        folded.model = config.layout.join(&next, &folded.model)?;
        Ok(folded)
    }

    /// Joins the tensors that the job has admitted with what is known of them.
    fn admitted(
        &mut self,
        screened: Vec<Screened>,
        served: Vec<Params>,
        strange: &[(usize, Strange)],
    ) -> (Vec<RuleUpdate>, Vec<FoldInput>) {
        let algorithm = &mut self.algorithm;
        let vectors = self.config.method.as_ref().map_or(0, |method| method.vectors().up);
        let mut served = served.into_iter();
        let joined =
            screened.into_iter().enumerate().filter_map(|(place, Screened { id, meta, weight, counts })| {
                let mut report = algorithm.state.reports.remove(&id).unwrap_or_default();
                if strange.contains(&(place, Strange::NotFinite)) {
                    return None;
                }
                // As `max_norm` has bounded it.
                report.dataset_size = counts;
                let tensor = served.next()?;
                let beside = served.by_ref().take(vectors).collect();
                let input = FoldInput {
                    counts,
                    steps: meta.steps,
                    beside,
                    ..FoldInput::new(tensor.clone(), weight, meta.samples)
                };
                let update = Update::new(id, &meta, self.state.version, Some(&report));
                let layout = Arc::clone(&algorithm.config.layout);
                Some((RuleUpdate { update, weight, tensor, kind: self.config.update, report, layout }, input))
            });
        joined.unzip()
    }
}

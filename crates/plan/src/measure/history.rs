//! The privacy that a model's ancestors have spent, which composes with that of the run.

use super::terms::PrivacyTerms;
use crate::plan::Plan;
use crate::plan::privacy::InitialData;
use hcddl_stats::privacy::Mechanism;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Under `public` in the models of 0.3.0 whose epsilon left out their ancestors.
const UNCOUNTED_ANCESTOR: &str = "the initial model (add its epsilon)";

/// What one run has spent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Spending {
    /// `None` if nothing bounds it.
    epsilon: Option<f64>,
    delta: f64,
    secret_noise: bool,
    /// What its nodes did under DP-SGD. Without them, its epsilon and delta are added to those of the others.
    nodes: Option<Vec<Mechanism>>,
}

impl PrivacyTerms {
    /// The terms in a model's label with their history, if its epsilon protects what these terms do.
    fn ancestor(&self, label: &Value) -> Option<Self> {
        let mut terms = Self::deserialize(label).ok()?;
        let zeroes_out = |terms: &Self| terms.neighbouring_relation.starts_with("zero out");
        let is_sound = terms.unit == self.unit
            && zeroes_out(&terms) == zeroes_out(self)
            && terms.clients_not_covered == 0
            && !terms.may_be_too_low
            && terms.public.iter().all(|what| what != UNCOUNTED_ANCESTOR);
        if terms.history.is_empty() {
            terms.history.push(terms.spending(label["epsilon"].as_f64()?, None));
        }
        is_sound.then_some(terms)
    }

    fn spending(&self, epsilon: f64, nodes: Option<Vec<Mechanism>>) -> Spending {
        Spending {
            epsilon: epsilon.is_finite().then_some(epsilon),
            delta: self.delta,
            secret_noise: self.secret_noise,
            nodes,
        }
    }

    /// Turns the terms and the epsilon of one run into those of its model.
    pub(super) fn compose(
        &mut self,
        plan: &Plan,
        metric: &str,
        epsilon: f64,
        nodes: Option<Vec<Mechanism>>,
    ) -> f64 {
        self.history = vec![self.spending(epsilon, nodes)];
        let Some(initial) = &plan.extension().initial_model else { return epsilon };
        if initial.data == InitialData::Public {
            self.public.push("the initial model".to_owned());
            return epsilon;
        }
        let (history, public) = match self.ancestor(&initial.privacy[metric]) {
            Some(terms) => (terms.history, terms.public),
            None => (vec![Spending::default()], Vec::new()),
        };
        // Also for disjoint data, since a later run may read both.
        self.history.splice(..0, history);
        if initial.data == InitialData::Disjoint {
            self.public.push("the initial model (of other records)".to_owned());
            return epsilon;
        }
        self.composed_runs = self.history.len();
        self.public.extend(Vec::from_iter(public.into_iter().filter(|what| !self.public.contains(what))));
        if self.history.iter().any(|run| run.epsilon.is_none()) {
            return f64::INFINITY;
        }
        self.secret_noise = self.history.iter().all(|run| run.secret_noise);
        let described: Vec<&[Mechanism]> =
            self.history.iter().filter_map(|run| run.nodes.as_deref()).collect();
        let accountant = plan.learning.rule.privacy.unwrap_or_default().accountant;
        let mut total = 0.0;
        if described.is_empty() {
            self.delta = 0.0;
        } else {
            total = accountant.chained(&described, self.delta);
        }
        for run in self.history.iter().filter(|run| run.nodes.is_none()) {
            total += run.epsilon.unwrap_or(f64::INFINITY);
            self.delta += run.delta;
        }
        total
    }

    pub(super) fn history_phrases(&self) -> Vec<String> {
        let Some((own, ancestors)) = self.history.split_last() else { return Vec::new() };
        let multipliers = || own.nodes.iter().flatten().map(|node| node.noise_multiplier);
        let noise = multipliers().reduce(f64::min).zip(multipliers().reduce(f64::max)).map(|(low, high)| {
            if high - low < 0.005 {
                format!("noise multiplier {low:.2}")
            } else {
                format!("noise multipliers {low:.2} to {high:.2}")
            }
        });
        let chain = (self.composed_runs > 1).then(|| {
            if ancestors.iter().any(|run| run.epsilon.is_none()) {
                "no guarantee: the initial model was not trained with this privacy".to_owned()
            } else {
                format!(
                    "of {} runs together; this one alone {:.4}",
                    self.composed_runs,
                    own.epsilon.unwrap_or(f64::INFINITY)
                )
            }
        });
        chain.into_iter().chain(noise).collect()
    }
}

/// Tells the user what the initial model adds, before a private run begins.
pub(crate) fn warning(plan: &Plan) -> Option<String> {
    let initial =
        plan.extension().initial_model.as_ref().filter(|initial| initial.data == InitialData::Private)?;
    let spent = match plan.learning.rule.privacy {
        Some(privacy) => PrivacyTerms::of_records(plan, privacy.delta, false).compose(
            plan,
            "epsilon",
            0.0,
            Some(Vec::new()),
        ),
        None => initial.privacy["epsilon_clients"]["epsilon"].as_f64().unwrap_or(f64::INFINITY),
    };
    let effect = if spent.is_finite() {
        format!(
            "has spent an epsilon of {spent:.3}, which the new model's epsilon includes and this run's budget does not"
        )
    } else {
        "was not trained with this run's differential privacy, so the new model has no guarantee".to_owned()
    };
    Some(format!(
        "the initial model {effect}; if its data was public or about other people, add `--set training.init_data=public` or `=disjoint`"
    ))
}

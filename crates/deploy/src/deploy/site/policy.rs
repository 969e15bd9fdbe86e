//! `hcddl node --policy FILE`: the rules that a site's own program applies to every run.

use super::{Device, Journal};
use hcddl_domain::error::UserError;
use hcddl_domain::{Choice, NodeId};
use hcddl_learn::data::Abilities;
use hcddl_learn::disclosure::{Gate, Topic};
use hcddl_learn::limits::{Limits, Refusal};
use hcddl_plan::measure::evaluation::{DETAILED, evaluates};
use hcddl_plan::plan::{NoiseMode, Plan, Role, Settings};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::Source;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::Arc;

/// Every evaluation reveals these.
const BASIC_METRICS: [&str; 2] = ["accuracy", "loss"];
/// See `docs/how-to/federate-organisations.md`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Policy {
    columns: Option<Vec<String>>,
    min_count: u64,
    group: Option<String>,
    metrics: Option<Vec<String>>,
    require_secure_aggregation: bool,
    require_differential_privacy: bool,
    pub(super) budget: Option<Budget>,
    pub(super) direct_connections: bool,
    allow_layout_options: bool,
    allow_plaintext: bool,
    allow_seeded_noise: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Budget {
    pub epsilon: f64,
    pub delta: f64,
    /// The column whose groups it protects. Default: single rows.
    group: Option<String>,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            columns: None,
            min_count: 5,
            group: None,
            metrics: None,
            require_secure_aggregation: false,
            require_differential_privacy: false,
            budget: None,
            direct_connections: false,
            allow_layout_options: false,
            allow_plaintext: false,
            allow_seeded_noise: false,
        }
    }
}

impl Policy {
    /// That of `--own-program` without a file.
    #[must_use]
    pub fn floor() -> Self {
        Self { direct_connections: true, ..Self::default() }
    }

    /// # Errors
    /// The file cannot be read, or has an unknown key or a wrong value.
    pub fn read(path: &Path) -> Result<Self, UserError> {
        let file = path.display().to_string();
        let text = std::fs::read_to_string(path).map_err(|error| {
            UserError::in_file(&file, format!("cannot be read: {error}"), "name a YAML file in UTF-8")
        })?;
        let (source, value) = Source::read(&file, &text)?;
        let wrong = |key: &str, found: String, allowed: &str| {
            Err(source.error(key, format!("found {found}"), allowed, ""))
        };
        // A rule whose value was forgotten must not count as no rule.
        if let Some((key, _)) = value.as_object().into_iter().flatten().find(|(_, value)| value.is_null()) {
            return wrong(key, "no value".to_owned(), "a value, or no such line");
        }
        let policy: Self = source.typed(value)?;
        let (metrics, known) =
            (policy.metrics.as_deref().unwrap_or_default(), [&BASIC_METRICS[..], &DETAILED].concat());
        if let Some(name) = metrics.iter().find(|name| !known.contains(&name.as_str())) {
            return wrong("metrics", format!("`{name}`"), &known.join(", "));
        }
        match policy.budget {
            _ if !metrics.is_empty()
                && BASIC_METRICS.iter().any(|basic| metrics.iter().all(|name| name != basic)) =>
            {
                wrong(
                    "metrics",
                    metrics.join(", "),
                    "an empty list, or one with accuracy and loss, which every evaluation reveals",
                )
            }
            _ if policy.min_count == 0 => wrong("min_count", 0.to_string(), "1 or more"),
            Some(Budget { ref group, .. }) if policy.group.is_some() && *group != policy.group => {
                wrong("budget", "another unit than `group`".to_owned(), "the same column as its `group`")
            }
            Some(Budget { epsilon, .. }) if !(epsilon > 0.0 && epsilon.is_finite()) => {
                wrong("budget.epsilon", epsilon.to_string(), "above 0")
            }
            Some(Budget { delta, .. }) if !(delta > 0.0 && delta < 1.0) => {
                wrong("budget.delta", delta.to_string(), "between 0 and 1, such as 1e-5")
            }
            _ => Ok(policy),
        }
    }

    pub(in crate::deploy) fn of_process() -> Option<&'static Self> {
        Device::of_process()?.policy.as_ref()
    }

    pub(in crate::deploy) fn limits(&self) -> Limits {
        self.limits_with(
            &Journal::of_process().map(|journal| Gate::logged(Arc::new(journal))).unwrap_or_default(),
        )
    }

    pub(in crate::deploy) fn limits_with(&self, gate: &Gate) -> Limits {
        let gate = gate.at_least(self.min_count);
        Limits {
            columns: self.columns.clone(),
            gate: if self.metrics.as_ref().is_some_and(Vec::is_empty) {
                gate.without(Topic::Loss)
            } else {
                gate
            },
            group: self.group.clone(),
            allows_layout: self.allow_layout_options,
        }
    }

    pub(in crate::deploy) fn has_budget(&self) -> bool {
        self.budget.is_some()
    }

    /// Refuses something that has no noise, if the site requires some.
    pub(in crate::deploy) fn check_noise(&self, has_noise: bool, need: &str) -> Result<(), Refusal> {
        Refusal::unless(
            has_noise || !self.require_differential_privacy,
            "require_differential_privacy",
            need,
        )?;
        Refusal::unless(has_noise || self.budget.is_none(), "budget", need)
    }

    /// For data that is read without the sites' agreement, and so without its limits.
    pub(in crate::deploy) fn check_unconfined(&self, data: &Choice) -> Result<(), Refusal> {
        let need = "the run needs a built-in learner and `deploy.data: local`";
        self.check_noise(false, need)?;
        Refusal::unless(self.columns.is_none(), "columns", need)?;
        Refusal::unless(self.group.is_none(), "group", need)?;
        Refusal::unless(self.metrics.is_none(), "metrics", need)?;
        Refusal::unless(!self.require_secure_aggregation, "require_secure_aggregation", need)?;
        Refusal::unless(self.min_count == 1 || !Abilities::of(data).takes_names_from_files, "min_count", need)
    }

    /// `settings` are those that the process obeys. The reader of the site's files applies the rules about columns.
    pub(in crate::deploy) fn check(
        &self,
        plan: &Plan,
        settings: &Settings,
        me: NodeId,
        registry: &Registry,
    ) -> Result<(), Refusal> {
        let node = &plan.nodes[me.index()];
        Refusal::unless(
            settings.tls || self.allow_plaintext,
            "allow_plaintext",
            "the run needs `deploy.tls: true`",
        )?;
        let is_seeded = plan.is_private()
            && [settings, &plan.deploy.settings].iter().any(|own| own.noise != NoiseMode::Secret);
        Refusal::unless(
            !is_seeded || self.allow_seeded_noise,
            "allow_seeded_noise",
            "the run needs `deploy.noise: secret`",
        )?;
        let opens_port = settings.metrics_port != 0 && node.role != Role::Worker;
        Refusal::unless(
            !opens_port || self.direct_connections,
            "direct_connections",
            "remove `deploy.metrics_port`",
        )?;
        if !settings.has_data_on_hosts() && !plan.deploy.settings.has_data_on_hosts() {
            return Ok(());
        }
        if !plan.reads_local_data() || plan.learning.learner.is_some() {
            return self.check_unconfined(&plan.learning.data);
        }
        if node.shard.is_none() {
            return Ok(());
        }
        let tier = node.parent.and_then(|parent| plan.nodes[parent.index()].role.tier());
        if node.parent.and_then(|parent| plan.algorithm(parent)).is_some_and(|above| above.has_client) {
            let need = "the run's policy has a client side, whose values pass none of this site's rules; use a policy without `client`";
            Refusal::unless(self.min_count == 1, "min_count", need)?;
            Refusal::unless(self.metrics.is_none(), "metrics", need)?;
        }
        let is_masked = tier.is_some_and(|tier| plan.tiers[tier].secure.is_some());
        Refusal::unless(
            is_masked || !self.require_secure_aggregation,
            "require_secure_aggregation",
            "the tier above this site needs `secure`",
        )?;
        let is_evaluated = evaluates(plan, &registry.metrics) || plan.extension().asks_sites;
        self.check_noise(
            !is_seeded && plan.learning.rule.privacy.is_some_and(|own| own.noise > 0.0),
            "the run needs `training.privacy` with secret noise",
        )?;
        self.check_noise(
            !is_evaluated || plan.privacy().site_scores.multiplier().is_some(),
            "the scores need an `evaluation.noise_multiplier` above 0",
        )?;
        self.check_unit(plan)?;
        let scores_backdoor =
            plan.peers.is_some() && plan.evaluation.metrics.iter().any(|name| name == "backdoor");
        let why = "a peer cannot count the people behind the metric `backdoor`; remove it";
        Refusal::unless(!scores_backdoor || self.min_count == 1, "min_count", why)?;
        let threshold = (plan.extension().selection.threshold.is_some()
            || ["forecast", "anomalies"].iter().any(|key| plan.learning.data.options.contains_key(*key)))
        .then_some("auroc");
        let own = plan.own_metrics_of_sites();
        let mut revealed = BASIC_METRICS
            .into_iter()
            .chain(plan.evaluation.detailed.iter().copied())
            .chain(threshold)
            .map(str::to_owned)
            .chain(own);
        let Some(allowed) = self.metrics.as_ref().filter(|_| is_evaluated) else { return Ok(()) };
        let need = format!(
            "`evaluation.metrics` may list only [{}], and `evaluation.threshold` counts as auroc, as do forecasts and anomalies",
            allowed.join(", ")
        );
        Refusal::unless(revealed.all(|name| allowed.contains(&name)), "metrics", &need)
    }

    /// Epsilons of different units cannot be added.
    fn check_unit(&self, plan: &Plan) -> Result<(), Refusal> {
        let Some(Budget { group, .. }) = &self.budget else { return Ok(()) };
        let written = plan.learning.data.options.get("group").cloned().unwrap_or_default();
        let need =
            group.as_ref().map_or("it protects single rows; remove `dataset.group`".to_owned(), |name| {
                format!("the run needs `dataset.group: {name}`")
            });
        Refusal::unless(written == serde_json::json!(group), "budget", &need)
    }
}

//! The settings of a tier that depend on its policy.

use crate::app::tune::task::{Task, tier, with_option};
use hcddl_domain::Choice;
use hcddl_plan::plan::Plan;
use serde_json::{Value, json};

/// Policies for personalisation, fairness or robustness: the time to a global accuracy does not measure what they are for.
const SPECIAL: [&str; 5] = ["ditto", "fedper", "q_fedavg", "afl", "basgd"];

/// Keys of a tier with new values.
type Settings = Vec<(&'static str, Value)>;

/// The servers that one section of `tiers` configures.
#[derive(Clone)]
pub struct Tier {
    pub key: String,
    pub is_root: bool,
    /// The fewest clients of any of its servers; 0 if the topology lacks this tier.
    pub children: usize,
    /// The same in the other topology.
    pub children_reshaped: usize,
    pub policy: Choice,
    optimizer: Option<Choice>,
    /// Why its policy and cohort must stay.
    pub fixed_by: Option<&'static str>,
}

impl Tier {
    pub fn all(task: &Task<'_>, plan: &Plan) -> Vec<Self> {
        let is_deep = plan.nodes.iter().any(|node| node.depth > 2);
        let mut tiers: Vec<Self> = Vec::new();
        for node in plan.nodes.iter().filter(|node| !node.children.is_empty()) {
            let Some(own) = tier(plan, node) else { continue };
            let key = if is_deep && own.name == "local" {
                format!("local-{}", node.depth)
            } else {
                own.name.clone()
            };
            if let Some(known) = tiers.iter_mut().find(|tier| tier.key == key) {
                known.children = known.children.min(node.children.len());
                continue;
            }
            let is_plain = own.fold.name == "mean"
                || task.composition(&own.policy).is_some_and(|it| it.fold == own.fold);
            let reasons = [
                (own.secure.is_some() || own.private.is_some(), "privacy depends on them"),
                (!is_plain, "the aggregator depends on them"),
                (SPECIAL.contains(&own.policy.name.as_str()), "the policy has another aim than speed"),
            ];
            tiers.push(Self {
                key,
                is_root: node.parent.is_none(),
                children: node.children.len(),
                children_reshaped: 0,
                policy: own.policy.clone(),
                optimizer: own.optimizer.clone(),
                fixed_by: reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason)),
            });
        }
        tiers
    }

    /// Also resets what was chosen for the former policy.
    pub fn switch_policy(&mut self, task: &Task<'_>, name: &str) -> Settings {
        self.policy = Choice::named(name);
        self.optimizer = task.composition(&self.policy).map(|composition| composition.optimizer);
        let mut settings =
            if name == "fedbuff" { self.cohort(0.5, true) } else { vec![("policy", name.into())] };
        let former = ["optimizer", "schedule", "update", "selector", "uplink.send", "uplink.wait"];
        settings.extend(former.map(|key| (key, Value::Null)));
        settings
    }

    pub fn cohort(&self, fraction: f64, fastest: bool) -> Settings {
        let count = ((fraction * self.children as f64).round() as usize).max(1);
        let mut policy = self.policy.clone();
        let key = match policy.name.as_str() {
            "fedasync" => return Vec::new(),
            "fedbuff" | "k_async" | "k_batch_async" | "k_sync" | "k_batch_sync" | "rennala" => "k",
            _ if fastest => "wait_for",
            _ => "clients",
        };
        policy.options.retain(|key, _| {
            !["clients", "fraction", "backup", "wait_for", "cancel"].contains(&key.as_str())
        });
        if key != "k" && count == self.children && policy == self.policy {
            return Vec::new();
        }
        vec![("policy", with_option(&policy, key, json!(count)))]
    }

    pub fn scale_rate(&self, task: &Task<'_>, factor: f64) -> Settings {
        let scaled = self.optimizer.as_ref().and_then(|choice| {
            let (row, choice) = task.registry.optimizers.resolve(choice).ok()?;
            scale_rate(choice, row.example, factor)
        });
        scaled.map(|optimizer| ("optimizer", optimizer)).into_iter().collect()
    }
}

/// A component with its learning rate multiplied, if it has one. Its example holds the default.
pub fn scale_rate(mut choice: Choice, example: &str, factor: f64) -> Option<Value> {
    let default = || hcddl_yaml::parse(example).ok()?.value.get("lr").cloned();
    let rate = choice.options.shift_remove("lr").or_else(default)?.as_f64()?;
    let rounded: f64 = format!("{:.3e}", rate * factor).parse().ok()?;
    Some(with_option(&choice, "lr", json!(rounded)))
}

//! The user's scenario, and the variants of it that keep its data, model, devices and privacy settings.

use super::TuneOptions;
use super::rules::Rules;
use crate::app::diagnosis::CentralEvaluation;
use crate::app::{Context, Overrides, session};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::digest::of_bytes;
use hcddl_domain::error::UserError;
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::Learner;
use hcddl_plan::measure::calibration::multiplier;
use hcddl_plan::measure::evaluation::clients;
use hcddl_plan::plan::{LocalWork, NodePlan, Plan, Target, TierPlan};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::load::Base;
use hcddl_plan::scenario::{self, Source, Written};
use hcddl_protocol::policy::Composition;
use hcddl_runtime::record::provenance::{Fingerprints, fingerprints};
use hcddl_sim::study::dir::default_dir;
use serde_json::{Map, Value, json};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The fraction of the training samples that is held out, unless the data have a validation set.
pub const VALIDATION: f64 = 0.15;

/// Scenario keys with new values, applied in order; `null` restores the default.
pub type Changes = Map<String, Value>;

pub struct Task<'a> {
    pub registry: &'a Registry,
    /// The scenario with its overrides, readable from any folder.
    pub text: String,
    pub scenario: Value,
    pub written: Written,
    pub plan: Plan,
    pub target: Target,
    pub rules: Rules,
    pub central: CentralEvaluation,
    pub fingerprints: Fingerprints,
    /// Batches in an epoch of the average client.
    pub epoch: u64,
    /// The dataset with a validation split, if it has none of its own.
    pub split_data: Option<Value>,
    /// That of a Flower app, with its defaults.
    pub run_config: Map<String, Value>,
    /// The warnings of runs so far, which every stage would repeat.
    pub warned: Arc<Mutex<BTreeSet<String>>>,
    /// Why the model cannot be trained with plain gradients, as with batch normalisation.
    gradient_error: OnceCell<Option<UserError>>,
}

impl<'a> Task<'a> {
    pub fn load(cx: &Context<'a>, options: &TuneOptions) -> anyhow::Result<Self> {
        let mut overrides = Overrides {
            sets: options.sets.clone(),
            data_dir: options.data_dir.clone(),
            ..Overrides::default()
        };
        let session = session::load(&options.scenario, &overrides, cx)?;
        let refuse = |path: &str, message: &str, hint: &str| {
            session.option_error(
                path,
                OptionError { hint: hint.to_owned(), ..OptionError::new("", message, "") },
            )
        };
        if let Some((path, message, hint)) = obstacle(&session.plan) {
            return Err(refuse(path, message, hint).into());
        }
        session.plan.warnings.iter().for_each(|warning| cx.warn(warning));
        let learner = session.learner_to_simulate()?;
        if session.plan.learning.learner.is_some() && !learner.has_validation() {
            let hint = "pass `validation=` to `hcddl.torch.learner`, or give a `hcddl.Learner` the method `evaluate_validation`";
            return Err(refuse(
                "learner",
                "tuning selects on validation data, and this learner has none",
                hint,
            )
            .into());
        }
        let mut text = session.effective()?;
        if let Some(noise) = fixed_noise(&session.plan, learner.as_ref(), options) {
            cx.note("privacy", &format!("every setting of this search has the noise multiplier {noise}"));
            overrides.sets.push(format!("training.privacy.noise={noise}"));
            text = session::load(&options.scenario, &overrides, cx)?.effective()?;
        }
        let scenario = Source::read("scenario", &text)?.1;
        let (written, plan) = resolve(&scenario, cx.registry)?;
        let mut split_data = None;
        if !learner.has_validation() {
            split_data = Some(with_option(
                &written.file.data.resolve(cx.registry)?.1,
                "validation",
                json!(VALIDATION),
            ));
        }
        let batches: u64 = clients(&plan).map(|node| learner.batches_per_epoch(node)).sum();
        let app = learner.capabilities().app.map(|app| app.description().parse::<Value>()).transpose()?;
        Ok(Self {
            run_config: app.and_then(|app| app["run_config"].as_object().cloned()).unwrap_or_default(),
            warned: Arc::default(),
            registry: cx.registry,
            target: plan.target().expect("a scenario without one was refused"),
            rules: Rules::of(options),
            central: CentralEvaluation::of(&plan, learner.as_ref(), cx.registry),
            fingerprints: fingerprints(&written, Some(learner.as_ref())),
            epoch: batches.div_ceil(plan.learning.shards as u64).max(1),
            text,
            scenario,
            written,
            plan,
            split_data,
            gradient_error: OnceCell::new(),
        })
    }

    /// The scenario with changes, and its plan. Changes that have no effect or touch what is fixed are refused.
    pub fn variant(&self, changes: &Changes) -> Result<(Value, Plan), UserError> {
        let (mut source, mut value) = (Source::default(), self.scenario.clone());
        for (path, new) in changes {
            source.put(&mut value, path, new.clone(), ("scenario", None))?;
        }
        // The reader would count a key with `null` as written.
        for section in ["training", "tiers", "peers", "devices", "network"] {
            value.get_mut(section).into_iter().for_each(remove_unset);
        }
        let (written, plan) = resolve(&value, self.registry)?;
        let refuse = |message: &str| Err(UserError::in_file("scenario", message, ""));
        if let Some(warning) = plan.warnings.iter().find(|warning| !self.plan.warnings.contains(warning)) {
            return refuse(warning);
        }
        if protection(&plan) != protection(&self.plan) {
            return refuse("tuning keeps the number of clients and their privacy settings fixed");
        }
        if plan.learning.gradients
            && !self.plan.learning.gradients
            && let Some(error) =
                self.gradient_error.get_or_init(|| written.learner(&plan, self.registry).err())
        {
            return Err(error.clone());
        }
        if plan.flower().is_none() {
            value["evaluation"]["every"] = self.evaluation_interval(&plan).into();
        }
        Ok((value, plan))
    }

    /// Where a variant does not fit its devices.
    pub fn misfits(&self, changes: &Changes) -> Result<Vec<String>, UserError> {
        let (written, plan) = resolve(&self.variant(changes)?.0, self.registry)?;
        Ok(hcddl_report::fit::warnings(&plan, written.learner(&plan, self.registry)?.as_ref(), self.registry))
    }

    /// Identifies a variant.
    pub fn digest(&self, changes: &Changes) -> Result<String, UserError> {
        let mut scenario = self.variant(changes)?.0;
        scenario["data_dir"] = Value::Null;
        remove_unset(&mut scenario);
        scenario.sort_all_objects();
        Ok(of_bytes(scenario.to_string().as_bytes()).to_string())
    }

    /// Commits that train on about a tenth of the samples. One interval for all would favour policies with small commits.
    fn evaluation_interval(&self, plan: &Plan) -> u64 {
        let root = &plan.nodes[0];
        let policy = tier(plan, root).and_then(|tier| self.composition(&tier.policy));
        let children = root.children.len().max(1);
        let updates =
            policy.map_or(children, |it| if it.commits_several() { it.policy.updates(children) } else { 1 });
        let epochs = self.local_steps(plan) as f64 / self.epoch as f64 * updates as f64 / children as f64;
        let own = match self.scenario["evaluation"].get("every") {
            Some(_) => Some(self.plan.evaluation.every)
                .filter(|every| *every > 0 && self.plan.extension().evaluation_interval.is_none()),
            None => Some(hcddl_plan::scenario::file::EvaluationFile::default().every),
        };
        // Sites that are not given a version to train on must be sent it, so they are asked about once for each of their jobs.
        let least = if plan.extension().asks_sites && !self.rules.behaviour.has(Legacy::FreeSiteEvaluation) {
            children / updates.max(1)
        } else {
            1
        };
        ((0.1 / epochs) as u64).clamp(1, own.unwrap_or(u64::MAX)).max(least as u64)
    }

    pub fn local_steps(&self, plan: &Plan) -> u64 {
        plan.tiers.iter().find_map(|tier| tier.steps).unwrap_or(match plan.learning.local {
            LocalWork::Steps(steps) => steps,
            LocalWork::Epochs(epochs) => epochs.saturating_mul(self.epoch),
        })
    }

    pub fn composition(&self, policy: &Choice) -> Option<Composition> {
        let (row, choice) = self.registry.policies.resolve(policy).ok()?;
        (row.build)(&choice, self.registry).ok()
    }
}

pub(super) fn directory(plan: &Plan, options: &TuneOptions) -> PathBuf {
    options.out.clone().unwrap_or_else(|| default_dir(&format!("{}-tune", plan.name), None))
}

/// A search changes the number of rounds, and calibrated noise would follow. So it takes the largest of the scenario's, or that
/// with which it began.
fn fixed_noise(plan: &Plan, learner: &dyn Learner, options: &TuneOptions) -> Option<f64> {
    let stored = || {
        let text = std::fs::read_to_string(directory(plan, options).join("scenario.yml")).ok()?;
        Source::read("scenario", &text).ok()?.1["training"]["privacy"]["noise"].as_f64()
    };
    let largest = clients(plan).filter_map(|node| multiplier(plan, learner, node)).reduce(f64::max)?;
    Some(stored().unwrap_or((1000.0 * largest).ceil() / 1000.0))
}

/// The key, the reason and the next step, if a scenario cannot be tuned.
fn obstacle(plan: &Plan) -> Option<(&'static str, &'static str, &'static str)> {
    Some(if plan.timing_only {
        ("timing_only", "tuning needs accuracies, and a timing-only run has none", "remove it")
    } else if plan.learning.environment.is_some() {
        ("environment", "tuning selects on validation data, and an environment has none", "use `hcddl study`")
    } else if plan.schedule.is_some() {
        ("schedule", "a schedule fits only the settings that it was recorded with", "remove it")
    } else if plan
        .extension()
        .objective
        .as_ref()
        .is_some_and(|own| plan.target().is_none_or(|target| target.base() != own.score().name))
    {
        (
            "evaluation.objective",
            "tuning needs a target on the objective",
            "name the same metric in `training.target`",
        )
    } else if plan.target().is_none() {
        (
            "training.target_accuracy",
            "tuning needs a target accuracy, or a `training.target` on any other metric",
            "add one, or pass `--set training.target_accuracy=0.9`",
        )
    } else {
        return None;
    })
}

fn resolve(scenario: &Value, registry: &Registry) -> Result<(Written, Plan), UserError> {
    // Through text, because defaults and warnings depend on which keys have a place.
    let (source, value) = Source::read("scenario", &hcddl_yaml::block::block(scenario))?;
    let mut written = Base::inline(source, value, Path::new(""), "scenario").with(|_, _| Ok(()))?;
    written.keep_custom_names(registry);
    let plan = scenario::resolve(&written, registry)?;
    Ok((written, plan))
}

fn remove_unset(value: &mut Value) {
    if let Some(map) = value.as_object_mut() {
        map.values_mut().for_each(remove_unset);
        map.retain(|_, value| !value.is_null() && !value.as_object().is_some_and(Map::is_empty));
    }
}

/// For each client, the privacy mechanisms on its way to the root, with their distances.
fn protection(plan: &Plan) -> Vec<Vec<String>> {
    let mechanism = |(distance, node): (usize, &NodePlan)| {
        let tier = tier(plan, node).filter(|tier| tier.secure.is_some() || tier.private.is_some())?;
        Some(format!("{distance} {:?} {:?}", tier.secure, tier.private.map(|_| &tier.fold)))
    };
    let way = |client| {
        std::iter::successors(Some(client), |node: &&NodePlan| Some(&plan.nodes[node.parent?.index()]))
    };
    clients(plan)
        .map(|client| way(&plan.nodes[client.index()]).enumerate().filter_map(mechanism).collect())
        .collect()
}

pub fn tier<'p>(plan: &'p Plan, node: &NodePlan) -> Option<&'p TierPlan> {
    node.role.tier().map(|index| &plan.tiers[index])
}

/// A resolved component as a scenario writes it, with one option set.
pub fn with_option(choice: &Choice, key: &str, value: Value) -> Value {
    let mut options = choice.options.clone();
    options.shift_insert(0, "name".to_owned(), choice.name.clone().into());
    options.insert(key.to_owned(), value);
    Value::Object(options)
}

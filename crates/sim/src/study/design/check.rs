//! Checks every level combination before a study runs, and takes the digest of what it found.

use super::{CLASSES_MAX, Study};
use crate::study::file::Keep;
use crate::study::identity::{Contents, identity};
use crate::study::{added, duplicates, local_work, memory, resolution, scope};
use hcddl_domain::behaviour::{Behaviour, Legacy};
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_plan::plan::Plan;
use hcddl_plan::scenario::embedded::Hasher;
use hcddl_plan::scenario::{Written, defaults};
use hcddl_runtime::record::provenance::{Inputs, code_fingerprint, fingerprints_with_code};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

impl Study<'_> {
    /// Resolves each level combination with the first seeds.
    pub(super) fn check_combinations(&mut self) -> Result<(), UserError> {
        let (mut inputs, mut prints) = (Vec::new(), Vec::new());
        let (mut warnings, mut hasher, mut targets) = (BTreeSet::new(), Hasher::default(), BTreeSet::new());
        let mut known: BTreeMap<String, u32> = BTreeMap::new();
        let (mut classes, mut timing_only, mut contents) = (Vec::new(), true, Contents::default());
        let (mut plans, mut refusal) = (Vec::new(), None);
        let (mut models, mut memory_bytes) = (self.models.clone(), 0);
        let (each, mut seeded) = (self.runs_of_combination(), BTreeSet::new());
        let counts_commits = Behaviour::of(self.provenance.revision()).has(Legacy::StudiesCountCommits);
        let (mut growths, mut work) = (Vec::new(), Vec::new());
        let mut draws_hardware = false;
        let mut combinations = Vec::new();
        let mut of_plans: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
        let mut has_personal_models = false;
        for combination in 0..self.runs / each {
            let cell = self.cell(combination * each);
            let mut written = self.unpinned(&cell)?;
            let (identity, mut own) = (identity(&written, &mut contents), Hasher::default());
            self.hash(&mut hasher, combination, &identity);
            own.scenario(&identity.to_string());
            if let Some(hosts) = &self.variant.hosts {
                hasher.text(&json!([hosts, written.file.deploy]).to_string());
                own.text(&json!(written.file.deploy).to_string());
            }
            if written.unpinned_model().is_some() {
                // Mistakes are reported before a download begins.
                self.plan_of(&cell, &written)?;
                models.resolve(&mut written).map_err(|error| self.at(&cell, error))?;
            }
            let plan = self.resolve(&cell, &mut written)?;
            let growth = resolution::percent(&cell, &written, &plan, self.target_accuracy.is_some())
                .filter(|_| !counts_commits);
            if let Some(percent) = growth {
                written.evaluate_by_growth(percent);
            }
            growths.push(growth);
            let (has_target, is_deployed) = (self.target_accuracy.is_some(), self.outline.is_deployed);
            if let Some((why, next_step)) =
                self.outline.rank_by.and_then(|cost| cost.obstacle(&plan, has_target, is_deployed))
            {
                return Err(self.written.source.error(added::RANK_BY, why, "", next_step));
            }
            // Other levels may draw hardware. If none does, the seeds are reported as duplicates.
            for warning in plan.warnings.iter().filter(|warning| !warning.starts_with("`seeds.hardware`")) {
                of_plans.entry(warning.clone()).or_default().insert(combination as usize);
            }
            targets.insert(plan.stop.target_accuracy.map(f64::to_bits));
            timing_only &= plan.timing_only;
            has_personal_models |= plan.extension().is_personal && plan.extension().objective.is_none();
            draws_hardware |= plan.extension().hardware_follows_interleaving;
            let next = known.len() as u32;
            let class = *known.entry(learner_class(&plan, &written)).or_insert(next);
            if class == next && class > 0 && self.trial.is_some() && self.tuned.is_empty() {
                // Trials differ in neither data nor model, and loading these for each would take much of the budget.
                prints.extend(prints.first().cloned());
                seeded.insert(class);
            } else if class == next {
                let learner = self.rows.learner(&written, &plan, self.registry).or_else(|error| {
                    let error = refusal.insert(self.at(&cell, error)).clone();
                    self.former_learner(&written, &plan).ok_or(error)
                })?;
                self.check_keep(learner.as_ref())?;
                memory_bytes = memory::estimate(&plan, learner.as_ref(), self.registry).max(memory_bytes);
                // A learner that loads a module draws its frozen weights from the init seed too.
                let has_module = self.registry.learner_reads_data(plan.learning.learner.as_ref());
                if has_module || learner.capabilities().frozen.is_some_and(|frozen| frozen.is_seeded()) {
                    seeded.insert(class);
                }
                warnings.extend(written.evaluation_warnings(&plan, learner.as_ref()));
                if has_module || plan.learning.init_from.is_some() {
                    // A file that fits only in part must not pass unnoticed.
                    warnings.extend(learner.notes());
                }
                prints.push(fingerprints_with_code(&written, Some(learner.as_ref()), self.registry));
            }
            classes.push(class);
            let defaults = defaults::resolved(&written, &plan, self.registry);
            let mut fingerprints = prints[class as usize].clone();
            // Levels that share a learner may name other components.
            fingerprints.extend(code_fingerprint(&written, self.registry));
            // A default can depend on whether a key is written, which the identity does not show.
            own.text(&json!([growth, defaults]).to_string());
            combinations.push(own.finish().to_string());
            inputs.push(Inputs { fingerprints, defaults });
            work.push(local_work::Work::of(&plan));
            plans.push(duplicates::fingerprint(plan, self.registry));
        }
        warnings
            .extend(of_plans.into_iter().map(|(warning, own)| scope::qualified(warning, &self.axes, &own)));
        warnings.extend(duplicates::warnings(&self.axes, &plans));
        warnings.extend(local_work::warnings(&self.axes, &work));
        let lowest = targets.iter().flatten().map(|bits| f64::from_bits(*bits)).reduce(f64::min);
        if let (Some(own), Some(lowest)) = (self.target_accuracy, lowest)
            && lowest < own
        {
            warnings.insert(format!(
                "`training.target_accuracy: {lowest}` ends runs before the study's target of {own}; leave it out"
            ));
        }
        if self.target_accuracy.is_none() && targets.len() == 1 {
            self.target_accuracy = targets.pop_first().flatten().map(f64::from_bits);
        }
        (self.timing_only, self.models, self.memory_bytes) = (timing_only, models, memory_bytes);
        (self.classes, self.seeded) = (classes, seeded);
        (self.growths, self.combinations) = (growths, combinations);
        self.outline.has_personal_models = has_personal_models;
        self.outline.hardware_follows_interleaving = draws_hardware;
        self.warnings = warnings.into_iter().collect();
        (self.inputs, self.refusal) = (inputs, refusal);
        self.digest = self.digest_of(hasher);
        Ok(())
    }

    /// Adds a scenario to the JSON object that the digest covers. Scenarios hold traces and matrices, so none is kept.
    pub(super) fn hash(&self, hasher: &mut Hasher, combination: u64, identity: &Value) {
        if combination == 0 {
            let seeds = json!([&self.seeds.data.0, &self.seeds.init.0, &self.seeds.interleaving.0]);
            let mut axes = self.axes_json();
            for (index, axis) in self.axes.iter().enumerate() {
                axes[index]["name"] = axis.stored_name(&identity[0]).into();
            }
            // The version stays at that of the first studies, so that an upgrade changes no digest.
            hasher.text(&format!(r#"{{"hcddl":"0.1.0","axes":{axes},"seeds":{seeds},"scenarios":["#));
        } else {
            hasher.text(",");
        }
        hasher.scenario(&identity.to_string());
    }

    pub(super) fn digest_of(&self, mut hasher: Hasher) -> String {
        let (target, keep, timing) = (json!(self.target_accuracy), json!(self.keep), self.timing_only);
        hasher.text(&format!(r#"],"target_accuracy":{target},"keep":{keep},"timing_only":{timing}}}"#));
        if let Some(trial) = self.trial {
            hasher.text(&json!(trial).to_string());
        }
        if self.outline.has_repeats {
            hasher.text(added::REPEATS);
        }
        hasher.finish().to_string()
    }

    fn check_keep(&self, learner: &dyn Learner) -> Result<(), UserError> {
        if !self.keep.contains(&Keep::Predictions) || self.timing_only {
            return Ok(());
        }
        let fail = |message: String| {
            Err(self.written.source.error("keep", message, "classification models", "leave `keep` out"))
        };
        match learner.classes() {
            None => fail("this model predicts no classes".to_owned()),
            Some(classes) if classes > CLASSES_MAX => {
                fail(format!("cannot keep predictions of {classes} classes; the maximum is {CLASSES_MAX}"))
            }
            Some(_) => Ok(()),
        }
    }
}

/// What decides which learner a plan needs, the data seed apart.
fn learner_class(plan: &Plan, written: &Written) -> String {
    let shards: Vec<Option<u32>> = plan.nodes.iter().map(|node| node.shard).collect();
    // Who lies may be drawn anew for each data seed.
    let liars = if plan.learning.poisoned.is_empty() { &[][..] } else { &written.file.attacks };
    format!("{:?} {shards:?} {} {liars:?}", plan.learning, plan.timing_only)
}

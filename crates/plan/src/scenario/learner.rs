//! The learner of a scenario, its errors with file and line.

mod abilities;
mod budget;
mod classes;

use super::Written;
use crate::measure::evaluation::misfit;
use crate::measure::evaluation::{clients_warning, selection_warnings};
use crate::plan::privacy::SiteScores;
use crate::plan::{BestBy, Plan, TierPlan};
use crate::registry::Registry;
use hcddl_domain::Tables;
use hcddl_domain::error::UserError;
use hcddl_learn::data::{DataSet, blank};
use hcddl_learn::engine::Engine;
use hcddl_learn::learners::Setting;
use hcddl_learn::ppo::Ppo;
use hcddl_learn::split::{Holdings, Sources, pipeline};
use hcddl_learn::tables::LearnError;
use hcddl_learn::{DataSource, Learner};
use std::sync::Arc;

impl Written {
    /// Warnings about keys of `evaluation` that this learner's data cannot serve, and about a privacy budget that it outlasts.
    #[doc(hidden)]
    #[must_use]
    pub fn evaluation_warnings(&self, plan: &Plan, learner: &dyn Learner) -> Vec<String> {
        let mut warnings = Vec::from_iter(clients_warning(plan, learner));
        warnings.extend(selection_warnings(plan, learner));
        warnings.extend(budget::early_end(plan, learner));
        let overridden = learner.capabilities().user_code.map_or(&[][..], |code| code.overridden_keys());
        let unsaid = overridden
            .iter()
            .filter(|(key, _)| self.source.has(key) && !plan.warnings.iter().any(|said| said.contains(key)));
        warnings.extend(unsaid.map(|(key, why)| format!("`{key}` has no effect{why}")));
        if self.source.has("evaluation.best") && !learner.has_validation() {
            warnings.push("`evaluation.best` has no effect: the data has no validation split".to_owned());
        }
        warnings
    }

    /// Builds what the plan trains. In a timing-only run the shards are those of the full one, whose sizes decide the
    /// steps of an epoch; where there are more nodes than the data can be dealt to, each is taken to hold an equal
    /// share, so that any number of workers can be studied.
    ///
    /// # Errors
    /// [`UserError`] for options out of bounds, missing or damaged files, too few samples.
    pub fn learner(&self, plan: &Plan, registry: &Registry) -> Result<Arc<dyn Learner>, UserError> {
        let shards: Vec<Option<u32>> = plan.nodes.iter().map(|node| node.shard).collect();
        if let Some(learner) = self.without_data(plan, registry, &shards)? {
            self.check_evaluation(plan, learner.as_ref())?;
            self.check_policies(plan, registry, learner.as_ref())?;
            if plan.learning.learner.is_some() {
                self.check_model(plan, learner.as_ref())?;
            }
            return Ok(learner);
        }
        self.refuse_blank(plan)?;
        let built = match plan.timing_only {
            true => super::timing_only::learner(plan, registry, &shards),
            false => {
                Engine::new_of_run(&plan.learning, &plan.run_start(), plan.seeds, &registry.learn, &shards)
            }
        };
        let learner: Arc<dyn Learner> = Arc::new(built.map_err(|error| self.learn_error(error))?);
        if learner.costs_only() && !plan.timing_only {
            let message = format!("`{}` only simulates cost and cannot be trained", plan.learning.model.name);
            return Err(self.source.error(
                "model",
                message,
                "",
                "add `timing_only: true`, or use `--timing-only`",
            ));
        }
        self.check_model(plan, learner.as_ref())?;
        self.check_evaluation(plan, learner.as_ref())?;
        self.check_policies(plan, registry, learner.as_ref())?;
        Ok(learner)
    }

    fn refuse_blank(&self, plan: &Plan) -> Result<(), UserError> {
        if plan.learning.data.name != blank::NAME || plan.timing_only {
            return Ok(());
        }
        Err(self.source.error(
            "data",
            "`blank` has no values to train on",
            "",
            "add `timing_only: true`, or use `--timing-only`",
        ))
    }

    /// Refuses metrics and baselines that the learner cannot provide.
    fn check_evaluation(&self, plan: &Plan, learner: &dyn Learner) -> Result<(), UserError> {
        for (i, name) in plan.evaluation.metrics.iter().enumerate() {
            if plan.evaluation.detailed.contains(&name.as_str())
                && let Some(message) = misfit(name, learner)
            {
                return Err(self.source.error(&format!("evaluation.metrics.{i}"), message, "", "remove it"));
            }
        }
        for (key, named) in plan.named_metrics() {
            if let Some(message) = super::target::unmeasured(&named.metric, plan, learner) {
                return Err(self.source.error(
                    key,
                    message,
                    "",
                    "name a column of metrics.csv; see `hcddl list metrics`",
                ));
            }
        }
        if plan.privacy().site_scores == SiteScores::Undeclared {
            let message =
                "client-level privacy cannot hide the scores that each site reports of its own test samples";
            let next = "set it to 0 to send exact scores outside the epsilon, or send none with `evaluation.metrics: []`";
            return Err(self.source.error("evaluation.noise_multiplier", message, "", next));
        }
        if plan.learning.learner.is_some() && plan.privacy().site_scores.multiplier().is_some() {
            let message = "the sites of a `learner` cannot add noise to their scores";
            let next = "set it to 0 to send exact scores outside the epsilon, or send none with `evaluation.metrics: []`";
            return Err(self.source.error("evaluation.noise_multiplier", message, "", next));
        }
        if plan.evaluation.baselines && learner.capabilities().scoring.is_none() {
            let message = "baselines need a `model` and a `dataset`";
            return Err(self.source.error("evaluation.baselines", message, "", "remove it"));
        }
        Ok(())
    }

    /// Builds what the plan trains over one source per shard, as [`Engine::from_sources`] takes them.
    ///
    /// # Errors
    /// [`UserError`] when the model does not fit the data or the rest of the scenario.
    #[doc(hidden)]
    pub fn engine_of(
        &self,
        (data, sources): (Arc<DataSet>, Vec<DataSource>),
        plan: &Plan,
        registry: &Registry,
    ) -> Result<Engine, UserError> {
        let shards: Vec<Option<u32>> = plan.nodes.iter().map(|node| node.shard).collect();
        let (learning, tables) = (&plan.learning, &registry.learn);
        let augment = pipeline(&learning.data, &data.shape, tables)
            .map_err(|error| self.source.option_error("data", error))?;
        let sources = Sources { data, sources, augment };
        let engine = Engine::of_run(sources, learning, plan.behaviour(), plan.seeds, tables, &shards)
            .map_err(|error| self.learn_error(error))?;
        self.check_model(plan, &engine)?;
        self.check_evaluation(plan, &engine)?;
        self.check_policies(plan, registry, &engine)?;
        Ok(engine)
    }

    /// Refuses what the rest of the scenario wants of the model and it does not have.
    fn check_model(&self, plan: &Plan, learner: &dyn Learner) -> Result<(), UserError> {
        if plan.stop.target_accuracy.is_some() && learner.score().is_none() {
            let message = "a regression model has no accuracy";
            let next = "use `training.target: {metric: r2, at_least: 0.8}`, or end the run by `rounds` or `max_time`";
            return Err(self.source.error("training.target_accuracy", message, "", next));
        }
        if plan.evaluation.best == BestBy::ValAccuracy && learner.score().is_none() {
            let message = "a regression model has no accuracy";
            return Err(self.source.error("evaluation.best", message, "val_loss", ""));
        }
        if plan.learning.rule.privacy.is_some() && learner.capabilities().private_training.is_none() {
            let message = "this learner does not clip per-sample gradients";
            return Err(self.source.error(
                "training.privacy",
                message,
                "",
                "remove it, or use `model` and `dataset`",
            ));
        }
        self.check_budget(plan, learner)?;
        self.check_class_folders(plan, learner)?;
        let is_private = |tier: &&TierPlan| tier.private.is_some() && !learner.statistics().is_empty();
        match plan.tiers.iter().find(is_private) {
            Some(tier) => {
                let message =
                    "running statistics, such as those of batch normalisation, are averaged without noise";
                let allowed = "a model without them, as with group_norm";
                Err(self.source.error(&format!("tiers.{}.fold", tier.name), message, allowed, ""))
            }
            None => Ok(()),
        }
    }

    /// What the nodes of a plan train that holds no samples: a learner of its own, or policies in an environment; `None` where
    /// there are data. `shards` tells for each node on which part it trains, if on any.
    ///
    /// # Errors
    /// [`UserError`] for options out of bounds and a model that does not fit.
    pub fn without_data(
        &self,
        plan: &Plan,
        registry: &Registry,
        shards: &[Option<u32>],
    ) -> Result<Option<Arc<dyn Learner>>, UserError> {
        let (learning, seeds) = (&plan.learning, plan.seeds);
        if plan.flower().is_some() {
            let next = "use the `hcddl` command of the Python package, with the extra `flower`";
            let app = registry.host.as_ref().and_then(|host| host.flower_app(plan));
            let app =
                app.ok_or_else(|| self.source.error("flower", "a Flower app needs Python", "", next))?;
            return app.map(Some).map_err(|message| self.source.error("flower", message, "", ""));
        }
        if let Some(choice) = &learning.learner {
            let table: &dyn Tables = registry;
            let row = table.of::<dyn Learner>().get(&choice.name);
            let built =
                row.and_then(|row| (row.build)(choice, registry, &Setting { plan: learning, seeds, shards }));
            let learner = built.map_err(|error| self.source.option_error("learner", error))?;
            if let Some(code) = learner.capabilities().user_code {
                code.follow(plan.behaviour());
            }
            return Ok(Some(learner));
        }
        let Some(environment) = &learning.environment else { return Ok(None) };
        let ppo = Ppo::new(environment, learning, seeds, &registry.learn, shards);
        Ok(Some(Arc::new(ppo.map_err(|error| self.learn_error(error))?)))
    }

    /// Reads the data of a plan and deals them out, without a model.
    ///
    /// # Errors
    /// As [`Written::learner`], and where an environment takes the place of data.
    pub fn holdings(&self, plan: &Plan, registry: &Registry) -> Result<Holdings, UserError> {
        let learning = &plan.learning;
        for (key, there) in
            [("environment", learning.environment.is_some()), ("learner", learning.learner.is_some())]
        {
            if there {
                let message = format!("the nodes of this scenario learn from its `{key}` and hold no data");
                return Err(self.source.error(key, message, "", "`hcddl check` shows what they train"));
            }
        }
        self.refuse_blank(plan)?;
        Holdings::of_run(&plan.learning, &plan.run_start(), plan.seeds.data, &registry.learn)
            .map_err(|error| self.learn_error(error))
    }

    pub fn learn_error(&self, error: LearnError) -> UserError {
        let section = error.key.split('.').next().unwrap_or_default();
        let path = match section {
            // The default has no options, so there are too many nodes.
            "partition" if !self.source.has("partition") => "topology".to_owned(),
            "model" | "data" | "sites" | "partition" | "environment" | "attacks" => error.key,
            _ => format!("training.{}", error.key),
        };
        self.source.option_error(&path, error.error)
    }
}

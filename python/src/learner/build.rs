//! Builds a learner from a Python object, and refuses the settings that it cannot follow.

use super::{InPython, Shard, datasets};
use crate::failure::Failure;
use crate::{cost, rows};
use hcddl::domain::{Choice, OptionError, Tables};
use hcddl::learn::learners::Setting;
use hcddl::learn::local::Statistic;
use hcddl::learn::plan::LearningPlan;
use hcddl::learn::{Cost, Learner, Operations};
use pyo3::prelude::*;
use std::sync::{Arc, OnceLock};

/// Makes a learner of a class that derives from `hcddl.Learner`.
pub fn build(
    choice: &Choice,
    tables: &dyn Tables,
    setting: &Setting<'_>,
) -> Result<Arc<dyn Learner>, OptionError> {
    let object = rows::make("learners", choice)?;
    let learner = crate::thread::attach(|py| {
        read(object.bind(py), &choice.name, tables, setting).map_err(|error| {
            let message =
                format!("the learner `{}` failed to initialise: {}", choice.name, rows::told(py, &error));
            if !rows::reads_data(&choice.name) {
                return OptionError::new("", message, "a class that derives from `hcddl.Learner`");
            }
            // The user's model and loss have run, so the traceback matters.
            let doing = || format!("the learner `{}` was initialised", choice.name);
            Failure::here().call(doing, |_| Err::<(), _>(error));
            OptionError::new("", message, "")
        })
    })?;
    check(&learner, setting.plan)?;
    Ok(Arc::new(learner))
}

fn read(
    object: &Bound<'_, PyAny>,
    name: &str,
    tables: &dyn Tables,
    setting: &Setting<'_>,
) -> PyResult<InPython> {
    let shards = setting.shards.iter().flatten().max().map_or(0, |most| *most + 1);
    let (plan, reads_data) = (setting.plan, rows::reads_data(name));
    if reads_data {
        datasets::configure(object, tables, setting, shards)?;
    }
    object.call_method1("begin", (shards, setting.seeds.data))?;
    let arguments = (object, name, plan.init_from.is_some() && !reads_data);
    let adapter = object.py().import("hcddl._learner")?.call_method1("Adapter", arguments)?;
    let tensors: Vec<(String, Vec<usize>)> = adapter.getattr("tensors")?.extract()?;
    rows::distinct(tensors.iter().map(|(name, _)| name.as_str()))?;
    let params = tensors.iter().map(|(_, shape)| shape.iter().product::<usize>()).sum();
    let averaged: Vec<(usize, usize)> = adapter.getattr("averaged")?.extract()?;
    let batch = object.getattr("batch")?.extract::<usize>()?.max(1);
    let size = |shard: u32| {
        let samples: usize = object.call_method1("samples", (shard,))?.extract()?;
        let (batch, epoch) = match reads_data {
            true => object.call_method1("_batching", (shard,))?.extract()?,
            false => (batch, samples.div_ceil(batch)),
        };
        Ok(Shard { samples, batch, epoch: epoch.max(1) as u64 })
    };
    Ok(InPython {
        name: name.to_owned(),
        failure: Failure::here(),
        gradients: object.hasattr("gradient")?,
        rule: plan.rule.clone(),
        seed: setting.seeds.data,
        shards: setting.shards.to_vec(),
        sizes: (0..shards).map(size).collect::<PyResult<_>>()?,
        reports_sizes: object.hasattr("_reports_sizes")?,
        equal_sizes_reason: OnceLock::new(),
        first_size: OnceLock::new(),
        tensors,
        statistics: averaged
            .into_iter()
            .map(|(start, end)| Statistic { range: start..end, momentum: 1.0 })
            .collect(),
        cost: Cost {
            forward_flops: object.getattr("flops")?.extract()?,
            activation_bytes: 0.0,
            params,
            batch,
        },
        operations: Operations {
            step: cost::operations(&adapter.getattr("kernels")?)?,
            job: Vec::new(),
            working_set: adapter.getattr("working_set")?.extract()?,
        },
        has_accuracy: adapter.getattr("has_accuracy")?.extract()?,
        has_validation: adapter.getattr("has_validation")?.extract()?,
        has_slow_jobs: adapter.getattr("is_parallel")?.extract()?,
        counts_work: adapter.getattr("counts_work")?.extract()?,
        if_uncounted: adapter.getattr("if_uncounted")?.extract()?,
        scored: adapter.getattr("scored")?.extract()?,
        notes: adapter.getattr("notes")?.extract()?,
        fingerprint: adapter.getattr("fingerprint")?.extract()?,
        frozen_checksum: adapter.getattr("frozen_checksum")?.extract()?,
        reported: adapter.getattr("reported")?.extract()?,
        overridden_keys: adapter.getattr("overridden_keys")?.extract()?,
        serves_one_run: adapter.getattr("serves_one_run")?.extract()?,
        adapter: adapter.unbind(),
    })
}

fn check(learner: &InPython, plan: &LearningPlan) -> Result<(), OptionError> {
    let refuse = |problem: &str, allowed: &str, hint: &str| {
        let message = format!("`{}` {problem}", learner.name);
        Err(OptionError { hint: hint.to_owned(), ..OptionError::new("", message, allowed) })
    };
    let with_gradient = "a learner with a method `gradient`";
    let other_policy = "choose a policy that takes models, as fedavg, fedasync or fedbuff do";
    if plan.gradients && !learner.gradients {
        return refuse(
            "runs its own training loop, but this policy needs plain gradients",
            with_gradient,
            other_policy,
        );
    }
    if plan.gradients && !learner.statistics.is_empty() {
        return refuse(
            "has changing buffers or payloads, which plain gradients cannot carry",
            "",
            other_policy,
        );
    }
    let unused = [("proximal", plan.rule.proximal > 0.0), ("clip_norm", plan.rule.clip_norm.is_some())];
    if let Some((key, _)) = unused.into_iter().find(|(_, written)| *written && !learner.gradients) {
        let problem = format!("runs its own training loop, so `training.{key}` does not apply");
        return refuse(&problem, with_gradient, "leave it out, or do the same in `train`");
    }
    Ok(())
}

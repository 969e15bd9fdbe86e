//! Learners in Python: whatever trains, in place of a model and data.
//!
//! One that has a method `gradient` is asked for the gradient of one batch after another, and the steps are made here: every
//! policy works with it. One that has `train` makes its steps itself, as clients of other systems do; it sends models.

use crate::failure::Failure;
use crate::fold::write;
use crate::rows;
use hcddl::domain::{Choice, NodeId, OptionError, Params, Stream, Tables};
use hcddl::learn::capability::{Capabilities, ReportedSizes};
use hcddl::learn::kernels::Isa;
use hcddl::learn::learners::Setting;
use hcddl::learn::local::{Buffers, LocalRule, NotFinite, Site, StepLoss, run, skipped};
use hcddl::learn::{Cost, EvalPart, GoOn, Learner, Split, Train, Trained};
use hcddl::node::work::UpdateKind;
use numpy::PyArray1;
use pyo3::exceptions::PyValueError;
use pyo3::intern;
use pyo3::prelude::*;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
struct InPython {
    name: String,
    object: Py<PyAny>,
    failure: Arc<Failure>,
    /// Whether it takes gradients and leaves the steps to us.
    gradients: bool,
    rule: LocalRule,
    seed: u64,
    shards: Vec<Option<u32>>,
    /// Training samples and batches in an epoch of each shard.
    sizes: Vec<(usize, u64)>,
    /// Whether `train` returns the size of the shard, and `sizes` are placeholders.
    reports_sizes: bool,
    /// Why reported sizes must all be equal, if they must.
    equal_sizes_reason: OnceLock<&'static str>,
    first_size: OnceLock<u64>,
    tensors: Vec<(String, Vec<usize>)>,
    cost: Cost,
    /// What the mean of the second number of an evaluation is called.
    score: &'static str,
}

/// Makes a learner of a class that derives from `hcddl.Learner`.
pub fn build(
    choice: &Choice,
    _: &dyn Tables,
    setting: &Setting<'_>,
) -> Result<Arc<dyn Learner>, OptionError> {
    let shards = setting.shards.iter().flatten().max().map_or(0, |most| *most + 1);
    let object = rows::make("learners", choice)?;
    let read = |object: &Bound<'_, PyAny>| -> PyResult<InPython> {
        object.call_method1("begin", (shards, setting.seeds.data))?;
        let tensors: Vec<(String, Vec<usize>)> = object.getattr("tensors")?.extract()?;
        rows::distinct(tensors.iter().map(|(name, _)| name.as_str()))?;
        let params = tensors.iter().map(|(_, shape)| shape.iter().product::<usize>()).sum();
        let sizes = (0..shards).map(|shard| object.call_method1("samples", (shard,))?.extract());
        let sizes: Vec<usize> = sizes.collect::<PyResult<_>>()?;
        let batch: usize = object.getattr("batch")?.extract()?;
        Ok(InPython {
            name: choice.name.clone(),
            object: object.clone().unbind(),
            failure: Failure::here(),
            gradients: object.hasattr("gradient")?,
            rule: setting.plan.rule.clone(),
            seed: setting.seeds.data,
            shards: setting.shards.to_vec(),
            sizes: sizes.into_iter().map(|size| (size, size.div_ceil(batch.max(1)).max(1) as u64)).collect(),
            reports_sizes: object.hasattr("_reports_sizes")?,
            equal_sizes_reason: OnceLock::new(),
            first_size: OnceLock::new(),
            tensors,
            cost: Cost {
                forward_flops: object.getattr("flops")?.extract()?,
                activation_bytes: 0.0,
                params,
                batch: batch.max(1),
            },
            score: "accuracy",
        })
    };
    let learner = Python::attach(|py| read(object.bind(py)).map_err(|error| rows::told(py, &error)));
    let learner = learner.map_err(|problem| {
        let message = format!("the learner `{}` failed to initialise: {problem}", choice.name);
        OptionError::new("", message, "a class that derives from `hcddl.Learner`")
    })?;
    if setting.plan.gradients && !learner.gradients {
        let message =
            format!("`{}` runs its own training loop, but this policy needs plain gradients", choice.name);
        let hint = "choose a policy that takes models, as fedavg, fedasync or fedbuff do".to_owned();
        return Err(OptionError {
            hint,
            ..OptionError::new("", message, "a learner with a method `gradient`")
        });
    }
    let rule = &learner.rule;
    let unused = [("proximal", rule.proximal > 0.0), ("clip_norm", rule.clip_norm.is_some())];
    if let Some((key, _)) = unused.into_iter().find(|(_, written)| *written && !learner.gradients) {
        let message =
            format!("`{}` runs its own training loop, so `training.{key}` does not apply", choice.name);
        let hint = "leave it out, or do the same in `train`".to_owned();
        return Err(OptionError {
            hint,
            ..OptionError::new("", message, "a learner with a method `gradient`")
        });
    }
    Ok(Arc::new(learner))
}

impl InPython {
    fn shard(&self, node: NodeId) -> Option<u32> {
        self.shards.get(node.index()).copied().flatten()
    }

    fn size(&self, node: NodeId) -> (usize, u64) {
        self.shard(node).map_or((0, 1), |shard| self.sizes[shard as usize])
    }

    /// Gradients from Python, steps from here.
    fn steps(&self, shard: u32, epoch: u64, job: &Train, go_on: GoOn<'_>) -> Result<Trained, String> {
        let site =
            Site { isa: Isa::best(), params_len: self.params_len(), statistics: &[], epoch, threads: 1 };
        run(site, job, &self.rule, &mut Buffers::default(), go_on, |at, cursor, out| {
            let doing = || {
                format!("the learner `{}` took the gradient of batch {cursor} of shard {shard}", self.name)
            };
            let key = Stream::new(self.seed, "batch", u64::from(shard), cursor).word();
            let taken = self.failure.call(doing, |py| {
                let arguments = (shard, cursor, PyArray1::from_slice(py, at), key);
                let answer = self.object.bind(py).call_method1(intern!(py, "gradient"), arguments)?;
                let (gradient, loss, samples): (Bound<'_, PyAny>, f64, u64) = answer.extract()?;
                write(&gradient, out, "a gradient")?;
                Ok(StepLoss { loss, samples, empty: samples == 0 })
            });
            taken.ok_or_else(|| self.failed())
        })
    }

    /// Steps from Python.
    fn whole(&self, shard: u32, job: &Train) -> Result<Trained, String> {
        if job.terms.is_some() || !job.around.beside.is_empty() || !job.around.kept.is_empty() {
            return Err(format!(
                "`{}` runs its own training loop, but this policy corrects each step: it needs a learner \
                 with a method `gradient`",
                self.name
            ));
        }
        let Some(model) = job.model.values() else {
            return Err("there is no model in a timing-only run".to_owned());
        };
        let doing =
            || format!("the learner `{}` trained on shard {shard}, version {}", self.name, job.version);
        let key = Stream::new(self.seed, "batch", u64::from(shard), job.cursor).word();
        let trained = self.failure.call(doing, |py| {
            let arguments = (shard, job.version, PyArray1::from_slice(py, model), job.steps, key);
            let answer = self.object.bind(py).call_method1(intern!(py, "train"), arguments)?;
            let (values, loss, samples): (Bound<'_, PyAny>, f32, u64) = answer.extract()?;
            self.check_size(samples).map_err(PyValueError::new_err)?;
            let mut tensor = vec![0.0; model.len()];
            write(&values, &mut tensor, "a trained model")?;
            if job.output == UpdateKind::Delta {
                tensor.iter_mut().zip(model).for_each(|(value, before)| *value -= before);
            }
            Ok(Trained { loss, ..Trained::new(Params::new(tensor), job.steps, samples) })
        });
        let trained = trained.ok_or_else(|| self.failed())?;
        // Clients of other systems need not know their loss.
        let values = trained.tensor.values().unwrap_or(&[]);
        if values.iter().all(|value| value.is_finite()) {
            return Ok(trained);
        }
        if self.rule.not_finite == NotFinite::Skip {
            return Ok(skipped(job, model, job.steps, trained.samples));
        }
        Err(format!(
            "`train` returned a model with values that are not finite (the loss is {}); \
             `training.not_finite: skip` skips such updates",
            trained.loss
        ))
    }

    /// Refuses unequal sizes if the run relies on the equal placeholders.
    fn check_size(&self, size: u64) -> Result<(), String> {
        let Some(reason) = self.equal_sizes_reason.get().filter(|_| size > 0) else { return Ok(()) };
        let first = *self.first_size.get_or_init(|| size);
        if size == first {
            return Ok(());
        }
        Err(format!("clients report {} and {} examples, but {reason}", first.min(size), first.max(size)))
    }

    fn failed(&self) -> String {
        format!("the learner `{}` has failed", self.name)
    }
}

impl Learner for InPython {
    fn params_len(&self) -> usize {
        self.cost.params
    }

    fn init(&self, seed: u64) -> Vec<f32> {
        let mut first = vec![0.0; self.params_len()];
        let doing = || format!("the learner `{}` created its initial model", self.name);
        self.failure.call(doing, |py| {
            let values = self.object.bind(py).call_method1(intern!(py, "first"), (seed,))?;
            write(&values, &mut first, "the first model")
        });
        first
    }

    fn train(&self, node: NodeId, job: &Train) -> Result<Trained, String> {
        self.train_while(node, job, &|| true)
    }

    fn train_while(&self, node: NodeId, job: &Train, go_on: GoOn<'_>) -> Result<Trained, String> {
        let shard = self.shard(node).ok_or_else(|| format!("{node} trains nothing"))?;
        match self.gradients {
            true => self.steps(shard, self.batches_per_epoch(node), job, go_on),
            false => self.whole(shard, job),
        }
    }

    fn evaluate(&self, model: &[f32], split: Split, _: usize) -> EvalPart {
        let shard = match split {
            Split::Shard(node) => self.shard(node),
            Split::Test | Split::Validation => None,
        };
        let doing = || format!("the learner `{}` evaluated a model", self.name);
        let judged = self.failure.call(doing, |py| {
            let arguments = (PyArray1::from_slice(py, model), shard);
            self.object
                .bind(py)
                .call_method1(intern!(py, "evaluate"), arguments)?
                .extract::<(f64, f64, u64)>()
        });
        let (loss, score, count) = judged.unwrap_or_default();
        EvalPart { loss_sum: loss * count as f64, correct: score * count as f64, count }
    }

    fn eval_parts(&self, _: Split) -> usize {
        1
    }

    fn score(&self) -> Option<&'static str> {
        Some(self.score)
    }

    fn shard_len(&self, node: NodeId) -> usize {
        self.size(node).0
    }

    fn capabilities(&self) -> Capabilities<'_> {
        let mut capabilities = Capabilities::default();
        if self.reports_sizes {
            capabilities.reported_sizes = Some(self);
        }
        capabilities
    }

    fn batches_per_epoch(&self, node: NodeId) -> u64 {
        self.size(node).1
    }

    fn cost(&self) -> Cost {
        self.cost
    }

    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        self.tensors.clone()
    }
}

impl ReportedSizes for InPython {
    fn need_in_advance(&self, reason: &'static str) {
        self.equal_sizes_reason.get_or_init(|| reason);
    }
}

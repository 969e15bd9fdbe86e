//! Learners in Python: whatever trains, in place of a model and data.
//!
//! One that has a method `gradient` is asked for the gradient of one batch after another, and the steps are made here: every
//! policy works with it. One that has `train` makes its steps itself, as clients of other systems do; it sends models.

mod build;
mod counted;
mod datasets;
mod private;
mod scoring;
mod user_code;

pub use build::build;

use crate::failure::Failure;
use crate::fold::write;
use crate::{cost, state};
use hcddl::domain::digest::{Digest, of_bytes};
use hcddl::domain::noise::NoiseSource;
use hcddl::domain::operation::{Kind, Operation};
use hcddl::domain::work::DIVERGED;
use hcddl::domain::{NodeId, Params, Stream};
use hcddl::learn::capability::{Capabilities, DataFingerprint, ReportedSizes};
use hcddl::learn::kernels::Isa;
use hcddl::learn::local::{Buffers, LocalRule, NotFinite, Site, Statistic, StepLoss, run, skipped};
use hcddl::learn::privacy::Noise;
use hcddl::learn::tally::Statistics;
use hcddl::learn::{Cost, EvalPart, GoOn, Learner, Operations, Split, Train, Trained, optimizer};
use hcddl::node::work::UpdateKind;
use numpy::PyArray1;
use pyo3::exceptions::PyValueError;
use pyo3::intern;
use pyo3::prelude::*;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

#[derive(Clone, Copy, Debug)]
struct Shard {
    samples: usize,
    batch: usize,
    /// Batches in an epoch.
    epoch: u64,
}

#[derive(Debug)]
struct InPython {
    name: String,
    /// A `hcddl._learner.Adapter` around the user's object.
    adapter: Py<PyAny>,
    failure: Arc<Failure>,
    /// Whether it takes gradients and leaves the steps to us.
    gradients: bool,
    rule: LocalRule,
    seed: u64,
    shards: Vec<Option<u32>>,
    sizes: Vec<Shard>,
    /// Whether `train` returns the size of the shard, and `sizes` are placeholders.
    reports_sizes: bool,
    /// Why reported sizes must all be equal, if they must.
    equal_sizes_reason: OnceLock<&'static str>,
    first_size: OnceLock<u64>,
    tensors: Vec<(String, Vec<usize>)>,
    cost: Cost,
    statistics: Vec<Statistic>,
    /// The forward and backward pass over `cost.batch` samples, if it was counted.
    operations: Operations,
    has_accuracy: bool,
    has_validation: bool,
    has_slow_jobs: bool,
    /// Whether its jobs may do other work than `operations` says.
    counts_work: bool,
    if_uncounted: Option<String>,
    scored: Option<scoring::Scored>,
    notes: Vec<String>,
    fingerprint: Option<String>,
    frozen_checksum: Option<u32>,
    /// The names of the numbers that its training loop returns.
    reported: Vec<String>,
    overridden_keys: Vec<(String, String)>,
    serves_one_run: bool,
}

impl InPython {
    fn shard(&self, node: NodeId) -> Option<u32> {
        self.shards.get(node.index()).copied().flatten()
    }

    fn size(&self, node: NodeId) -> Shard {
        self.shard(node).map_or(Shard { samples: 0, batch: self.cost.batch, epoch: 1 }, |shard| {
            self.sizes[shard as usize]
        })
    }

    fn fit(&self, node: NodeId, job: &Train, go_on: GoOn<'_>, noise: &Noise) -> Result<Trained, String> {
        let shard = self.shard(node).ok_or_else(|| format!("{node} trains nothing"))?;
        self.fit_shard(shard, job, go_on, noise)
    }

    fn fit_shard(&self, shard: u32, job: &Train, go_on: GoOn<'_>, noise: &Noise) -> Result<Trained, String> {
        let mut job = job.clone();
        let before = state::detach(&mut job.opt);
        let doing = || format!("the learner `{}` kept the state of shard {shard}", self.name);
        let running = self.failure.call(doing, |py| {
            let encoded =
                before.as_ref().and_then(Params::values).map(|values| PyArray1::from_slice(py, values));
            self.adapter.call_method1(
                py,
                intern!(py, "start"),
                (shard, job.version, job.cursor, encoded, noise.source.is_secret()),
            )
        });
        let running = running.ok_or_else(|| self.failed())?;
        let mut trained = match self.gradients {
            true => self.steps(&running, shard, &job, go_on, noise)?,
            false => self.whole(&running, shard, &job, &noise.source)?,
        };
        let after = self.failure.call(doing, |py| {
            if self.counts_work {
                self.add_work(&running.bind(py).call_method0(intern!(py, "work"))?)?;
            }
            state::from_python(&running.into_bound(py).call_method0(intern!(py, "finish"))?)
        });
        let after = after.ok_or_else(|| self.failed())?;
        if let Some(kept) = if trained.skipped.is_some() { before } else { after } {
            state::attach(&mut trained.opt, kept);
        }
        Ok(trained)
    }

    /// Gradients from Python, steps from here.
    fn steps(
        &self,
        running: &Py<PyAny>,
        shard: u32,
        job: &Train,
        go_on: GoOn<'_>,
        noise: &Noise,
    ) -> Result<Trained, String> {
        let of_all = || self.sizes.iter().map(|size| size.epoch).sum();
        let (epoch, statistics) =
            (self.sizes.get(shard as usize).map_or_else(of_all, |size| size.epoch), &self.statistics);
        let site = Site { isa: Isa::best(), params_len: self.params_len(), statistics, epoch, threads: 1 };
        run(site, job, &self.rule, &mut Buffers::default(), go_on, |at, cursor, out| {
            let doing = || {
                format!("the learner `{}` took the gradient of batch {cursor} of shard {shard}", self.name)
            };
            let key = noise.source.fresh(Stream::new(self.seed, "batch", u64::from(shard), cursor)).word();
            if let Some(privacy) = self.rule.privacy {
                let step = private::Step {
                    privacy: noise.settings(privacy),
                    noise: &noise.source,
                    shard,
                    cursor,
                    key,
                };
                return self
                    .failure
                    .call(doing, |py| step.gradient(self, running.bind(py), at, out))
                    .ok_or_else(|| self.failed());
            }
            let taken = self.failure.call(doing, |py| {
                let arguments = (cursor, PyArray1::from_slice(py, at), key);
                let answer = running.bind(py).call_method1(intern!(py, "gradient"), arguments)?;
                let (gradient, loss, samples): (Bound<'_, PyAny>, f64, u64) = answer.extract()?;
                write(&gradient, out, "a gradient")?;
                Ok(StepLoss { loss, samples, empty: samples == 0 })
            });
            taken.ok_or_else(|| self.failed())
        })
    }

    /// Steps from Python.
    fn whole(
        &self,
        running: &Py<PyAny>,
        shard: u32,
        job: &Train,
        noise: &NoiseSource,
    ) -> Result<Trained, String> {
        if job.terms.is_some() || job.output == UpdateKind::Gradient {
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
        let key = noise.fresh(Stream::new(self.seed, "batch", u64::from(shard), job.cursor)).word();
        let trained = self.failure.call(doing, |py| {
            let arguments = (PyArray1::from_slice(py, model), job.steps, key, user_code::is_abandoned(py)?);
            let answer = running.bind(py).call_method1(intern!(py, "train"), arguments)?;
            let (values, loss, samples): (Bound<'_, PyAny>, f32, u64) = answer.extract()?;
            self.check_size(samples).map_err(PyValueError::new_err)?;
            let mut tensor = vec![0.0; model.len()];
            write(&values, &mut tensor, "a trained model")?;
            if job.output == UpdateKind::Delta {
                // Statistics stay values, which servers average.
                let mut base = model.to_vec();
                self.statistics.iter().for_each(|statistic| base[statistic.range.clone()].fill(0.0));
                tensor.iter_mut().zip(base).for_each(|(value, before)| *value -= before);
            }
            let counted: Option<u64> = running.bind(py).call_method0(intern!(py, "steps"))?.extract()?;
            Ok(Trained { loss, ..Trained::new(Params::new(tensor), counted.unwrap_or(job.steps), samples) })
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
             {DIVERGED} skips such updates",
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

    /// What a job does once: it copies the model and computes its change.
    fn job_operations(&self) -> Vec<Operation> {
        [Kind::Copy, Kind::Add, Kind::Sum].map(|kind| Operation::new(kind, [self.params_len()], 1)).to_vec()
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
            let values = self.adapter.bind(py).call_method1(intern!(py, "first"), (seed,))?;
            write(&values, &mut first, "the first model")
        });
        first
    }

    fn offer_threads(&self, threads: usize) {
        let doing = || format!("the learner `{}` was initialised", self.name);
        self.failure
            .call(doing, |py| self.adapter.call_method1(py, "begin_simulation", (threads,)).map(drop));
    }

    fn train(&self, node: NodeId, job: &Train) -> Result<Trained, String> {
        self.train_while(node, job, &|| true)
    }

    fn train_while(&self, node: NodeId, job: &Train, go_on: GoOn<'_>) -> Result<Trained, String> {
        self.fit(node, job, go_on, &Noise::default())
    }

    fn evaluate(&self, model: &[f32], split: Split, _: usize) -> EvalPart {
        self.tally_of(model, split, split == Split::Validation, Statistics::default()).sums()
    }

    fn eval_parts(&self, _: Split) -> usize {
        1
    }

    fn score(&self) -> Option<&'static str> {
        self.has_accuracy.then_some("accuracy")
    }

    fn has_validation(&self) -> bool {
        self.has_validation
    }

    fn shard_len(&self, node: NodeId) -> usize {
        self.size(node).samples
    }

    fn capabilities(&self) -> Capabilities<'_> {
        let mut capabilities = Capabilities::default();
        if self.reports_sizes {
            capabilities.reported_sizes = Some(self);
        }
        if self.fingerprint.is_some() {
            capabilities.data = Some(self);
        }
        capabilities.private_training = Some(self);
        capabilities.user_code = Some(self);
        capabilities.has_own_loop = !self.gradients;
        capabilities.counted_work = self.counts_work.then_some(self);
        capabilities.scoring = self.scored.is_some().then_some(self);
        capabilities.has_slow_jobs = self.has_slow_jobs;
        capabilities
    }

    fn batches_per_epoch(&self, node: NodeId) -> u64 {
        self.size(node).epoch
    }

    fn cost(&self) -> Cost {
        self.cost
    }

    fn batch_of(&self, node: NodeId) -> usize {
        self.size(node).batch
    }

    fn operations(&self, batch: usize) -> Operations {
        let mut all = self.operations.clone();
        if !all.is_empty() {
            let (factor, params) = (batch as f64 / self.cost.batch as f64, self.params_len());
            all.step.iter_mut().for_each(|operation| *operation = cost::scaled(operation, factor));
            if self.rule.privacy.is_some() {
                all.step.extend(
                    [Kind::Copy, Kind::Sum, Kind::Add].map(|kind| Operation::new(kind, [params], batch)),
                );
            }
            // A training loop of the user's was counted with its optimiser.
            all.step
                .extend(self.gradients.then(|| optimizer::operation(self.rule.optimizer.as_ref(), params)));
            all.job = self.job_operations();
        }
        all
    }

    fn statistics(&self) -> Vec<Range<usize>> {
        self.statistics.iter().map(|statistic| statistic.range.clone()).collect()
    }

    fn notes(&self) -> Vec<String> {
        self.notes.clone()
    }

    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        self.tensors.clone()
    }
}

impl DataFingerprint for InPython {
    fn fingerprint(&self) -> Digest {
        of_bytes(self.fingerprint.as_deref().unwrap_or_default().as_bytes())
    }
}

impl ReportedSizes for InPython {
    fn need_in_advance(&self, reason: &'static str) {
        self.equal_sizes_reason.get_or_init(|| reason);
    }
}

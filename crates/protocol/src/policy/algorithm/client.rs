//! An algorithm's client side. It is a [`LocalMethod`] that runs its whole job, and its state and values are that method's vectors.

use super::{AlgorithmError, Layout, Values, Weights, decode, encode};
use crate::policy::local::change;
use crate::policy::{Local, LocalMethod};
use hcddl_domain::work::{Around, LossTerms, Train, Trained, UpdateKind};
use hcddl_domain::{NodeId, Params, Stream};
use std::sync::Arc;

/// A forward pass is this fraction of a gradient's work.
const FORWARD_PARTS: u64 = 3;

/// What a worker does with a job. One object serves all workers, so their state belongs in [`ClientJob::state`].
pub trait Client: Send + Sync + std::fmt::Debug {
    /// Returns the model that the worker's update leads to.
    ///
    /// # Errors
    /// Any error ends the run.
    fn run(&self, job: &mut ClientJob<'_>) -> Result<Weights, AlgorithmError>;
    /// Whether it takes gradients or adds terms to the loss, which a learner with its own training loop cannot do.
    fn corrects_steps(&self) -> bool {
        true
    }
    /// Whether it sets [`ClientJob::personal`].
    fn is_personal(&self) -> bool {
        false
    }
}

#[derive(Debug)]
struct Method<C>(C);

impl<C: Client> LocalMethod for Method<C> {
    fn client(&self) -> Option<&dyn Client> {
        Some(&self.0)
    }

    fn personal(&self) -> bool {
        self.0.is_personal()
    }

    fn own(&self, _: &[f32], kept: &[&[f32]]) -> Option<Vec<f32>> {
        kept.first().filter(|model| !model.is_empty()).map(|model| model.to_vec())
    }
}

struct Function<F>(F);

impl<F> std::fmt::Debug for Function<F> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(std::any::type_name::<F>())
    }
}

impl<F: Fn(&mut ClientJob<'_>) -> Result<Weights, AlgorithmError> + Send + Sync> Client for Function<F> {
    fn run(&self, job: &mut ClientJob<'_>) -> Result<Weights, AlgorithmError> {
        let model = (self.0)(job)?;
        match job.personal {
            Some(_) => {
                Err(AlgorithmError::Other("a personal model needs a `Client` with `is_personal`".to_owned()))
            }
            None => Ok(model),
        }
    }
}

impl Local {
    /// With this function as [`Client::run`].
    #[must_use]
    pub fn from_fn(
        run: impl Fn(&mut ClientJob<'_>) -> Result<Weights, AlgorithmError> + Send + Sync + 'static,
    ) -> Self {
        Self::of_client(Function(run))
    }

    /// With this client side.
    #[must_use]
    pub fn of_client(client: impl Client + 'static) -> Self {
        Self::of(Method(client))
    }
}

/// How [`ClientJob::train`] differs from plain training. Start from `default()`.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Training {
    /// Default: the server's model.
    pub start: Option<Weights>,
    /// Default: the job's.
    pub steps: Option<u64>,
    /// Adds `prox / 2 * |x - centre|^2` to the loss.
    pub prox: f32,
    /// Default: the server's model.
    pub centre: Option<Weights>,
    /// Is added to every gradient.
    pub shift: Option<Weights>,
    /// A factor on the learning rate.
    pub lr_scale: Option<f32>,
}

impl Training {
    /// Sets [`Training::shift`].
    #[must_use]
    pub fn with_shift(self, shift: &Weights) -> Self {
        Self { shift: Some(shift.clone()), ..self }
    }

    /// Sets [`Training::prox`].
    #[must_use]
    pub fn with_prox(self, prox: f32) -> Self {
        Self { prox, ..self }
    }
}

/// The mean loss of a model, if it can be had without gradients.
type Loss<'a> = &'a dyn Fn(&[f32]) -> Option<f64>;

/// What the runtime lends to a job.
#[doc(hidden)]
pub struct Site<'a> {
    pub node: NodeId,
    pub layout: &'a Arc<Layout>,
    pub dataset_size: u64,
    pub epoch: u64,
    pub lr: f32,
    pub seed: u64,
    pub train: &'a dyn Fn(&Train) -> Result<Trained, String>,
    pub loss: Loss<'a>,
}

/// One job of one worker.
pub struct ClientJob<'a> {
    /// The worker, as its server's policy names it.
    pub child: NodeId,
    /// The server's model.
    pub model: Weights,
    /// Its version.
    pub version: u64,
    /// The values beside it.
    pub extra: Values,
    /// The steps that the job is to take.
    pub steps: u64,
    /// The worker's training samples.
    pub dataset_size: u64,
    /// The mean learning rate of the job's steps under the schedule. After [`ClientJob::train`] it includes momentum.
    pub lr: f32,
    /// What the worker keeps from job to job. It is empty at first, and after the worker has restarted.
    pub state: Values,
    /// The values to send beside the update.
    pub report: Values,
    /// The model with which this client is scored, if that is not the server's.
    pub personal: Option<Weights>,
    site: &'a Site<'a>,
    job: &'a Train,
    /// The sum of all steps so far. Its tensor has the latest running statistics.
    done: Trained,
    /// What the learner has ended the job with.
    ended: Option<Result<Trained, String>>,
}

impl ClientJob<'_> {
    /// The model's tensors.
    #[must_use]
    pub fn layout(&self) -> &Arc<Layout> {
        self.site.layout
    }

    /// Random numbers that depend only on the run's seed, the worker and the job.
    #[must_use]
    pub fn stream(&self) -> Stream {
        Stream::new(self.site.seed, "client", u64::from(self.child.0), self.job.cursor)
    }

    /// Whether a call has returned [`AlgorithmError::JobEnded`].
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.ended.is_some()
    }

    /// Takes steps with the scenario's optimiser on the worker's next batches, and returns the model after them.
    ///
    /// # Errors
    /// The job has ended, or weights do not fit the model.
    pub fn train(&mut self, how: &Training) -> Result<Weights, AlgorithmError> {
        let shift = |shift| self.site.layout.join(shift, &Params::absent(0));
        let terms = LossTerms {
            linear: how.shift.as_ref().map(shift).transpose()?,
            pull: how.prox,
            centre: (how.prox != 0.0)
                .then(|| self.flat(how.centre.as_ref().unwrap_or(&self.model)))
                .transpose()?,
            anchor: None,
        };
        let start = self.flat(how.start.as_ref().unwrap_or(&self.model))?;
        let trained = self.run(Train {
            terms: (terms.linear.is_some() || terms.centre.is_some()).then(|| Box::new(terms)),
            lr_scale: how.lr_scale.unwrap_or(1.0) * self.job.lr_scale,
            cursor: self.job.cursor + self.done.steps,
            ..Train::new(start, how.steps.unwrap_or(self.steps), UpdateKind::Model)
        })?;
        if trained.rates > 0.0 {
            self.lr = trained.rates / trained.steps as f32;
        }
        self.count(&trained);
        (self.done.tensor, self.done.opt) = (trained.tensor, trained.opt);
        Ok(self.site.layout.split(&self.done.tensor))
    }

    /// The gradient at a model: of the job's batch with this number from 0, or else of one pass over the worker's samples.
    ///
    /// # Errors
    /// As [`ClientJob::train`].
    pub fn gradient(&mut self, model: &Weights, batch: Option<u64>) -> Result<Weights, AlgorithmError> {
        let (cursor, steps) =
            batch.map_or((0, self.site.epoch), |batch| (self.job.cursor.saturating_add(batch), 1));
        let trained =
            self.run(Train { cursor, ..Train::new(self.flat(model)?, steps, UpdateKind::Gradient) })?;
        // A batch is a step when it is first used, so that the next job goes on behind it.
        if batch.is_some_and(|batch| batch >= self.done.steps) {
            self.count(&trained);
        }
        self.done.tensor = trained.tensor;
        Ok(Weights { statistics: None, ..self.site.layout.split(&self.done.tensor) })
    }

    /// The mean loss of a model on the worker's training samples.
    ///
    /// # Errors
    /// As [`ClientJob::train`].
    pub fn loss(&mut self, model: &Weights) -> Result<f64, AlgorithmError> {
        let (flat, before) = (self.flat(model)?, self.done.forward_passes);
        let loss = match flat.values().and_then(self.site.loss) {
            Some(loss) => loss,
            None => f64::from(self.run(Train::new(flat, self.site.epoch, UpdateKind::Gradient))?.loss),
        };
        self.done.forward_passes = before + self.dataset_size / FORWARD_PARTS;
        Ok(loss)
    }

    fn flat(&self, weights: &Weights) -> Result<Params, AlgorithmError> {
        self.site.layout.join(weights, &self.done.tensor)
    }

    fn run(&mut self, steps: Train) -> Result<Trained, AlgorithmError> {
        let Train { version, round, .. } = *self.job;
        match (self.site.train)(&Train { opt: self.done.opt.clone(), version, round, ..steps }) {
            Ok(trained) if trained.skipped.is_none() && trained.steps > 0 => {
                self.done.forward_passes += trained.forward_passes;
                Ok(trained)
            }
            ended => {
                self.ended = Some(ended);
                Err(AlgorithmError::JobEnded)
            }
        }
    }

    fn count(&mut self, trained: &Trained) {
        let done = &mut self.done;
        let share = trained.steps as f32 / (done.steps + trained.steps) as f32;
        done.loss =
            if done.steps == 0 { trained.loss } else { done.loss + share * (trained.loss - done.loss) };
        done.steps += trained.steps;
        done.samples += trained.samples;
        done.rates += trained.rates;
    }
}

/// Runs a training job through a client. A worker keeps its personal model, and behind it its state.
#[doc(hidden)]
pub fn run_client(client: &dyn Client, job: &Train, site: &Site<'_>) -> Result<Trained, String> {
    let unreadable = || "the values beside the model cannot be read".to_owned();
    let mut running = ClientJob {
        child: site.node,
        model: site.layout.split(&job.model),
        version: job.version,
        extra: decode(&job.around.beside).ok_or_else(unreadable)?,
        steps: job.steps,
        dataset_size: site.dataset_size,
        lr: site.lr,
        state: decode(job.around.kept.get(1..).unwrap_or_default()).ok_or_else(unreadable)?,
        report: Values::new(),
        personal: job
            .around
            .kept
            .first()
            .filter(|model| !model.is_empty())
            .map(|model| site.layout.split(model)),
        site,
        job,
        done: Trained { opt: job.opt.clone(), ..Trained::new(job.model.clone(), 0, 0) },
        ended: None,
    };
    let result = client.run(&mut running);
    let as_update = |end: Params| match (job.output, end.values().zip(job.model.values())) {
        (UpdateKind::Delta, Some((end, start))) => Params::new(change(end, start, &site.layout.statistics)),
        _ => end,
    };
    if let Some(ended) = running.ended {
        let around = Around { kept: job.around.kept.clone(), ..Around::default() };
        return ended.map(|void| Trained {
            tensor: as_update(job.model.clone()),
            around,
            steps: running.done.steps + void.steps,
            ..void
        });
    }
    let failed = |error: AlgorithmError| format!("the policy's client side failed: {error}");
    let end = result.and_then(|end| running.flat(&end)).map_err(failed)?;
    let personal = running.personal.as_ref().map(|model| running.flat(model)).transpose().map_err(failed)?;
    let mut kept = encode(&running.state);
    kept.insert(0, personal.unwrap_or_else(|| Params::new(Vec::new())));
    if running.done.steps == 0 {
        // Otherwise the server would take it for a skipped job.
        (running.done.steps, running.done.samples) = (1, site.dataset_size.div_ceil(site.epoch.max(1)));
    }
    Ok(Trained {
        tensor: as_update(end),
        around: Around { kept, beside: encode(&running.report) },
        ..running.done
    })
}

/// The work of a client's job, as a multiple of so many plain steps.
#[doc(hidden)]
#[must_use]
pub fn work_share(trained: &Trained, steps: f64) -> f64 {
    if trained.samples == 0 || steps == 0.0 {
        return 1.0;
    }
    trained.forward_passes as f64 / trained.samples as f64 * (trained.steps as f64 / steps)
}

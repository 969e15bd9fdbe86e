//! One micro-batch through a model, forward and backward.
//!
//! A model is a chain of stages: the embedding, each layer, the pooling and the head. Each stage has its own candle graph, so
//! it can be recomputed, and is freed as soon as its gradients are out.

use crate::batch::MicroBatch;
use crate::compute::locked;
use crate::cost::Survey;
use crate::graph::{self, Graph, Values};
use crate::ops::LayerCache;
use crate::scope::{Scope, Stage};
use crate::{BatchLoss, Compute, Model, Pooling, Task};
use candle_core::{Context, Result, Tensor};
use hcddl_kernels::elementwise::add_scaled;
use hcddl_kernels::loss::softmax_cross_entropy;
use std::sync::{Arc, Mutex, OnceLock};

pub(crate) struct Pass<'a> {
    pub model: &'a Model,
    pub weights: &'a [f32],
    pub batch: &'a MicroBatch,
    pub compute: Compute,
    pub is_training: bool,
    /// Makes this a dry run, which computes nothing and notes what it would need.
    pub survey: Option<Mutex<Survey>>,
    /// One for each layer during generation.
    pub caches: &'a [LayerCache],
    /// The rotary tables of the layers without and with a sliding window.
    pub angles: [OnceLock<Arc<[f32]>>; 2],
}

/// The ends of a stage's graph.
struct Trace {
    input: Tensor,
    output: Tensor,
    variables: Vec<(String, Tensor)>,
}

/// What the backward pass has of a stage.
enum Kept {
    Graph(Trace),
    Input(usize, Values),
}

impl<'a> Pass<'a> {
    pub fn new(model: &'a Model, weights: &'a [f32], batch: &'a MicroBatch, compute: Compute) -> Self {
        Self {
            model,
            weights,
            batch,
            compute,
            is_training: false,
            survey: None,
            caches: &[],
            angles: Default::default(),
        }
    }

    fn head(&self) -> usize {
        self.model.architecture().sizes().layers + 2
    }

    fn start(&self) -> (usize, Values) {
        let values = self.batch.values.clone().unwrap_or_else(|| Values::new(Vec::new(), &[0]));
        (if self.batch.is_encoded { self.head() } else { 0 }, values)
    }

    fn compute_stage(&self, s: &Scope, x: &Tensor) -> Result<Tensor> {
        let (architecture, options) = (self.model.architecture(), &self.model.options);
        let sizes = architecture.sizes();
        match (s.stage.number, options.task) {
            (0, _) => architecture.embed(s, x),
            (number, _) if number <= sizes.layers => architecture.layer(s, number - 1, x),
            (number, _) if number < self.head() && self.model.pooling == Pooling::Mean => {
                s.mean(&architecture.final_norm(s, x)?)
            }
            (number, _) if number < self.head() => architecture.pool(s, x),
            (_, Task::Classify { classes }) => {
                let (name, has_bias) = self.model.classifier();
                x.apply(&s.pp(name).plain_linear(&[classes, sizes.width], has_bias)?)
            }
            (_, Task::NextToken) => {
                let name = architecture.language_head().context("an encoder has no language head")?;
                let head = s.pp(name).plain_linear(&[sizes.vocabulary, sizes.width], false)?;
                if self.batch.targets.is_empty() {
                    x.apply(&head)
                } else {
                    head.cross_entropy(x, &self.batch.targets)
                }
            }
        }
    }

    fn run_stage(&self, number: usize, input: Values) -> Result<(Values, Trace)> {
        let graph = Graph::new(self.survey.is_none().then_some(self.compute));
        let stage = Stage { pass: self, number, graph, variables: Mutex::default() };
        let input = input.into_tensor();
        let output = self.compute_stage(&Scope::new(&stage), &input)?;
        let values = Values::take(&output)?;
        stage.graph.release_unread()?;
        let variables = std::mem::take(&mut *locked(&stage.variables));
        if let Some(survey) = &self.survey {
            locked(survey).add_stage(&input, &variables, &locked(&stage.graph.record));
        }
        Ok((values, Trace { input, output, variables }))
    }

    fn run_until(&self, end: usize) -> Result<Vec<f32>> {
        let (first, mut values) = self.start();
        for number in first..end {
            values = self.run_stage(number, values)?.0;
        }
        Ok(values.data)
    }

    /// The input of the head.
    pub fn features(&self) -> Result<Vec<f32>> {
        self.run_until(self.head())
    }

    /// Logits, or the losses of a language model whose batch has targets.
    pub fn outputs(&self) -> Result<Vec<f32>> {
        self.run_until(self.head() + 1)
    }

    /// Adds the loss of the outputs to `total`, and replaces them by its gradient times `scale`.
    pub fn score(&self, outputs: &mut [f32], scale: f32, total: &mut BatchLoss) {
        let mut add = |BatchLoss { sum, correct, count }| {
            *total = BatchLoss {
                sum: total.sum + sum,
                correct: total.correct + correct,
                count: total.count + count,
            };
        };
        if let Task::Classify { classes } = self.model.options.task {
            return add(softmax_cross_entropy(
                self.compute.isa,
                outputs,
                &self.batch.targets,
                classes,
                scale,
            ));
        }
        for row in outputs.as_chunks_mut().0 {
            let [loss, correct] = std::mem::replace(row, [scale, 0.0]);
            add(BatchLoss { sum: f64::from(loss), correct: correct as u64, count: 1 });
        }
    }

    /// Adds the loss to `total`, and its gradient times `scale` to `gradient`.
    pub fn train(mut self, scale: f32, total: &mut BatchLoss, gradient: &mut [f32]) -> Result<()> {
        self.is_training = true;
        let ((first, mut values), mut stages) = (self.start(), Vec::new());
        for number in first..=self.head() {
            let input =
                (self.compute.recompute && number < self.head()).then(|| Kept::Input(number, values.clone()));
            let trace;
            (values, trace) = self.run_stage(number, values)?;
            if values.needs_gradient {
                stages.push(input.unwrap_or(Kept::Graph(trace)));
            }
        }
        let mut upstream = values.data;
        self.score(&mut upstream, scale, total);
        for kept in stages.into_iter().rev() {
            let trace = match kept {
                Kept::Graph(trace) => trace,
                Kept::Input(number, input) => self.run_stage(number, input)?.1,
            };
            upstream = self.backward(&trace, upstream, gradient)?;
        }
        Ok(())
    }

    /// Adds a stage's share to `gradient`, and returns the gradient of its input.
    fn backward(&self, trace: &Trace, upstream: Vec<f32>, gradient: &mut [f32]) -> Result<Vec<f32>> {
        let store = graph::backward(&trace.output, upstream)?;
        // An operation that cuts the graph must not pass for a gradient of zero.
        let of = |tensor: &Tensor| Values::take(store.get(tensor).context("a tensor got no gradient")?);
        for (name, variable) in &trace.variables {
            add_scaled(
                self.compute.isa,
                &mut gradient[self.model.ranges[name].clone()],
                1.0,
                &of(variable)?.data,
            );
        }
        Ok(if trace.input.track_op() { of(&trace.input)?.data } else { Vec::new() })
    }
}

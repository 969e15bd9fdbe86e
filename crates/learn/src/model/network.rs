//! A model: a chain of layers over one flat parameter vector, under a loss.

mod pretrained;

use super::pretrained::PretrainedModel;
use super::{DataShape, Init};
use crate::batch::{Batch, Targets};
use crate::frozen::Layout;
use crate::layer::{Backward, Chain, Forward, Infer, Layer, Linear, Pass, Role, Tensor, infer};
use crate::local::Statistic;
use crate::loss::Loss;
use hcddl_domain::operation::{Kind, Operation, Operations};
use hcddl_domain::work::Cost;
use hcddl_kernels::Isa;
use hcddl_kernels::loss::BatchLoss;

/// A model: layers in order, ending in the outputs that its loss compares with the targets.
#[derive(Debug)]
pub struct Network {
    chain: Chain,
    shape: DataShape,
    loss: Loss,
    init: Init,
    statistics: Vec<Statistic>,
    /// The trainable tensors, numbered within the whole model: freezing must not change the initial values of the others.
    drawn: Vec<(Tensor, u64)>,
    frozen_len: usize,
    /// Factors on the gradient of each class's samples; empty for none. Reported losses are not weighted.
    pub(crate) class_weights: Vec<f32>,
    /// If any, probabilities and losses are those of the logits less these.
    pub(crate) class_shifts: Vec<f32>,
    /// So is the gradient, without the weights (A. Menon et al.: Long-tail learning via logit adjustment, 2021).
    pub(crate) adjusts_logits: bool,
    /// It computes in place of the chain, which then only has its sizes.
    pretrained: Option<Box<dyn PretrainedModel>>,
}

/// Memory that a thread reuses from step to step; it grows to what its largest network and batch need.
#[derive(Debug)]
pub struct Workspace {
    /// Instruction set of the kernels.
    pub isa: Isa,
    /// Threads that a step uses, its caller's included (see [`crate::team::Sharing`]); at least 1. No bits depend on it.
    pub threads: usize,
    outputs: Vec<f32>,
    /// Gradient with respect to the outputs.
    delta: Vec<f32>,
    kept: Lines,
    scratch: Lines,
}

impl Default for Workspace {
    fn default() -> Self {
        Self::new(Isa::best())
    }
}

impl Workspace {
    /// An empty one, for steps on one thread.
    #[must_use]
    pub fn new(isa: Isa) -> Self {
        let (outputs, delta, kept, scratch) = Default::default();
        Self { isa, threads: 1, outputs, delta, kept, scratch }
    }
}

/// The first `len` values of a buffer, which is made longer if it must.
fn first(buffer: &mut Vec<f32>, len: usize) -> &mut [f32] {
    if buffer.len() < len {
        buffer.resize(len, 0.0);
    }
    &mut buffer[..len]
}

/// Values that start at a line of the cache: a vector that lies across two takes twice as long to load.
#[derive(Debug, Default)]
struct Lines(Vec<f32>);

impl Lines {
    /// Bytes of a line.
    const BYTES: usize = 64;

    /// As [`first`]. What was written is still there as long as no more values are asked for.
    fn first(&mut self, len: usize) -> &mut [f32] {
        let values = Self::BYTES / size_of::<f32>();
        first(&mut self.0, len + values - 1);
        let start = self.0.as_ptr().align_offset(Self::BYTES).min(values - 1);
        &mut self.0[start..start + len]
    }
}

fn pass(work: &Workspace, batch: &Batch, training: Option<u64>) -> Pass {
    let Workspace { isa, threads, .. } = *work;
    Pass { isa, batch: batch.samples, steps: batch.steps, threads, training }
}

fn statistics(chain: &Chain) -> Vec<Statistic> {
    let mut offset = 0;
    let mut statistics = Vec::new();
    for tensor in chain.tensors() {
        let range = offset..offset + tensor.len();
        offset = range.end;
        if let Role::Statistic { momentum, .. } = tensor.role {
            statistics.push(Statistic { range, momentum });
        }
    }
    statistics
}

impl Network {
    /// The first `at` layers, the others, and the loss.
    ///
    /// # Errors
    /// When either part would have no layer; says how many there are.
    pub fn into_halves(mut self, at: usize) -> Result<(Chain, Chain, Loss), usize> {
        let count = self.layers().count();
        if !(1..count).contains(&at) {
            return Err(count);
        }
        let top = self.chain.split_off(at);
        Ok((self.chain, top, self.loss))
    }

    /// All layers, and the loss.
    #[must_use]
    pub fn into_chain(self) -> (Chain, Loss) {
        (self.chain, self.loss)
    }

    /// The first layer, the others if there are any, and the loss; nothing if the first one is not fully connected.
    #[must_use]
    pub fn into_first(mut self) -> Option<(Linear, Option<Chain>, Loss)> {
        let first = self.layers().next()?.as_linear()?.clone();
        let others = (self.layers().count() > 1).then(|| self.chain.split_off(1));
        Some((first, others, self.loss))
    }

    /// Layers under a loss.
    ///
    /// # Panics
    /// If the layers do not fit the samples.
    #[must_use]
    pub fn new(layers: Vec<Box<dyn Layer>>, shape: DataShape, loss: Loss, init: Init) -> Self {
        let chain = Chain::new(layers);
        assert_eq!(chain.input_len(), shape.row_len(), "a network for other samples");
        assert_eq!(chain.output_len(), shape.output_len(), "a network for other targets");
        let drawn = chain.tensors().into_iter().zip(0..).collect();
        Self {
            statistics: statistics(&chain),
            chain,
            shape,
            loss,
            init,
            drawn,
            frozen_len: 0,
            class_weights: Vec::new(),
            class_shifts: Vec::new(),
            adjusts_logits: false,
            pretrained: None,
        }
    }

    /// Takes the frozen tensors out of its parameters.
    pub(crate) fn freeze(&mut self, mut layout: Layout) {
        self.drawn = layout.keep_trainable(std::mem::take(&mut self.drawn));
        self.frozen_len = layout.frozen().len();
        self.chain.freeze(&mut layout);
        self.statistics = statistics(&self.chain);
    }

    /// Number of parameters.
    #[must_use]
    pub fn params_len(&self) -> usize {
        self.chain.params_len()
    }

    /// What its samples look like.
    #[must_use]
    pub fn shape(&self) -> DataShape {
        self.shape
    }

    /// What it is trained for.
    #[must_use]
    pub fn loss(&self) -> Loss {
        self.loss
    }

    /// The layers in order.
    pub fn layers(&self) -> impl Iterator<Item = &dyn Layer> {
        self.chain.layers()
    }

    /// Where running statistics lie.
    #[must_use]
    pub fn statistics(&self) -> &[Statistic] {
        &self.statistics
    }

    /// The parameter tensors, in flat order.
    #[must_use]
    pub fn parameters(&self) -> Vec<Tensor> {
        self.chain.tensors()
    }

    /// Names and shapes of the parameter tensors, in flat order: `conv1.weight`, `conv1.bias`, ...
    #[must_use]
    pub fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        if let Some(model) = &self.pretrained {
            return model.tensors();
        }
        self.chain.tensors().into_iter().map(|t| (t.name.into_owned(), t.shape)).collect()
    }

    /// Initial parameters from a seed.
    #[must_use]
    pub fn init(&self, seed: u64) -> Vec<f32> {
        if let Some(model) = &self.pretrained {
            return model.init(seed);
        }
        let mut params = Vec::with_capacity(self.params_len());
        for (tensor, index) in &self.drawn {
            self.init.fill(tensor, seed, *index, &mut params);
        }
        let mut start = 0;
        for layer in self.layers() {
            let end = start + layer.tensors().iter().map(Tensor::len).sum::<usize>();
            if let Some(first) = layer.first(seed) {
                params[start..end].copy_from_slice(&first);
            }
            start = end;
        }
        params
    }

    /// Counted cost of a sample of `steps` time steps (1 unless samples are sequences), in batches of this size.
    #[must_use]
    pub fn cost(&self, batch: usize, steps: f64) -> Cost {
        if let Some(model) = &self.pretrained {
            return model.cost(batch, steps.round() as usize);
        }
        let mut pass = Pass { isa: Isa::Portable, batch: 1, steps: 2, threads: 1, training: None };
        let (mut flops, mut values) = (0.0, 0.0);
        for layer in self.layers() {
            // A layer that drops steps makes one row of them for those after it.
            let rows = if pass.steps > 1 { steps } else { 1.0 };
            flops += rows * layer.forward_flops();
            values += rows * layer.moved_values() as f64;
            pass = layer.after(pass);
        }
        Cost { forward_flops: flops, activation_bytes: 4.0 * values, params: self.params_len(), batch }
    }

    /// What the forward and backward pass over a batch do, each sample of so many time steps.
    #[must_use]
    pub fn operations(&self, batch: usize, steps: usize) -> Operations {
        if let Some(model) = &self.pretrained {
            return model.operations(batch, steps);
        }
        let pass = Pass { isa: Isa::Portable, batch, steps: steps.max(1), threads: 1, training: Some(0) };
        let mut step = Vec::new();
        self.chain.operations(pass, true, &mut step);
        let (rows, width) = (self.chain.after(pass).rows(), self.chain.output_len());
        let outputs = |kind, times| Operation::new(kind, [rows * width], times);
        match self.loss {
            Loss::CrossEntropy => {
                step.extend([outputs(Kind::Copy, 1), Operation::new(Kind::Loss, [width, rows], 1)]);
            }
            Loss::Nll => step.push(outputs(Kind::Copy, 1)),
            Loss::MeanSquared => step.push(outputs(Kind::Sum, 1)),
            // Two logarithms of each value take about as long as two exponentials.
            Loss::BinaryCrossEntropy => step.push(outputs(Kind::Sigmoid, 2)),
        }
        let values = 2 * self.params_len()
            + self.frozen_len
            + pass.rows() * self.shape.row_len()
            + self.chain.kept_len(pass)
            + self.chain.scratch_len(pass)
            + 2 * rows * width;
        Operations { step, job: Vec::new(), working_set: 4.0 * values as f64 }
    }

    /// Forward pass and loss of a batch.
    ///
    /// # Panics
    /// If a slice has the wrong length or a label is out of range.
    pub fn evaluate(&self, work: &mut Workspace, params: &[f32], batch: &Batch) -> BatchLoss {
        if let Some(model) = &self.pretrained {
            return self.evaluate_pretrained(model.as_ref(), work, params, batch);
        }
        let pass = pass(work, batch, None);
        self.forward(work, pass, params, batch);
        self.judge(work, pass, batch)
    }

    /// The outputs `[rows, output_len]` for a batch, whose targets are not looked at.
    ///
    /// # Panics
    /// If a slice has the wrong length.
    pub fn predict<'a>(&self, work: &'a mut Workspace, params: &[f32], batch: &Batch) -> &'a [f32] {
        if let Some(model) = &self.pretrained {
            work.outputs = model.logits(work, params, batch);
            return &work.outputs;
        }
        let pass = pass(work, batch, None);
        self.forward(work, pass, params, batch);
        self.outputs(work, self.chain.after(pass).rows())
    }

    /// Loss of a batch and the gradient of its mean, which overwrites `gradient`. `key` names the batch's random
    /// numbers (dropout).
    ///
    /// # Panics
    /// If a slice has the wrong length, a label is out of range or the batch is empty.
    pub fn gradient(
        &self,
        work: &mut Workspace,
        params: &[f32],
        batch: &Batch,
        key: u64,
        gradient: &mut [f32],
    ) -> BatchLoss {
        if let Some(model) = &self.pretrained {
            return model.gradient(work, params, batch, gradient);
        }
        let isa = work.isa;
        self.gradient_under(work, params, batch, key, gradient, |outputs, delta| {
            self.apply_loss(isa, outputs, batch, delta)
        })
    }

    /// As [`Network::gradient`], under a loss of the caller's: it is handed the outputs `[rows, output_len]`, and writes the
    /// gradient of its mean with respect to them.
    ///
    /// # Panics
    /// If a slice has the wrong length or the batch is empty.
    pub fn gradient_under(
        &self,
        work: &mut Workspace,
        params: &[f32],
        batch: &Batch,
        key: u64,
        gradient: &mut [f32],
        loss: impl FnOnce(&[f32], &mut [f32]) -> BatchLoss,
    ) -> BatchLoss {
        self.back(work, params, batch, key, (gradient, None), loss)
    }

    /// As [`Network::gradient`], which also writes how the mean loss changes with each value of the input.
    ///
    /// # Panics
    /// As [`Network::gradient`].
    pub fn slopes(
        &self,
        work: &mut Workspace,
        params: &[f32],
        batch: &Batch,
        key: u64,
        (gradient, of_input): (&mut [f32], &mut [f32]),
    ) -> BatchLoss {
        let isa = work.isa;
        self.back(work, params, batch, key, (gradient, Some(of_input)), |outputs, delta| {
            self.apply_loss(isa, outputs, batch, delta)
        })
    }

    fn back(
        &self,
        work: &mut Workspace,
        params: &[f32],
        batch: &Batch,
        key: u64,
        (gradient, dx): (&mut [f32], Option<&mut [f32]>),
        loss: impl FnOnce(&[f32], &mut [f32]) -> BatchLoss,
    ) -> BatchLoss {
        assert!(self.pretrained.is_none(), "a pretrained model has only the gradient of its own loss");
        assert!(batch.samples > 0, "a gradient needs samples");
        assert_eq!(gradient.len(), self.params_len(), "a gradient is as long as the parameters");
        let pass = pass(work, batch, Some(key));
        self.forward(work, pass, params, batch);
        let outputs = self.chain.output_len() * self.chain.after(pass).rows();
        let loss = loss(&work.outputs[..outputs], first(&mut work.delta, outputs));
        let io = Backward {
            x: &batch.x,
            y: &work.outputs[..outputs],
            dy: &mut work.delta[..outputs],
            dx,
            kept: work.kept.first(self.chain.kept_len(pass)),
            gradient,
            scratch: work.scratch.first(self.chain.scratch_len(pass)),
        };
        self.chain.backward(pass, params, io);
        loss
    }

    /// The outputs `[rows, output_len]` of the last batch that went through a workspace, and their rows.
    #[must_use]
    pub fn outputs<'a>(&self, work: &'a Workspace, rows: usize) -> &'a [f32] {
        if self.is_generative() { &[] } else { &work.outputs[..rows * self.chain.output_len()] }
    }

    /// Runs the layers, which leaves the outputs in `work.outputs`.
    fn forward(&self, work: &mut Workspace, pass: Pass, params: &[f32], batch: &Batch) {
        assert_eq!(params.len(), self.params_len(), "parameters of another model");
        assert_eq!(batch.x.len(), batch.rows() * self.shape.row_len(), "samples of another shape");
        let outputs = self.chain.output_len() * self.chain.after(pass).rows();
        let (x, y) = (&batch.x, first(&mut work.outputs, outputs));
        if pass.training.is_none() {
            let scratch = work.scratch.first(infer::scratch_len(&self.chain, pass));
            return infer::run(&self.chain, pass, params, Infer { x, y, scratch });
        }
        let io = Forward {
            x,
            y,
            kept: work.kept.first(self.chain.kept_len(pass)),
            scratch: work.scratch.first(self.chain.scratch_len(pass)),
        };
        self.chain.forward(pass, params, io);
    }

    /// The loss of the last outputs.
    fn judge(&self, work: &mut Workspace, pass: Pass, batch: &Batch) -> BatchLoss {
        let width = self.chain.output_len();
        let outputs = width * self.chain.after(pass).rows();
        let delta = first(&mut work.delta, outputs);
        self.apply_loss(pass.isa, &work.outputs[..outputs], batch, delta)
    }

    fn apply_loss(&self, isa: Isa, outputs: &[f32], batch: &Batch, delta: &mut [f32]) -> BatchLoss {
        // The built-in loss counts the correct predictions in either case.
        let mut loss = self.loss.apply(isa, outputs, &batch.targets, self.chain.output_len(), delta);
        if let Some(custom) = self.layers().last().and_then(Layer::custom_loss) {
            loss.sum = custom.apply(outputs, &batch.targets, delta) * loss.count as f64;
        } else if !self.class_shifts.is_empty() && self.loss == Loss::CrossEntropy {
            let shifted = Vec::from_iter(
                outputs.iter().zip(self.class_shifts.iter().cycle()).map(|(logit, shift)| logit - shift),
            );
            let mut adjusted = delta.to_vec();
            loss.sum =
                self.loss.apply(isa, &shifted, &batch.targets, self.chain.output_len(), &mut adjusted).sum;
            if self.adjusts_logits {
                delta.copy_from_slice(&adjusted);
                return loss;
            }
        }
        if let (Targets::Classes(classes), [_, ..]) = (&batch.targets, &self.class_weights[..]) {
            for (row, class) in delta.chunks_exact_mut(self.class_weights.len()).zip(classes) {
                row.iter_mut().for_each(|slope| *slope *= self.class_weights[*class as usize]);
            }
        }
        loss
    }
}

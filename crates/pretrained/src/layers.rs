//! The modules and functions that the models are written in.
//!
//! They stand in for candle-nn's own, whose sums depend on the instruction set, whose fused forms have no gradient, and which
//! compute gradients of frozen weights.

use crate::compute::locked;
use crate::graph::Values;
use crate::ops::{
    Activate, AddScaled, Attention, BatchNorm, Convolve, CrossEntropy, Gather, Heads, MatMul, MaxPool, Mean,
    Multiply, RowNorm, Sequence, SwiGlu, Unfold, Windows,
};
use crate::scope::{Scope, Weight};
use candle_core::{D, Result, Tensor};
use candle_nn::{Func, Module, func};
use hcddl_kernels::activation::Activation;
use hcddl_kernels::rowwise::Normalisation;
use hcddl_kernels::{Window, math};
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// A linear layer, with its adapter if it has one.
pub(crate) struct Linear<'a> {
    scope: Scope<'a>,
    weight: Weight,
    outputs: usize,
    is_input_major: bool,
    bias: Option<Tensor>,
    adapter: Option<Box<Adapter<'a>>>,
}

struct Adapter<'a> {
    a: Linear<'a>,
    b: Linear<'a>,
    scale: f32,
}

impl Linear<'_> {
    /// Adds an adapter if the layer is a LoRA target. `inputs` are the dimensions of one output's weights.
    fn adaptable(mut self, inputs: &[usize]) -> Result<Self> {
        let (pass, name) = (self.scope.stage.pass, self.scope.builder.prefix());
        if let Some(lora) = pass.model.options.lora().filter(|lora| lora.adapts(&name)) {
            let a = self.scope.pp("lora_A").plain_linear(&[&[lora.rank], inputs].concat(), false)?;
            let b = self
                .scope
                .pp("lora_B")
                .plain_linear(&[self.outputs, lora.rank, 1, 1][..=inputs.len()], false)?;
            self.adapter = Some(Box::new(Adapter { a, b, scale: lora.alpha / lora.rank as f32 }));
        }
        if let Some(survey) = &pass.survey {
            locked(survey).adaptable.push(name);
        }
        Ok(self)
    }

    fn multiply(&self, x: &Tensor, addend: Option<&Tensor>) -> Result<Tensor> {
        let (leading, inputs) = (&x.dims()[..x.rank() - 1], x.dim(D::Minus1)?);
        let Self { outputs, is_input_major, .. } = *self;
        let op = MatMul {
            rows: leading.iter().product(),
            inputs,
            outputs,
            frozen: self.weight.frozen.clone(),
            is_input_major,
        };
        let y = self.scope.apply(
            op,
            [Some(x), self.weight.tensor.as_ref(), addend],
            &[leading, &[outputs]].concat(),
        )?;
        let Some(adapter) = &self.adapter else { return Ok(y) };
        let low = adapter.a.forward(x)?;
        let scaled = self.scope.scale(adapter.scale, &low)?;
        adapter.b.forward_onto(&scaled, &y)
    }

    /// The layer's output plus a residual.
    pub fn forward_onto(&self, x: &Tensor, residual: &Tensor) -> Result<Tensor> {
        if self.bias.is_some() {
            self.scope.add(&self.forward(x)?, residual)
        } else {
            self.multiply(x, Some(residual))
        }
    }

    /// The loss of this layer's outputs as logits: see [`CrossEntropy`].
    pub fn cross_entropy(&self, x: &Tensor, targets: &[u32]) -> Result<Tensor> {
        let op = CrossEntropy {
            targets: targets.to_vec(),
            vocabulary: self.outputs,
            width: x.dim(1)?,
            frozen: self.weight.frozen.clone(),
            is_training: x.track_op(),
            saved: OnceLock::new(),
        };
        self.scope.apply(op, [Some(x), self.weight.tensor.as_ref(), None], &[targets.len(), 2])
    }
}

impl Module for Linear<'_> {
    fn forward(&self, x: &Tensor) -> Result<Tensor> {
        self.multiply(x, self.bias.as_ref())
    }
}

/// Modules with weights.
impl<'a> Scope<'a> {
    /// A linear layer that LoRA cannot target. The shape starts with the outputs.
    pub fn plain_linear(self, shape: &[usize], has_bias: bool) -> Result<Linear<'a>> {
        let (weight, outputs) = (self.weight(shape)?, shape[0]);
        let bias = has_bias.then(|| self.builder.get(outputs, "bias")).transpose()?;
        Ok(Linear { scope: self, weight, outputs, is_input_major: false, bias, adapter: None })
    }

    pub fn linear(self, inputs: usize, outputs: usize, has_bias: bool) -> Result<Linear<'a>> {
        self.plain_linear(&[outputs, inputs], has_bias)?.adaptable(&[inputs])
    }

    /// GPT-2's linear layer, which stores its weight transposed.
    pub fn conv1d(self, inputs: usize, outputs: usize) -> Result<Linear<'a>> {
        let (weight, bias) = (self.weight(&[inputs, outputs])?, Some(self.builder.get(outputs, "bias")?));
        Linear { scope: self, weight, outputs, is_input_major: true, bias, adapter: None }
            .adaptable(&[inputs])
    }

    /// A convolution without bias, padded by half its size.
    pub fn conv2d(self, inputs: usize, outputs: usize, size: usize, stride: usize) -> Result<Func<'a>> {
        let shape = [outputs, inputs, size, size];
        let linear = self.plain_linear(&shape, false)?.adaptable(&shape[1..])?;
        Ok(func(move |x| {
            if (size, stride) == (1, 1) {
                return linear.forward(x);
            }
            let windows = windows(x, size, stride)?;
            if let Some(filters) =
                linear.weight.frozen.clone().filter(|_| linear.adapter.is_none() && !x.track_op())
            {
                let op = Convolve { windows, filters, outputs };
                return linear.scope.apply(op, [Some(x), None, None], &windows.shape(outputs));
            }
            linear
                .scope
                .apply(Unfold(windows), [Some(x), None, None], &windows.shape(inputs * size * size))?
                .apply(&linear)
        }))
    }

    /// The tokens of a vision transformer: a class token and square patches, each with its position.
    pub fn patch_tokens(&self, images: &Tensor, size: usize, width: usize) -> Result<Tensor> {
        let mut windows = windows(images, size, size)?;
        windows.window.padding = 0;
        let shape @ [count, rows, columns, _] = windows.shape(windows.channels * size * size);
        let tokens = 1 + rows * columns;
        let class = self.builder.get((1, 1, width), "cls_token")?;
        let positions = self.builder.get((1, tokens, width), "position_embeddings")?;
        let projection = self
            .pp("patch_embeddings.projection")
            .plain_linear(&[width, windows.channels, size, size], true)?;
        let patches = self.apply(Unfold(windows), [Some(images), None, None], &shape)?.apply(&projection)?;
        self.apply(
            Sequence { tokens, width },
            [Some(&patches), Some(&class), Some(&positions)],
            &[count, tokens, width],
        )
    }

    /// Gemma's RMS normalisation, which stores its scale minus 1.
    pub fn offset_rms_norm(self, width: usize, epsilon: f32) -> Result<Func<'a>> {
        let ones = Values::new(vec![1.0; width], &[width]).into_tensor();
        let (scale, how) = (
            self.add(&self.builder.get(width, "weight")?, &ones)?,
            Normalisation { is_centred: false, epsilon },
        );
        Ok(func(move |x| self.apply(RowNorm(how), [Some(x), Some(&scale), None], x.dims())))
    }

    pub fn layer_norm(self, width: usize, epsilon: f32) -> Result<Func<'a>> {
        self.row_norm(width, Normalisation { is_centred: true, epsilon })
    }

    pub fn rms_norm(self, width: usize, epsilon: f32) -> Result<Func<'a>> {
        self.row_norm(width, Normalisation { is_centred: false, epsilon })
    }

    fn row_norm(self, width: usize, how: Normalisation) -> Result<Func<'a>> {
        let scale = self.builder.get(width, "weight")?;
        let shift = how.is_centred.then(|| self.builder.get(width, "bias")).transpose()?;
        Ok(func(move |x| self.apply(RowNorm(how), [Some(x), Some(&scale), shift.as_ref()], x.dims())))
    }

    pub fn batch_norm(self, channels: usize) -> Result<Func<'a>> {
        let get = |name| self.builder.get(channels, name);
        let (scale, shift) = (get("weight")?, get("bias")?);
        let (mean, variance) =
            (Values::take(&get("running_mean")?)?.data, Values::take(&get("running_var")?)?.data);
        Ok(func(move |x| {
            let op = BatchNorm { mean: mean.clone(), variance: variance.clone() };
            self.apply(op, [Some(x), Some(&scale), Some(&shift)], x.dims())
        }))
    }

    /// Looks up rows of a table of this shape. The `padding` row gets no gradient.
    pub fn embed(&self, shape: [usize; 2], rows: &[u32], padding: Option<u32>) -> Result<Tensor> {
        let (Weight { frozen, tensor }, width) = (self.weight(&shape)?, shape[1]);
        self.apply(
            Gather { rows: rows.to_vec(), width, frozen, padding },
            [tensor.as_ref(), None, None],
            &[rows.len(), width],
        )
    }
}

/// Functions without weights.
impl Scope<'_> {
    pub fn add(&self, a: &Tensor, b: &Tensor) -> Result<Tensor> {
        self.apply(AddScaled(1.0), [Some(a), Some(b), None], a.dims())
    }

    pub fn activate(&self, function: Activation, x: &Tensor) -> Result<Tensor> {
        self.apply(Activate(function), [Some(x), None, None], x.dims())
    }

    pub fn scale(&self, factor: f32, x: &Tensor) -> Result<Tensor> {
        self.apply(AddScaled(factor), [Some(x), None, None], x.dims())
    }

    /// function(gate) x.
    pub fn gated(&self, function: Activation, gate: &Tensor, x: &Tensor) -> Result<Tensor> {
        match function {
            Activation::Silu => self.apply(SwiGlu, [Some(gate), Some(x), None], x.dims()),
            _ => self.apply(Multiply, [Some(&self.activate(function, gate)?), Some(x), None], x.dims()),
        }
    }

    pub fn max_pool(&self, x: &Tensor, size: usize, stride: usize) -> Result<Tensor> {
        let windows = windows(x, size, stride)?;
        self.apply(MaxPool(windows), [Some(x), None, None], &windows.shape(windows.channels))
    }

    pub fn select(&self, x: &Tensor, rows: &[u32]) -> Result<Tensor> {
        let width = x.dim(D::Minus1)?;
        self.apply(
            Gather { rows: rows.to_vec(), width, frozen: None, padding: None },
            [Some(x), None, None],
            &[rows.len(), width],
        )
    }

    /// The rows of each sample: its tokens, patches or pixels.
    fn spans(&self, x: &Tensor) -> Vec<Range<usize>> {
        match x.dims() {
            [images, sides @ .., _] if !sides.is_empty() => {
                let rows: usize = sides.iter().product();
                (0..*images).map(|i| i * rows..(i + 1) * rows).collect()
            }
            _ => self.batch().spans.clone(),
        }
    }

    /// The first row of each sample.
    pub fn first(&self, x: &Tensor) -> Result<Tensor> {
        self.select(x, &self.spans(x).iter().map(|span| span.start as u32).collect::<Vec<_>>())
    }

    /// The mean over each sample's rows.
    pub fn mean(&self, x: &Tensor) -> Result<Tensor> {
        let spans = self.spans(x);
        let shape = [spans.len(), x.dim(D::Minus1)?];
        self.apply(Mean { spans, width: shape[1] }, [Some(x), None, None], &shape)
    }

    /// Self-attention of q, k and v, or of one tensor that holds all three. Frequencies turn on rotary positions.
    pub fn attention(&self, heads: Heads, qkv: &[Tensor], frequencies: Option<&[f32]>) -> Result<Tensor> {
        let pass = self.stage.pass;
        let frequencies = frequencies.filter(|_| pass.survey.is_none());
        let op = Attention {
            heads,
            spans: self.spans(&qkv[0]),
            is_fused: qkv.len() == 1,
            angles: frequencies.map(|frequencies| {
                Arc::clone(
                    pass.angles[usize::from(heads.window.is_some())].get_or_init(|| self.angles(frequencies)),
                )
            }),
            cache: pass.caches.get(self.stage.number - 1).cloned(),
        };
        self.apply(
            op,
            [0, 1, 2].map(|index| qkv.get(index)),
            &[&qkv[0].dims()[..qkv[0].rank() - 1], &[heads.queries * heads.size]].concat(),
        )
    }

    fn angles(&self, frequencies: &[f32]) -> Arc<[f32]> {
        let longest = self.batch().spans.iter().map(ExactSizeIterator::len).max().unwrap_or(0);
        let mut table = Vec::new();
        for position in (self.batch().start..).take(longest) {
            let angles = frequencies.iter().map(|frequency| position as f32 * frequency);
            table.extend(angles.clone().map(math::cos).chain(angles.map(math::sin)));
        }
        table.into()
    }
}

fn windows(x: &Tensor, size: usize, stride: usize) -> Result<Windows> {
    let (images, height, width, channels) = x.dims4()?;
    Ok(Windows { images, channels, window: Window { height, width, size, stride, padding: size / 2 } })
}

//! A layer with frozen tensors. To its chain it is a layer that has only the trainable ones.

use super::infer::whole_lines;
use super::share::{self, cut};
use super::{Backward, BatchNorm, Chain, Forward, Layer, Linear, Pass, Residual, Tensor};
use crate::frozen::Layout;
use hcddl_domain::operation::{Kind, Operation};
use hcddl_kernels::elementwise;
use std::any::Any;

/// Freezes a layer as the first tensors of `layout` say, and removes these from `layout`.
pub(super) fn freeze(mut layer: Box<dyn Layer>, layout: &mut Layout) -> Box<dyn Layer> {
    let any: &mut dyn Any = &mut *layer;
    if let Some(block) = any.downcast_mut::<Residual>() {
        block.freeze(layout);
        return layer;
    }
    if let Some(chain) = any.downcast_mut::<Chain>() {
        chain.freeze(layout);
        return layer;
    }
    let is_batch_norm = any.is::<BatchNorm>();
    let layout = layout.take(layer.tensors().len());
    let flags: Vec<bool> = layout.flags().collect();
    if !flags.contains(&true) {
        return layer;
    }
    Box::new(Frozen {
        linear: layer.as_linear().filter(|_| flags[0]).cloned(),
        has_fixed_statistics: is_batch_norm && matches!(flags[..], [_, _, true, true]),
        merged_len: if flags.contains(&false) { layout.whole_len() } else { 0 },
        step_share: layer.skip_gradients(&flags),
        layer,
        layout,
    })
}

/// The operations of a layer that the backward pass does not reach.
pub(super) fn forward_operations(layer: &dyn Layer, pass: Pass, all: &mut Vec<Operation>) {
    let start = all.len();
    layer.operations(pass, true, all);
    let any: &dyn Any = layer;
    let is_linear = any.downcast_ref::<Frozen>().is_some_and(|frozen| frozen.linear.is_some());
    if is_linear || layer.as_composite().is_some() {
        // These have left out their gradients already.
        return;
    }
    // Layers count both passes together. The forward pass is one of two products, or of three in a stack of recurrent cells.
    let both: f64 = all[start..].iter().map(Operation::flops).sum();
    let share = layer.forward_flops() * pass.rows() as f64 / both.max(1.0);
    scale(&mut all[start..], share.clamp(1.0 / 3.0, 0.5));
}

fn scale(operations: &mut [Operation], share: f64) {
    for operation in operations {
        operation.times *= share;
        operation.far_bytes *= share;
        operation.near_bytes *= share;
    }
}

#[derive(Debug)]
struct Frozen {
    layer: Box<dyn Layer>,
    layout: Layout,
    /// The layer, if it is fully connected and its weight is frozen. Other layers compute all gradients in one go.
    linear: Option<Linear>,
    /// Batch normalisation must train with the statistics that it will be evaluated with, if these cannot follow the data.
    has_fixed_statistics: bool,
    /// Working memory to put trainable and frozen tensors side by side; 0 if all are frozen.
    merged_len: usize,
    /// See [`Layer::skip_gradients`].
    step_share: f64,
}

impl Frozen {
    fn inner_pass(&self, pass: Pass) -> Pass {
        if self.has_fixed_statistics { Pass { training: None, ..pass } } else { pass }
    }

    /// All parameters of the layer, and the rest of the working memory.
    fn whole<'a>(&'a self, trainable: &[f32], scratch: &'a mut [f32]) -> (&'a [f32], &'a mut [f32]) {
        if self.merged_len == 0 {
            return (self.layout.frozen(), scratch);
        }
        let (whole, rest) = scratch.split_at_mut(whole_lines(self.merged_len));
        self.layout.merge(trainable, whole);
        (&whole[..self.merged_len], rest)
    }
}

impl Layer for Frozen {
    fn kind(&self) -> &'static str {
        self.layer.kind()
    }

    fn input_len(&self) -> usize {
        self.layer.input_len()
    }

    fn output_len(&self) -> usize {
        self.layer.output_len()
    }

    fn tensors(&self) -> Vec<Tensor> {
        self.layout.keep_trainable(self.layer.tensors())
    }

    fn custom_loss(&self) -> Option<&dyn crate::loss::CustomLoss> {
        self.layer.custom_loss()
    }

    fn first(&self, seed: u64) -> Option<Vec<f32>> {
        self.layer.first(seed).map(|whole| self.layout.trainable(&whole).collect())
    }

    fn after(&self, pass: Pass) -> Pass {
        self.layer.after(pass)
    }

    fn kept_len(&self, pass: Pass) -> usize {
        self.layer.kept_len(self.inner_pass(pass))
    }

    fn scratch_len(&self, pass: Pass) -> usize {
        let gradient =
            if pass.training.is_some() && self.linear.is_none() { self.layout.whole_len() } else { 0 };
        let inner = share::scratch_len(self.layer.as_ref(), self.inner_pass(pass));
        whole_lines(self.merged_len) + whole_lines(gradient) + inner
    }

    fn forward_flops(&self) -> f64 {
        self.layer.forward_flops()
    }

    fn operations(&self, pass: Pass, first: bool, all: &mut Vec<Operation>) {
        let mut own = Vec::new();
        self.layer.operations(pass, first, &mut own);
        own.retain(|operation| self.linear.is_none() || operation.kind != Kind::ProductLeft);
        scale(&mut own, self.step_share);
        all.extend(own);
    }

    fn moved_values(&self) -> usize {
        self.layer.moved_values()
    }

    fn evaluates_rows_apart(&self) -> bool {
        self.layer.evaluates_rows_apart()
    }

    fn spares_outputs(&self) -> bool {
        self.layer.spares_outputs()
    }

    fn batch_min(&self) -> usize {
        if self.has_fixed_statistics { 1 } else { self.layer.batch_min() }
    }

    fn mixes_samples(&self) -> bool {
        !self.has_fixed_statistics && self.layer.mixes_samples()
    }

    fn forward(&self, pass: Pass, params: &[f32], io: Forward<'_>) {
        let Forward { x, y, kept, scratch } = io;
        let (params, scratch) = self.whole(params, scratch);
        share::forward(self.layer.as_ref(), self.inner_pass(pass), params, Forward { x, y, kept, scratch });
    }

    fn backward(&self, pass: Pass, params: &[f32], io: Backward<'_>) {
        let Backward { x, y, dy, dx, kept, gradient, scratch } = io;
        if let Some(linear) = &self.linear {
            share::activation_backward(pass, linear.activation, dy, y);
            if !gradient.is_empty() {
                elementwise::sum_rows(pass.isa, dy, gradient);
            }
            if let Some(dx) = dx {
                linear.slopes(pass, self.layout.frozen(), dy, dx);
            }
            return;
        }
        let (params, mut scratch) = self.whole(params, scratch);
        let whole = &mut cut(&mut scratch, whole_lines(params.len()))[..params.len()];
        let io = Backward { x, y, dy, dx, kept, gradient: &mut *whole, scratch };
        self.layer.backward(self.inner_pass(pass), params, io);
        gradient.iter_mut().zip(self.layout.trainable(whole)).for_each(|(to, value)| *to = value);
    }
}

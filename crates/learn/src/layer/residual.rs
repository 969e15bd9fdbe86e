//! A block whose input is added to its output.

use super::{
    Activation, Backward, Chain, Composite, Forward, Infer, Layer, Pass, Role, Tensor, count, share,
};
use crate::frozen::Layout;
use hcddl_domain::operation::{Kind, Operation};
use hcddl_domain::rng::derived;
use hcddl_kernels::elementwise;
use std::borrow::Cow;

/// y = activation(body(x) + shortcut(x)); without a shortcut x itself is added (He et al., Deep residual
/// learning for image recognition, 2016). Parameters: the body's, then the shortcut's.
///
/// Kept from the forward to the backward pass: the body's output and what it keeps, then the same of the
/// shortcut. Working memory: a second gradient with respect to the output and, with a shortcut, to the input.
#[derive(Debug)]
pub struct Residual {
    body: Chain,
    shortcut: Option<Chain>,
    /// What is applied to the sum.
    pub activation: Activation,
    /// Whether the last scale of the body starts at 0, so that the block starts as its shortcut (Goyal et al.,
    /// Accurate, large minibatch SGD, 2017).
    pub zero_start: bool,
}

impl Residual {
    /// A block.
    ///
    /// # Panics
    /// If body and shortcut have other inputs or outputs than each other.
    #[must_use]
    pub fn new(body: Chain, shortcut: Option<Chain>, activation: Activation) -> Self {
        let (inputs, outputs) = match &shortcut {
            Some(shortcut) => (shortcut.input_len(), shortcut.output_len()),
            None => (body.input_len(), body.input_len()),
        };
        assert_eq!((body.input_len(), body.output_len()), (inputs, outputs), "a shortcut of another shape");
        Self { body, shortcut, activation, zero_start: false }
    }

    /// The layers of the body, and of the shortcut unless it is x itself.
    #[must_use]
    pub fn parts(&self) -> (&Chain, Option<&Chain>) {
        (&self.body, self.shortcut.as_ref())
    }

    /// See [`Chain::freeze`].
    pub(super) fn freeze(&mut self, layout: &mut Layout) {
        self.body.freeze(layout);
        if let Some(shortcut) = &mut self.shortcut {
            shortcut.freeze(layout);
        }
    }

    fn outputs(&self, pass: Pass) -> usize {
        self.output_len() * self.body.after(pass).rows()
    }

    /// Values of the body's outputs and of their gradient, where it cannot use those of the block.
    fn copied(&self, pass: Pass) -> usize {
        if self.body.spares_outputs() { 0 } else { self.outputs(pass) }
    }

    fn inputs(&self, pass: Pass) -> usize {
        self.input_len() * pass.rows()
    }
}

fn add(pass: Pass, sum: &mut [f32], other: &[f32]) {
    share::elements(pass, [sum], |part, [sum]| elementwise::add_scaled(pass.isa, sum, 1.0, &other[part]));
}

/// The same pass with random numbers of its own for the body (0) or the shortcut (1).
fn own_pass(pass: Pass, part: u64) -> Pass {
    Pass { training: pass.training.map(|key| derived(key, part)), ..pass }
}

impl Layer for Residual {
    fn kind(&self) -> &'static str {
        "residual"
    }

    fn input_len(&self) -> usize {
        self.body.input_len()
    }

    fn output_len(&self) -> usize {
        self.body.output_len()
    }

    fn as_composite(&self) -> Option<&dyn Composite> {
        Some(self)
    }

    fn batch_min(&self) -> usize {
        self.shortcut.iter().chain([&self.body]).map(Chain::batch_min).max().unwrap_or(1)
    }

    fn mixes_samples(&self) -> bool {
        self.shortcut.iter().chain([&self.body]).any(Chain::mixes_samples)
    }

    fn tensors(&self) -> Vec<Tensor> {
        let named = |part: &str, chain: &Chain| -> Vec<Tensor> {
            let name = |t: Tensor| Tensor { name: Cow::Owned(format!("{part}.{}", t.name)), ..t };
            chain.tensors().into_iter().map(name).collect()
        };
        let mut tensors = named("body", &self.body);
        if self.zero_start
            && let Some(scale) = tensors.iter_mut().rfind(|t| t.role == Role::Scale)
        {
            scale.role = Role::Uniform(0.0);
        }
        tensors.extend(self.shortcut.iter().flat_map(|chain| named("shortcut", chain)));
        tensors
    }

    fn after(&self, pass: Pass) -> Pass {
        self.body.after(pass)
    }

    fn kept_len(&self, pass: Pass) -> usize {
        let of = |chain: &Chain| self.outputs(pass) + chain.kept_len(pass);
        self.copied(pass) + self.body.kept_len(pass) + self.shortcut.as_ref().map_or(0, of)
    }

    fn scratch_len(&self, pass: Pass) -> usize {
        let body = self.body.scratch_len(pass);
        let inner = match &self.shortcut {
            Some(shortcut) => body.max(self.inputs(pass) + shortcut.scratch_len(pass)),
            None => body,
        };
        self.copied(pass) + inner
    }

    fn forward_flops(&self) -> f64 {
        let shortcut = self.shortcut.as_ref().map_or(0.0, Layer::forward_flops);
        let outputs = self.output_len() as f64;
        self.body.forward_flops() + shortcut + outputs * (1.0 + self.activation.flops())
    }

    fn operations(&self, pass: Pass, first: bool, all: &mut Vec<Operation>) {
        let (inputs, outputs) = (self.inputs(pass), self.outputs(pass));
        self.body.operations(pass, first, all);
        if let Some(shortcut) = &self.shortcut {
            shortcut.operations(pass, first, all);
        }
        // The sum, and a second gradient; then the gradients with respect to the input.
        if !self.body.spares_outputs() {
            all.push(Operation::new(Kind::Copy, [outputs], 2));
        }
        all.push(Operation::new(Kind::Add, [outputs], 1));
        count::activation(self.activation, outputs, 1, all);
        count::activation_backward(self.activation, outputs, all);
        if !first {
            all.push(Operation::new(Kind::Add, [inputs], 1));
        }
    }

    fn moved_values(&self) -> usize {
        let shortcut = self.shortcut.as_ref().map_or(self.input_len(), Layer::moved_values);
        self.body.moved_values() + shortcut + self.output_len()
    }

    fn forward(&self, pass: Pass, params: &[f32], io: Forward<'_>) {
        let Forward { x, y, kept, scratch } = io;
        let (own, others) = params.split_at(self.body.params_len());
        let (body_y, kept) = kept.split_at_mut(self.copied(pass));
        let (body_kept, kept) = kept.split_at_mut(self.body.kept_len(pass));
        self.body.forward(own_pass(pass, 0), own, Forward { x, y, kept: body_kept, scratch });
        body_y.copy_from_slice(&y[..body_y.len()]);
        let other = match &self.shortcut {
            Some(shortcut) => {
                let (shortcut_y, kept) = kept.split_at_mut(self.outputs(pass));
                let io = Forward { x, y: shortcut_y, kept, scratch };
                shortcut.forward(own_pass(pass, 1), others, io);
                &*shortcut_y
            }
            None => x,
        };
        share::elements(pass, [y], |part, [y]| {
            elementwise::add_scaled(pass.isa, y, 1.0, &other[part]);
            self.activation.forward(pass.isa, y);
        });
    }

    fn backward(&self, pass: Pass, params: &[f32], io: Backward<'_>) {
        let Backward { x, y, dy, mut dx, kept, gradient, scratch } = io;
        let (own, others) = params.split_at(self.body.params_len());
        let (own_gradient, other_gradient) = gradient.split_at_mut(own.len());
        let (body_y, kept) = kept.split_at_mut(self.copied(pass));
        let (body_kept, kept) = kept.split_at_mut(self.body.kept_len(pass));
        let (body_dy, scratch) = scratch.split_at_mut(self.copied(pass));
        share::activation_backward(pass, self.activation, dy, y);
        body_dy.copy_from_slice(&dy[..body_dy.len()]);
        let (body_y, body_dy) = if self.body.spares_outputs() { (y, &mut *dy) } else { (&*body_y, body_dy) };
        let io = Backward {
            x,
            y: body_y,
            dy: body_dy,
            dx: dx.as_deref_mut(),
            kept: body_kept,
            gradient: own_gradient,
            scratch,
        };
        self.body.backward(own_pass(pass, 0), own, io);
        let Some(shortcut) = &self.shortcut else {
            if let Some(dx) = dx {
                add(pass, dx, dy);
            }
            return;
        };
        let (shortcut_y, kept) = kept.split_at_mut(self.outputs(pass));
        let (shortcut_dx, scratch) = scratch.split_at_mut(self.inputs(pass));
        let wanted = dx.is_some().then_some(&mut *shortcut_dx);
        let io = Backward { x, y: shortcut_y, dy, dx: wanted, kept, gradient: other_gradient, scratch };
        shortcut.backward(own_pass(pass, 1), others, io);
        if let Some(dx) = dx {
            add(pass, dx, shortcut_dx);
        }
    }
}

impl Composite for Residual {
    fn rows_at_a_time(&self) -> Option<usize> {
        self.body.rows_at_a_time().filter(|_| self.shortcut.as_ref().is_none_or(Chain::evaluates_rows_apart))
    }

    fn infer_len(&self, pass: Pass) -> usize {
        let shortcut = self.shortcut.as_ref().map_or(0, |chain| self.outputs(pass) + chain.infer_len(pass));
        self.body.infer_len(pass).max(shortcut)
    }

    fn infer(&self, pass: Pass, params: &[f32], Infer { x, y, scratch }: Infer<'_>) {
        let (own, others) = params.split_at(self.body.params_len());
        self.body.infer(pass, own, Infer { x, y, scratch });
        let other = match &self.shortcut {
            Some(shortcut) => {
                let (y, scratch) = scratch.split_at_mut(self.outputs(pass));
                shortcut.infer(pass, others, Infer { x, y, scratch });
                &*y
            }
            None => x,
        };
        share::elements(pass, [y], |part, [y]| {
            elementwise::add_scaled(pass.isa, y, 1.0, &other[part]);
            self.activation.forward(pass.isa, y);
        });
    }
}

//! A layer that is known only by what it costs, for models too large to train here.

use super::{Backward, Forward, Layer, Pass, Role, Tensor, count};
use hcddl_domain::operation::{Kind, Operation};

/// What no other layer is called.
pub const KIND: &str = "costed";

/// So many parameters and operations, and no function: outputs and gradients are 0.
#[derive(Clone, Debug)]
pub struct Costed {
    /// Values of one row that go in.
    pub inputs: usize,
    /// Values of one row that come out.
    pub outputs: usize,
    /// Parameters.
    pub params: usize,
    /// Tokens of one row: each meets every parameter once.
    pub tokens: usize,
}

impl Layer for Costed {
    fn kind(&self) -> &'static str {
        KIND
    }

    fn input_len(&self) -> usize {
        self.inputs
    }

    fn output_len(&self) -> usize {
        self.outputs
    }

    fn tensors(&self) -> Vec<Tensor> {
        vec![Tensor::new("weight", vec![self.params], Role::Shift)]
    }

    fn forward_flops(&self) -> f64 {
        2.0 * self.params as f64 * self.tokens as f64
    }

    /// A product of all tokens with a square of as many parameters.
    fn operations(&self, pass: Pass, _first: bool, all: &mut Vec<Operation>) {
        let side = (self.params as f64).sqrt().ceil() as usize;
        let tokens = pass.rows().saturating_mul(self.tokens);
        all.push(count::product(Kind::Product, [tokens, side, side], 3));
    }

    fn forward(&self, _pass: Pass, _params: &[f32], io: Forward<'_>) {
        io.y.fill(0.0);
    }

    fn backward(&self, _pass: Pass, _params: &[f32], io: Backward<'_>) {
        io.gradient.fill(0.0);
        if let Some(dx) = io.dx {
            dx.fill(0.0);
        }
    }
}

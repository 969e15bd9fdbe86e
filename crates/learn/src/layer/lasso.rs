//! A fully connected layer with an L1 penalty, which drives the weights of useless inputs to 0 (R. Tibshirani, 1996).

use super::{Backward, Forward, Layer, Linear, Pass, Role, Tensor};
use hcddl_domain::operation::{Kind, Operation};

/// The penalty enters the gradient, but not the reported loss.
#[derive(Clone, Debug)]
pub struct Lasso {
    pub linear: Linear,
    pub penalty: f32,
    pub starts_at_zero: bool,
}

impl Layer for Lasso {
    fn kind(&self) -> &'static str {
        self.linear.kind()
    }

    fn input_len(&self) -> usize {
        self.linear.inputs
    }

    fn output_len(&self) -> usize {
        self.linear.outputs
    }

    fn tensors(&self) -> Vec<Tensor> {
        let start = |tensor: Tensor| {
            if self.starts_at_zero { Tensor { role: Role::Uniform(0.0), ..tensor } } else { tensor }
        };
        self.linear.tensors().into_iter().map(start).collect()
    }

    fn forward_flops(&self) -> f64 {
        self.linear.forward_flops()
    }

    fn operations(&self, pass: Pass, first: bool, all: &mut Vec<Operation>) {
        self.linear.operations(pass, first, all);
        all.push(Operation::new(Kind::Add, [self.linear.params_len()], 1));
    }

    fn rows_apart(&self) -> bool {
        true
    }

    fn forward(&self, pass: Pass, params: &[f32], io: Forward<'_>) {
        self.linear.forward(pass, params, io);
    }

    fn backward(&self, pass: Pass, params: &[f32], io: Backward<'_>) {
        let gradient = io.gradient;
        self.linear.backward(pass, params, Backward { gradient: &mut *gradient, ..io });
        for (slope, weight) in gradient.iter_mut().zip(&params[..self.linear.inputs * self.linear.outputs]) {
            *slope += self.penalty * (f32::from(*weight > 0.0) - f32::from(*weight < 0.0));
        }
    }
}

//! The mean absolute error as a last layer, since the enum of losses is closed.

use super::{Backward, Forward, Layer, Pass};
use crate::batch::Targets;
use crate::loss::CustomLoss;
use hcddl_domain::operation::{Kind, Operation};

/// Passes its input on.
#[derive(Clone, Debug)]
pub struct AbsoluteError {
    pub len: usize,
}

impl CustomLoss for AbsoluteError {
    fn apply(&self, outputs: &[f32], targets: &Targets, gradient: &mut [f32]) -> f64 {
        let Targets::Values(values) = targets else {
            unreachable!("only models of numbers end in this layer")
        };
        let (count, mut sum) = (values.len().max(1), 0.0);
        for ((output, value), slope) in outputs.iter().zip(values).zip(gradient) {
            *slope = (f32::from(output > value) - f32::from(output < value)) / count as f32;
            sum += f64::from(output - value).abs();
        }
        sum / count as f64
    }
}

impl Layer for AbsoluteError {
    fn kind(&self) -> &'static str {
        "absolute_error"
    }

    fn input_len(&self) -> usize {
        self.len
    }

    fn output_len(&self) -> usize {
        self.len
    }

    fn forward_flops(&self) -> f64 {
        0.0
    }

    fn operations(&self, pass: Pass, _first: bool, all: &mut Vec<Operation>) {
        all.push(Operation::new(Kind::Copy, [self.len * pass.rows()], 2));
    }

    fn rows_apart(&self) -> bool {
        true
    }

    fn custom_loss(&self) -> Option<&dyn CustomLoss> {
        Some(self)
    }

    fn forward(&self, _pass: Pass, _params: &[f32], io: Forward<'_>) {
        io.y.copy_from_slice(io.x);
    }

    fn backward(&self, _pass: Pass, _params: &[f32], io: Backward<'_>) {
        io.dx.into_iter().for_each(|dx| dx.copy_from_slice(io.dy));
    }
}

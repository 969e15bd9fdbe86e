//! Differentiable operations on slices. A tensor's last dimension is its columns, and all others are its rows.

mod attention;
mod cross_entropy;
mod elementwise;
mod linear;
mod norm;
mod rows;
mod window;

pub(crate) use attention::{Attention, Heads, LayerCache};
pub(crate) use cross_entropy::CrossEntropy;
pub(crate) use elementwise::{Activate, AddScaled, Multiply, SwiGlu};
pub(crate) use linear::MatMul;
pub(crate) use norm::{BatchNorm, RowNorm};
pub(crate) use rows::{Gather, Mean, Sequence};
pub(crate) use window::{Convolve, MaxPool, Unfold, Windows};

use crate::Compute;
use crate::base::Stored;
use hcddl_kernels::matrix::Matrix;

/// An absent input is empty.
pub(crate) type Inputs<'a> = [&'a [f32]; 3];
/// Zeros for each input whose gradient is wanted; the others are empty.
pub(crate) type Gradients<'a> = [&'a mut [f32]; 3];

pub(crate) trait Op: Send + Sync {
    /// Computes `y`, which starts as zeros.
    fn forward(&self, compute: Compute, inputs: Inputs, y: &mut [f32]);

    fn backward(&self, compute: Compute, inputs: Inputs, dy: &[f32], gradients: Gradients);

    /// The inputs that [`Self::backward`] reads for these gradients. The others may be empty by then.
    fn reads(&self, _wanted: [bool; 3]) -> [bool; 3] {
        [true; 3]
    }

    fn work(&self, _wanted: [bool; 3]) -> Work {
        Work::default()
    }
}

/// What an operation costs beyond writing its result.
#[derive(Clone, Copy, Default)]
pub(crate) struct Work {
    /// Floating-point operations of matrix multiplications without gradients.
    pub forward_flops: u64,
    /// Further ones for the wanted gradients.
    pub backward_flops: u64,
    /// Values that pass through a softmax.
    pub scores: u64,
    /// Values of temporary memory.
    pub scratch: u64,
}

/// In 64 bits, also on 32-bit machines.
pub(crate) fn product(factors: &[usize]) -> u64 {
    factors.iter().fold(1, |product, factor| product.saturating_mul(*factor as u64))
}

/// A weight is either frozen in its file, or an input of the operation.
fn weight<'a>(frozen: Option<&'a Stored>, input: &'a [f32], columns: usize) -> Matrix<'a> {
    frozen.map_or_else(|| Matrix::new(input, columns), |stored| stored.matrix(columns))
}

//! Multiplication by a weight matrix.

use super::{Gradients, Inputs, Op, Work, product, weight};
use crate::Compute;
use crate::base::Stored;
use hcddl_kernels::elementwise::sum_rows;
use hcddl_kernels::matmul::matmul;
use hcddl_kernels::matrix::Matrix;

/// y = x W + addend, of the inputs x, W (unless frozen) and an optional addend: one row, or all rows.
pub(crate) struct MatMul {
    pub rows: usize,
    pub inputs: usize,
    pub outputs: usize,
    pub frozen: Option<Stored>,
    /// Whether W is stored as `[inputs, outputs]`, as in GPT-2, instead of PyTorch's usual `[outputs, inputs]`.
    pub is_input_major: bool,
}

impl MatMul {
    fn matrix<'a>(&'a self, w: &'a [f32]) -> Matrix<'a> {
        if self.is_input_major {
            weight(self.frozen.as_ref(), w, self.outputs)
        } else {
            weight(self.frozen.as_ref(), w, self.inputs).transpose()
        }
    }
}

impl Op for MatMul {
    fn forward(&self, Compute { isa, threads, .. }: Compute, [x, w, addend]: Inputs, y: &mut [f32]) {
        if !addend.is_empty() {
            y.chunks_exact_mut(addend.len()).for_each(|y| y.copy_from_slice(addend));
        }
        matmul(
            isa,
            threads,
            [self.rows, self.outputs, self.inputs],
            Matrix::new(x, self.inputs),
            self.matrix(w),
            y,
        );
    }

    fn backward(
        &self,
        Compute { isa, threads, .. }: Compute,
        [x, w, _]: Inputs,
        dy: &[f32],
        [dx, dw, daddend]: Gradients,
    ) {
        let Self { rows, inputs, outputs, .. } = *self;
        if daddend.len() == dy.len() {
            daddend.copy_from_slice(dy);
        } else if !daddend.is_empty() {
            sum_rows(isa, dy, daddend);
        }
        let (x, dy) = (Matrix::new(x, inputs), Matrix::new(dy, outputs));
        if !dx.is_empty() {
            matmul(isa, threads, [rows, inputs, outputs], dy, self.matrix(w).transpose(), dx);
        }
        if !dw.is_empty() && self.is_input_major {
            matmul(isa, threads, [inputs, outputs, rows], x.transpose(), dy, dw);
        } else if !dw.is_empty() {
            matmul(isa, threads, [outputs, inputs, rows], dy.transpose(), x, dw);
        }
    }

    fn reads(&self, [dx, dw, _]: [bool; 3]) -> [bool; 3] {
        [dw, dx, false]
    }

    fn work(&self, [dx, dw, _]: [bool; 3]) -> Work {
        let flops = product(&[2, self.rows, self.inputs, self.outputs]);
        Work {
            forward_flops: flops,
            backward_flops: flops * (u64::from(dx) + u64::from(dw)),
            ..Work::default()
        }
    }
}

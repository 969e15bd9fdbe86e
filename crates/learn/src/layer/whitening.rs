//! The Mahalanobis distance, learned by gradient descent so that any policy can federate it.
//!
//! Among the matrices M with determinant 1, those that whiten x give the least mean square of (x - mean) M. A symmetric one keeps
//! each result closest to its own input (A. Kessy, A. Lewin, K. Strimmer: Optimal whitening and decorrelation, 2018), so a large one
//! names its column. Here M = A D Aᵀ, with A unit lower triangular and D a diagonal whose logarithms sum to 0.

use super::share::cut;
use super::{Backward, Forward, Layer, Pass, Role, Tensor, count};
use hcddl_domain::math;
use hcddl_domain::operation::{Kind, Operation};
use hcddl_kernels::{View, elementwise, gemm};

/// Bounds the logarithms of D, which an input that never varies would drive apart.
const LOG_MAX: f64 = 3.0;

/// y = x - (x - mean) M, so that the error of y as a reconstruction of x is the whitened input. Parameters: the mean, the logarithms
/// of D before their bound, and A below its diagonal, row by row.
#[derive(Clone, Debug)]
pub struct Whitening {
    pub len: usize,
}

fn tanh(value: f32) -> f64 {
    1.0 - 2.0 / (math::exp(2.0 * f64::from(value)) + 1.0)
}

impl Whitening {
    /// Writes A and the diagonal of D.
    pub fn factors(&self, params: &[f32], lower: &mut [f32], diagonal: &mut [f32]) {
        let (logs, below) = params[self.len..].split_at(self.len);
        let mean = logs.iter().copied().map(tanh).sum::<f64>() / self.len as f64;
        diagonal
            .iter_mut()
            .zip(logs)
            .for_each(|(factor, log)| *factor = math::exp(LOG_MAX * (tanh(*log) - mean)) as f32);
        lower.fill(0.0);
        for (row, to) in lower.chunks_exact_mut(self.len).enumerate() {
            to[..row].copy_from_slice(&below[(row * row - row) / 2..][..row]);
            to[row] = 1.0;
        }
    }

    fn each_row(&self, rows: &mut [f32], by_column: &[f32], change: impl Fn(&mut f32, f32)) {
        rows.chunks_exact_mut(self.len)
            .for_each(|row| row.iter_mut().zip(by_column).for_each(|(value, other)| change(value, *other)));
    }
}

impl Layer for Whitening {
    fn kind(&self) -> &'static str {
        "whitening"
    }

    fn input_len(&self) -> usize {
        self.len
    }

    fn output_len(&self) -> usize {
        self.len
    }

    fn tensors(&self) -> Vec<Tensor> {
        let lengths = [("mean", self.len), ("diagonal", self.len), ("lower", self.len * (self.len - 1) / 2)];
        lengths.map(|(name, len)| Tensor::new(name, vec![len], Role::Shift)).into()
    }

    /// A, D, mean - x, and that times A D.
    fn kept_len(&self, pass: Pass) -> usize {
        (self.len + 1 + 2 * pass.rows()) * self.len
    }

    fn scratch_len(&self, pass: Pass) -> usize {
        (self.len + 2 * pass.rows()) * self.len
    }

    fn forward_flops(&self) -> f64 {
        ((4 * self.len + 3) * self.len) as f64
    }

    fn operations(&self, pass: Pass, _first: bool, all: &mut Vec<Operation>) {
        let (rows, len) = (pass.rows(), self.len);
        all.extend([Kind::Product, Kind::ProductRight].map(|kind| count::product(kind, [rows, len, len], 2)));
        all.extend([
            count::product(Kind::ProductLeft, [len, len, rows], 2),
            Operation::new(Kind::Add, [rows * len], 8),
        ]);
    }

    fn forward(&self, pass: Pass, params: &[f32], mut io: Forward<'_>) {
        let (isa, rows, n) = (pass.isa, pass.rows(), self.len);
        let [lower, diagonal, centred, scaled] = [n, 1, rows, rows].map(|count| cut(&mut io.kept, count * n));
        self.factors(params, lower, diagonal);
        centred.copy_from_slice(io.x);
        self.each_row(centred, params, |value, mean| *value = mean - *value);
        gemm(isa, rows, n, n, View::rows(centred, n), View::rows(lower, n), scaled, false);
        self.each_row(scaled, diagonal, |value, factor| *value *= factor);
        io.y.copy_from_slice(io.x);
        gemm(isa, rows, n, n, View::rows(scaled, n), View::transposed(lower, n), io.y, true);
    }

    fn backward(&self, pass: Pass, params: &[f32], mut io: Backward<'_>) {
        let (isa, rows, n) = (pass.isa, pass.rows(), self.len);
        let [lower, diagonal, centred, scaled] = [n, 1, rows, rows].map(|count| cut(&mut io.kept, count * n));
        let [of_lower, of_scaled, of_centred] = [n, rows, rows].map(|count| cut(&mut io.scratch, count * n));
        let [of_mean, of_logs] = [n; 2].map(|len| cut(&mut io.gradient, len));
        gemm(isa, n, n, rows, View::transposed(io.dy, n), View::rows(scaled, n), of_lower, false);
        gemm(isa, rows, n, n, View::rows(io.dy, n), View::rows(lower, n), of_scaled, false);
        scaled.iter_mut().zip(&*of_scaled).for_each(|(value, slope)| *value *= slope);
        elementwise::sum_rows(isa, scaled, of_logs);
        let common = elementwise::sum(isa, of_logs) / n as f32;
        for (slope, bounded) in of_logs.iter_mut().zip(params[n..].iter().copied().map(tanh)) {
            *slope = (*slope - common) * (LOG_MAX * (1.0 - bounded * bounded)) as f32;
        }
        self.each_row(of_scaled, diagonal, |slope, factor| *slope *= factor);
        gemm(isa, n, n, rows, View::transposed(centred, n), View::rows(of_scaled, n), of_lower, true);
        (0..n).for_each(|row| cut(&mut io.gradient, row).copy_from_slice(&of_lower[row * n..][..row]));
        gemm(isa, rows, n, n, View::rows(of_scaled, n), View::transposed(lower, n), of_centred, false);
        elementwise::sum_rows(isa, of_centred, of_mean);
        if let Some(dx) = io.dx {
            dx.copy_from_slice(io.dy);
            elementwise::subtract(isa, dx, of_centred);
        }
    }
}

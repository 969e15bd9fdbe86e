//! The output layer and loss of a language model, one chunk of the vocabulary at a time.
//!
//! The softmax is accumulated online (Milakov and Gimelshein, 2018), so the logits never exist as a whole. The gradient of x is
//! the expected embedding minus the target's, and that expectation is accumulated in the same sweep.

use super::{Gradients, Inputs, Op, Work, product, weight};
use crate::Compute;
use crate::base::Stored;
use hcddl_kernels::elementwise::{add_scaled, scale};
use hcddl_kernels::matmul::matmul;
use hcddl_kernels::matrix::Matrix;
use hcddl_kernels::rowwise::{exponentiate, maximum};
use hcddl_kernels::{Isa, math, team};
use std::sync::OnceLock;

const CHUNK: usize = 512;

/// Of the inputs x and the embeddings (unless frozen), gives each row's loss, then 1 if its likeliest token is the target.
pub(crate) struct CrossEntropy {
    pub targets: Vec<u32>,
    pub vocabulary: usize,
    pub width: usize,
    pub frozen: Option<Stored>,
    /// Whether the gradient of x will be wanted.
    pub is_training: bool,
    /// Each row's softmax, and its expected embedding times [`Softmax::total`].
    pub saved: OnceLock<(Vec<Softmax>, Vec<f32>)>,
}

/// A row's softmax over the chunks so far.
#[derive(Clone, Copy)]
pub(crate) struct Softmax {
    target: usize,
    target_logit: f32,
    largest: f32,
    is_correct: bool,
    /// The sum of exp(logit - largest).
    total: f32,
}

impl Softmax {
    fn new(target: u32) -> Self {
        Self {
            target: target as usize,
            target_logit: 0.0,
            largest: f32::NEG_INFINITY,
            is_correct: false,
            total: 0.0,
        }
    }

    /// Takes in the logits from token `first` on, and turns them into their terms of the total.
    fn absorb(&mut self, isa: Isa, first: usize, logits: &mut [f32], expected: &mut [f32]) {
        let place = self.target.checked_sub(first).filter(|place| *place < logits.len());
        if let Some(place) = place {
            self.target_logit = logits[place];
        }
        let largest = maximum(isa, logits);
        if largest > self.largest {
            let shrink = math::exp(self.largest - largest);
            scale(isa, expected, shrink);
            (self.total, self.largest) = (self.total * shrink, largest);
            self.is_correct = place.is_some() && logits.iter().position(|logit| *logit == largest) == place;
        }
        self.total += exponentiate(isa, logits, self.largest, 1.0);
    }
}

impl CrossEntropy {
    /// Whether the target's share of the expectation is added apart. Once a token is learned, that share and the target's
    /// embedding cancel, and only the rounding of a quantised multiplication would be left.
    fn omits_target(&self) -> bool {
        self.frozen.as_ref().is_some_and(Stored::is_quantised)
    }

    /// Calls `visit(first token, tokens, logits)` for each chunk.
    fn sweep(&self, compute: Compute, x: &[f32], w: Matrix, visit: &mut dyn FnMut(usize, usize, &mut [f32])) {
        let (rows, x) = (self.targets.len(), Matrix::new(x, self.width));
        for first in (0..self.vocabulary).step_by(CHUNK) {
            let count = CHUNK.min(self.vocabulary - first);
            let mut logits = vec![0.0; rows * count];
            matmul(
                compute.isa,
                compute.threads,
                [rows, count, self.width],
                x,
                w.at(first, 0).transpose(),
                &mut logits,
            );
            visit(first, count, &mut logits);
        }
    }
}

impl Op for CrossEntropy {
    fn forward(&self, compute: Compute, [x, w, _]: Inputs, y: &mut [f32]) {
        let (Compute { isa, threads, .. }, rows, width) = (compute, self.targets.len(), self.width);
        let w = weight(self.frozen.as_ref(), w, width);
        let mut softmaxes: Vec<_> = self.targets.iter().map(|target| Softmax::new(*target)).collect();
        let mut expected = vec![0.0; x.len()];
        self.sweep(compute, x, w, &mut |first, count, logits| {
            let share = compute.share(logits.len(), count) / count;
            let parts = logits.chunks_mut(share * count).zip(expected.chunks_mut(share * width));
            team::each(softmaxes.chunks_mut(share).zip(parts), |(softmaxes, (logits, expected))| {
                for ((softmax, logits), expected) in
                    softmaxes.iter_mut().zip(logits.chunks_mut(count)).zip(expected.chunks_mut(width))
                {
                    softmax.absorb(isa, first, logits, expected);
                    if self.omits_target()
                        && let Some(term) = logits.get_mut(softmax.target.wrapping_sub(first))
                    {
                        *term = 0.0;
                    }
                }
            });
            if self.is_training {
                matmul(
                    isa,
                    threads,
                    [rows, width, count],
                    Matrix::new(logits, count),
                    w.at(first, 0),
                    &mut expected,
                );
            }
        });
        for (y, softmax) in y.chunks_exact_mut(2).zip(&softmaxes) {
            y[0] = (softmax.largest - softmax.target_logit) + math::ln(softmax.total);
            y[1] = f32::from(softmax.is_correct);
        }
        self.saved.get_or_init(|| (softmaxes, expected));
    }

    fn backward(&self, compute: Compute, [x, w, _]: Inputs, dy: &[f32], [dx, dw, _]: Gradients) {
        let (Compute { isa, threads, .. }, rows, width) = (compute, self.targets.len(), self.width);
        let w = weight(self.frozen.as_ref(), w, width);
        let (softmaxes, expected) = self.saved.get().expect("the forward pass ran");
        let each_row = || softmaxes.iter().zip(dy.iter().step_by(2));
        for ((softmax, dloss), (dx, expected)) in
            each_row().zip(dx.chunks_mut(width).zip(expected.chunks(width)))
        {
            w.read(softmax.target, dx);
            if self.omits_target() {
                scale(isa, dx, 1.0 - math::exp(softmax.target_logit - softmax.largest) / softmax.total);
            }
            add_scaled(isa, dx, -1.0 / softmax.total, expected);
            scale(isa, dx, -dloss);
        }
        if dw.is_empty() {
            return;
        }
        self.sweep(compute, x, w, &mut |first, count, logits| {
            for ((softmax, dloss), logits) in each_row().zip(logits.chunks_mut(count)) {
                exponentiate(isa, logits, softmax.largest, 1.0);
                scale(isa, logits, dloss / softmax.total);
                if let Some(at_target) = logits.get_mut(softmax.target.wrapping_sub(first)) {
                    *at_target -= dloss;
                }
            }
            let dlogits = Matrix::new(logits, count).transpose();
            matmul(
                isa,
                threads,
                [count, width, rows],
                dlogits,
                Matrix::new(x, width),
                &mut dw[first * width..],
            );
        });
    }

    fn work(&self, [dx, dw, _]: [bool; 3]) -> Work {
        let scores = product(&[self.targets.len(), self.vocabulary]);
        let flops = 2 * scores * self.width as u64;
        let scratch = product(&[self.targets.len(), CHUNK + self.width]);
        Work {
            forward_flops: flops,
            backward_flops: flops * (u64::from(dx) + 2 * u64::from(dw)),
            scores,
            scratch,
        }
    }
}

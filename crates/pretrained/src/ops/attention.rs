//! Grouped-query attention with optional rotary positions.
//!
//! Scores exist for one block of queries at a time and are recomputed in the backward pass, so memory is linear in the length.

use super::{Gradients, Inputs, Op, Work, product};
use crate::Compute;
use crate::compute::locked;
use hcddl_kernels::Isa;
use hcddl_kernels::matmul::matmul;
use hcddl_kernels::matrix::Matrix;
use hcddl_kernels::rowwise::{masked_softmax, rotate, softmax_backward};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// Query tokens of a block. Under a causal mask, a block skips the keys after its last token.
const BLOCK: usize = 32;

/// The rotated keys and the values of a layer's earlier tokens, by key head.
pub(crate) type LayerCache = Arc<Mutex<BTreeMap<usize, [Vec<f32>; 2]>>>;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Heads {
    pub queries: usize,
    /// Heads of keys and values; each serves a group of query heads.
    pub keys: usize,
    pub size: usize,
    pub is_causal: bool,
    /// The factor on the scores.
    pub scale: f32,
    /// How many keys a token sees at most, its own included.
    pub window: Option<usize>,
}

impl Heads {
    /// As many heads of keys as of queries, without a window.
    pub fn new(count: usize, size: usize, is_causal: bool) -> Self {
        Self { queries: count, keys: count, size, is_causal, scale: 1.0 / (size as f32).sqrt(), window: None }
    }

    fn group(self) -> usize {
        self.queries / self.keys
    }
}

/// Attention within each span of rows, of the inputs q, k and v.
pub(crate) struct Attention {
    pub heads: Heads,
    pub spans: Vec<Range<usize>>,
    /// Whether the first input holds q, k and v side by side.
    pub is_fused: bool,
    /// Cosines and sines for each token of a span.
    pub angles: Option<Arc<[f32]>>,
    pub cache: Option<LayerCache>,
}

/// A rectangle of a matrix with `stride` columns.
struct Region {
    rows: Range<usize>,
    first: usize,
    width: usize,
    stride: usize,
}

impl Region {
    fn read(&self, from: &[f32]) -> Vec<f32> {
        let mut values = Vec::with_capacity(self.rows.len() * self.width);
        self.rows
            .clone()
            .for_each(|row| values.extend_from_slice(&from[row * self.stride + self.first..][..self.width]));
        values
    }

    fn write(&self, values: &[f32], to: &mut [f32]) {
        for (row, values) in self.rows.clone().zip(values.chunks_exact(self.width)) {
            to[row * self.stride + self.first..][..self.width].copy_from_slice(values);
        }
    }
}

// A task is one key head of one span.
impl Attention {
    /// A task's part of a matrix that has `width` columns for each key head.
    fn region(&self, task: usize, width: usize) -> Region {
        let keys = self.heads.keys;
        Region {
            rows: self.spans[task / keys].clone(),
            first: task % keys * width,
            width,
            stride: keys * width,
        }
    }

    /// The input that holds a task's q, k or v, and where.
    fn source(&self, task: usize, which: usize) -> (usize, Region) {
        let region = self.region(task, self.heads.size * if which == 0 { self.heads.group() } else { 1 });
        if self.is_fused {
            (0, Region { first: which * region.stride + region.first, stride: 3 * region.stride, ..region })
        } else {
            (which, region)
        }
    }

    fn rotate(&self, isa: Isa, [q, k, _]: &mut [Vec<f32>; 3], direction: f32) {
        let (Some(angles), size) = (&self.angles, self.heads.size) else { return };
        for ((q, k), angles) in
            q.chunks_mut(self.heads.group() * size).zip(k.chunks_mut(size)).zip(angles.chunks(size))
        {
            rotate(isa, q, angles, direction);
            rotate(isa, k, angles, direction);
        }
    }

    fn load(&self, isa: Isa, inputs: Inputs, task: usize) -> Group {
        let mut qkv = [0, 1, 2].map(|which| {
            let (input, region) = self.source(task, which);
            region.read(inputs[input])
        });
        self.rotate(isa, &mut qkv, 1.0);
        let [q, mut k, mut v] = qkv;
        if let Some([mut keys, mut values]) =
            self.cache.as_ref().and_then(|cache| locked(cache).remove(&task))
        {
            keys.append(&mut k);
            values.append(&mut v);
            (k, v) = (keys, values);
        }
        Group { isa, heads: self.heads, q, k, v }
    }
}

impl Op for Attention {
    fn forward(&self, compute: Compute, inputs: Inputs, y: &mut [f32]) {
        let y = Mutex::new(y);
        compute.for_each(self.spans.len() * self.heads.keys, &|task| {
            let group = self.load(compute.isa, inputs, task);
            self.region(task, self.heads.group() * self.heads.size).write(&group.forward(), &mut locked(&y));
            if let Some(cache) = &self.cache {
                locked(cache).insert(task, [group.k, group.v]);
            }
        });
    }

    fn backward(&self, compute: Compute, inputs: Inputs, dy: &[f32], gradients: Gradients) {
        let gradients = Mutex::new(gradients);
        compute.for_each(self.spans.len() * self.heads.keys, &|task| {
            let dy = self.region(task, self.heads.group() * self.heads.size).read(dy);
            let mut own = self.load(compute.isa, inputs, task).backward(&dy);
            self.rotate(compute.isa, &mut own, -1.0);
            let mut gradients = locked(&gradients);
            for (which, own) in own.iter().enumerate() {
                let (input, region) = self.source(task, which);
                if !gradients[input].is_empty() {
                    region.write(own, gradients[input]);
                }
            }
        });
    }

    fn work(&self, wanted: [bool; 3]) -> Work {
        let Heads { queries, size, is_causal, .. } = self.heads;
        let keys = |tokens: usize| if is_causal { tokens.min((tokens + BLOCK) / 2) } else { tokens };
        let scores: u64 =
            self.spans.iter().map(|span| product(&[queries, span.len(), keys(span.len())])).sum();
        let flops = 2 * scores * size as u64;
        let scratch = product(&[self.spans[0].len(), queries, 2 * BLOCK + 3 * size]);
        Work {
            forward_flops: 2 * flops,
            backward_flops: 5 * flops * u64::from(wanted.contains(&true)),
            scores,
            scratch,
        }
    }
}

/// One key head and its queries `[tokens, group, size]`, which belong to the last of the keys' tokens.
struct Group {
    isa: Isa,
    heads: Heads,
    q: Vec<f32>,
    k: Vec<f32>,
    v: Vec<f32>,
}

impl Group {
    fn matrix<'a>(&self, values: &'a [f32]) -> Matrix<'a> {
        Matrix::new(values, self.heads.size)
    }

    /// Calls `visit(offset in q, [rows, keys], probabilities)` for each block.
    fn for_each_block(&self, mut visit: impl FnMut(usize, [usize; 2], &[f32])) {
        let (group, size) = (self.heads.group(), self.heads.size);
        let (tokens, all_keys) = (self.q.len() / (group * size), self.k.len() / size);
        let visible =
            |token: usize| if self.heads.is_causal { all_keys - tokens + token + 1 } else { all_keys };
        for first in (0..tokens).step_by(BLOCK) {
            let count = BLOCK.min(tokens - first);
            let (at, rows, keys) = (first * group * size, count * group, visible(first + count - 1));
            let mut scores = vec![0.0; rows * keys];
            matmul(
                self.isa,
                1,
                [rows, keys, size],
                self.matrix(&self.q[at..]),
                self.matrix(&self.k).transpose(),
                &mut scores,
            );
            for (row, scores) in scores.chunks_exact_mut(keys).enumerate() {
                let visible = visible(first + row / group);
                scores[..visible.saturating_sub(self.heads.window.unwrap_or(visible))]
                    .fill(f32::NEG_INFINITY);
                masked_softmax(self.isa, scores, visible, self.heads.scale);
            }
            visit(at, [rows, keys], &scores);
        }
    }

    fn forward(&self) -> Vec<f32> {
        let mut y = vec![0.0; self.q.len()];
        self.for_each_block(|at, [rows, keys], p| {
            matmul(
                self.isa,
                1,
                [rows, self.heads.size, keys],
                Matrix::new(p, keys),
                self.matrix(&self.v),
                &mut y[at..],
            );
        });
        y
    }

    fn backward(&self, dy: &[f32]) -> [Vec<f32>; 3] {
        let (isa, size) = (self.isa, self.heads.size);
        let [mut dq, mut dk, mut dv] = [&self.q, &self.k, &self.v].map(|values| vec![0.0; values.len()]);
        self.for_each_block(|at, [rows, keys], p| {
            let (dy, mut dscores) = (self.matrix(&dy[at..]), vec![0.0; p.len()]);
            matmul(isa, 1, [keys, size, rows], Matrix::new(p, keys).transpose(), dy, &mut dv);
            matmul(isa, 1, [rows, keys, size], dy, self.matrix(&self.v).transpose(), &mut dscores);
            softmax_backward(isa, p, &mut dscores, keys, self.heads.scale);
            let dscores = Matrix::new(&dscores, keys);
            matmul(isa, 1, [rows, size, keys], dscores, self.matrix(&self.k), &mut dq[at..]);
            matmul(isa, 1, [keys, size, rows], dscores.transpose(), self.matrix(&self.q[at..]), &mut dk);
        });
        [dq, dk, dv]
    }
}

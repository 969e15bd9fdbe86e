//! A layer's work shared out among threads. No bits depend on it: each row, and each element of a gradient, is
//! computed by one thread, in the order in which a single thread would.

use super::{Activation, Backward, Forward, Layer, Pass};
pub(super) use crate::team::each;
use hcddl_kernels::{View, gemm};
use std::ops::Range;

/// Floating-point operations and values moved from which on work is shared out; handing over less takes longer than
/// doing it. It is low, since a layer that is not shared out fetches the rows of all others from their caches. Tests share out everything.
const WORTH: f64 = if cfg!(test) { 0.0 } else { 1e5 };

/// Items of one thread's part of `len`; all of them if there is one thread.
fn part(len: usize, pass: Pass) -> usize {
    len.div_ceil(pass.threads).max(1)
}

/// The parts of `len`, one for each thread; the last ones may be empty.
pub(super) fn ranges(len: usize, pass: Pass) -> impl Iterator<Item = Range<usize>> + Send {
    let part = part(len, pass);
    (0..pass.threads).map(move |thread| (thread * part).min(len)..((thread + 1) * part).min(len))
}

/// Whether so much work is worth more than one thread.
pub(super) fn pays(pass: Pass, work: f64) -> bool {
    pass.threads > 1 && work >= WORTH
}

/// These rows on one thread. Layers whose rows are apart see no steps.
pub(super) fn of_rows(pass: Pass, rows: usize) -> Pass {
    Pass { batch: rows, steps: 1, threads: 1, ..pass }
}

fn shares_rows(layer: &dyn Layer, pass: Pass) -> bool {
    let work = layer.forward_flops() + layer.moved_values() as f64;
    layer.rows_apart() && pays(pass, work * pass.rows() as f64)
}

/// What a layer needs when its rows may be shared out.
pub(super) fn scratch_len(layer: &dyn Layer, pass: Pass) -> usize {
    let whole = layer.scratch_len(pass);
    if !shares_rows(layer, pass) {
        return whole;
    }
    whole.max(pass.threads * layer.scratch_len(of_rows(pass, part(pass.rows(), pass))))
}

/// [`Layer::forward`], its rows shared out if they are apart.
pub(super) fn forward(layer: &dyn Layer, pass: Pass, params: &[f32], io: Forward<'_>) {
    if !shares_rows(layer, pass) {
        return layer.forward(pass, params, io);
    }
    let (rows, kept_len) = (part(pass.rows(), pass), layer.kept_len(of_rows(pass, 1)));
    let scratch_len = layer.scratch_len(of_rows(pass, rows));
    let Forward { x, mut y, mut kept, mut scratch } = io;
    let parts = x.chunks(rows * layer.input_len()).map(|x| {
        let rows = x.len() / layer.input_len();
        let y = cut(&mut y, rows * layer.output_len());
        let (kept, scratch) = (cut(&mut kept, rows * kept_len), cut(&mut scratch, scratch_len));
        (of_rows(pass, rows), Forward { x, y, kept, scratch })
    });
    each(parts, |(pass, io)| layer.forward(pass, params, io));
}

/// [`Layer::backward`], its rows shared out if they are apart and there are no parameters, whose gradients are sums
/// over rows.
pub(super) fn backward(layer: &dyn Layer, pass: Pass, params: &[f32], io: Backward<'_>) {
    if !params.is_empty() || io.dx.is_none() || !shares_rows(layer, pass) {
        return layer.backward(pass, params, io);
    }
    let (rows, kept_len) = (part(pass.rows(), pass), layer.kept_len(of_rows(pass, 1)));
    let scratch_len = layer.scratch_len(of_rows(pass, rows));
    let Backward { x, y, mut dy, mut dx, mut kept, mut scratch, .. } = io;
    let parts = x.chunks(rows * layer.input_len()).zip(y.chunks(rows * layer.output_len())).map(|(x, y)| {
        let rows = x.len() / layer.input_len();
        let (dy, dx) = (cut(&mut dy, y.len()), dx.as_mut().map(|dx| cut(dx, x.len())));
        let (kept, scratch) = (cut(&mut kept, rows * kept_len), cut(&mut scratch, scratch_len));
        (of_rows(pass, rows), Backward { x, y, dy, dx, kept, gradient: &mut [], scratch })
    });
    each(parts, |(pass, io)| layer.backward(pass, params, io));
}

/// Calls `f` with some of so many rows and with these rows of each matrix; with all of them unless `work` is worth sharing out.
pub(super) fn rows<const N: usize>(
    pass: Pass,
    (rows, work): (usize, f64),
    mut matrices: [&mut [f32]; N],
    f: impl Fn(Range<usize>, [&mut [f32]; N]) + Sync,
) {
    if rows < 2 || !pays(pass, work) {
        return f(0..rows, matrices);
    }
    let widths = matrices.each_ref().map(|matrix| matrix.len() / rows);
    let parts = ranges(rows, pass).filter(|own| !own.is_empty()).map(|own| {
        let parts = std::array::from_fn(|i| cut(&mut matrices[i], own.len() * widths[i]));
        (own, parts)
    });
    each(parts, |(own, parts)| f(own, parts));
}

/// [`gemm()`] into `c`, whose rows are shared out.
pub(super) fn product(pass: Pass, [m, n, k]: [usize; 3], a: View, b: View, c: &mut [f32]) {
    rows(pass, (m, 2.0 * m as f64 * (n * k) as f64), [&mut c[..m * n]], |own, [c]| {
        gemm(pass.isa, own.len(), n, k, a.below(own.start), b, c, false);
    });
}

/// Calls `f` with parts of vectors of one length, and where they lie in these. A part stays in the first cache.
pub(super) fn elements<const N: usize>(
    pass: Pass,
    vectors: [&mut [f32]; N],
    f: impl Fn(Range<usize>, [&mut [f32]; N]) + Sync,
) {
    const PART: usize = 2048;
    let len = vectors[0].len();
    // About four values are moved for each.
    rows(pass, (len, 4.0 * len as f64), vectors, |own, mut vectors| {
        for start in own.clone().step_by(PART) {
            let len = PART.min(own.end - start);
            f(start..start + len, vectors.each_mut().map(|vector| cut(vector, len)));
        }
    });
}

/// [`Activation::backward`], shared out.
pub(super) fn activation_backward(pass: Pass, activation: Activation, dy: &mut [f32], y: &[f32]) {
    if activation != Activation::Identity {
        elements(pass, [dy], |part, [dy]| activation.backward(pass.isa, dy, &y[part]));
    }
}

/// The first values of a slice, which loses them.
pub(super) fn cut<'a>(slice: &mut &'a mut [f32], len: usize) -> &'a mut [f32] {
    slice.split_off_mut(..len).expect("buffers are as long as their layer says")
}

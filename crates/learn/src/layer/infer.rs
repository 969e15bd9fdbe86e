//! Forward passes that no backward pass follows. Nothing is kept, so layers write to the same two buffers in turn, and a large batch
//! goes through all layers a few rows at a time, which stay in the cache. The bits are those of [`Layer::forward`].

use super::share::{self, cut, of_rows};
use super::{Forward, Layer, Pass};

/// Values between two layers that stay in a second cache: 256 KiB. Tests take everything apart.
const CACHED: usize = if cfg!(test) { 1 } else { 1 << 16 };

/// What inference reads and writes.
#[derive(Debug)]
pub struct Infer<'a> {
    /// Input.
    pub x: &'a [f32],
    /// Output.
    pub y: &'a mut [f32],
    /// Working memory; its content is arbitrary.
    pub scratch: &'a mut [f32],
}

/// A layer that is made of layers, and passes values between these itself.
pub trait Composite: Layer {
    /// Rows at a time, if they are apart.
    fn rows_at_a_time(&self) -> Option<usize>;
    /// Values of working memory for [`Composite::infer`].
    fn infer_len(&self, pass: Pass) -> usize;
    /// Computes all of `y` from `x`.
    fn infer(&self, pass: Pass, params: &[f32], io: Infer<'_>);
}

/// Rows at a time of layers with so many parameters, whose widest row has so many values. Parameters are read again for each part,
/// so a part is no smaller than they are.
pub(super) fn rows_at_a_time(params: usize, widest: usize) -> usize {
    params.max(CACHED).div_ceil(widest.max(1))
}

/// How the rows of a pass are divided.
struct Parts {
    /// Rows of a thread, and of these at a time.
    of_thread: usize,
    at_a_time: usize,
    /// Working memory of a thread.
    scratch_len: usize,
}

impl Parts {
    /// Nothing where all rows go at once.
    fn of(layer: &dyn Composite, pass: Pass) -> Option<Self> {
        let rows = pass.rows();
        let most = layer.rows_at_a_time().filter(|most| *most < rows)?;
        let of_thread = rows.div_ceil(pass.threads);
        let at_a_time = of_thread.div_ceil(of_thread.div_ceil(most));
        // Fewer rows may need more memory: a layer may compute them in another way.
        let sizes = [at_a_time, of_thread % at_a_time, rows % of_thread % at_a_time];
        let needs =
            sizes.into_iter().filter(|rows| *rows > 0).map(|rows| layer.infer_len(of_rows(pass, rows)));
        Some(Self { of_thread, at_a_time, scratch_len: needs.max()? })
    }
}

/// Values of working memory for [`run`].
pub(crate) fn scratch_len(layer: &dyn Layer, pass: Pass) -> usize {
    let Some(layer) = layer.as_composite() else {
        return whole_lines(layer.kept_len(pass)) + share::scratch_len(layer, pass);
    };
    Parts::of(layer, pass).map_or_else(|| layer.infer_len(pass), |parts| pass.threads * parts.scratch_len)
}

/// So many values or a few more, so that what lies behind them begins at a line of the cache.
pub(super) fn whole_lines(values: usize) -> usize {
    values.next_multiple_of(16)
}

/// The outputs of any layer, when evaluating.
pub(crate) fn run(layer: &dyn Layer, pass: Pass, params: &[f32], io: Infer<'_>) {
    let Infer { x, y, mut scratch } = io;
    let Some(layer) = layer.as_composite() else {
        let len = layer.kept_len(pass);
        let kept = &mut cut(&mut scratch, whole_lines(len))[..len];
        return share::forward(layer, pass, params, Forward { x, y, kept, scratch });
    };
    let Some(Parts { of_thread, at_a_time, scratch_len }) = Parts::of(layer, pass) else {
        return layer.infer(pass, params, Infer { x, y, scratch });
    };
    let (inputs, outputs) = (layer.input_len(), layer.output_len());
    let in_parts = |Infer { x, y, scratch }: Infer<'_>| {
        for (x, y) in x.chunks(at_a_time * inputs).zip(y.chunks_mut(at_a_time * outputs)) {
            layer.infer(of_rows(pass, x.len() / inputs), params, Infer { x, y, scratch });
        }
    };
    if pass.threads == 1 {
        return in_parts(Infer { x, y, scratch });
    }
    let threads = x.chunks(of_thread * inputs).zip(y.chunks_mut(of_thread * outputs));
    share::each(threads.map(|(x, y)| Infer { x, y, scratch: cut(&mut scratch, scratch_len) }), in_parts);
}

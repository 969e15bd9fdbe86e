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

/// The outputs of any layer, in a pass that is no training.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layer::Chain;
    use crate::layer::harness::{forward, inferred};
    use crate::model::{self, DataShape};
    use crate::tables::LearnTables;
    use hcddl_core::domain::{Choice, Stream};
    use hcddl_kernels::Isa;
    use serde_json::{Value, json};

    fn model(name: &str, options: &Value, side: usize) -> (Vec<f32>, Chain) {
        let choice = Choice { options: options.as_object().unwrap().clone(), ..Choice::named(name) };
        let build = model::table().get(name).unwrap().build;
        let network = build(&choice, &LearnTables::default(), &DataShape::images(3, side, side, 10)).unwrap();
        (network.init(1), network.into_chain().0)
    }

    fn pass(batch: usize, threads: usize) -> Pass {
        Pass { isa: Isa::best(), batch, steps: 1, threads, training: None }
    }

    #[test]
    fn outputs_are_those_of_the_forward_pass_however_rows_are_divided() {
        let depthwise = json!({"name": "depthwise", "kernel": 3, "padding": 1});
        let layers = json!([
            "conv2d(20, 3)",
            "batch_norm",
            depthwise,
            "dropout(0.5)",
            "global_avg_pool",
            "linear(classes)"
        ]);
        for (name, options) in [
            ("resnet56", json!({"blocks": 2})),
            ("resnet56", json!({"blocks": 1, "statistics": "batch"})),
            ("layers", json!({"layers": layers})),
            ("lenet", json!({})),
        ] {
            let (params, chain) = model(name, &options, 16);
            for batch in [1, 5, 35] {
                let mut stream = Stream::new(1, "test", 0, 0);
                let x: Vec<f32> = (0..batch * chain.input_len()).map(|_| stream.normal() as f32).collect();
                let [expected, _] = forward(&chain, pass(batch, 1), &params, &x, f32::NAN);
                for threads in [1, 2, 8] {
                    let y = inferred(&chain, pass(batch, threads), &params, &x);
                    assert_eq!(y, expected, "{name} {options}, batch {batch}, {threads} threads");
                }
            }
        }
    }

    #[test]
    fn memory_does_not_grow_with_the_batch() {
        let (_, chain) = model("resnet56", &json!({}), 32);
        for batch in [50, 5000] {
            let bytes = 4 * scratch_len(&chain, pass(batch, 1));
            assert!(bytes < 8 << 20, "{bytes} bytes for a batch of {batch}");
        }
    }
}

//! Bi-Sparse, the way up: top-k of gradients with momentum, of which none is lost while it waits (GeoMX's "bsc", after Lin et al.:
//! Deep Gradient Compression, arXiv 1712.01887).
//!
//! u <- m u + g; v <- v + u; the k values of v of largest magnitude travel, and u and v become 0 there. GeoMX guesses the threshold
//! from a sample of .5 % and sends at most k values above it; here it is exact, so that always k travel. Encoding: as `top_k`.

use super::top_k::TopK;
use super::{BuildCodec, Codec};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct BiSparse {
    /// Fraction of the values to send; those of largest magnitude are chosen.
    fraction: f64,
    /// Momentum applied at the sender. The workers' optimisers then need no momentum of their own.
    momentum: f32,
}

impl Default for BiSparse {
    fn default() -> Self {
        Self { fraction: 0.01, momentum: 0.9 }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "bi_sparse",
        summary: "top-k sparsification with momentum correction at the sender (Deep Gradient Compression)",
        example: "{name: bi_sparse, fraction: 0.01, momentum: 0.9}",
        positional: &["fraction", "momentum"],
        options: options::<BiSparse>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let codec: BiSparse = choice.options()?;
    let BiSparse { fraction, momentum } = codec;
    OptionError::check(fraction > 0.0 && fraction <= 1.0, "fraction", fraction, "more than 0, up to 1")?;
    OptionError::check((0.0..1.0).contains(&momentum), "momentum", momentum, "at least 0 and below 1")?;
    Ok(Arc::new(codec))
}

impl BiSparse {
    fn top(&self) -> TopK {
        TopK { fraction: self.fraction, error_feedback: true }
    }
}

impl Codec for BiSparse {
    fn name(&self) -> &'static str {
        "bi_sparse"
    }

    fn bytes(&self, len: usize) -> u64 {
        self.top().bytes(len)
    }

    fn keeps_residual(&self) -> bool {
        true
    }

    /// v, then u.
    fn memory(&self, len: usize) -> usize {
        2 * len
    }

    fn plain_values(&self, len: usize) -> usize {
        self.top().plain_values(len)
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, _: &mut Stream) -> Vec<u8> {
        let mut fresh = Vec::new();
        let memory = residual.unwrap_or_else(|| {
            fresh.resize(2 * values.len(), 0.0);
            &mut fresh
        });
        let (v, u) = memory.split_at_mut(values.len());
        for ((v, u), value) in v.iter_mut().zip(u.iter_mut()).zip(values) {
            *u = self.momentum * *u + value;
            *v += *u;
        }
        let top = self.top();
        let places = top.select(v);
        let bytes = top.write(&places, v);
        places.iter().for_each(|place| (v[*place as usize], u[*place as usize]) = (0.0, 0.0));
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        self.top().decode(bytes, out)
    }

    /// As top_k, with one vector more to read and write.
    fn cost_per_element(&self) -> (f64, f64) {
        (13.0, 32.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gradient [1, 3] twice, one value a time, momentum .5. First u = v = [1, 3]: 3 travels. Then u = [.5 + 1, 3], v = [2.5, 3]:
    /// 3 travels again. Third gradient 0: u = [.75, 0], v = [3.25, 0]: 3.25 travels.
    #[test]
    fn momentum_goes_on_while_a_value_waits() {
        let codec = BiSparse { fraction: 0.5, momentum: 0.5 };
        let (mut memory, mut out) = ([0.0; 4], [0.0; 2]);
        for (gradient, sent) in
            [([1.0, 3.0], [0.0, 3.0]), ([1.0, 3.0], [0.0, 3.0]), ([0.0, 0.0], [3.25, 0.0])]
        {
            let bytes = codec.encode(&gradient, Some(&mut memory), &mut Stream::new(0, "codec", 0, 0));
            codec.decode(&bytes, &mut out).unwrap();
            assert_eq!(out, sent);
        }
    }
}

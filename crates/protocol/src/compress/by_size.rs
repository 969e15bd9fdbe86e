//! Another codec for small tensors than for large ones (GeoMX's MPQ: half precision below a bound, sparse above it).

use super::{BuildCodec, Codec, Piece, expect_bytes, within};
use hcddl_domain::{Choice, OptionError, Pick, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Tensors with fewer values than this count as small.
    bound: usize,
    /// Codec for small tensors.
    small: Pick<dyn Codec>,
    /// Codec for large tensors, applied to each separately.
    large: Pick<dyn Codec>,
}

impl Default for Options {
    fn default() -> Self {
        Self { bound: 1000, small: Pick::text("fp16"), large: Pick::text("bi_sparse") }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "by_size",
        summary: "one codec for small tensors and another for large ones (GeoMX's mixed precision)",
        example: "{name: by_size, bound: 1000, small: fp16, large: bi_sparse}",
        positional: &["bound", "small", "large"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, tables: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let Options { bound, small, large } = choice.options()?;
    let small = within("small", small.build(tables).map_err(|error| error.below("small"))?)?;
    let large = within("large", large.build(tables).map_err(|error| error.below("large"))?)?;
    Ok(Arc::new(BySize { bound, small, large, tensors: None }))
}

#[derive(Clone, Debug)]
struct BySize {
    bound: usize,
    small: Arc<dyn Codec>,
    large: Arc<dyn Codec>,
    tensors: Option<Vec<Piece>>,
}

impl BySize {
    /// Each tensor's length and codec; a vector of another length is one tensor.
    fn parts(&self, len: usize) -> Vec<(usize, Arc<dyn Codec>)> {
        let fits = |tensors: &&Vec<Piece>| tensors.iter().map(|piece| piece.len).sum::<usize>() == len;
        let whole = || vec![Piece { len, rows: 1 }];
        let tensors = self.tensors.as_ref().filter(fits).cloned().unwrap_or_else(whole);
        let part = |piece: Piece| {
            let codec = if piece.len < self.bound { &self.small } else { &self.large };
            (piece.len, codec.laid_out(&[piece]).unwrap_or_else(|| Arc::clone(codec)))
        };
        tensors.into_iter().map(part).collect()
    }
}

/// What a codec keeps behind what it left out.
fn extra(codec: &dyn Codec, len: usize) -> usize {
    codec.memory(len).saturating_sub(len)
}

impl Codec for BySize {
    fn name(&self) -> &'static str {
        "by_size"
    }

    fn bytes(&self, len: usize) -> u64 {
        self.parts(len).iter().map(|(len, codec)| codec.bytes(*len)).sum()
    }

    fn keeps_residual(&self) -> bool {
        self.small.keeps_residual() || self.large.keeps_residual()
    }

    fn memory(&self, len: usize) -> usize {
        if !self.keeps_residual() {
            return 0;
        }
        len + self.parts(len).iter().map(|(len, codec)| extra(codec.as_ref(), *len)).sum::<usize>()
    }

    fn is_random(&self) -> bool {
        self.small.is_random() || self.large.is_random()
    }

    fn suits_models(&self) -> bool {
        self.small.suits_models() && self.large.suits_models()
    }

    fn laid_out(&self, tensors: &[Piece]) -> Option<Arc<dyn Codec>> {
        Some(Arc::new(Self { tensors: Some(tensors.to_vec()), ..self.clone() }))
    }

    fn encode(&self, values: &[f32], mut residual: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let (mut bytes, mut start, mut behind) = (Vec::new(), 0, values.len());
        for (len, codec) in self.parts(values.len()) {
            let (end, more) = (start + len, extra(codec.as_ref(), len));
            let own = &values[start..end];
            match residual.as_deref_mut().filter(|_| codec.keeps_residual()) {
                Some(all) => {
                    let mut memory = [&all[start..end], &all[behind..behind + more]].concat();
                    bytes.extend(codec.encode(own, Some(&mut memory), stream));
                    all[start..end].copy_from_slice(&memory[..len]);
                    all[behind..behind + more].copy_from_slice(&memory[len..]);
                }
                None => bytes.extend(codec.encode(own, None, stream)),
            }
            (start, behind) = (end, behind + more);
        }
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let (mut bytes, mut start) = (bytes, 0);
        for (len, codec) in self.parts(out.len()) {
            let (own, rest) = bytes.split_at(codec.bytes(len) as usize);
            codec.decode(own, &mut out[start..start + len])?;
            (bytes, start) = (rest, start + len);
        }
        Ok(())
    }

    /// That of the dearer one.
    fn cost_per_element(&self) -> (f64, f64) {
        let (small, large) = (self.small.cost_per_element(), self.large.cost_per_element());
        (small.0.max(large.0), small.1.max(large.1))
    }
}

#[cfg(test)]
mod tests {
    use super::super::codec;
    use super::*;

    /// Tensors of 3 and 10 values with a bound of 5: the first as three halves, of the second its largest value.
    #[test]
    fn each_tensor_has_its_codec() {
        let choice = Choice::from_value(&serde_json::json!("by_size(5, fp16, top_k(0.1))")).unwrap();
        let codec = codec(&choice)
            .unwrap()
            .laid_out(&[Piece { len: 3, rows: 3 }, Piece { len: 10, rows: 2 }])
            .unwrap();
        let values: Vec<f32> = (1..=13).map(|value| value as f32).collect();
        let (mut residual, mut out) = ([0.0; 13], [9.0; 13]);
        let bytes = codec.encode(&values, Some(&mut residual), &mut Stream::new(0, "codec", 0, 0));
        assert_eq!(bytes.len() as u64, codec.bytes(13));
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!(out, [1.0, 2.0, 3.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 13.0]);
        assert_eq!(residual, [0.0, 0.0, 0.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0, 11.0, 12.0, 0.0]);
    }
}

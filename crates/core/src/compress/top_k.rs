//! Top-k with error feedback: only the largest values travel, the rest is added to the next vector.
//!
//! a = g + e; the k values of largest magnitude of a are sent; e = a - sent (Stich, Cordonnier, Jaggi: Sparsified
//! SGD with Memory, 2018; Aji and Heafield, 2017). Of equal magnitudes the smaller index is sent.
//!
//! Encoding: k indices as little-endian u32, ascending, or a bit for each value where that is shorter; then the k values as
//! little-endian f32.

use super::{BuildCodec, Codec, expect_bytes, floats, to_bytes};
use crate::domain::{Choice, OptionError, Row, Stream, Tables, options};
use hcddl_kernels::{Isa, multiversion};
use serde::Deserialize;
use std::sync::Arc;

/// Sends the largest values.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TopK {
    /// Share of the values that is sent, in (0, 1]; at least one value.
    pub fraction: f64,
    /// Whether what is left out is added to the next vector.
    pub error_feedback: bool,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Which share of the values is sent, those of the largest amount.
    fraction: f64,
    /// Whether what was left out is added to the next update.
    error_feedback: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { fraction: 0.01, error_feedback: true }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "top_k",
        summary: "the share `fraction` of largest magnitude; the rest waits for the next time",
        example: "{name: top_k, fraction: 0.01, error_feedback: true}",
        positional: &["fraction"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let Options { fraction, error_feedback } = choice.options()?;
    OptionError::check(fraction > 0.0 && fraction <= 1.0, "fraction", fraction, "more than 0, up to 1")?;
    Ok(Arc::new(TopK { fraction, error_feedback }))
}

/// A share of `len` values, at least one if there are any.
pub(super) fn share_of(fraction: f64, len: usize) -> usize {
    ((len as f64 * fraction).ceil() as usize).clamp(1, len.max(1)).min(len)
}

/// Values that are looked at together.
const BLOCK: usize = 32;

/// The bound is guessed from one value in so many. No width of a layer is a multiple of it.
const STEP: usize = 17;

/// The bits of a magnitude, which have the order of the magnitude.
#[inline(always)]
fn magnitude(value: f32) -> u32 {
    value.to_bits() & 0x7fff_ffff
}

/// A magnitude that at least `count` values reach, and few more: they are counted by exponent and three bits of the fraction.
fn coarse_bound(values: impl Iterator<Item = f32>, count: usize) -> u32 {
    const DROPPED: u32 = 20;
    let mut counts = [0u32; 1 << (31 - DROPPED)];
    for value in values {
        counts[(magnitude(value) >> DROPPED) as usize] += 1;
    }
    let (mut class, mut reached) = (counts.len(), 0);
    while reached < count && class > 0 {
        class -= 1;
        reached += counts[class] as usize;
    }
    (class as u32) << DROPPED
}

/// A bit for each of at most 32 values: whether its magnitude is `least` or more.
#[inline(always)]
fn reached(values: &[f32], least: u32) -> u32 {
    // Signed, which both fit: AVX2 compares no others.
    let reaches = |value: f32| u32::from(magnitude(value) as i32 >= least as i32);
    values.iter().enumerate().fold(0, |bits, (i, value)| bits | reaches(*value) << i)
}

/// Appends the places of the bits that are set, counted from `first`.
#[inline(always)]
fn push_ones(first: u32, mut bits: u32, indices: &mut Vec<u32>) {
    while bits != 0 {
        indices.push(first + bits.trailing_zeros());
        bits &= bits - 1;
    }
}

multiversion! {
    /// Appends the indices of the values whose magnitude is `least` or more, ascending.
    fn reaching(values: &[f32], least: u32, indices: &mut Vec<u32>) {
        let (blocks, rest) = values.as_chunks::<BLOCK>();
        // In two passes, of which the first has no branch: which blocks have such a value cannot be predicted.
        let mut found = [(0u32, 0u32); 256];
        for (part, blocks) in blocks.chunks(found.len()).enumerate() {
            let mut many = 0;
            for (block, values) in blocks.iter().enumerate() {
                let bits = reached(values, least);
                found[many] = (((part * found.len() + block) * BLOCK) as u32, bits);
                many += usize::from(bits != 0);
            }
            found[..many].iter().for_each(|(first, bits)| push_ones(*first, *bits, indices));
        }
        push_ones((blocks.len() * BLOCK) as u32, reached(rest, least), indices);
    }

    fn add(values: &[f32], to: &mut [f32]) {
        to.iter_mut().zip(values).for_each(|(to, value)| *to += value);
    }
}

/// Indices of at least `count` values, ascending, those of the largest magnitudes among them.
fn candidates(values: &[f32], count: usize) -> Vec<u32> {
    let mut indices = Vec::with_capacity(2 * count);
    // One value in `STEP` tells where the bound is, but for chance: half more than are needed leave room for it.
    let guess = coarse_bound(values.iter().step_by(STEP).copied(), 3 * count / (2 * STEP) + 8);
    reaching(Isa::best(), values, guess, &mut indices);
    if indices.len() < count {
        indices.clear();
        reaching(Isa::best(), values, coarse_bound(values.iter().copied(), count), &mut indices);
    }
    indices
}

impl TopK {
    /// How many of `len` values are sent.
    #[must_use]
    pub fn count(&self, len: usize) -> usize {
        share_of(self.fraction, len)
    }

    /// Bytes that say which values are sent, and whether these are bits.
    fn places(&self, len: usize) -> (usize, bool) {
        let (indices, bits) = (4 * self.count(len), len.div_ceil(8));
        (indices.min(bits), bits < indices)
    }

    /// Indices of the values that are sent, ascending.
    pub(super) fn select(&self, values: &[f32]) -> Vec<u32> {
        let last = u32::try_from(values.len()).expect("a vector has at most 2^32 - 1 values");
        let count = self.count(values.len());
        if count == values.len() {
            return (0..last).collect();
        }
        let mut indices = candidates(values, count);
        // The index makes the order total.
        let key = |i: &u32| u64::from(u32::MAX - magnitude(values[*i as usize])) << 32 | u64::from(*i);
        if count < indices.len() {
            let mut keys: Vec<u64> = indices.iter().map(key).collect();
            let last = *keys.select_nth_unstable(count - 1).1;
            indices.retain(|i| key(i) <= last);
        }
        indices
    }

    /// The encoding of the values at these indices.
    pub(super) fn write(&self, indices: &[u32], from: &[f32]) -> Vec<u8> {
        let (places, as_bits) = self.places(from.len());
        let mut bytes = Vec::with_capacity(places + 4 * indices.len());
        if as_bits {
            bytes.resize(places, 0);
            indices.iter().for_each(|i| bytes[*i as usize / 8] |= 1 << (i % 8));
        } else {
            bytes.extend(indices.iter().flat_map(|i| i.to_le_bytes()));
        }
        let values: Vec<f32> = indices.iter().map(|i| from[*i as usize]).collect();
        bytes.extend(to_bytes(&values));
        bytes
    }

    /// The indices that an encoding begins with.
    fn read(&self, places: &[u8], len: usize) -> Result<Vec<usize>, String> {
        let indices: Vec<usize> = match self.places(len).1 {
            true => (0..8 * places.len()).filter(|i| places[i / 8] >> (i % 8) & 1 == 1).collect(),
            false => {
                let word = |four: &[u8]| u32::from_le_bytes([four[0], four[1], four[2], four[3]]) as usize;
                places.chunks_exact(4).map(word).collect()
            }
        };
        let ascend = indices.is_sorted_by(|a, b| a < b) && indices.last().is_none_or(|last| *last < len);
        if !ascend || indices.len() != self.count(len) {
            return Err(format!("the indices of top_k are not {} ascending below {len}", self.count(len)));
        }
        Ok(indices)
    }
}

impl Codec for TopK {
    fn name(&self) -> &'static str {
        "top_k"
    }

    fn bytes(&self, len: usize) -> u64 {
        (self.places(len).0 + 4 * self.count(len)) as u64
    }

    fn plain_values(&self, len: usize) -> usize {
        self.count(len)
    }

    fn keeps_residual(&self) -> bool {
        self.error_feedback
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, _: &mut Stream) -> Vec<u8> {
        let Some(residual) = residual else { return self.write(&self.select(values), values) };
        add(Isa::best(), values, residual);
        let indices = self.select(residual);
        let bytes = self.write(&indices, residual);
        indices.iter().for_each(|i| residual[*i as usize] = 0.0);
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let (places, values) = bytes.split_at(self.places(out.len()).0);
        let indices = self.read(places, out.len())?;
        out.fill(0.0);
        indices.into_iter().zip(floats(values)).for_each(|(i, value)| out[i] = value);
        Ok(())
    }

    /// About ten operations for the addition and a selection in linear time; the vector and the residual are
    /// read, the residual written, the indices written and moved.
    fn cost_per_element(&self) -> (f64, f64) {
        (10.0, 24.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cmp::Reverse;

    #[test]
    fn the_largest_travel_ties_by_index_and_the_rest_waits() {
        let codec = TopK { fraction: 0.4, error_feedback: true };
        let mut stream = Stream::new(0, "codec", 0, 0);
        let mut residual = [0.0, 0.0, 0.0, 0.0, 0.5];
        let mut out = [9.0; 5];
        let bytes = codec.encode(&[1.0, -3.0, 2.0, -2.0, 0.0], Some(&mut residual), &mut stream);
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!((out, residual), ([0.0, -3.0, 2.0, 0.0, 0.0], [1.0, 0.0, 0.0, -2.0, 0.5]));
        let bytes = codec.encode(&[0.5, 0.0, 0.0, 0.0, 1.0], Some(&mut residual), &mut stream);
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!((out, residual), ([1.5, 0.0, 0.0, -2.0, 0.0], [0.0, 0.0, 0.0, 0.0, 1.5]));
    }

    #[test]
    fn the_selection_is_that_of_sorting_all() {
        let mut stream = Stream::new(7, "top_k", 0, 0);
        for len in [1, 2, 31, 32, 33, 100, 1000, 5000] {
            // Of a few magnitudes each, and of many; zeros, infinities and NaN among them.
            for levels in [1.0, 3.0, 1e6] {
                let mut value = |_| ((stream.uniform() as f32 - 0.5) * levels).round() / levels.sqrt();
                let mut values: Vec<f32> = (0..len).map(&mut value).collect();
                values[len / 2] = f32::NEG_INFINITY;
                values[len / 3] = f32::NAN;
                for fraction in [1e-9, 0.01, 0.3, 0.9, 1.0] {
                    let codec = TopK { fraction, error_feedback: false };
                    let mut sorted: Vec<u32> = (0..len as u32).collect();
                    sorted.sort_by_key(|i| (Reverse(values[*i as usize].abs().to_bits()), *i));
                    sorted.truncate(codec.count(len));
                    sorted.sort_unstable();
                    assert_eq!(codec.select(&values), sorted, "{len} values, {levels} levels, {fraction}");
                }
            }
        }
    }

    #[test]
    fn at_least_one_and_at_most_all_travel() {
        let count = |fraction, len| TopK { fraction, error_feedback: true }.count(len);
        assert_eq!(
            [count(0.01, 0), count(0.01, 1), count(0.01, 50), count(0.01, 101), count(1.0, 7)],
            [0, 1, 1, 2, 7]
        );
    }

    #[test]
    fn indices_out_of_order_or_range_are_refused() {
        let codec = TopK { fraction: 0.02, error_feedback: true };
        for indices in [[1u32, 1], [2, 1], [0, 100]] {
            let mut bytes: Vec<u8> = indices.iter().flat_map(|i| i.to_le_bytes()).collect();
            bytes.extend([0; 8]);
            let error = codec.decode(&bytes, &mut [0.0; 100]).unwrap_err();
            assert!(error.contains("2 ascending below 100"), "{error}");
        }
        // As bits, from a share of 1/32 on: three of them for two values, and one beyond the end.
        let codec = TopK { fraction: 0.4, error_feedback: true };
        assert_eq!((codec.bytes(5), codec.bytes(1000)), (1 + 8, 125 + 1600));
        for bits in [0b0_0111, 0b10_0001] {
            assert!(codec.decode(&[bits, 0, 0, 0, 0, 0, 0, 0, 0], &mut [0.0; 5]).is_err());
        }
    }
}

//! Top-k with error feedback: only the largest values travel, the rest is added to the next vector.
//!
//! a = g + e; the k values of largest magnitude of a are sent; e = a - sent (Stich, Cordonnier, Jaggi: Sparsified
//! SGD with Memory, 2018; Aji and Heafield, 2017). Of equal magnitudes the smaller index is sent.
//!
//! Encoding: k indices as little-endian u32, ascending, or a bit for each value where that is shorter; then the k values as
//! little-endian f32.

use super::{BuildCodec, Codec, expect_bytes, floats, to_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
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
    /// Fraction of the values to send; those of largest magnitude are chosen.
    fraction: f64,
    /// Whether unsent values are added to the next update.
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
        summary: "top-k sparsification with error feedback: sends the `fraction` of values with the largest magnitude",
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

/// Values that stay in the first cache between being added and being looked at.
const PART: usize = 64 * BLOCK;

/// The bound is guessed from one value in so many: the first that leaves [`WITNESSES`], or the last. They are primes, so that no
/// width of a layer is a multiple.
const STEPS: [usize; 5] = [1021, 251, 101, 43, 17];
/// Values to be sent among those of a guess. Half more than these, for which it leaves room, are over three standard deviations.
const WITNESSES: usize = 64;

/// The bits of a magnitude, which have the order of the magnitude.
#[inline(always)]
fn magnitude(value: f32) -> u32 {
    value.to_bits() & 0x7fff_ffff
}

/// The largest magnitude that `count` of the values reach; 0 if they are fewer.
fn bound(values: impl Iterator<Item = f32>, count: usize) -> u32 {
    let mut all: Vec<u32> = values.map(magnitude).collect();
    all.len().checked_sub(count.max(1)).map_or(0, |smaller| *all.select_nth_unstable(smaller).1)
}

/// Of the bits that stand for at most 32 values, those whose magnitude is `least` or more.
#[inline(always)]
fn reached(values: &[f32], least: u32, bits: &[u32; BLOCK]) -> u32 {
    // Signed, which both fit: AVX2 compares no others.
    let reaches = |value: f32| u32::from(magnitude(value) as i32 >= least as i32).wrapping_neg();
    values.iter().zip(bits).fold(0, |all, (value, bit)| all | reaches(*value) & bit)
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
    /// Appends the indices, counted from `first`, of those of a part's values whose magnitude is `least` or more, ascending.
    fn reaching(first: usize, values: &[f32], least: u32, indices: &mut Vec<u32>) {
        let (blocks, rest) = values.as_chunks::<BLOCK>();
        // Hidden from the compiler, which of constants makes scalar shifts.
        let ones = std::hint::black_box(std::array::from_fn(|i| 1 << i));
        // In two passes, of which the first has no branch: which blocks have such a value cannot be predicted.
        let (mut found, mut many) = ([(0u32, 0u32); PART / BLOCK], 0);
        for (block, values) in blocks.iter().enumerate() {
            let bits = reached(values, least, &ones);
            found[many] = ((first + block * BLOCK) as u32, bits);
            many += usize::from(bits != 0);
        }
        found[..many].iter().for_each(|(first, bits)| push_ones(*first, *bits, indices));
        push_ones((first + blocks.len() * BLOCK) as u32, reached(rest, least, &ones), indices);
    }

    fn add(values: &[f32], to: &mut [f32]) {
        to.iter_mut().zip(values).for_each(|(to, value)| *to += value);
    }
}

/// A magnitude that `count` of `len` values reach, but for chance.
fn guess(len: usize, count: usize, value: impl Fn(usize) -> f32) -> u32 {
    let step = STEPS.into_iter().find(|step| count / step >= WITNESSES).unwrap_or(STEPS[STEPS.len() - 1]);
    bound((0..len).step_by(step).map(value), 3 * count / (2 * step) + 8)
}

/// The indices of all values whose magnitude is `least` or more, ascending.
fn all_reaching(values: &[f32], least: u32) -> Vec<u32> {
    let mut indices = Vec::new();
    for (part, values) in values.chunks(PART).enumerate() {
        reaching(Isa::best(), part * PART, values, least, &mut indices);
    }
    indices
}

/// The indices of the `count` largest magnitudes, ascending, from those that reach a [`guess`].
fn largest(values: &[f32], count: usize, mut indices: Vec<u32>) -> Vec<u32> {
    assert!(u32::try_from(values.len()).is_ok(), "a vector has at most 2^32 - 1 values");
    if indices.len() < count {
        indices = all_reaching(values, bound(values.iter().copied(), count));
    }
    if count < indices.len() {
        // The index makes the order total.
        let key = |i: &u32| u64::from(u32::MAX - magnitude(values[*i as usize])) << 32 | u64::from(*i);
        let keys: Vec<u64> = indices.iter().map(key).collect();
        let last = *keys.clone().select_nth_unstable(count - 1).1;
        let mut kept = 0;
        for key in keys {
            indices[kept] = key as u32;
            kept += usize::from(key <= last);
        }
        indices.truncate(count);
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
        let count = self.count(values.len());
        largest(values, count, all_reaching(values, guess(values.len(), count, |i| values[i])))
    }

    /// Adds values to the residual and selects of the sum, in one pass over the memory of both.
    fn select_of_sum(&self, values: &[f32], residual: &mut [f32]) -> Vec<u32> {
        let count = self.count(values.len());
        let least = guess(values.len(), count, |i| residual[i] + values[i]);
        let mut indices = Vec::with_capacity(2 * count);
        for (part, (values, sums)) in values.chunks(PART).zip(residual.chunks_mut(PART)).enumerate() {
            add(Isa::best(), values, sums);
            reaching(Isa::best(), part * PART, sums, least, &mut indices);
        }
        largest(residual, count, indices)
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
        let indices = self.select_of_sum(values, residual);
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
        for len in [1, 2, 31, 32, 33, 100, 1000, 5000, 20_000] {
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
                    let halves: Vec<f32> = values.iter().map(|value| value / 2.0).collect();
                    assert_eq!(
                        codec.select_of_sum(&halves, &mut halves.clone()),
                        sorted,
                        "{len}, {fraction}"
                    );
                    assert_eq!(largest(&values, sorted.len(), Vec::new()), sorted, "after too high a guess");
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

//! Values as whole numbers, masks on them, and their sum without masks.

use super::coded::{Code, PRIME, Sums};
use super::{MASKED, Secret};
use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use hcddl_domain::{Coded, Data, Params};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How values become whole numbers of 32 bits, of which as many as there are clients add up without overflow.
///
/// The steps are `range` x clients / 2^31 wide, so that the mean is off by half of that at most: 2e-9 for a range of 1 and ten clients.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Grid {
    /// Values beyond it are cut.
    pub range: f32,
    /// Clients at most.
    pub clients: u32,
}

/// The largest sum: half of the numbers modulo [`PRIME`] are negative ones, and it is a little below 2^32.
const LARGEST: f64 = 2_147_483_644.0;

impl Grid {
    fn scale(self) -> f64 {
        (LARGEST / (f64::from(self.range) * f64::from(self.clients.max(1)))).floor().max(1.0)
    }

    fn whole(self, value: f32, weight: f64) -> u32 {
        let value = f64::from(value.clamp(-self.range, self.range));
        (weight * value * self.scale()).round() as i32 as u32
    }

    /// The mean of what was added up with weights of this sum.
    fn mean(self, sum: u32, weights: f64) -> f32 {
        (f64::from(sum as i32) / (self.scale() * weights)) as f32
    }
}

/// An endless stream of bytes from a secret: ChaCha20 (RFC 8439).
pub(super) struct Stream(ChaCha20Rng);

impl Stream {
    pub(super) fn new(secret: &Secret) -> Self {
        Self(ChaCha20Rng::from_seed(*secret))
    }

    pub(super) fn secret(&mut self) -> Secret {
        let mut bytes = [0; 32];
        self.0.fill_bytes(&mut bytes);
        bytes
    }

    /// The next numbers below [`PRIME`].
    pub(super) fn numbers(&mut self, count: usize) -> Vec<u32> {
        let next = std::iter::repeat_with(|| self.0.next_u32());
        next.filter(|word| u64::from(*word) < PRIME).take(count).collect()
    }

    /// Adds the next numbers, or subtracts them.
    fn apply(&mut self, to: &mut [u32], subtract: bool) {
        let mut bytes = [0; 4 * BLOCK];
        for to in to.chunks_mut(BLOCK) {
            let bytes = &mut bytes[..4 * to.len()];
            self.0.fill_bytes(bytes);
            for (to, word) in to.iter_mut().zip(bytes.chunks_exact(4)) {
                let word = u32::from_le_bytes(word.try_into().expect("four bytes"));
                *to = if subtract { to.wrapping_sub(word) } else { to.wrapping_add(word) };
            }
        }
    }
}

/// Numbers that are masked at a time: they stay in the first-level cache.
const BLOCK: usize = 1024;

/// A child's part: an update under its masks.
#[derive(Clone, Debug, PartialEq)]
pub struct Mask {
    /// The update.
    pub tensor: Params,
    /// How much it counts, from 0 to 1.
    pub weight: f64,
    /// How values become whole numbers.
    pub grid: Grid,
    /// What makes each mask, and whether it is subtracted.
    pub(super) masks: Vec<(Secret, bool)>,
    /// Whether numbers are those modulo [`PRIME`], with one mask.
    pub(super) is_coded: bool,
}

/// A server's part: the mean of masked updates.
#[derive(Clone, Debug, PartialEq)]
pub struct Unmask {
    /// The masked updates.
    pub inputs: Vec<Data>,
    /// Values of each.
    pub len: usize,
    /// The sum of their weights.
    pub weights: f64,
    /// How whole numbers become values.
    pub grid: Grid,
    /// What makes the masks that are left in the sum, and whether each is to be subtracted.
    pub(super) masks: Vec<(Secret, bool)>,
    /// What the sum of coded masks is worked out from: sums of pieces, each with the place of its child.
    pub(super) pieces: Option<(Code, Sums)>,
}

/// Operations for each number of a mask: ten double rounds of ChaCha20 on 16 words, 24 operations each.
const MASK_FLOPS: f64 = 16.0;

impl Mask {
    /// Operations, and bytes read or written.
    #[must_use]
    pub fn cost(&self) -> (f64, f64) {
        cost(self.masks.len(), 1, self.tensor.len())
    }

    /// Values that are cut, since they lie beyond the range.
    #[must_use]
    pub fn beyond(&self) -> usize {
        let is_beyond = |value: &&f32| value.abs() > self.grid.range;
        self.tensor.values().map_or(0, |values| values.iter().filter(is_beyond).count())
    }

    /// The masked numbers, little-endian; nothing in a timing-only run.
    fn run(&self) -> Option<Vec<u8>> {
        let values = self.tensor.values()?;
        let mut numbers: Vec<u32> = values.iter().map(|value| self.grid.whole(*value, self.weight)).collect();
        for (secret, subtract) in &self.masks {
            let mut stream = Stream::new(secret);
            match self.is_coded {
                true => numbers.iter_mut().zip(stream.numbers(values.len())).for_each(|(number, mask)| {
                    // Negative ones lie below the prime as they lie below 2^32.
                    let value = i64::from(*number as i32).rem_euclid(PRIME as i64) as u64;
                    *number = ((value + u64::from(mask)) % PRIME) as u32;
                }),
                false => stream.apply(&mut numbers, *subtract),
            }
        }
        Some(numbers.iter().flat_map(|number| number.to_le_bytes()).collect())
    }

    /// The update as it travels.
    #[must_use]
    pub fn masked(&self) -> Data {
        let len = self.tensor.len();
        let payload = self.run().map(Arc::new);
        Data::Coded(Coded { codec: MASKED.into(), len, bytes: 4 * len as u64, payload })
    }
}

impl Unmask {
    /// Operations, and bytes read or written.
    #[must_use]
    pub fn cost(&self) -> (f64, f64) {
        let (flops, bytes) = cost(self.masks.len(), self.inputs.len(), self.len);
        let pieces = self.pieces.as_ref().map_or(0, |(_, sums)| sums.len()) as f64;
        (flops + 4.0 * pieces * self.len as f64, bytes + 4.0 * pieces * self.len as f64)
    }

    /// The weighted mean; zeros if nothing counts.
    #[must_use]
    pub fn run(&self) -> Params {
        let payload = |input: &Data| match input {
            Data::Coded(coded) => coded.payload.clone(),
            Data::Dense(_) => None,
        };
        let Some(payloads) = self.inputs.iter().map(payload).collect::<Option<Vec<_>>>() else {
            return Params::absent(self.len);
        };
        let word = |word: &[u8]| u32::from_le_bytes(word.try_into().expect("four bytes"));
        let mut sums = vec![0u32; self.len];
        if let Some((code, pieces)) = &self.pieces {
            for (at, (sum, mask)) in sums.iter_mut().zip(code.join(pieces, self.len)).enumerate() {
                let hidden = payloads.iter().map(|payload| u64::from(word(&payload[4 * at..4 * at + 4])));
                let plain = (hidden.sum::<u64>() + PRIME - u64::from(mask)) % PRIME;
                *sum =
                    if plain as f64 > LARGEST { (plain as i64 - PRIME as i64) as u32 } else { plain as u32 };
            }
        } else {
            for payload in &payloads {
                for (sum, bytes) in sums.iter_mut().zip(payload.chunks_exact(4)) {
                    *sum = sum.wrapping_add(word(bytes));
                }
            }
        }
        for (secret, subtract) in &self.masks {
            Stream::new(secret).apply(&mut sums, *subtract);
        }
        match self.weights {
            0.0 => Params::new(vec![0.0; self.len]),
            weights => Params::new(sums.into_iter().map(|sum| self.grid.mean(sum, weights)).collect()),
        }
    }
}

fn cost(masks: usize, inputs: usize, len: usize) -> (f64, f64) {
    let (masks, inputs, len) = (masks as f64, inputs as f64, len as f64);
    (len * (MASK_FLOPS * masks + 2.0 * inputs), 4.0 * len * (masks + inputs + 1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn coded(masked: Vec<u8>) -> Data {
        let (len, bytes) = (masked.len() / 4, masked.len() as u64);
        Data::Coded(Coded { codec: "masked".into(), len, bytes, payload: Some(Arc::new(masked)) })
    }

    /// 1 and 3 weigh the same, and 9 a quarter: 6.25 / 2.25. Their masks cancel but for one, which is taken away.
    #[test]
    fn masks_hide_values_and_not_their_mean() {
        let grid = Grid { range: 10.0, clients: 3 };
        let (a, b) = ([1; 32], [2; 32]);
        let mask = |value: f32, weight, masks: &[(Secret, bool)]| {
            let tensor = Params::new(vec![value; 3000]);
            Mask { tensor, weight, grid, masks: masks.to_vec(), is_coded: false }.run().unwrap()
        };
        let masked =
            [mask(1.0, 1.0, &[(a, false)]), mask(3.0, 1.0, &[(a, true), (b, false)]), mask(9.0, 0.25, &[])];
        let plain = mask(1.0, 1.0, &[]);
        let equal = masked[0].chunks(4).zip(plain.chunks(4)).filter(|(a, b)| a == b).count();
        assert!(equal < 3, "{equal} of 3,000 numbers are not hidden");
        let inputs = masked.into_iter().map(coded).collect();
        let mean =
            Unmask { inputs, len: 3000, weights: 2.25, grid, masks: vec![(b, true)], pieces: None }.run();
        let most = mean.values().unwrap().iter().map(|value| (value - 6.25 / 2.25).abs()).fold(0.0, f32::max);
        assert!(most < 1e-6, "{most}");
    }

    #[test]
    fn the_error_is_half_a_step_at_most() {
        let grid = Grid { range: 1.0, clients: 10 };
        for value in [0.0, 0.123_456_79, -0.999, 1.0, 5.0] {
            let found = grid.mean(grid.whole(value, 1.0), 1.0);
            assert!(
                (found - value.clamp(-1.0, 1.0)).abs() <= 0.5 * 10.0 / 2f32.powi(31) + f32::EPSILON,
                "{value}"
            );
        }
        // All at the end of the range: the sum does not overflow.
        let sum = (0..10).fold(0u32, |sum, _| sum.wrapping_add(grid.whole(-1.0, 1.0)));
        assert!((grid.mean(sum, 10.0) + 1.0).abs() < 1e-6);
    }
}

//! A fast hash for keys that are numbers already.

use std::hash::Hasher;

/// Multiplies by the golden ratio (Knuth, The art of computer programming, volume 3, section 6.4), which scatters numbers that
/// follow each other, and lets the upper half decide about the lower one too. The same in every process.
#[derive(Clone, Copy, Debug, Default)]
pub struct MixHasher(u64);

impl Hasher for MixHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64(u64::from(*byte)));
    }

    fn write_u64(&mut self, number: u64) {
        let mixed = (self.0 ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 = mixed ^ (mixed >> 32);
    }
}

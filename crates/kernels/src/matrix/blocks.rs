//! The block formats of GGML and candle: 32 consecutive values of a row are small integers that share an f16 scale.

use super::from_half;

/// Values of a block.
pub const BLOCK: usize = 32;

/// How many bits a quantised value has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BlockFormat {
    /// Q8_0: the scale, then 32 signed bytes.
    Q8,
    /// Q4_0: the scale, then 16 bytes. Byte i holds value i in its low half and value i + 16 in its high half, each plus 8.
    Q4,
}

impl BlockFormat {
    /// Bytes of a block.
    #[inline(always)]
    #[must_use]
    pub fn bytes(self) -> usize {
        match self {
            Self::Q8 => 2 + BLOCK,
            Self::Q4 => 2 + BLOCK / 2,
        }
    }

    /// The scale and the integers of the block at the start of `bytes`.
    #[inline(always)]
    pub(crate) fn decode(self, bytes: &[u8]) -> (f32, [i8; BLOCK]) {
        let mut values = [0; BLOCK];
        match self {
            Self::Q8 => {
                for (value, byte) in values.iter_mut().zip(&bytes[2..2 + BLOCK]) {
                    *value = *byte as i8;
                }
            }
            Self::Q4 => {
                for (i, byte) in bytes[2..2 + BLOCK / 2].iter().enumerate() {
                    (values[i], values[i + BLOCK / 2]) = ((byte & 15) as i8 - 8, (byte >> 4) as i8 - 8);
                }
            }
        }
        (from_half(u16::from_le_bytes([bytes[0], bytes[1]])), values)
    }

    /// Fills `to` from consecutive blocks.
    #[inline(always)]
    pub(crate) fn widen(self, bytes: &[u8], to: &mut [f32]) {
        for (number, to) in to.chunks_mut(BLOCK).enumerate() {
            let (scale, values) = self.decode(&bytes[number * self.bytes()..]);
            for (to, value) in to.iter_mut().zip(&values) {
                *to = f32::from(*value) * scale;
            }
        }
    }
}

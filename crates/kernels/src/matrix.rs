//! Matrices as model files store them: 16 or 32 bits a value or quantised blocks, little-endian, at any alignment.

mod blocks;

#[doc(hidden)]
pub use blocks::{BLOCK, BlockFormat};

/// The number format of stored values. Each converts to f32 exactly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precision {
    /// IEEE 754 single precision.
    F32,
    /// IEEE 754 half precision.
    F16,
    /// The upper half of an f32.
    Bf16,
}

impl Precision {
    /// Bytes of a value.
    #[must_use]
    pub fn bytes(self) -> usize {
        if self == Self::F32 { 4 } else { 2 }
    }
}

/// A read-only matrix in row-major order, or its transpose.
#[derive(Clone, Copy, Debug)]
pub struct Matrix<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) precision: Precision,
    /// Values from one stored row to the next.
    pub(crate) stride: usize,
    pub(crate) is_transposed: bool,
    /// Applies instead of `precision`.
    pub(crate) blocks: Option<BlockFormat>,
}

impl<'a> Matrix<'a> {
    /// Rows of `columns` values.
    #[must_use]
    pub fn new(values: &'a [f32], columns: usize) -> Self {
        const { assert!(cfg!(target_endian = "little")) };
        // SAFETY: an f32 is four initialised bytes.
        let bytes = unsafe { std::slice::from_raw_parts(values.as_ptr().cast(), size_of_val(values)) };
        Self::stored(bytes, Precision::F32, columns)
    }

    /// Rows of `columns` stored values.
    #[must_use]
    pub fn stored(bytes: &'a [u8], precision: Precision, columns: usize) -> Self {
        Self { bytes, precision, stride: columns, is_transposed: false, blocks: None }
    }

    /// Rows of `columns` quantised values. A part of such a matrix starts at a block.
    ///
    /// # Panics
    /// If a row is not whole blocks.
    #[doc(hidden)]
    #[must_use]
    pub fn quantised(bytes: &'a [u8], format: BlockFormat, columns: usize) -> Self {
        assert!(columns.is_multiple_of(BLOCK), "a quantised row is whole blocks");
        Self { blocks: Some(format), ..Self::stored(bytes, Precision::F16, columns) }
    }

    /// The size of so many stored values.
    #[inline(always)]
    pub(crate) fn bytes_of(&self, values: usize) -> usize {
        match self.blocks {
            Some(format) => values / BLOCK * format.bytes(),
            None => values * self.precision.bytes(),
        }
    }

    /// Rows as columns.
    #[must_use]
    pub fn transpose(self) -> Self {
        Self { is_transposed: !self.is_transposed, ..self }
    }

    /// The part that starts at this element.
    #[inline(always)]
    #[must_use]
    pub fn at(self, row: usize, column: usize) -> Self {
        let (row, column) = self.as_stored(row, column);
        assert!(self.blocks.is_none() || column.is_multiple_of(BLOCK), "a part starts inside a block");
        Self { bytes: &self.bytes[self.bytes_of(row * self.stride + column)..], ..self }
    }

    /// Swaps rows and columns if the matrix is transposed.
    #[inline(always)]
    pub(crate) fn as_stored(&self, rows: usize, columns: usize) -> (usize, usize) {
        if self.is_transposed { (columns, rows) } else { (rows, columns) }
    }

    /// Fills `to` from the start of a stored row.
    ///
    /// # Panics
    /// If the matrix ends before `to` is full.
    #[inline(never)]
    pub fn read(&self, row: usize, to: &mut [f32]) {
        match self.blocks {
            Some(format) => format.widen(&self.bytes[self.bytes_of(row * self.stride)..], to),
            None => self.widen(row, to),
        }
    }

    /// [`Self::read`] of unquantised values, with the caller's instruction set.
    #[inline(always)]
    pub(crate) fn widen(&self, row: usize, to: &mut [f32]) {
        match self.precision {
            Precision::F32 => self.convert(row, to, f32::from_le_bytes),
            Precision::F16 => self.convert(row, to, |bytes| from_half(u16::from_le_bytes(bytes))),
            Precision::Bf16 => {
                self.convert(row, to, |bytes| f32::from_bits(u32::from(u16::from_le_bytes(bytes)) << 16));
            }
        }
    }

    #[inline(always)]
    fn convert<const N: usize>(&self, row: usize, to: &mut [f32], value: impl Fn([u8; N]) -> f32) {
        let from = &self.bytes.as_chunks::<N>().0[row * self.stride..][..to.len()];
        // Fixed lengths become whole vectors, even where a row is too short for the compiler's unrolled loop.
        let ((to, to_rest), (from, from_rest)) = (to.as_chunks_mut::<16>(), from.as_chunks::<16>());
        for (to, &from) in to.iter_mut().zip(from) {
            for (to, from) in to.iter_mut().zip(from) {
                *to = value(from);
            }
            // Without this barrier the compiler vectorises the outer loop, with gathers.
            std::hint::black_box(());
        }
        for (to, from) in to_rest.iter_mut().zip(from_rest) {
            *to = value(*from);
        }
    }
}

#[inline(always)]
fn from_half(bits: u16) -> f32 {
    let (sign, magnitude) = (u32::from(bits & 0x8000) << 16, u32::from(bits & 0x7fff));
    let widened = match magnitude {
        ..0x400 => (magnitude as f32 / 16_777_216.0).to_bits(),
        0x7c00.. => magnitude << 13 | 0x7f80_0000,
        _ => (magnitude << 13) + ((127 - 15) << 23),
    };
    f32::from_bits(sign | widened)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_precision_is_widened_exactly() {
        let widened = [0x3c00, 0xc100, 0x7bff, 0x0400, 0x0001, 0x8000, 0xfc00].map(from_half);
        let expected = [1.0, -2.5, 65504.0, 1.0 / 16384.0, 1.0 / 16_777_216.0, -0.0, f32::NEG_INFINITY];
        assert_eq!(crate::bits(&widened), crate::bits(&expected));
        assert!(from_half(0x7e00).is_nan());
    }
}

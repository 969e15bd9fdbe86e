//! Both factors as blocks of integers, in the order in which tiles read them.

use super::{DEPTH, Dots};
use crate::lanes::{K_BLOCK, LANES, Lanes};
use crate::matrix::{BLOCK, BlockFormat, Matrix};

/// Words of a block, if each holds two integers. With four, the first half is used.
const WORDS: usize = BLOCK / 2;

/// A block of one row.
#[derive(Clone, Copy, Default)]
#[repr(C)]
pub(super) struct Left {
    pub words: [i32; WORDS],
    pub scale: f32,
    pub offset: i32,
}

/// A block of each of sixteen columns.
#[derive(Clone, Copy, Default)]
#[repr(C, align(64))]
pub(super) struct Right {
    pub scales: [f32; LANES],
    pub offsets: [i32; LANES],
    pub words: [[i32; LANES]; WORDS],
}

/// In the order of the absolute values, with NaN last. The compiler vectorises only the maximum of integers.
#[inline(always)]
fn magnitude(value: f32) -> i32 {
    value.to_bits() as i32 & i32::MAX
}

/// The scale of a block, and the factor that makes its values integers. A value that is not finite spoils the scale, so that
/// divergence shows in the result.
#[inline(always)]
fn scales(largest: i32) -> (f32, f32) {
    // The factor of a smaller block could overflow, and its scale would lead to slow subnormal numbers.
    const LEAST: f32 = 1e-25;
    let largest = f32::from_bits(largest as u32);
    if largest < LEAST { (0.0, 0.0) } else { (largest * (1.0 / 127.0), 127.0 / largest) }
}

/// The nearest integer in the low 16 bits: the sum has no room for a fraction.
#[inline(always)]
fn round(value: f32) -> i32 {
    (value + 12_582_912.0).to_bits() as i32
}

#[inline(always)]
fn store<D: Dots>(value: impl Fn(usize) -> i32, words: &mut [i32; WORDS]) {
    for i in 0..BLOCK {
        // SAFETY: the words have room for a block of either type.
        unsafe {
            match D::PER_WORD {
                2 => words.as_mut_ptr().cast::<i16>().add(i).write(value(i) as i16),
                _ => words.as_mut_ptr().cast::<i8>().add(i).write(value(i) as i8),
            }
        }
    }
}

/// Rounds the first `terms` values of each row to 8 bits.
#[inline(always)]
pub(super) unsafe fn left<D: Dots>(from: Matrix, terms: usize, rows: &mut [[Left; DEPTH]]) {
    let mut values = [0.0; K_BLOCK];
    for (number, row) in rows.iter_mut().enumerate() {
        from.widen(number, &mut values[..terms]);
        for (block, values) in row[..terms.div_ceil(BLOCK)].iter_mut().zip(values.as_chunks::<BLOCK>().0) {
            let factor;
            (block.scale, factor) =
                scales(values.iter().fold(0, |largest, value| largest.max(magnitude(*value))));
            store::<D>(|i| round(values[i] * factor), &mut block.words);
            block.offset = unsafe { D::row_offset(block) };
            // Without this barrier the compiler vectorises across blocks, with gathers.
            std::hint::black_box(());
        }
    }
}

/// Packs a panel of this size. Columns beyond it hold whatever an earlier panel left.
#[inline(always)]
pub(super) unsafe fn right<D: Dots>(
    from: Matrix,
    format: BlockFormat,
    size: [usize; 2],
    strips: &mut [[Right; DEPTH]],
) {
    // A constant format gives each loop its own vector code.
    match (from.is_transposed, format) {
        (true, BlockFormat::Q8) => unsafe { along_blocks::<D>(from, BlockFormat::Q8, size, strips) },
        (true, BlockFormat::Q4) => unsafe { along_blocks::<D>(from, BlockFormat::Q4, size, strips) },
        (false, BlockFormat::Q8) => across_blocks::<D>(from, BlockFormat::Q8, size, strips),
        (false, BlockFormat::Q4) => across_blocks::<D>(from, BlockFormat::Q4, size, strips),
    }
    for strip in &mut strips[..size[1].div_ceil(LANES)] {
        for block in &mut strip[..size[0].div_ceil(BLOCK)] {
            block.offsets = unsafe { D::column_offsets(block) };
        }
    }
}

/// The sum runs along the stored blocks, as in a forward pass, so their integers serve as they are.
#[inline(always)]
unsafe fn along_blocks<D: Dots>(
    from: Matrix,
    format: BlockFormat,
    [terms, width]: [usize; 2],
    strips: &mut [[Right; DEPTH]],
) {
    let (mut columns, stride) = ([[0; WORDS]; LANES], from.bytes_of(from.stride));
    for (first, strip) in (0..width).step_by(LANES).zip(strips) {
        for (at, block) in strip[..terms.div_ceil(BLOCK)].iter_mut().enumerate() {
            for column in 0..LANES.min(width - first) {
                let values;
                (block.scales[column], values) =
                    format.decode(&from.bytes[(first + column) * stride + at * format.bytes()..]);
                store::<D>(|i| values[i].into(), &mut columns[column]);
            }
            // A transposition only moves bits, so that of floats serves.
            let (column, to) =
                (|column: usize| columns[column].as_ptr().cast(), block.words.as_mut_ptr().cast());
            unsafe { D::Floats::transpose((LANES, BLOCK / D::PER_WORD), column, to, LANES) };
        }
    }
}

/// The sum runs across the stored blocks, as in a backward pass, so each term has another scale. A second copy of the weights
/// would double their memory. Instead each square of 32 x 32 is rounded to 8 bits again, with a scale for each column.
#[inline(always)]
fn across_blocks<D: Dots>(
    from: Matrix,
    format: BlockFormat,
    [terms, width]: [usize; 2],
    strips: &mut [[Right; DEPTH]],
) {
    let (mut square, stride, bits) = ([[0.0; BLOCK]; BLOCK], from.bytes_of(from.stride), 32 / D::PER_WORD);
    for at in 0..terms.div_ceil(BLOCK) {
        let count = BLOCK.min(terms - at * BLOCK);
        square[count..].fill([0.0; BLOCK]);
        for (number, pair) in strips.as_chunks_mut::<2>().0[..width.div_ceil(BLOCK)].iter_mut().enumerate() {
            let mut largest = [0; BLOCK];
            for (term, row) in square[..count].iter_mut().enumerate() {
                let (scale, values) =
                    format.decode(&from.bytes[(at * BLOCK + term) * stride + number * format.bytes()..]);
                for column in 0..BLOCK {
                    row[column] = f32::from(values[column]) * scale;
                    largest[column] = largest[column].max(magnitude(row[column]));
                }
            }
            for (half, strip) in pair.iter_mut().enumerate() {
                let (block, mut factors) = (&mut strip[at], [0.0; LANES]);
                for column in 0..LANES {
                    (block.scales[column], factors[column]) = scales(largest[half * LANES + column]);
                }
                for word in 0..BLOCK / D::PER_WORD {
                    let mut words = [0; LANES];
                    for place in 0..D::PER_WORD {
                        let values = &square[word * D::PER_WORD + place][half * LANES..][..LANES];
                        for column in 0..LANES {
                            words[column] |= (round(values[column] * factors[column]) & ((1 << bits) - 1))
                                << (place * bits);
                        }
                    }
                    block.words[word] = words;
                    std::hint::black_box(());
                }
            }
        }
    }
}

//! Block dot products with NEON, and with its `sdot` where the processor has that.

use super::{DEPTH, Dots, Left, Part, Right, Scratch, panels};
use crate::lanes::arm::Quad;
use crate::matrix::{BLOCK, BlockFormat};
use std::arch::aarch64::*;

#[inline(never)]
pub(super) unsafe fn neon(part: &Part, format: BlockFormat, scratch: &mut Scratch) {
    unsafe { panels::<Neon, 2>(part, format, scratch) }
}

#[target_feature(enable = "dotprod")]
pub(super) unsafe fn sdot(part: &Part, format: BlockFormat, scratch: &mut Scratch) {
    unsafe { panels::<Sdot, 4>(part, format, scratch) }
}

/// One word of each of four columns.
#[inline(always)]
unsafe fn four(columns: &Right, word: usize, quarter: usize) -> int8x16_t {
    unsafe { vld1q_s8(columns.words[word][4 * quarter..].as_ptr().cast()) }
}

/// Two products of bytes fit 16 bits, since a row's integers lie within 127.
struct Neon;

impl Dots for Neon {
    type Floats = Quad;
    const PER_WORD: usize = 4;

    #[inline(always)]
    unsafe fn dots<const R: usize>(rows: &[[Left; DEPTH]; R], at: usize, columns: &Right) -> [Quad; R] {
        unsafe {
            // Each column has two lanes.
            let mut sums = [[[vdupq_n_s32(0); 2]; 4]; R];
            for pair in 0..BLOCK / 8 {
                for quarter in 0..4 {
                    let (b0, b1) = (four(columns, 2 * pair, quarter), four(columns, 2 * pair + 1, quarter));
                    for r in 0..R {
                        let left = |word: usize| vreinterpretq_s8_s32(vdupq_n_s32(rows[r][at].words[word]));
                        let (a0, a1, sums) = (left(2 * pair), left(2 * pair + 1), &mut sums[r][quarter]);
                        let low = vmull_s8(vget_low_s8(a0), vget_low_s8(b0));
                        sums[0] = vpadalq_s16(sums[0], vmlal_s8(low, vget_low_s8(a1), vget_low_s8(b1)));
                        sums[1] = vpadalq_s16(sums[1], vmlal_high_s8(vmull_high_s8(a0, b0), a1, b1));
                    }
                }
            }
            let mut floats = [Quad([vdupq_n_f32(0.0); 4]); R];
            for r in 0..R {
                for (float, [low, high]) in floats[r].0.iter_mut().zip(sums[r]) {
                    *float = vcvtq_f32_s32(vpaddq_s32(low, high));
                }
            }
            floats
        }
    }
}

struct Sdot;

/// Adds the products of four words of a row with the same words of four columns. Stable Rust has no intrinsic for `sdot`.
#[inline]
#[target_feature(enable = "dotprod")]
fn add_words(mut sums: int32x4_t, row: int32x4_t, columns: [int8x16_t; 4]) -> int32x4_t {
    // SAFETY: it uses only these registers.
    unsafe {
        std::arch::asm!(
            "sdot {sums:v}.4s, {0:v}.16b, {row:v}.4b[0]",
            "sdot {sums:v}.4s, {1:v}.16b, {row:v}.4b[1]",
            "sdot {sums:v}.4s, {2:v}.16b, {row:v}.4b[2]",
            "sdot {sums:v}.4s, {3:v}.16b, {row:v}.4b[3]",
            in(vreg) columns[0], in(vreg) columns[1], in(vreg) columns[2], in(vreg) columns[3],
            sums = inout(vreg) sums, row = in(vreg) row,
            options(pure, nomem, nostack, preserves_flags),
        );
    }
    sums
}

impl Dots for Sdot {
    type Floats = Quad;
    const PER_WORD: usize = 4;

    #[inline(always)]
    unsafe fn dots<const R: usize>(rows: &[[Left; DEPTH]; R], at: usize, columns: &Right) -> [Quad; R] {
        unsafe {
            let mut floats = [Quad([vdupq_n_f32(0.0); 4]); R];
            for quarter in 0..4 {
                let mut sums = [vdupq_n_s32(0); R];
                for first in [0, 4] {
                    let right = |word: usize| four(columns, first + word, quarter);
                    let right = [right(0), right(1), right(2), right(3)];
                    for r in 0..R {
                        sums[r] = add_words(sums[r], vld1q_s32(rows[r][at].words[first..].as_ptr()), right);
                    }
                }
                for r in 0..R {
                    floats[r].0[quarter] = vcvtq_f32_s32(sums[r]);
                }
            }
            floats
        }
    }
}

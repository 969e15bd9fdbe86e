//! One row times 8-bit weights on x86, as for each generated token. Packing the weights would take longer than using them once.

use super::{Part, Portable, Scratch, pack};
use crate::cache::prefetch_line;
use crate::lanes::K_BLOCK;
use crate::matrix::{BLOCK, BlockFormat};
use std::arch::x86_64::*;

const COLUMNS: usize = 8;

pub(super) fn applies(part: &Part, format: BlockFormat) -> bool {
    part.m == 1
        && matches!(format, BlockFormat::Q8)
        && part.b.is_transposed
        && part.n.is_multiple_of(COLUMNS)
        && part.k.is_multiple_of(BLOCK)
        && part.k <= super::ROWS * K_BLOCK
        && is_x86_feature_detected!("f16c")
}

/// The sum of each vector's lanes.
#[inline]
#[target_feature(enable = "avx2")]
fn totals([a, b, c, d, e, f, g, h]: [__m256i; COLUMNS]) -> __m256i {
    let low = _mm256_hadd_epi32(_mm256_hadd_epi32(a, b), _mm256_hadd_epi32(c, d));
    let high = _mm256_hadd_epi32(_mm256_hadd_epi32(e, f), _mm256_hadd_epi32(g, h));
    _mm256_add_epi32(
        _mm256_permute2x128_si256::<0x20>(low, high),
        _mm256_permute2x128_si256::<0x31>(low, high),
    )
}

#[target_feature(enable = "avx2,fma,f16c")]
pub(super) unsafe fn multiply(part: &Part, scratch: &mut Scratch) {
    for (p, row) in (0..part.k).step_by(K_BLOCK).zip(scratch.rows.chunks_mut(1)) {
        unsafe { pack::left::<Portable>(part.a.at(0, p), K_BLOCK.min(part.k - p), row) };
    }
    let blocks = &scratch.rows.as_flattened()[..part.k / BLOCK];
    let (stride, size) = (part.b.bytes_of(part.b.stride), BlockFormat::Q8.bytes());
    for j in (0..part.n).step_by(COLUMNS) {
        let stored = part.b.bytes[j * stride..][..(COLUMNS - 1) * stride + blocks.len() * size].as_ptr();
        // SAFETY: that slice has every block of these columns, and `matmul` checked the result's bounds.
        unsafe {
            let mut sums = _mm256_loadu_ps(part.c.add(j));
            for (at, block) in blocks.iter().enumerate() {
                let ahead = stored.wrapping_add(COLUMNS * (stride + at * size));
                (0..(COLUMNS * size).div_ceil(64))
                    .for_each(|line| prefetch_line(ahead.wrapping_add(64 * line)));
                let left = _mm256_loadu_si256(block.words.as_ptr().cast());
                let (mut dots, mut scales) = ([_mm256_setzero_si256(); COLUMNS], [0_u16; COLUMNS]);
                for column in 0..COLUMNS {
                    let from = stored.add(column * stride + at * size);
                    scales[column] = from.cast::<u16>().read_unaligned();
                    let right = _mm256_loadu_si256(from.add(size - BLOCK).cast());
                    let pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(right), _mm256_sign_epi8(left, right));
                    dots[column] = _mm256_madd_epi16(pairs, _mm256_set1_epi16(1));
                }
                let scales = _mm256_mul_ps(
                    _mm256_set1_ps(block.scale),
                    _mm256_cvtph_ps(_mm_loadu_si128(scales.as_ptr().cast())),
                );
                sums = _mm256_fmadd_ps(_mm256_cvtepi32_ps(totals(dots)), scales, sums);
            }
            _mm256_storeu_ps(part.c.add(j), sums);
        }
    }
}

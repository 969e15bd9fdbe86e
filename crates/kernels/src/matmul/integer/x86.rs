//! Block dot products with AVX2, AVX-512 BW and AVX-512 VNNI.

use super::{DEPTH, Dots, Left, Part, Right, Scratch, panels};
use crate::lanes::LANES;
use crate::lanes::x86::Pair;
use crate::matrix::{BLOCK, BlockFormat};
use std::arch::x86_64::*;
use std::mem::transmute;

#[target_feature(enable = "avx2,fma")]
pub(super) unsafe fn avx2(part: &Part, format: BlockFormat, scratch: &mut Scratch) {
    unsafe { panels::<Avx2, 4>(part, format, scratch) }
}

#[target_feature(enable = "avx2,fma,avx512f,avx512vnni")]
pub(super) unsafe fn vnni(part: &Part, format: BlockFormat, scratch: &mut Scratch) {
    unsafe { panels::<Vnni, 8>(part, format, scratch) }
}

#[target_feature(enable = "avx2,fma,avx512f,avx512bw")]
pub(super) unsafe fn avx512(part: &Part, format: BlockFormat, scratch: &mut Scratch) {
    unsafe { panels::<Avx512, 8>(part, format, scratch) }
}

#[inline(always)]
fn halves(words: &[i32; LANES]) -> [__m256i; 2] {
    // SAFETY: both are 64 bytes of any value.
    unsafe { transmute(*words) }
}

/// Adds (a0 + b1)(a1 + b0) for two words of row `ROW`. With intrinsics, the compiler reorders the sums until they spill.
#[inline]
#[target_feature(enable = "avx2")]
unsafe fn add_pairs<const ROW: usize, const WORD: usize>(
    sums: &mut [[__m256i; 2]],
    first: *const Left,
    b0: [__m256i; 2],
    b1: [__m256i; 2],
) {
    let Some([low, high]) = sums.get_mut(ROW) else { return };
    // SAFETY: it reads two words of a block that the caller has for each row of `sums`.
    unsafe {
        std::arch::asm!(
            "vpbroadcastd {a0}, dword ptr [{first} + {at}]",
            "vpbroadcastd {a1}, dword ptr [{first} + {at} + 32]",
            "vpaddw {x}, {a0}, {2}",
            "vpaddw {y}, {a1}, {0}",
            "vpmaddwd {x}, {x}, {y}",
            "vpaddd {low}, {low}, {x}",
            "vpaddw {x}, {a0}, {3}",
            "vpaddw {y}, {a1}, {1}",
            "vpmaddwd {x}, {x}, {y}",
            "vpaddd {high}, {high}, {x}",
            in(ymm_reg) b0[0], in(ymm_reg) b0[1], in(ymm_reg) b1[0], in(ymm_reg) b1[1],
            first = in(reg) first, at = const ROW * size_of::<[Left; DEPTH]>() + 4 * WORD,
            low = inout(ymm_reg) *low, high = inout(ymm_reg) *high,
            a0 = out(ymm_reg) _, a1 = out(ymm_reg) _, x = out(ymm_reg) _, y = out(ymm_reg) _,
            options(nostack, preserves_flags, readonly),
        );
    }
}

/// Multiplies 16-bit integers, since the instruction for bytes saturates. Winograd's inner product (1968) trades half of the
/// multiplications for additions, which more ports can run: a0 b0 + a1 b1 = (a0 + b1)(a1 + b0) - a0 a1 - b0 b1. The last two
/// terms are the offsets of the row and the column.
struct Avx2;

impl Dots for Avx2 {
    type Floats = Pair;
    const PER_WORD: usize = 2;

    #[inline(always)]
    unsafe fn dots<const R: usize>(rows: &[[Left; DEPTH]; R], at: usize, columns: &Right) -> [Pair; R] {
        unsafe {
            let mut sums = [[_mm256_setzero_si256(); 2]; R];
            for r in 0..R {
                for half in 0..2 {
                    sums[r][half] = _mm256_add_epi32(
                        _mm256_set1_epi32(rows[r][at].offset),
                        halves(&columns.offsets)[half],
                    );
                }
            }
            const { assert!(R <= 4) };
            let first = rows.as_ptr().cast::<Left>().add(at);
            macro_rules! add_words {
                ($($word:literal)*) => {$(
                    let (b0, b1) = (halves(&columns.words[$word]), halves(&columns.words[$word + 8]));
                    add_pairs::<0, $word>(&mut sums, first, b0, b1);
                    add_pairs::<1, $word>(&mut sums, first, b0, b1);
                    add_pairs::<2, $word>(&mut sums, first, b0, b1);
                    add_pairs::<3, $word>(&mut sums, first, b0, b1);
                )*};
            }
            add_words!(0 1 2 3 4 5 6 7);
            let mut floats = [Pair(_mm256_setzero_ps(), _mm256_setzero_ps()); R];
            for r in 0..R {
                floats[r] = Pair(_mm256_cvtepi32_ps(sums[r][0]), _mm256_cvtepi32_ps(sums[r][1]));
            }
            floats
        }
    }

    #[inline(always)]
    unsafe fn row_offset(row: &Left) -> i32 {
        let [first, second] = halves(&row.words);
        -unsafe { transmute::<__m256i, [i32; 8]>(_mm256_madd_epi16(first, second)) }.iter().sum::<i32>()
    }

    #[inline(always)]
    unsafe fn column_offsets(columns: &Right) -> [i32; LANES] {
        unsafe {
            let mut sums = [_mm256_setzero_si256(); 2];
            for word in 0..8 {
                let (b0, b1) = (halves(&columns.words[word]), halves(&columns.words[word + 8]));
                for half in 0..2 {
                    sums[half] = _mm256_sub_epi32(sums[half], _mm256_madd_epi16(b0[half], b1[half]));
                }
            }
            transmute(sums)
        }
    }
}

/// Multiplies the columns' magnitudes by rows that have taken their signs. Rows stay within ±127, so no pair saturates.
struct Avx512;

/// In assembly for the same reason as [`add_pairs`].
#[inline]
#[target_feature(enable = "avx512f,avx512bw")]
fn add_quads(sum: &mut __m512i, left: i32, magnitudes: __m512i, signs: __mmask64) {
    // SAFETY: it touches only registers.
    unsafe {
        std::arch::asm!(
            "vpsubb {x} {{{signs}}}, {zero}, {x}",
            "vpmaddubsw {x}, {magnitudes}, {x}",
            "vpmaddwd {x}, {x}, {ones}",
            "vpaddd {sum}, {sum}, {x}",
            x = inout(zmm_reg) _mm512_set1_epi32(left) => _, sum = inout(zmm_reg) *sum,
            signs = in(kreg) signs, magnitudes = in(zmm_reg) magnitudes,
            zero = in(zmm_reg) _mm512_setzero_si512(), ones = in(zmm_reg) _mm512_set1_epi16(1),
            options(nostack, preserves_flags, nomem),
        );
    }
}

impl Dots for Avx512 {
    type Floats = __m512;
    const PER_WORD: usize = 4;

    #[inline(always)]
    unsafe fn dots<const R: usize>(rows: &[[Left; DEPTH]; R], at: usize, columns: &Right) -> [__m512; R] {
        unsafe {
            let mut sums = [_mm512_setzero_si512(); R];
            for word in 0..BLOCK / 4 {
                let right = columns.words[word].as_ptr().cast::<__m512i>().read();
                let (magnitudes, signs) = (_mm512_abs_epi8(right), _mm512_movepi8_mask(right));
                for r in 0..R {
                    add_quads(&mut sums[r], rows[r][at].words[word], magnitudes, signs);
                }
            }
            let mut floats = [_mm512_setzero_ps(); R];
            for r in 0..R {
                floats[r] = _mm512_cvtepi32_ps(sums[r]);
            }
            floats
        }
    }
}

/// Multiplies unsigned by signed bytes. The columns get 128 added, and that much of each row's sum is taken off.
struct Vnni;

impl Dots for Vnni {
    type Floats = __m512;
    const PER_WORD: usize = 4;

    #[inline(always)]
    unsafe fn dots<const R: usize>(rows: &[[Left; DEPTH]; R], at: usize, columns: &Right) -> [__m512; R] {
        unsafe {
            let mut sums = [_mm512_setzero_si512(); R];
            for r in 0..R {
                sums[r] = _mm512_set1_epi32(rows[r][at].offset);
            }
            for word in 0..BLOCK / 4 {
                let right = _mm512_xor_si512(
                    columns.words[word].as_ptr().cast::<__m512i>().read(),
                    _mm512_set1_epi8(-128),
                );
                for r in 0..R {
                    sums[r] = _mm512_dpbusd_epi32(sums[r], right, _mm512_set1_epi32(rows[r][at].words[word]));
                }
            }
            let mut floats = [_mm512_setzero_ps(); R];
            for r in 0..R {
                floats[r] = _mm512_cvtepi32_ps(sums[r]);
            }
            floats
        }
    }

    #[inline(always)]
    unsafe fn row_offset(row: &Left) -> i32 {
        let bytes = |word: &i32| word.to_le_bytes().map(|byte| i32::from(byte as i8)).iter().sum::<i32>();
        -128 * row.words[..BLOCK / 4].iter().map(bytes).sum::<i32>()
    }
}

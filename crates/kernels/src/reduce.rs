//! Sums inside of kernels: sixteen lanes, then a fixed tree; short ones in order. The order depends on the length
//! only, so every instruction set gives the same bits.

use super::Isa;
use super::lanes::{self, LANES, Lanes};

/// The sums of what `f` makes of each element of a and b (as far as both reach).
#[inline(always)]
pub(super) fn sums<const N: usize>(a: &[f32], b: &[f32], f: impl Fn(f32, f32) -> [f32; N]) -> [f32; N] {
    if a.len() < LANES {
        return a.iter().zip(b).fold([0.0; N], |mut sums, (a, b)| {
            let terms = f(*a, *b);
            for n in 0..N {
                sums[n] += terms[n];
            }
            sums
        });
    }
    let mut lanes = [[0f32; LANES]; N];
    let (a_chunks, b_chunks) = (a.chunks_exact(LANES), b.chunks_exact(LANES));
    let (a_rest, b_rest) = (a_chunks.remainder(), b_chunks.remainder());
    for (a, b) in a_chunks.zip(b_chunks) {
        for l in 0..LANES {
            let terms = f(a[l], b[l]);
            for n in 0..N {
                lanes[n][l] += terms[n];
            }
        }
    }
    for (l, (a, b)) in a_rest.iter().zip(b_rest).enumerate() {
        let terms = f(*a, *b);
        for n in 0..N {
            lanes[n][l] += terms[n];
        }
    }
    // Not `map`, which stays a call without the caller's instruction set.
    let mut sums = [0.0; N];
    for n in 0..N {
        sums[n] = tree(lanes[n]);
    }
    sums
}

/// Whether [`planes`] is for so many planes of so many values.
#[inline(always)]
pub(super) fn are_many_vectors(planes: usize, len: usize) -> bool {
    planes >= 4 && len > 0 && len.is_multiple_of(LANES)
}

/// The [`sums`] of each plane of `[count, len]`, where planes are whole vectors; `f` and `take` are told the plane's number. The trees of
/// sixteen planes take hardly longer together than one does alone.
#[inline(always)]
pub(super) fn planes<const N: usize>(
    isa: Isa,
    [a, b]: [&[f32]; 2],
    [count, len]: [usize; 2],
    f: impl Fn(usize, f32, f32) -> [f32; N],
    mut take: impl FnMut(usize, [f32; N]),
) {
    let mut vectors = [[[0f32; LANES]; LANES]; N];
    for first in (0..count).step_by(LANES) {
        let these = first..count.min(first + LANES);
        for plane in these.clone() {
            let (a, b) = (
                a[plane * len..][..len].as_chunks::<LANES>().0,
                b[plane * len..][..len].as_chunks::<LANES>().0,
            );
            let mut lanes = [[0f32; LANES]; N];
            for (a, b) in a.iter().zip(b) {
                for l in 0..LANES {
                    let terms = f(plane, a[l], b[l]);
                    for n in 0..N {
                        lanes[n][l] += terms[n];
                    }
                }
            }
            for n in 0..N {
                vectors[n][plane % LANES] = lanes[n];
            }
        }
        let mut sums = [[0.0; LANES]; N];
        for n in 0..N {
            trees(isa, &vectors[n], &mut sums[n]);
        }
        for plane in these {
            let mut own = [0.0; N];
            for n in 0..N {
                own[n] = sums[n][plane % LANES];
            }
            take(plane, own);
        }
    }
}

/// The [`tree`] of each vector.
fn trees(isa: Isa, vectors: &[[f32; LANES]; LANES], sums: &mut [f32; LANES]) {
    #[inline(always)]
    unsafe fn on<L: Lanes>(vectors: &[[f32; LANES]; LANES], sums: &mut [f32; LANES]) {
        unsafe {
            let mut loaded = [L::splat(0.0); LANES];
            for (to, from) in loaded.iter_mut().zip(vectors) {
                *to = L::load(from.as_ptr());
            }
            lanes::sums(loaded).store(sums.as_mut_ptr());
        }
    }
    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx2,fma,avx512f")]
    unsafe fn avx512(vectors: &[[f32; LANES]; LANES], sums: &mut [f32; LANES]) {
        unsafe { on::<std::arch::x86_64::__m512>(vectors, sums) }
    }
    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx2,fma")]
    unsafe fn avx2(vectors: &[[f32; LANES]; LANES], sums: &mut [f32; LANES]) {
        unsafe { on::<lanes::x86::Pair>(vectors, sums) }
    }
    // SAFETY: all are whole vectors, and `Isa::available` offers only what the processor has.
    unsafe {
        match isa {
            #[cfg(target_arch = "x86_64")]
            Isa::Avx512 => avx512(vectors, sums),
            #[cfg(target_arch = "x86_64")]
            Isa::Avx2 => avx2(vectors, sums),
            #[cfg(target_arch = "aarch64")]
            Isa::Neon => on::<lanes::arm::Quad>(vectors, sums),
            _ => on::<[f32; LANES]>(vectors, sums),
        }
    }
}

#[inline(always)]
fn tree(mut lanes: [f32; LANES]) -> f32 {
    for half in [8, 4, 2, 1] {
        for i in 0..half {
            lanes[i] += lanes[i + half];
        }
    }
    lanes[0]
}

/// The sum of values.
#[inline(always)]
pub(super) fn sum(values: &[f32]) -> f32 {
    sums(values, values, |v, _| [v])[0]
}

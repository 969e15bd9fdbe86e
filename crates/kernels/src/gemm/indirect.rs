//! Products whose terms are listed, so that a convolution needs no unfolded copy of its images and leaves out their padding
//! (Dukhan: The Indirect Convolution Algorithm, arXiv 1907.02129).

use super::tile::tile_rows;
use crate::Isa;
use crate::lanes::{K_BLOCK, LANES, Lanes};

/// Where a column of the left factor starts in its slice, and a row of the right one.
pub type Term = [u32; 2];

/// `c[i * c_stride + j] += sum(a[i * a_stride + p] * b[q + j] for [p, q] in terms)` for m rows i and n columns j. The sum is
/// one chain of fused multiply-adds from zero, as a block of [`gemm`](super::gemm()) is.
///
/// # Panics
/// If n is not a multiple of 16, there are more than [`K_BLOCK`] terms, or a matrix does not fit its slice.
pub fn gemm_indirect(
    isa: Isa,
    [m, n]: [usize; 2],
    terms: &[Term],
    (a, a_stride): (&[f32], usize),
    b: &[f32],
    (c, c_stride): (&mut [f32], usize),
) {
    assert!(n.is_multiple_of(LANES) && terms.len() <= K_BLOCK, "{n} columns, {} terms", terms.len());
    if m == 0 || terms.is_empty() {
        return;
    }
    let [p, q] = largest(isa, terms).map(|start| start as usize);
    let fits = (m - 1) * a_stride + p < a.len() && q + n <= b.len() && (m - 1) * c_stride + n <= c.len();
    assert!(fits, "a matrix reaches beyond its slice");
    let job = Listed { m, n, terms, a: a.as_ptr(), a_stride, b: b.as_ptr(), c: c.as_mut_ptr(), c_stride };
    // SAFETY: the bounds were checked, and `Isa::available` offers only what the processor has.
    unsafe {
        match isa {
            #[cfg(target_arch = "x86_64")]
            Isa::Avx512 => avx512(&job),
            #[cfg(target_arch = "x86_64")]
            Isa::Avx2 => avx2(&job),
            #[cfg(target_arch = "aarch64")]
            Isa::Neon => job.run::<crate::lanes::arm::Quad, 6, 1>(),
            #[cfg(target_arch = "x86_64")]
            _ => job.run::<crate::sse2::Four, 8, 1>(),
            #[cfg(not(target_arch = "x86_64"))]
            _ => job.run::<[f32; LANES], 4, 1>(),
        }
    }
}

crate::multiversion! {
    fn largest(terms: &[Term]) -> Term {
        let mut most = [0; 2];
        for [p, q] in terms {
            most = [most[0].max(*p), most[1].max(*q)];
        }
        most
    }
}

/// Eight rows, not twelve: they often lie whole pages apart, and a first cache may have no more ways.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2,fma,avx512f")]
unsafe fn avx512(job: &Listed) {
    unsafe { job.run::<std::arch::x86_64::__m512, 8, 2>() }
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2,fma")]
unsafe fn avx2(job: &Listed) {
    unsafe { job.run::<crate::lanes::x86::Pair, 6, 1>() }
}

/// The arguments of a product.
struct Listed<'a> {
    m: usize,
    n: usize,
    terms: &'a [Term],
    a: *const f32,
    a_stride: usize,
    b: *const f32,
    c: *mut f32,
    c_stride: usize,
}

impl Listed<'_> {
    /// Tiles of at most `M` rows and `V` vectors.
    #[inline(always)]
    unsafe fn run<L: Lanes, const M: usize, const V: usize>(&self) {
        let mut i = 0;
        while i < self.m {
            let rows = tile_rows::<M>(self.m - i);
            unsafe {
                match rows {
                    8 if M >= 8 => self.rows::<L, 8, V>(i),
                    6 if M >= 6 => self.rows::<L, 6, V>(i),
                    4 => self.rows::<L, 4, V>(i),
                    3 => self.rows::<L, 3, V>(i),
                    // More sums at a time hide how long each of them takes.
                    2 => self.rows::<L, 2, 2>(i),
                    _ => self.rows::<L, 1, 2>(i),
                }
            }
            i += rows;
        }
    }

    #[inline(always)]
    unsafe fn rows<L: Lanes, const R: usize, const V: usize>(&self, i: usize) {
        for j in (0..self.n).step_by(V * LANES) {
            unsafe {
                if V == 1 || self.n - j > LANES {
                    self.tile::<L, R, V>(i, j)
                } else {
                    self.tile::<L, R, 1>(i, j)
                }
            }
        }
    }

    #[inline(always)]
    #[allow(clippy::needless_range_loop, reason = "the indexes are constants that name registers")]
    unsafe fn tile<L: Lanes, const R: usize, const V: usize>(&self, i: usize, j: usize) {
        unsafe {
            let (a, b) = (self.a.add(i * self.a_stride), self.b.add(j));
            let terms = self.terms.iter().map(move |[p, q]| (a.add(*p as usize), b.add(*q as usize)));
            let sums = L::chains::<R, V>(terms, self.a_stride);
            for r in 0..R {
                for v in 0..V {
                    let to = self.c.add((i + r) * self.c_stride + j + v * LANES);
                    L::load(to).add(sums[r][v]).store(to);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bits;
    use crate::gemm::tests::random;

    #[test]
    fn every_tile_gives_the_bits_of_the_definition() {
        let (a, b) = (random(2000, 1), random(2000, 2));
        for (m, n, k) in (1..20).flat_map(|m| [(m, 16, 1), (m, 32, 512), (m, 48, 37), (m, 16, 0)]) {
            let terms: Vec<Term> = (0..k).map(|t| [t * 31 % 900, t * 57 % 1900]).collect();
            let mut expected = random(m * 50, 3);
            for (i, j) in (0..m).flat_map(|i| (0..n).map(move |j| (i, j))) {
                let step = |sum, [p, q]: &Term| a[i * 7 + *p as usize].mul_add(b[*q as usize + j], sum);
                expected[i * 50 + j] += terms.iter().fold(0.0, step);
            }
            for isa in Isa::available() {
                let mut c = random(m * 50, 3);
                gemm_indirect(*isa, [m, n], &terms, (&a, 7), &b, (&mut c, 50));
                assert!(bits(&c) == bits(&expected), "{m}x{n}x{k} {isa:?}");
            }
            let mut c = random(m * 50, 3);
            let (a, b, terms) = (a.as_ptr(), b.as_ptr(), &terms[..]);
            let job = Listed { m, n, terms, a, a_stride: 7, b, c: c.as_mut_ptr(), c_stride: 50 };
            // SAFETY: the same matrices were checked above.
            unsafe { job.run::<[f32; LANES], 8, 2>() };
            assert!(bits(&c) == bits(&expected), "{m}x{n}x{k} in the tiles of AVX-512");
        }
    }

    #[test]
    #[should_panic(expected = "beyond its slice")]
    fn a_term_beyond_its_matrix_is_refused() {
        gemm_indirect(Isa::best(), [1, 16], &[[0, 1], [0, 0]], (&[1.0], 1), &[1.0; 16], (&mut [0.0; 16], 16));
    }
}

//! Fused multiply-add on 32-bit ARM: one instruction from VFPv4 on (every Raspberry Pi since the second), which the compiler's
//! target does not assume. Not NEON, which there takes subnormal values for zero and so would give other bits.

use super::lanes::LANES;
use std::ffi::c_ulong;
use std::sync::LazyLock;

/// Whether this processor has it.
#[inline(always)]
pub(super) fn is_available() -> bool {
    // Of Linux's <elf.h> and <asm/hwcap.h>.
    const AT_HWCAP: c_ulong = 16;
    const HWCAP_VFPV4: c_ulong = 1 << 16;
    unsafe extern "C" {
        safe fn getauxval(kind: c_ulong) -> c_ulong;
    }
    static HAS: LazyLock<bool> = LazyLock::new(|| getauxval(AT_HWCAP) & HWCAP_VFPV4 != 0);
    *HAS
}

/// `a * b + c`, rounded once; only where it [is available](is_available).
#[inline(always)]
pub(super) unsafe fn fma(a: f32, b: f32, mut c: f32) -> f32 {
    // Not `pure`, which would let the compiler run it before the test.
    unsafe {
        std::arch::asm!(
            ".fpu vfpv4-d16",
            "vfma.f32 {}, {}, {}",
            inout(sreg) c,
            in(sreg) a,
            in(sreg) b,
            options(nomem, nostack),
        );
    }
    c
}

/// [`Lanes::chains`](super::lanes::Lanes::chains), four columns at a time: with four rows their sums take half of the registers.
#[inline(always)]
#[allow(clippy::needless_range_loop, reason = "the indexes are constants that name registers")]
pub(super) unsafe fn chains<const R: usize, const V: usize>(
    terms: impl Iterator<Item = (*const f32, *const f32)> + Clone,
    stride: usize,
) -> [[[f32; LANES]; V]; R] {
    let mut all = [[[0.0; LANES]; V]; R];
    for first in (0..V * LANES).step_by(4) {
        let mut sums = [[0.0; 4]; R];
        for (a, b) in terms.clone() {
            let row = unsafe { *b.add(first).cast::<[f32; 4]>() };
            for r in 0..R {
                let left = unsafe { *a.add(r * stride) };
                for j in 0..4 {
                    sums[r][j] = unsafe { fma(left, row[j], sums[r][j]) };
                }
            }
        }
        for r in 0..R {
            all[r].as_flattened_mut()[first..first + 4].copy_from_slice(&sums[r]);
        }
    }
    all
}

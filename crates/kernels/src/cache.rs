//! Hints that memory will be needed soon. They change nothing but time, and are given only on x86-64, where the gain was measured.

/// Bytes of a line of the cache.
const LINE: usize = 64;

/// Asks for the line of an address; any will do.
#[inline(always)]
pub(crate) fn prefetch_line<T>(_at: *const T) {
    // SAFETY: nothing is read, and every x86-64 processor has the instruction.
    #[cfg(target_arch = "x86_64")]
    unsafe {
        std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T1 }>(_at.cast());
    }
}

#[inline(always)]
fn prefetch_bytes(start: *const u8, len: usize) {
    // Not `step_by`, which is a call where little is optimised.
    let mut at = 0;
    while at < len {
        prefetch_line(start.wrapping_add(at));
        at += LINE;
    }
    // Anything but a word may reach into one more line.
    if len > size_of::<usize>() {
        prefetch_line(start.wrapping_add(len - 1));
    }
}

/// Asks for all lines of a value, without waiting for them.
#[inline(always)]
pub fn prefetch<T: ?Sized>(value: &T) {
    prefetch_bytes(std::ptr::from_ref(value).cast(), size_of_val(value));
}

/// Asks for an element of a vector and for the place behind it, to which the next one will be written.
#[inline(always)]
pub fn prefetch_with_next<T>(element: &T) {
    prefetch_bytes(std::ptr::from_ref(element).cast(), 2 * size_of::<T>());
}

/// Asks for the first lines of what a thin pointer points to, where a reference to that cannot be had without reading it.
#[inline(always)]
pub fn prefetch_behind<P>(_pointer: &P) {
    const { assert!(size_of::<P>() == size_of::<usize>()) };
    // SAFETY: a word is read from a reference to as much; whatever it holds is only a hint.
    #[cfg(target_arch = "x86_64")]
    unsafe {
        std::arch::asm!(
            "mov {at}, [{at}]",
            "prefetcht1 [{at}]",
            "prefetcht1 [{at} + 64]",
            at = inout(reg) std::ptr::from_ref(_pointer) => _,
            options(nostack, readonly, preserves_flags),
        );
    }
}

//! The program's allocator, on 64-bit machines. Large runs touch their memory in no order and gain much from mimalloc's huge pages; the
//! allocator of musl, which the static program would have, takes one lock for all threads.

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::io::Write;

#[global_allocator]
static ALLOCATOR: Checked = Checked;

/// Ends the program with an error where Rust would abort it. No estimate foresees every allocation under `ulimit`.
struct Checked;

#[inline]
fn checked(memory: *mut u8, bytes: usize) -> *mut u8 {
    if memory.is_null() { out_of_memory(bytes) } else { memory }
}

#[cold]
fn out_of_memory(bytes: usize) -> ! {
    // SAFETY: as declared in unistd.h. Unlike `exit`, it runs no handler that might allocate.
    unsafe extern "C" {
        safe fn _exit(code: std::ffi::c_int) -> !;
    }
    let next = "raise the limit, use fewer threads, set `model.recompute` for a pretrained model, or use a smaller model or dataset; `hcddl check` estimates the need";
    _ = writeln!(
        std::io::stderr(),
        "error: cannot allocate {} MB more of memory; {next}",
        bytes.div_ceil(1_000_000)
    );
    _exit(1)
}

// SAFETY: every call is passed on to mimalloc.
unsafe impl GlobalAlloc for Checked {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        checked(unsafe { MiMalloc.alloc(layout) }, layout.size())
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        checked(unsafe { MiMalloc.alloc_zeroed(layout) }, layout.size())
    }

    #[inline]
    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        checked(unsafe { MiMalloc.realloc(memory, layout, size) }, size)
    }

    #[inline]
    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        unsafe { MiMalloc.dealloc(memory, layout) }
    }
}

/// Makes the first arena one of small pages, which is all that a small run needs: huge ones are resident as a whole. It has to happen
/// before `main`, since the runtime allocates already. And at the end no memory is given back range by range: the kernel takes it all.
#[cfg(target_os = "linux")]
#[used]
#[unsafe(link_section = ".init_array")]
static START_SMALL: extern "C" fn() = {
    use std::ffi::{c_int, c_long};
    const BYTES: usize = 32 << 20;
    /// `mi_option_purge_delay`; mimalloc keeps the numbers of its options from version to version.
    const PURGE_DELAY: c_int = 15;
    const NEVER: c_long = -1;
    // SAFETY: as declared in mimalloc.h and stdlib.h; no argument can make it unsound.
    unsafe extern "C" {
        safe fn mi_process_init();
        safe fn mi_reserve_os_memory(size: usize, commit: bool, allow_large: bool) -> c_int;
        safe fn mi_option_set(option: c_int, value: c_long);
        safe fn atexit(call: extern "C" fn()) -> c_int;
    }
    extern "C" fn keep() {
        mi_option_set(PURGE_DELAY, NEVER);
    }
    extern "C" fn reserve() {
        // The library's own constructor may come after this one.
        mi_process_init();
        // If it fails the allocator reserves what it needs by itself.
        mi_reserve_os_memory(BYTES, true, false);
        atexit(keep);
    }
    reserve
};

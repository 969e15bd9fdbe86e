//! The program's allocator, on 64-bit machines. Large runs touch their memory in no order and gain much from mimalloc's huge pages; the
//! allocator of musl, which the static program would have, takes one lock for all threads.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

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

//! Real models against PyTorch: see bench/pretrained/README.md.

#[path = "../tests/models/bridge.rs"]
mod bridge;

/// The program's allocator.
#[cfg(target_pointer_width = "64")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    // SAFETY: no other thread exists yet.
    unsafe { hcddl_pretrained::disable_candle_threads() };
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    bridge::serve("real.py", &arguments);
}

//! The program: see [`hcddl::cli`].

#[cfg(target_pointer_width = "64")]
mod allocator;

fn main() -> std::process::ExitCode {
    // SAFETY: no other thread exists yet.
    unsafe { hcddl_pretrained::disable_candle_threads() };
    hcddl::cli::main_with(&hcddl::Registry::default())
}

//! The program: see [`hcddl::cli`].

/// Large runs touch their memory in no order, and gain much from its huge pages; the allocator of musl, which the static
/// program would have, takes one lock for all threads.
#[cfg(target_pointer_width = "64")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    hcddl::cli::main_with(&hcddl::Registry::default())
}

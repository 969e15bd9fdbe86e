//! The program: see [`hcddl::cli`].

#[cfg(target_pointer_width = "64")]
mod allocator;

fn main() -> std::process::ExitCode {
    hcddl::cli::main_with(&hcddl::Registry::default())
}

//! On macOS, the linker must be told that the interpreter provides Python's symbols. maturin does that, but `cargo build` does not.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    pyo3_build_config::add_extension_module_link_args();
}

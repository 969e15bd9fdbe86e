//! f32 kernels with the same bits on every machine.
//!
//! What makes that so: every sum has a fixed order that no tile, thread or instruction set changes;
//! a multiply-add is always fused (one rounding); exp, ln, tanh, sin and cos are our own, made of +, -, *, / and
//! fused multiply-adds, all of which IEEE 754 rounds the same everywhere.

pub mod activation;
pub mod cache;
pub mod channels_last;
#[doc(hidden)]
pub mod combine;
pub mod dropout;
pub mod elementwise;
pub mod fold;
mod fused;
pub mod gates;
pub mod gemm;
mod gemm_dot;
mod isa;
mod lanes;
pub mod loss;
pub mod math;
pub mod matmul;
pub mod matrix;
pub mod norm;
pub mod pool;
mod portable;
mod reduce;
pub mod rowwise;
pub mod softmax;
pub mod sort;
#[cfg(target_arch = "x86_64")]
mod sse2;
pub mod team;
mod transpose;
pub mod unfold;
#[cfg(all(target_arch = "arm", target_os = "linux", target_abi = "eabihf"))]
mod vfp;
mod window;

pub use gemm::{View, gemm};
pub use gemm_dot::gemm_dot;
pub use isa::{Isa, IsaError};
pub use transpose::{transpose, transpose_strided};
pub use window::Window;

/// What values are compared by: -0 is not 0 then, and a NaN is itself.
#[cfg(test)]
fn bits(values: &[f32]) -> Vec<u32> {
    values.iter().map(|value| value.to_bits()).collect()
}

/// Whether this crate was compiled with optimisation.
#[doc(hidden)]
pub const IS_OPTIMISED: bool = !cfg!(unoptimised);

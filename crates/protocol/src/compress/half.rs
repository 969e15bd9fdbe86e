//! Two bytes for each value: what every 16-bit float format shares.

use super::{Codec, expect_bytes};
use hcddl_domain::Stream;
use hcddl_kernels::Isa;

/// A 16-bit float format.
pub(super) trait Format: Send + Sync + std::fmt::Debug {
    /// Its name in the table.
    const NAME: &'static str;
    /// Writes the nearest value of the format for each, ties to even; too large becomes the largest finite one, NaN stays NaN.
    fn encode(isa: Isa, values: &[f32], bytes: &mut [u8]);
    /// Writes the exact f32 of each value of the format.
    fn decode(isa: Isa, bytes: &[u8], out: &mut [f32]);
}

/// The two loops of a format over the functions of one value, which have no branches: they are vectorised.
macro_rules! loops {
    ($encoded:path, $decoded:path) => {
        hcddl_kernels::multiversion! {
            fn encode(values: &[f32], bytes: &mut [u8]) {
                for (pair, value) in bytes.chunks_exact_mut(2).zip(values) {
                    pair.copy_from_slice(&$encoded(*value).to_le_bytes());
                }
            }

            fn decode(bytes: &[u8], out: &mut [f32]) {
                for (value, pair) in out.iter_mut().zip(bytes.chunks_exact(2)) {
                    *value = $decoded(u16::from_le_bytes([pair[0], pair[1]]));
                }
            }
        }
    };
}
pub(super) use loops;

/// The codec of a format.
#[derive(Clone, Copy, Debug)]
pub(super) struct Half<F>(pub F);

impl<F: Format> Codec for Half<F> {
    fn name(&self) -> &'static str {
        F::NAME
    }

    fn bytes(&self, len: usize) -> u64 {
        2 * len as u64
    }

    fn keeps_residual(&self) -> bool {
        false
    }

    fn suits_models(&self) -> bool {
        true
    }

    fn encode(&self, values: &[f32], _: Option<&mut [f32]>, _: &mut Stream) -> Vec<u8> {
        let mut bytes = vec![0; 2 * values.len()];
        F::encode(Isa::best(), values, &mut bytes);
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        F::decode(Isa::best(), bytes, out);
        Ok(())
    }

    /// Two integer operations; 4 bytes on one side, 2 on the other.
    fn cost_per_element(&self) -> (f64, f64) {
        (2.0, 6.0)
    }
}

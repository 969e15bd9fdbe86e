//! The kernels that `hcddl._torch_cost` has counted, as operations of the device model.

use hcddl::domain::Span;
use hcddl::domain::operation::{Kind, Operation, Operations};
use hcddl::learn::capability::Counted;
use hcddl::learn::kernels::Isa;
use hcddl::learn::layer::{Conv2d, Layer, Pass};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;

/// As in the built-in layers, more threads help a call from this many floating-point operations on.
const SHARED_FROM_FLOPS: f64 = 1e6;

/// Converts a list of kind, size and number of calls.
pub fn operations(kernels: &Bound<'_, PyAny>) -> PyResult<Vec<Operation>> {
    let mut all = Vec::new();
    for (kind, size, times) in kernels.extract::<Vec<(String, Vec<usize>, f64)>>()? {
        let call = match <[usize; 10]>::try_from(&size[..]) {
            Ok(size) if kind == "conv2d" => convolution(size),
            _ => vec![kernel(kind, &size)?],
        };
        all.extend(call.iter().map(|operation| scaled(operation, times)));
    }
    Ok(all)
}

/// Converts a `hcddl._work.Work` on so many bytes.
pub fn counted(work: &Bound<'_, PyAny>, working_set: f64) -> PyResult<Counted> {
    let (kernels, steps, sleep_s): (Bound<'_, PyAny>, f64, f64) = work.call_method0("per_step")?.extract()?;
    let operations = Operations { step: operations(&kernels)?, job: Vec::new(), working_set };
    Ok(Counted { assigned: None, operations, steps, sleep: Span::from_seconds(sleep_s) })
}

/// So many times the calls of an operation. Its `near_bytes` also decide the cache level, which repetition does not change.
pub fn scaled(operation: &Operation, factor: f64) -> Operation {
    Operation {
        times: factor * operation.times,
        far_bytes: factor * operation.far_bytes,
        near_bytes: factor.min(1.0) * operation.near_bytes,
        ..*operation
    }
}

fn kernel(kind: String, size: &[usize]) -> PyResult<Operation> {
    let kind: Kind =
        serde_json::from_value(kind.into()).map_err(|error| PyValueError::new_err(error.to_string()))?;
    let [m, n, k] = std::array::from_fn(|side| size.get(side).copied().unwrap_or(1));
    let mut call = Operation::new(kind, [m, n, k], 1);
    call.shared = call.flops() >= SHARED_FROM_FLOPS;
    Ok(match kind {
        // The gradient of a weight.
        Kind::ProductLeft => call.far(n * (m + k)).near(m * k),
        _ if kind.is_product() => call.far(n * k).near(m * (n + k)),
        _ => call,
    })
}

/// The fastest method depends on the shape, and the built-in layer knows which one that is.
fn convolution(size: [usize; 10]) -> Vec<Operation> {
    let [batch, channels, height, width, filters, side, stride, padding, groups, passes] = size;
    let layer = Conv2d { stride, padding, groups, ..Conv2d::new((channels, height, width), filters, side) };
    let pass = Pass { isa: Isa::Portable, batch, steps: 1, threads: 1, training: Some(0) };
    let mut all = Vec::new();
    layer.operations(pass, passes < 3, &mut all);
    all
}

//! What layers count of a gradient step: small makers of [`Operation`]s that several of them need.

use super::Activation;
use hcddl_domain::operation::{Kind, Operation};

/// Floating-point operations from which on a team makes a call faster. Smaller ones are shared out to keep rows in their caches.
const GAINS: f64 = if cfg!(test) { 0.0 } else { 1e6 };

/// Columns of a product in whole vectors, which is how it is computed.
fn whole_vectors(n: usize) -> usize {
    if n > 16 { n.next_multiple_of(16) } else { n }
}

/// `times` products m x k by k x n, which a large step shares out if each is worth it.
pub(super) fn product(kind: Kind, [m, n, k]: [usize; 3], times: usize) -> Operation {
    let shared = 2.0 * m as f64 * n as f64 * k as f64 >= GAINS;
    let n = if matches!(kind, Kind::ProductDot | Kind::ProductDotStrips) { n } else { whole_vectors(n) };
    Operation { shared, ..Operation::new(kind, [m, n, k], times) }
}

/// An operation whose `times` calls are rows that a large step shares out if all together are worth it.
pub(super) fn rows(operation: Operation) -> Operation {
    Operation { shared: operation.flops() >= GAINS, ..operation }
}

/// An activation in place: `times` calls over so many values, each just written; nothing of the identity.
pub(super) fn activation(activation: Activation, values: usize, times: usize, all: &mut Vec<Operation>) {
    let kind = match activation {
        Activation::Identity => return,
        Activation::Relu => Kind::Relu,
        Activation::Tanh => Kind::Tanh,
        Activation::Sigmoid => Kind::Sigmoid,
    };
    all.push(rows(Operation::new(kind, [values], times)));
}

/// Its backward pass over all values at once, which reads outputs of the forward pass.
pub(super) fn activation_backward(activation: Activation, values: usize, all: &mut Vec<Operation>) {
    let kind = match activation {
        Activation::Identity => return,
        Activation::Relu => Kind::ReluBackward,
        Activation::Tanh | Activation::Sigmoid => Kind::TanhBackward,
    };
    all.push(rows(Operation::new(kind, [values], 1).far(values)));
}

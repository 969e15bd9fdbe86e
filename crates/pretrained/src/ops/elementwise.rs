//! Operations on each value alone.

use super::{Gradients, Inputs, Op};
use crate::Compute;
use hcddl_kernels::activation::{Activation, activate, activate_backward, swiglu, swiglu_backward};
use hcddl_kernels::elementwise::add_scaled;
use hcddl_kernels::rowwise::add_column_products;
use hcddl_kernels::team;

/// y = factor a + b, where b is optional.
pub(crate) struct AddScaled(pub f32);

impl Op for AddScaled {
    fn forward(&self, compute: Compute, [a, b, _]: Inputs, y: &mut [f32]) {
        y[..b.len()].copy_from_slice(b);
        add_scaled(compute.isa, y, self.0, a);
    }

    fn backward(&self, compute: Compute, _: Inputs, dy: &[f32], [da, db, _]: Gradients) {
        add_scaled(compute.isa, da, self.0, &dy[..da.len()]);
        db.copy_from_slice(&dy[..db.len()]);
    }

    fn reads(&self, _: [bool; 3]) -> [bool; 3] {
        [false; 3]
    }
}

/// y = a b.
pub(crate) struct Multiply;

impl Op for Multiply {
    fn forward(&self, compute: Compute, [a, b, _]: Inputs, y: &mut [f32]) {
        add_column_products(compute.isa, a, b, y);
    }

    fn backward(&self, compute: Compute, [a, b, _]: Inputs, dy: &[f32], [da, db, _]: Gradients) {
        for (gradient, other) in [(da, b), (db, a)].into_iter().filter(|(gradient, _)| !gradient.is_empty()) {
            add_column_products(compute.isa, dy, other, gradient);
        }
    }
}

/// y = f(x).
pub(crate) struct Activate(pub Activation);

impl Op for Activate {
    fn forward(&self, compute: Compute, [x, ..]: Inputs, y: &mut [f32]) {
        let share = compute.share(y.len(), 1);
        team::each(y.chunks_mut(share).zip(x.chunks(share)), |(y, x)| activate(compute.isa, self.0, x, y));
    }

    fn backward(&self, compute: Compute, [x, ..]: Inputs, dy: &[f32], [dx, ..]: Gradients) {
        let share = compute.share(dy.len(), 1);
        team::each(dx.chunks_mut(share).zip((0..).step_by(share)), |(dx, at)| {
            activate_backward(compute.isa, self.0, &x[at..], &dy[at..], dx);
        });
    }
}

/// y = silu(gate) x.
pub(crate) struct SwiGlu;

impl Op for SwiGlu {
    fn forward(&self, compute: Compute, [gate, x, _]: Inputs, y: &mut [f32]) {
        let share = compute.share(y.len(), 1);
        team::each(y.chunks_mut(share).zip((0..).step_by(share)), |(y, at)| {
            swiglu(compute.isa, &gate[at..], &x[at..], y)
        });
    }

    fn backward(&self, compute: Compute, [gate, x, _]: Inputs, dy: &[f32], [dgate, dx, _]: Gradients) {
        // The kernel writes both gradients, although the first adapted layer may want only one.
        let mut unwanted = vec![0.0; dgate.len().abs_diff(dx.len())];
        let (dgate, dx) = match (dgate, dx) {
            ([], dx) => (&mut unwanted[..], dx),
            (dgate, []) => (dgate, &mut unwanted[..]),
            both => both,
        };
        let share = compute.share(dy.len(), 1);
        team::each(
            dgate.chunks_mut(share).zip(dx.chunks_mut(share)).zip((0..).step_by(share)),
            |((dgate, dx), at)| {
                swiglu_backward(compute.isa, &gate[at..], &x[at..], &dy[at..], dgate, dx);
            },
        );
    }
}

//! Normalisations, of the inputs x, scale and shift.

use super::{Gradients, Inputs, Op};
use crate::Compute;
use hcddl_kernels::elementwise::sum_rows;
use hcddl_kernels::rowwise::{
    Normalisation, add_column_products, normalise, normalise_backward, scale_columns,
};
use hcddl_kernels::team;

/// Layer or RMS normalisation. The shift is optional.
pub(crate) struct RowNorm(pub Normalisation);

impl Op for RowNorm {
    fn forward(&self, compute: Compute, [x, scale, shift]: Inputs, y: &mut [f32]) {
        let share = compute.share(y.len(), scale.len());
        team::each(y.chunks_mut(share).zip(x.chunks(share)), |(y, x)| {
            normalise(compute.isa, self.0, x, scale, shift, y)
        });
    }

    fn backward(&self, compute: Compute, [x, scale, _]: Inputs, dy: &[f32], [dx, dscale, dshift]: Gradients) {
        let share = compute.share(dy.len(), scale.len());
        team::each(dx.chunks_mut(share).zip((0..).step_by(share)), |(dx, at)| {
            normalise_backward(compute.isa, self.0, &x[at..], scale, &dy[at..], dx);
        });
        affine_gradients(self, compute, x, dy, dscale, dshift);
    }
}

/// Batch normalisation with fixed statistics, so that a sample's result does not depend on its batch.
pub(crate) struct BatchNorm {
    pub mean: Vec<f32>,
    pub variance: Vec<f32>,
}

impl BatchNorm {
    fn factors(&self, scale: &[f32]) -> Vec<f32> {
        const EPSILON: f32 = 1e-5;
        scale
            .iter()
            .zip(&self.variance)
            .map(|(scale, variance)| scale / (variance + EPSILON).sqrt())
            .collect()
    }
}

impl Op for BatchNorm {
    fn forward(&self, compute: Compute, [x, scale, shift]: Inputs, y: &mut [f32]) {
        scale_columns(compute.isa, x, &self.mean, &self.factors(scale), shift, y);
    }

    fn backward(&self, compute: Compute, [x, scale, _]: Inputs, dy: &[f32], [dx, dscale, dshift]: Gradients) {
        let zeros = vec![0.0; scale.len()];
        scale_columns(compute.isa, dy, &zeros, &self.factors(scale), &zeros, dx);
        affine_gradients(self, compute, x, dy, dscale, dshift);
    }

    fn reads(&self, [_, dscale, _]: [bool; 3]) -> [bool; 3] {
        [dscale, true, false]
    }
}

fn affine_gradients(
    norm: &dyn Op,
    compute: Compute,
    x: &[f32],
    dy: &[f32],
    dscale: &mut [f32],
    dshift: &mut [f32],
) {
    if !dscale.is_empty() {
        let mut normalised = vec![0.0; dy.len()];
        norm.forward(compute, [x, &vec![1.0; dscale.len()], &vec![0.0; dscale.len()]], &mut normalised);
        add_column_products(compute.isa, dy, &normalised, dscale);
    }
    if !dshift.is_empty() {
        sum_rows(compute.isa, dy, dshift);
    }
}

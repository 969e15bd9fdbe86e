//! What a pretrained model costs in time and memory.

use super::model::FineTuned;
use hcddl_domain::operation::{Kind, Operation, Operations};
use hcddl_domain::work::Cost;
use hcddl_learn::model::Input;
use hcddl_learn::model::pretrained::{Costs, PretrainedModel};
use hcddl_pretrained::Extent;

/// A ResNet's typical convolution has one output position for this many input pixels.
const PIXELS_PER_ROW: usize = 256;

impl FineTuned {
    fn counted(&self, rows: usize, steps: usize) -> hcddl_pretrained::Cost {
        let extent = match self.shape.input {
            Input::Values { height, width, .. } => Extent::Images { rows, height, width },
            Input::Token { .. } => Extent::Tokens { rows, length: steps.max(1) },
        };
        self.model.cost(extent, self.source.settings.recompute)
    }

    /// Device tables have no attention or norms: these count as matrix multiplications and exponentials of the model's width.
    fn kernels(&self, batch: usize, steps: usize, flops: u64, values: u64) -> Vec<Operation> {
        let (rows, width) = match self.shape.input {
            Input::Values { height, width, .. } => {
                (batch * (height * width).div_ceil(PIXELS_PER_ROW), self.source.config.features())
            }
            Input::Token { .. } => (batch * steps.max(1), self.source.config.features()),
        };
        let product = Operation::new(Kind::Product, [rows, width, width], 1);
        let elementwise = Operation::new(Kind::Sigmoid, [width], 1);
        vec![
            Operation { times: flops as f64 / product.flops(), shared: true, ..product },
            Operation { times: values as f64 / width as f64, shared: true, ..elementwise },
        ]
    }
}

impl Costs for FineTuned {
    fn caches_features(&self) -> bool {
        self.trains_head() && !self.is_augmented
    }

    fn base_bytes(&self) -> u64 {
        self.base.bytes()
    }

    /// The device model takes a step for three forward passes. Frozen weights and recomputation change that ratio, so this
    /// reports a third of the step.
    fn cost(&self, batch: usize, steps: usize) -> Cost {
        let (counted, params) = (self.counted(1, steps), self.params_len());
        let (flops, values) = match self.caches_features() {
            true => (4 * params as u64, self.shape.row_len() as u64),
            false => (counted.step_flops, counted.step_values),
        };
        Cost { forward_flops: flops as f64 / 3.0, activation_bytes: 4.0 * values as f64 / 3.0, params, batch }
    }

    fn operations(&self, batch: usize, steps: usize) -> Operations {
        let counted = self.counted(batch, steps);
        let step = match self.caches_features() {
            true => vec![Operation::new(
                Kind::Product,
                [batch, self.shape.output_len(), self.source.config.features()],
                2,
            )],
            false => self.kernels(batch, steps, counted.step_flops, counted.step_values),
        };
        Operations { step, job: Vec::new(), working_set: self.working_set(batch, steps) }
    }

    fn encoding(&self, steps: usize) -> Operations {
        let counted = self.counted(1, steps);
        let step = self.kernels(1, steps, counted.forward_flops, counted.forward_values);
        Operations { step, job: Vec::new(), working_set: self.working_set(1, steps) }
    }

    fn working_set(&self, batch: usize, steps: usize) -> f64 {
        let step = if self.trains_head() {
            self.counted(batch, steps).forward_bytes
        } else {
            self.counted(batch, steps).step_bytes
        };
        let values =
            2.0 * self.params_len() as f64 + batch as f64 * (steps.max(1) * self.shape.row_len()) as f64;
        (self.base_bytes() + step) as f64 + 4.0 * values
    }
}
